package httpapi

import (
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/suggest"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/reconcile"
)

// reconcilePath is the path at which a mount is compared with its target.
const reconcilePath = "sys/leases/reconcile"

// maintenanceHandlers serve the paths for operators whose targets fail or whose mounts move.
type maintenanceHandlers struct {
	state      *fsm.State
	lessor     *lessor.Lessor
	mounts     *mounts.Table
	reconciler *reconcile.Reconciler
}

func (h *maintenanceHandlers) routes() []route {
	return []route{
		{path: reconcilePath, operation: write, where: onLeader, access: sudo,
			input: reconcileFields, body: client.ReconcileRequest{}, output: client.Reconciliation{}, serve: h.reconcile, slow: true,
			help: "Compares a mount's leases with the objects at its target: mount, fix (destroy objects without a lease, " +
				"and repair the users of an SQL database)."},
		{path: "sys/leases/retry", operation: write, where: onLeader, access: sudo,
			input: retryFields, body: client.RetryRequest{}, output: client.RetryCount{}, statuses: "202b",
			serve: h.retryLeases, slow: true, help: "Retries failed revocations now: lease_id, prefix, mount, error (a part of its text)."},
		{path: "sys/mounts/{path}/freeze", operation: write, where: onLeader, access: sudo, input: freezeFields, serve: h.freezeMount,
			help: "Stops the destruction of a mount's credentials: reason, duration (0: until it is thawed)."},
		{path: "sys/mounts/{path}/thaw", operation: write, where: onLeader, access: sudo,
			input: mountPathOnly, serve: h.thawMount, help: "Ends a freeze."},
		{path: "sys/remount", operation: write, where: onLeader, access: sudo, input: remountFields, output: client.Migration{},
			form: apidoc.AtTop, serve: h.remount, help: "Revokes all leases of a mount and moves it to another path: from, to."},
		{path: "sys/remount/status/{path}", operation: read, output: client.Migration{},
			serve: h.remountStatus, help: "Returns the progress of a remount."},
	}
}

var (
	reconcileFields = field.NewTable(pathField("mount", "The mount to compare with its target."),
		flagField("fix", "Whether to destroy objects without a lease, and to repair the users of an SQL database."))
	retryFields = field.NewTable(textField("lease_id", "The lease to revoke."), leasePrefix,
		pathField("mount", "The mount of the leases."), textField("error", "A part of the error message."))
	freezeFields = field.NewTable(mountPath, textField("reason", "The reason, which others can read."),
		durationField("duration", "The duration of the freeze; 0: until the mount is thawed.")).Named("Freeze")
	remountFields = field.NewTable(pathField("from", "The current path of the mount."),
		pathField("to", "The new path of the mount.")).Named("Remount")
)

// reconcile serves sys/leases/reconcile.
func (h *maintenanceHandlers) reconcile(c *call) (response, error) {
	in := c.reader()
	mount, fix := c.stored(engines.Names.MountPath, in.String("mount")), in.Bool("fix", false)
	if err := in.Err(); err != nil {
		return response{}, err
	}
	if mount == "" {
		return response{}, lease.Errorf(lease.Invalid, "mount must be specified: say which mount to compare with its target")
	}

	// If only a part of the target could be listed, the error is sent together with the report on the rest.
	r, err := h.reconciler.Reconcile(c.ctx, c.ns.id, mount, fix)
	if err != nil && (r == nil || !r.IsPartial()) {
		return response{}, err
	}
	return describeReconciliation(c, r, fix, in.Warnings()).orPartial(err)
}

