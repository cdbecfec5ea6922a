package judge_test

import (
	"slices"
	"testing"

	"github.com/leasehold/leasehold/test/sim/judge"
)

// Each history breaks a promise, with and without an event that the manual does not name as a reason.
func TestAnUnrelatedEventExcusesNothing(t *testing.T) {
	tests := []struct {
		name string
		rule judge.Rule
		play func(r run, event bool)
	}{
		{"another cluster issues a Redis user that no node ever has", judge.Works, func(r run, event bool) {
			r.Mounts[0].Repairs = true
			r.restore(1, 3, 4)
			r.Restores[0].Foreign = event
			r.lease(50, "u")
			r.Changes = nil
		}},
		{"a fault replaces the password of a Redis user that was issued once", judge.Works, func(r run, event bool) {
			r.Mounts[0].Repairs = true
			r.lease(1, "u")
			r.change(5, "u", "other")
			r.change(22, "u")
			if event {
				r.Troubles = []judge.Trouble{{From: at(4), Ended: at(18), Until: at(58)}}
			}
		}},
		{"a lease that a second restore has brought back outlives a confirmed revocation", judge.Dead, func(r run, event bool) {
			r.lease(3, "u")
			if event {
				r.restore(1, 7, 8)
			}
			r.restore(5, 10, 11)
			r.revoke(15)
		}},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			for _, event := range []bool{false, true} {
				r := newRun()
				test.play(r, event)

				v := judge.Check(r.History)
				if !slices.ContainsFunc(v.Violations, func(v judge.Violation) bool { return v.Rule == test.rule }) {
					t.Errorf("with the event: %v: got %v, want a violation of %s", event, v, test.rule)
				}
			}
		})
	}
}
