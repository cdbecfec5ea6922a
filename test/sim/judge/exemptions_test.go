package judge_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target"
)

func (r run) restore(snapshot, t, released float64) {
	r.Restores = append(r.Restores, judge.Restore{Call: call(t), Snapshot: call(snapshot)})
	r.set(released, judge.HoldKey, "")
}

func (r run) event(t float64, a judge.Action, outcome judge.Outcome) {
	c := call(t)
	c.Outcome = outcome
	r.Events = append(r.Events, judge.Event{Call: c, Action: a, Mount: "db", Role: map[bool]string{false: "shop"}[a == judge.Extend]})
}

func (r run) show(from, until float64, user string) {
	for t := from; t < until; t++ {
		r.Showings = append(r.Showings, judge.Showing{Call: call(t), Mount: "db", Role: "shop", User: user, Hash: target.Hash(user)})
	}
}

func TestASavedRedisUserStaysOnlyUntilAnotherClusterIsReconciled(t *testing.T) {
	for name, c := range map[string]struct{ foreign, reconciled, wantViolation bool }{
		"the same cluster":            {wantViolation: true},
		"another cluster":             {foreign: true},
		"another cluster, reconciled": {foreign: true, reconciled: true, wantViolation: true},
	} {

		r := newRun()
		r.Mounts[0].Repairs = true
		r.lease(1, "u")
		r.revoke(2)
		r.change(2.05, "u")
		r.restore(3, 7, 8)
		r.Restores[0].Foreign = c.foreign
		r.change(20, "u", "u").By = target.Call{} // a restart
		if c.reconciled {
			r.Events = append(r.Events, judge.Event{Call: call(30), Action: judge.Reconcile, Mount: "db"})
		}

		if v := judge.Check(r.History); (len(v.Violations) > 0) != c.wantViolation {
			t.Errorf("%s: got %v, want a violation: %v", name, v, c.wantViolation)
		}
	}
}

// Each history breaks a promise. Where there is a control, it is the same history without the irrelevant event.
func TestExemptionsExcuseNoMoreThanTheManual(t *testing.T) {
	tests := []struct {
		name    string
		control bool
		rule    judge.Rule
		play    func(r run, event bool)
	}{
		{"new leader ignores freeze", true, judge.Untouched, func(r run, event bool) {
			r.lease(1, "u")
			r.set(10, judge.FrozenKey("db"), judge.On)
			r.set(30, judge.FrozenKey("db"), "")
			if event {
				r.Troubles = []judge.Trouble{{From: at(18), Until: at(58)}} // a step-down
			}
			r.change(25, "u")
		}},
		{"revoked Redis user is put back unasked", true, judge.Dead, func(r run, event bool) {
			r.Mounts[0].Repairs = true
			r.lease(1, "u")
			r.revoke(5)
			r.change(5.05, "u")
			if event {
				r.restore(3, 7, 8)
			}
			r.change(9, "u", "u") // and stays for ever
		}},
		{"lost Redis user stays", true, judge.Dead, func(r run, event bool) {
			r.Mounts[0].Repairs = true
			r.lease(3, "u")
			if event {
				r.restore(1, 7, 8)
			}
		}},
		{"extended lease never ends", true, judge.Dead, func(r run, event bool) {
			r.lease(1, "u")
			r.restore(3, 5, 7)
			if event {
				r.event(6, judge.Extend, judge.OK)
			}
		}},
		{"renewal after release is ignored", true, judge.Works, func(r run, event bool) {
			r.lease(1, "u")
			if event {
				r.restore(3, 5, 7)
			}
			r.Credentials[0].Terms = append(r.Credentials[0].Terms, judge.Term{Call: call(18), TTL: 15 * time.Second})
			r.change(21.2, "u")
		}},
		{"old skip_overlap excuses later overlaps", true, judge.Works, func(r run, event bool) {
			r.change(0, "a", "a")
			r.show(1, 10, "a")
			if event {
				r.event(5, judge.SkipOverlap, judge.Unknown)
			}
			r.change(10, "b", "b")
			r.show(11, 80, "b")
			r.change(20.5, "a", "unknown")
			r.change(80, "a", "a2")
			r.change(80, "b", "unknown") // no overlap, a whole rotation later
		}},
		{"deleting a static role ends its password", true, judge.Works, func(r run, event bool) {
			r.change(0, "a", "a")
			r.show(1, 10, "a")
			if event {
				r.event(10, judge.Delete, judge.OK)
			}
			r.change(10.05, "a")
		}},
		{"taken over and rotated role is not set again", true, judge.Works, func(r run, event bool) {
			r.Mounts[0].Repairs = true
			if event {
				r.event(0, judge.TakeOver, judge.OK)
			}
			r.rotate(30.2)
			r.change(50, "b", "first").By = target.Call{} // a restart
		}},
		{"due rotation never happens", false, judge.Dead, func(r run, _ bool) {
			r.change(0, "a", "a")
			r.set(0, judge.PeriodKey("db", "shop"), "15")
			r.show(1, 100, "a")
			for i := range 14 {
				r.Showings[i].TTL = time.Duration(14-i) * time.Second
			}
		}},
		{"session outlives skip_overlap", false, judge.Dead, func(r run, _ bool) {
			r.change(0, "a", "a").Sessions = 1
			r.show(1, 20, "a")
			r.event(20, judge.SkipOverlap, judge.OK)
			r.change(20.05, "b", "b")
			r.change(20.05, "a", "unknown").Sessions = 1
			r.show(21, 100, "b")
			r.change(31, "a", "unknown")
		}},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			judged := func(event bool) (judge.Verdict, bool) {
				r := newRun()
				test.play(r, event)
				v := judge.Check(r.History)
				return v, slices.ContainsFunc(v.Violations, func(v judge.Violation) bool { return v.Rule == test.rule })
			}

			if v, found := judged(false); test.control && !found {
				t.Fatalf("without the event: got %v, want a violation of %s", v, test.rule)
			}
			if v, found := judged(true); !found {
				t.Errorf("got %v, want a violation of %s", v, test.rule)
			}
		})
	}
}

func TestOnlyTheTargetMaySetAnExpiryBack(t *testing.T) {
	for by, violations := range map[string]int{"": 0, "10.0.0.1": 1} {
		r := newRun()
		r.lease(1, "app").Until = r.Start.Add(at(26))
		back := r.change(5, "app", "app")
		back.Until, back.By.From = r.Start.Add(at(10)), by
		r.change(22, "app")
		if got := judge.Check(r.History).Violations; len(got) != violations {
			t.Errorf("set back by %q: got %v, want %d", by, got, violations)
		}
	}
}
