package mountapi

import (
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/suggest"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/reconcile"
)

// maintenanceHandlers serve the paths for operators whose targets fail or whose mounts move.
type maintenanceHandlers struct {
	state      *fsm.State
	lessor     *lessor.Lessor
	engines    *engines.Router
	mounts     *mounts.Table
	reconciler *reconcile.Reconciler
}

var (
	reconcileFields = field.NewTable(param.Path("mount", "The mount to compare with its target."),
		param.Flag("fix", "Whether to destroy objects without a lease, and to repair the users of an SQL database."))
	retryFields = field.NewTable(param.Text("lease_id", "The lease to revoke."), param.LeasePrefix,
		param.Path("mount", "The mount of the leases."), param.Text("error", "A part of the error message."))
	freezeFields = field.NewTable(mountPath, param.Text("reason", "The reason, which others can read."),
		param.Duration("duration", "The duration of the freeze; 0: until the mount is thawed.")).Named("Freeze")
	remountFields = field.NewTable(param.Path("from", "The current path of the mount."),
		param.Path("to", "The new path of the mount.")).Named("Remount")
)

// storedName returns a name as the mounts of the call's namespace store it. convert is the conversion for that kind of name.
func (h *maintenanceHandlers) storedName(c route.Call, convert func(engines.Names, string) string, name string) string {
	if name != "" {
		h.engines.ReadNames(c.Namespace().ID, func(n engines.Names) { name = convert(n, name) })
	}
	return name
}

// reconcile serves sys/leases/reconcile.
func (h *maintenanceHandlers) reconcile(c route.Call) (route.Response, error) {
	in := c.Reader()
	mount, fix := h.storedName(c, engines.Names.MountPath, in.String("mount")), in.Bool("fix", false)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	if mount == "" {
		return route.Response{}, lease.Errorf(lease.Invalid, "mount must be specified: say which mount to compare with its target")
	}

	// If only a part of the target could be listed, the error is sent together with the report on the rest.
	r, err := h.reconciler.Reconcile(c.Context(), c.Namespace().ID, mount, fix)
	if err != nil && (r == nil || !r.IsPartial()) {
		return route.Response{}, err
	}
	return describeReconciliation(c, r, fix).OrPartial(err)
}

// describeReconciliation returns the response for a report. Its warnings say what the report leaves open, and when to call again.
func describeReconciliation(c route.Call, r *reconcile.Report, fix bool) route.Response {
	data := client.Reconciliation{
		Mount: r.Mount.Path, Items: r.Items, Leases: r.Leases, Orphans: describe.List(r.Orphans), OrphanCount: r.Orphaned,
		Young: r.Young, Destroyed: r.Destroyed, Failed: r.Failed, Missing: describe.List(r.Missing), MissingCount: r.Missed, Error: r.Error,
		Differences: shownDifferences(r.Differences), DifferenceCount: len(r.Differences), Fixed: r.Fixed(),
		OtherMounts: r.OtherMounts, Unseen: r.Unseen, Kept: r.Kept, KeptCount: r.KeptCount,
	}
	for _, f := range r.Failures {
		cause := suggest.InNamespace(lease.ErrorText(f.Err), c.Namespace().Path)
		data.NotCompared = append(data.NotCompared, client.NotCompared{Path: r.Mount.Path + f.Path, Error: cause})
	}

	warnings := slices.Clone(r.Warnings)
	if max(r.Orphaned, r.Missed, r.KeptCount) > reconcile.MaxReported || data.DifferenceCount > len(data.Differences) {
		warnings = append(warnings, "only the first "+strconv.Itoa(reconcile.MaxReported)+" names of each kind are listed")
	}
	if fix && r.IsPartial() && r.Orphaned > r.Destroyed {
		warnings = append(warnings, "orphans are destroyed only once the whole mount can be compared")
	} else if fix && r.Young > 0 {
		warnings = append(warnings, strconv.Itoa(r.Young)+" of the orphans may belong to an issuance that is in progress: "+
			"call again in two minutes")
	}
	if r.Unlisted > 0 {
		warnings = append(warnings, "the target does not list the credentials of "+strconv.Itoa(r.Unlisted)+" of the newest leases, "+
			"which do not count as missing yet: call again in five minutes")
	}
	return route.Response{Data: data, Warnings: warnings, MountType: route.SystemType}
}

