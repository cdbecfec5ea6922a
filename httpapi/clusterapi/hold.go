package clusterapi

import (
	"cmp"
	"log/slog"
	"net/http"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/suggest"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
)

// holdHandlers show and end the hold after a restore.
type holdHandlers struct {
	dialer  dial.Dialer
	state   *fsm.State
	lessor  *lessor.Lessor
	engines *engines.Router
	log     *slog.Logger
}

// restoreHoldIn returns the hold after a restore or a recovery, nil if there is none.
func restoreHoldIn(state *fsm.State) *fsm.RestoreHold {
	var hold *fsm.RestoreHold
	state.Read(func(v *fsm.View) { hold = v.RestoreHold() })
	return hold
}

// describeHold returns the hold for a response, nil if there is none.
func describeHold(h *fsm.RestoreHold) *client.Hold {
	if h == nil {
		return nil
	}
	return &client.Hold{Reason: h.Reason, Since: h.Since.Std().UTC(), Restore: h.Restore, SnapshotIndex: h.SnapshotIndex,
		SnapshotTime: h.SnapshotNow.Std().UTC(), FormerCluster: h.Cluster, LeasesKept: h.LeasesKept}
}

// read serves sys/storage/raft/hold.
func (h *holdHandlers) read(c route.Call) (route.Response, error) {
	hold := restoreHoldIn(h.state)
	status := client.HoldStatus{Held: hold != nil, Hold: describeHold(hold), Drill: h.state.IsDrill()}

	// During a hold, each read also tries the connections of the engines.
	if status.Held {
		tried, err := h.engines.TryConnections(c.Context())
		if err != nil {
			return route.Response{}, err
		}
		status.Connections, status.Previous = describeConnections(tried), hold.Previous
	}
	return route.Response{Data: status, MountType: route.SystemType}, nil
}

// describeConnections counts the connections by the result of their test, and lists those that fail or were not tested.
func describeConnections(tried []*engines.Connection) *client.ConnectionTest {
	test := &client.ConnectionTest{Failing: []client.FailingConnection{}}
	for _, c := range tried {
		switch {
		case !c.Tested:
			test.Untested++
			test.UntestedPaths = append(test.UntestedPaths, c.Namespace+c.Path)
		case c.Err == nil:
			test.Working++
		default:
			cause := suggest.InNamespace(lease.ErrorText(c.Err), c.Namespace)
			test.Failing = append(test.Failing,
				client.FailingConnection{Namespace: c.Namespace, Path: c.Path, Error: cause})
		}
	}
	return test
}

// releaseHold serves sys/storage/raft/hold with DELETE.
func (h *holdHandlers) releaseHold(c route.Call) (route.Response, error) {
	in := c.Reader()
	restore, force := in.String("restore"), in.Bool("force", false)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	// Without a hold there is nothing to propose, so the pipeline has to confirm that this node's state is current.
	hold := restoreHoldIn(h.state)
	if hold == nil {
		return route.Response{Status: http.StatusNoContent, Notes: &route.Notes{NothingProposed: true, Unchanged: true}}, nil
	}

	// Two running clusters with the same leases would destroy each other's credentials.
	if running := runningSources(c.Context(), h.dialer, h.state, hold); len(running) > 0 {
		if !force {
			return route.Response{}, sourcesRun(running)
		}
		h.log.Warn("the hold is released by force although the cluster that the snapshot came from "+
			"may still be running", "request_id", c.ID(),
			"address", running[0].Address)
	}

	// Unless the caller names a restore, only the hold that was checked above is released, and not that of a later restore.
	return route.NoContent, h.lessor.ReleaseHold(c.Context(), cmp.Or(restore, hold.Restore))
}

// preview serves sys/storage/raft/hold/preview.
func (h *holdHandlers) preview(c route.Call) (route.Response, error) {
	hold := restoreHoldIn(h.state)
	shown := client.ReleasePreview{Hold: describeHold(hold), Drill: h.state.IsDrill(), Mounts: []client.ReleasedMount{},
		RunningMembers: []client.SourceMember{}}
	if hold == nil {
		return route.Response{Data: shown, MountType: route.SystemType}, nil
	}

	found, err := h.lessor.PreviewRelease(c.Context())
	if err != nil {
		return route.Response{}, err
	}
	for _, r := range found {
		shown.Mounts = append(shown.Mounts, client.ReleasedMount{Namespace: r.Namespace, Path: r.Mount.Path, Leases: r.Leases,
			LeasesIfExtended: r.Anyway, Destroys: r.AtTarget && !shown.Drill, DestroysOrphans: r.Reconciles && !shown.Drill})
	}

	if running := runningSources(c.Context(), h.dialer, h.state, hold); len(running) > 0 {
		shown.RunningMembers, shown.Refusal = running, sourcesRun(running).Message
	}
	return route.Response{Data: shown, MountType: route.SystemType}, nil
}

// extend serves sys/storage/raft/hold/extend.
func (h *holdHandlers) extend(c route.Call) (route.Response, error) {
	in := c.Reader()
	restore := in.String("restore")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	extended, err := h.lessor.ExtendLeases(c.Context(), restore)
	if err != nil {
		return route.Response{}, err
	}
	h.log.Warn("leases were extended by the time that the held state had missed", "request_id", c.ID(), "leases", extended)
	return route.Response{Data: client.LeaseExtension{Leases: extended}, MountType: route.SystemType}, nil
}
