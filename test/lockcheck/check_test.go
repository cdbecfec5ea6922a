package lockcheck_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/lockcheck"
)

const ms = time.Millisecond

func call(outcome lockcheck.Outcome, sent, back, waited time.Duration) lockcheck.Call {
	return lockcheck.Call{Outcome: outcome, Sent: sent * ms, Back: back * ms, Waited: waited * ms}
}

// sound returns a history without a violation. The second client keeps its place through a refusal and a failover, and so comes before
// the third, whose last call is older. The fourth gives up.
func sound() []lockcheck.Acquisition {
	const granted, refused, unknown = lockcheck.Granted, lockcheck.Refused, lockcheck.Unknown
	history := []lockcheck.Acquisition{
		{Token: 10, Until: 2000 * ms, Calls: []lockcheck.Call{call(granted, 0, 10, 0)}},
		{Token: 20, Until: 2500 * ms, Calls: []lockcheck.Call{
			call(refused, 100, 610, 500), call(unknown, 620, 900, 0), call(granted, 1500, 2010, 490),
		}},
		{Token: 30, Until: 3000 * ms, Calls: []lockcheck.Call{call(granted, 1000, 2510, 1490)}},
		{Calls: []lockcheck.Call{call(refused, 1200, 2810, 1600)}},
	}
	for i := range history {
		a := &history[i]
		a.Client, a.Name, a.Limit, a.Key, a.Ending = i, "locks/a", 1, "key", lockcheck.Released
	}
	return history
}

// overtake gives the third client the lock before the second.
func overtake(h []lockcheck.Acquisition) {
	h[2].Token, h[2].Until, h[2].Calls[0] = 20, 2500*ms, call(lockcheck.Granted, 1000, 2010, 990)
	h[1].Token, h[1].Until, h[1].Calls[2] = 30, 3000*ms, call(lockcheck.Granted, 1500, 2510, 990)
}

func TestCheckFindsPlantedBugs(t *testing.T) {
	type history = []lockcheck.Acquisition
	for _, c := range []struct {
		name  string
		plant func(h history)
		want  string // "": no violation
	}{
		{"nothing", func(history) {}, ""},
		{"a grant before the holder's deadline", func(h history) { h[0].Until = 2011 * ms }, lockcheck.RuleLimit},
		{"a second slot of a lock", func(h history) { h[0].Until, h[1].Slot = 2400*ms, 1 }, lockcheck.RuleLimit},
		{"two slots of a semaphore", func(h history) { h[0].Until, h[1].Slot, h[1].Limit = 2400*ms, 1, 2 }, ""},
		{"a grant that arrives after its deadline", func(h history) { h[0].Calls[0].Back = 2100 * ms }, ""},
		{"a token that falls", func(h history) { h[0].Token = 25 }, lockcheck.RuleTokens},
		{"a token that falls in another slot", func(h history) { h[0].Token, h[0].Slot, h[0].Limit = 25, 1, 2 }, lockcheck.RuleTokens},
		{"a token twice", func(h history) { h[2].Token = 20 }, lockcheck.RuleTokens},
		{"a token that JSON rounds", func(h history) { h[2].Token = 1 << 53 }, lockcheck.RuleTokens},
		{"a place in the queue that a failover loses", overtake, lockcheck.RuleOrder},
		{"a waiter that is forgotten", func(h history) { h[3].Calls[0] = call(lockcheck.Refused, 800, 2810, 2000) }, lockcheck.RuleOrder},
		{"a waiter without a key that is overtaken", func(h history) {
			h[3].Key, h[3].Token, h[3].Calls[0] = "", 40, call(lockcheck.Granted, 1700, 3010, 1300)
			h[2].Calls[0] = call(lockcheck.Granted, 1800, 2510, 700)
		}, lockcheck.RuleOrder},
		{"a waiter without a key whose node may have been away for a second", func(h history) {
			h[3].Key, h[3].Token, h[3].Calls[0] = "", 40, call(lockcheck.Granted, 800, 3010, 2200)
		}, ""},
		{"a waiter that is passed over between its calls", func(h history) {
			overtake(h)
			h[1].Calls[2] = call(lockcheck.Granted, 2100, 2510, 390)
		}, ""},
		{"a waiter whose first call may not have arrived", func(h history) {
			overtake(h)
			h[1].Calls[0].Outcome = lockcheck.Unknown
		}, ""},
		{"a waiter that was away for too long", func(h history) {
			overtake(h)
			h[1].Calls[0] = call(lockcheck.Refused, -11000, -10490, 500)
		}, ""},
		{"a response that no fault explains", func(h history) { h[3].Unexpected = "400" }, lockcheck.RuleAPI},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := sound()
			c.plant(h)

			found, _ := lockcheck.Check(h)
			other := slices.ContainsFunc(found, func(v lockcheck.Violation) bool { return v.Rule != c.want })
			if other {
				t.Errorf("found %v, want no violation of another rule than %q", found, c.want)
			}
			if c.want != "" && len(found) == 0 {
				t.Errorf("found nothing, want a violation of %q", c.want)
			}
		})
	}
}

func TestCheckCountsWhatItCouldJudge(t *testing.T) {
	_, got := lockcheck.Check(sound())
	if got.Held() != 3 {
		t.Errorf("got %d grants, want 3", got.Held())
	}
	if got.Ordered != 1 {
		t.Errorf("got %d grants in order, want 1", got.Ordered)
	}
	if got.Resumed != 1 {
		t.Errorf("got %d grants behind a waiter that has resumed, want 1", got.Resumed)
	}
}
