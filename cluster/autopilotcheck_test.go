package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"
)

// TestTheFirstCheckDoesNotWaitForAFrozenMember: autopilot discards a first check that uses up its context.
func TestTheFirstCheckDoesNotWaitForAFrozenMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		frozen := func(ctx context.Context, _ []byte) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		view := &autopilotView{duty: &autopilotDuty{peers: &peers{raft: new(raft.Raft)}, stats: frozen}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		stats := view.FetchServerStats(ctx, map[raft.ServerID]*autopilot.Server{"n1": {ID: "n1", IsLeader: true}})
		if ctx.Err() != nil {
			t.Errorf("the check ended with %v, want it to end by itself", ctx.Err())
		} else if stats["n1"].LastContact != unreachable {
			t.Errorf("the check found %+v, want the member unreachable", stats["n1"])
		}
	})
}
