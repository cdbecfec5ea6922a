package fsm_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
)

func TestAnExtensionAfterARecoveryMakesUpForLostRenewals(t *testing.T) {
	for level, minutesLeft := range map[uint32]map[string]time.Duration{
		feature.LostRenewals - 1: {"db/plain": 20, "db/longer": 80, "db/capped": 20, "db/final": 10},
		feature.LostRenewals:     {"db/plain": 60, "db/longer": 120, "db/capped": 30, "db/final": 10},
	} {
		w := clusterWorld(t, "a", level)
		w.target("db/ended", rootHash, time.Minute)
		for id := range minutesLeft {
			w.target(id, rootHash, time.Hour)
		}
		w.must(&command.Renew{Id: "db/longer", Increment: int64(2 * time.Hour)},
			&command.Renew{Id: "db/capped", Limits: &command.RoleLimits{MaxTtl: int64(80 * time.Minute)}},
			&command.Renew{Id: "db/final", Final: true})

		w.advance(40 * time.Minute)
		w.must(&command.Tick{})
		w.s.HoldForRecovery("r1")
		for range 2 { // the second adds only the time since the first
			w.advance(5 * time.Minute)
			w.must(&command.ExtendLeases{Restore: "r1"})
		}

		w.s.Read(func(v *fsm.View) {
			if _, ends := v.EndsAtRelease(v.Lease("db/ended"), w.now); !ends {
				t.Errorf("level %d: a lease that had ended before the outage is back", level)
			}
		})
		for id, minutes := range minutesLeft {
			if got, want := w.lease(id).Remaining(w.now), minutes*time.Minute; got != want {
				t.Errorf("level %d: %s has %v left, want %v", level, id, got, want)
			}
		}
	}
}
