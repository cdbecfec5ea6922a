package expiration_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestS14_FencesThatWentBack: after a loss of history, targets have seen higher fencing indexes than the log assigns. Credentials
// are destroyed all the same, even if another target refuses every call.
func TestS14_FencesThatWentBack(t *testing.T) {
	bubble(t, func(r *rig) {
		const leases = 50
		for i := range leases {
			id := fmt.Sprintf("a/creds/%d", i)
			r.target(id, time.Second)
			r.backend.SawFence("x:"+id, 1<<30+lease.Fence(i))
		}
		r.target("b/creds/1", time.Second)
		r.backend.SawFence("x:b/creds/1", 1<<62) // refuses every index

		r.lead(2, nil)
		time.Sleep(10 * time.Second)

		left := 0
		var seq uint64
		r.state.Read(func(v *fsm.View) { left, seq = v.Counts().Total(), v.Seq() })
		if want := 2; left != want { // the root token's, and the one that is refused
			t.Errorf("%d leases are left, want %d", left, want)
		}
		if seq > 2<<40 {
			t.Errorf("fencing indexes have leapt to %d, more than once", seq)
		}
	})
}
