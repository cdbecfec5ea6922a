package history_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/failover/history"
	"github.com/leasehold/leasehold/test/lockcheck"
)

// TestVoidRuns: a run that saw too little of one thing proves nothing, and Void names that thing.
func TestVoidRuns(t *testing.T) {
	enough := func() history.Tally {
		acked := map[history.Verb]int{}
		for _, v := range []history.Verb{history.Issue, history.Renew, history.Lookup, history.Revoke, history.Prefix, history.List} {
			acked[v] = 20
		}
		locks := lockcheck.Tally{Endings: map[lockcheck.Ending]int{lockcheck.Released: 3}, Ordered: 1}
		return history.Tally{Acked: acked, Unknown: 10, Expired: 10, Kills: 3, Locks: locks}
	}

	if why := enough().Void(); why != "" {
		t.Errorf("a run that saw enough is void: %s", why)
	}

	for want, less := range map[string]func(*history.Tally){
		"kind issue":               func(y *history.Tally) { y.Acked[history.Issue] = 19 },
		"kind renew":               func(y *history.Tally) { y.Acked[history.Renew] = 19 },
		"kind lookup":              func(y *history.Tally) { y.Acked[history.Lookup] = 19 },
		"kind revoke":              func(y *history.Tally) { y.Acked[history.Revoke] = 19 },
		"kind revoke-prefix":       func(y *history.Tally) { y.Acked[history.Prefix] = 19 },
		"kind list":                func(y *history.Tally) { y.Acked[history.List] = 19 },
		"expired by themselves":    func(y *history.Tally) { y.Expired = 9 },
		"calls of unknown outcome": func(y *history.Tally) { y.Unknown = 9 },
		"0 locks held":             func(y *history.Tally) { y.Locks.Endings = nil },
		"0 granted in":             func(y *history.Tally) { y.Locks.Ordered = 0 },
		"put in order":             func(y *history.Tally) { y.Undecided = 1 },
	} {

		tally := enough()
		less(&tally)
		why := tally.Void()
		if !strings.Contains(why, want) {
			t.Errorf("void for %q, want %q", why, want)
		}
		if strings.Contains(why, ";") {
			t.Errorf("void for %q, want no other reason than %q", why, want)
		}
	}
}
