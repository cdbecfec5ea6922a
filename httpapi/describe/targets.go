package describe

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
)

// Targets describes what this node knows about the targets of mounts.
type Targets struct {
	Engines *engines.Router
	Calls   *backend.CallLog // the results of this node's calls to targets
}

// Of returns the status of a mount's target and its outage. status is nil if the mount has no target, and down is nil unless the target is
// down.
func (t Targets) Of(m *lease.Mount) (status *client.TargetStatus, down *client.TargetDown) {
	if !t.Engines.HasTarget(m) {
		return nil, Down(m.Down)
	}

	status = new(client.TargetStatus)
	if call, known := t.Calls.Last(m.ID); known {
		status.LastCall = &client.TargetCall{Kind: call.Kind, Result: call.Result, Time: call.Time.Std(), Error: call.Error,
			Connection: call.Connection}
	}

	outage, connections := t.Calls.Down(m)
	status.DownConnections = connections
	return status, Down(outage)
}
