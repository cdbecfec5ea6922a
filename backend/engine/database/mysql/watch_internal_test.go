package mysql

import (
	"testing"
	"time"
)

// watchFor returns how long a revocation that begins at now waits for a session that stays unattributed.
func watchFor(w *watchlist, now time.Time, p process) time.Duration {
	for waited := time.Duration(0); ; waited += maxWatchPause {
		w.note(now.Add(waited), []process{p}, []process{p})
		if !w.mayWait(now.Add(waited), maxWatchPause, map[uint64]bool{p.id: true}) {
			return waited
		}
	}
}

// The watchlist takes the time as an argument, which a test through the engine could not choose.
func TestOneCallIsWatchedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		after time.Duration
		next  process
		want  time.Duration
	}{
		"the same statement, much later":      {time.Hour, process{id: 1, age: 2 * time.Hour}, 0},
		"the next statement of the same call": {time.Second, process{id: 1}, 0},
		"a later call of the same session":    {time.Hour, process{id: 1}, watchTimeout},
		"another session":                     {0, process{id: 2}, watchTimeout},
	} {
		var w watchlist
		now := time.Unix(1e9, 0)
		if got := watchFor(&w, now, process{id: 1}); got != watchTimeout {
			t.Errorf("the first revocation waits %s, want %s", got, watchTimeout)
		}
		if got := watchFor(&w, now.Add(watchTimeout+c.after), c.next); got != c.want {
			t.Errorf("%s: the second revocation waits %s, want %s", name, got, c.want)
		}
	}
}

func TestAStreamOfLongCallsLeavesTimeForRevocations(t *testing.T) {
	var w watchlist
	begun := time.Unix(1e9, 0)
	now, revoked := begun, uint64(0)
	for ; now.Sub(begun) < watchPeriod; revoked++ {
		now = now.Add(watchFor(&w, now, process{id: revoked}))
	}
	if want := uint64((watchPeriod - watchBudget) / briefWatchTimeout); revoked < want {
		t.Errorf("one worker finishes %d revocations in a period, want at least %d", revoked, want)
	}
	if got := watchFor(&w, now, process{id: revoked}); got != watchTimeout {
		t.Errorf("in the next period a revocation waits %s, want %s", got, watchTimeout)
	}
}