// shownDifferences returns at most reconcile.MaxReported differences of each kind, and prefers those that are not fixed.
func shownDifferences(all []backend.Difference) []client.Difference {
	shown := []client.Difference{}
	counts := map[backend.DifferenceKind]int{}
	for _, fixed := range []bool{false, true} {
		for _, d := range all {
			if d.Fixed != fixed || counts[d.Kind] == reconcile.MaxReported {
				continue
			}
			counts[d.Kind]++

			one := client.Difference{
				Kind: string(d.Kind), Username: d.Account, LeaseID: d.LeaseID, Description: d.Text, Commands: d.Commands, Fixed: d.Fixed,
			}
			if d.Err != nil {
				one.Error = lease.ErrorText(d.Err)
			}
			shown = append(shown, one)
		}
	}
	return shown
}

// retryLeases serves sys/leases/retry.
func (h *maintenanceHandlers) retryLeases(c route.Call) (route.Response, error) {
	in := c.Reader()
	req := mounts.RetryRequest{LeaseID: in.String("lease_id"), Prefix: h.storedName(c, engines.Names.Prefix, in.String("prefix")),
		Mount: h.storedName(c, engines.Names.MountPath, in.String("mount")), Error: in.String("error")}
	param.RefuseEmpty(c, "nothing was retried", retryFields.Fields()...)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	n, warnings, err := h.mounts.Retry(c.Context(), c.Namespace().ID, req)
	if err != nil {
		return route.Response{}, err
	}

	// If nothing was retried, the result rests on this leader's state, which the pipeline then has to confirm.
	notes := &route.Notes{NothingProposed: n == 0, NoneFound: n == 0}
	return route.Response{Status: 202, Data: client.RetryCount{LeaseCount: n},
		Warnings: warnings, MountType: route.SystemType, Notes: notes}, nil
}

// freezeMount serves sys/mounts/:path/freeze.
func (h *maintenanceHandlers) freezeMount(c route.Call) (route.Response, error) {
	in := c.Reader()
	reason, duration := in.String("reason"), in.Duration("duration")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	return route.NoContent, h.mounts.Freeze(c.Context(), c.Namespace().ID, c.Captured(), reason, duration)
}

// thawMount serves sys/mounts/:path/thaw. For a mount that is not frozen, a header says that nothing has changed.
func (h *maintenanceHandlers) thawMount(c route.Call) (route.Response, error) {
	frozen := func(v *fsm.View) bool {
		m := v.MountOf(c.Namespace().ID, strings.TrimSuffix(c.Captured(), "/")+"/")
		return m != nil && m.IsFrozen(c.Now())
	}
	return route.Remove(h.state, frozen, func() error { return h.mounts.Thaw(c.Context(), c.Namespace().ID, c.Captured()) })
}

// remount serves sys/remount. The ID of the migration that it returns is that of the job which revokes the mount's leases.
func (h *maintenanceHandlers) remount(c route.Call) (route.Response, error) {
	in := c.Reader()
	from, to := in.String("from"), in.String("to")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	if from == "" || to == "" {
		return route.Response{}, lease.Errorf(lease.Invalid, "both 'from' and 'to' path must be specified as a string")
	}

	notes := &route.Notes{Outlasting: h.lessor.Outlasting(c.Namespace().ID, lessor.Criteria{Prefix: strings.Trim(from, "/")})}
	job, err := h.mounts.Move(c.Context(), c.Namespace().ID, from, to)
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{Job: job, Data: client.Migration{ID: strconv.FormatUint(job, 10)}, TopLevel: true,
		MountType: route.SystemType, Notes: notes}, nil
}

// remountStatus serves sys/remount/status/:id.
func (h *maintenanceHandlers) remountStatus(c route.Call) (route.Response, error) {
	// Anything that is not the ID of a move's job is "not found".
	id, err := strconv.ParseUint(c.Captured(), 10, 64)
	if err != nil {
		return route.Response{}, route.ErrNoData
	}
	j, err := h.lessor.Job(c.Namespace().ID, id)
	if err != nil || j.Cause != lease.CauseMoved {
		return route.Response{}, route.ErrNoData
	}

	status := client.MigrationInProgress
	switch {
	case j.State == lease.JobFinished && h.moved(j):
		status = client.MigrationSucceeded
	case j.State == lease.JobFinished || j.Failed > 0:
		// The job has finished without moving the mount, or some of its revocations have failed. A job with failures is reported as
		// failed even if it has not finished, and continues nevertheless.
		status = client.MigrationFailed
	}

	migration := client.Migration{ID: c.Captured(), Info: client.MigrationInfo{SourceMount: j.Selector.Display, Status: status}}
	return route.Response{Data: migration, MountType: route.SystemType}, nil
}

// moved reports whether the mount of a finished move exists at another path.
func (h *maintenanceHandlers) moved(j *lease.Job) (yes bool) {
	h.state.Read(func(v *fsm.View) {
		// The job's selector has the mount's ID, and the path that the mount had when the job began.
		m := v.Mount(j.Selector.Value)
		yes = m != nil && m.Path != j.Selector.Display
	})
	return yes
}
