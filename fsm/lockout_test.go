package fsm_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestALockOutClaimsOnlyWhatIsDue: each case changes the state between the leader's plan and its claim.
func TestALockOutClaimsOnlyWhatIsDue(t *testing.T) {
	const id, living, abandoned = "db/creds/app/0", "db/creds/living/0", "db/creds/abandoned/0"
	for name, c := range map[string]struct {
		change func(l *lease.Lease) fsm.Command
		want   int
	}{
		"nothing":    {func(*lease.Lease) fsm.Command { return &command.Tick{} }, 1},
		"a freeze":   {func(l *lease.Lease) fsm.Command { return &command.FreezeMount{Id: l.MountID, Reason: "test"} }, 0},
		"a pause":    {func(l *lease.Lease) fsm.Command { return &command.PaceJob{Job: l.Ending.Job, Paused: true} }, 0},
		"a rate":     {func(l *lease.Lease) fsm.Command { return &command.PaceJob{Job: l.Ending.Job, Rate: 1} }, 0},
		"a failover": {func(*lease.Lease) fsm.Command { return &command.Epoch{Term: 2} }, 0},
		"an attempt": {func(*lease.Lease) fsm.Command { return &command.Claim{Epoch: 1, Ids: []string{id}, Timeout: 1} }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := levelFive(t, 1)
			w.must(&command.SetFeatureLevel{Level: feature.LockOuts})
			w.sweep(w.must(openPrefix("db"))[0].Job.ID, 10)
			w.target(living, rootHash, time.Hour)
			w.target(abandoned, rootHash, time.Hour)
			w.must(&command.Revoke{Ids: []string{abandoned}, Cause: string(lease.CauseAbandoned)}, c.change(w.lease(id)))

			before := w.lease(id)
			got := w.do(&command.ClaimLockOut{Epoch: 1, Ids: []string{id, living, abandoned, "unknown"}})[0].Leases
			if len(got) != c.want {
				t.Errorf("%d leases are claimed, want %d", len(got), c.want)
			}
			if w.lease(id) != before {
				t.Errorf("the claim has changed the lease to %+v", w.lease(id))
			}
		})
	}
}