// describeReconciliation returns the response for a report. It adds to warnings what the report leaves open, and when to call again.
func describeReconciliation(c *call, r *reconcile.Report, fix bool, warnings []string) response {
	data := client.Reconciliation{
		Mount: r.Mount.Path, Items: r.Items, Leases: r.Leases, Orphans: emptyIfNil(r.Orphans), OrphanCount: r.Orphaned,
		Young: r.Young, Destroyed: r.Destroyed, Failed: r.Failed, Missing: emptyIfNil(r.Missing), MissingCount: r.Missed, Error: r.Error,
		Differences: shownDifferences(r.Differences), DifferenceCount: len(r.Differences), Fixed: r.Fixed(),
		OtherMounts: r.OtherMounts, Unseen: r.Unseen, Kept: r.Kept, KeptCount: r.KeptCount,
	}
	for _, f := range r.Failures {
		cause := suggest.InNamespace(lease.ErrorText(f.Err), c.ns.path)
		data.NotCompared = append(data.NotCompared, client.NotCompared{Path: r.Mount.Path + f.Path, Error: cause})
	}

	warnings = append(warnings, r.Warnings...)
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
	return response{data: data, warnings: warnings, mountType: systemType}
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

// emptyIfNil returns an empty list for nil, which JSON would encode as null.
func emptyIfNil(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}

// retryLeases serves sys/leases/retry.
func (h *maintenanceHandlers) retryLeases(c *call) (response, error) {
	in := c.reader()
	req := mounts.RetryRequest{LeaseID: in.String("lease_id"), Prefix: c.stored(engines.Names.Prefix, in.String("prefix")),
		Mount: c.stored(engines.Names.MountPath, in.String("mount")), Error: in.String("error")}
	c.refuseEmpty("nothing was retried", retryFields.Fields()...)
	if err := in.Err(); err != nil {
		return response{}, err
	}

	n, warnings, err := h.mounts.Retry(c.ctx, c.ns.id, req)
	if err != nil {
		return response{}, err
	}

	// If nothing was retried, the result rests on this leader's state, which the pipeline then has to confirm.
	c.handler.nothingProposed = n == 0
	c.tellNoneFound(n == 0)
	return response{status: 202, data: client.RetryCount{LeaseCount: n},
		warnings: append(warnings, in.Warnings()...), mountType: systemType}, nil
}

// freezeMount serves sys/mounts/:path/freeze.
func (h *maintenanceHandlers) freezeMount(c *call) (response, error) {
	in := c.reader()
	reason, duration := in.String("reason"), in.Duration("duration")
	if err := in.Err(); err != nil {
		return response{}, err
	}
	return noContent, h.mounts.Freeze(c.ctx, c.ns.id, c.captured, reason, duration)
}

// thawMount serves sys/mounts/:path/thaw. For a mount that is not frozen, a header says that nothing has changed.
func (h *maintenanceHandlers) thawMount(c *call) (response, error) {
	frozen := func(v *fsm.View) bool {
		m := v.MountOf(c.ns.id, strings.TrimSuffix(c.captured, "/")+"/")
		return m != nil && m.IsFrozen(c.basis.now)
	}
	return c.remove(h.state, frozen, func() error { return h.mounts.Thaw(c.ctx, c.ns.id, c.captured) })
}

// remount serves sys/remount. The ID of the migration that it returns is that of the job which revokes the mount's leases.
func (h *maintenanceHandlers) remount(c *call) (response, error) {
	in := c.reader()
	from, to := in.String("from"), in.String("to")
	if err := in.Err(); err != nil {
		return response{}, err
	}
	if from == "" || to == "" {
		return response{}, lease.Errorf(lease.Invalid, "both 'from' and 'to' path must be specified as a string")
	}

	c.tellOutlasting(h.lessor.Outlasting(c.ns.id, lessor.Criteria{Prefix: strings.Trim(from, "/")}))
	job, err := h.mounts.Move(c.ctx, c.ns.id, from, to)
	if err != nil {
		return response{}, err
	}
	return response{job: job, data: client.Migration{ID: strconv.FormatUint(job, 10)}, topLevel: true,
		warnings: in.Warnings(), mountType: systemType}, nil
}

// remountStatus serves sys/remount/status/:id.
func (h *maintenanceHandlers) remountStatus(c *call) (response, error) {
	// Anything that is not the ID of a move's job is "not found".
	id, err := strconv.ParseUint(c.captured, 10, 64)
	if err != nil {
		return response{}, errNoData
	}
	j, err := h.lessor.Job(c.ns.id, id)
	if err != nil || j.Cause != lease.CauseMoved {
		return response{}, errNoData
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
	return response{data: client.Migration{ID: c.captured, Info: client.MigrationInfo{SourceMount: j.Selector.Display, Status: status}},
		mountType: systemType}, nil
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
