package leaseapi

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
)

// LeaseRoutes returns the rows for the leases that exist, and for what a caller holds or may lease.
func (h Handlers) LeaseRoutes() []route.Row { return slices.Concat(h.leases.routes(), h.own.routes()) }

// EventRoutes returns the rows for events and the history.
func (h Handlers) EventRoutes() []route.Row { return h.events.routes() }

func (h *leaseHandlers) routes() []route.Row {
	// These routes also exist under their old paths, without "leases/".
	renamed := []route.Row{
		{Path: "sys/leases/renew", Operation: route.Write, OneLease: "renew", Where: route.OnLeader, Finish: route.Finished,
			Input: renewFields, Body: client.LeaseRequest{}, Statuses: "200", Serve: h.renewLease, Output: new(client.LockRenewal),
			IgnoresExtras: true, Help: "Extends a lease: lease_id, increment (from now)."},
		{Path: "sys/leases/renew/{lease_id}", Operation: route.Write, OneLease: "renew", Where: route.OnLeader, Finish: route.Finished,
			Input: renewFields, Body: client.LeaseRequest{}, Statuses: "200", Serve: h.renewLease, Output: new(client.LockRenewal),
			IgnoresExtras: true, Help: "Extends the lease in the path: increment (from now)."},
		{Path: "sys/leases/revoke", Operation: route.Write, OneLease: "revoke", Where: route.OnLeader, Finish: route.Finished,
			Input: revokeFields, Body: client.LeaseRequest{}, Output: client.RevocationPreview{}, Statuses: route.QueuedOrPreview,
			Serve: h.revokeLease, Preview: h.oneLeaseID, Slow: true, SlowIfSync: true, Vault204: true,
			Help: "Revokes a lease: lease_id, sync (wait until its credential is destroyed)."},
		{Path: "sys/leases/revoke/{lease_id}", Operation: route.Write, OneLease: "revoke", Where: route.OnLeader,
			Finish: route.Finished, Input: revokeFields, Body: client.LeaseRequest{}, Output: client.RevocationPreview{},
			Statuses: route.QueuedOrPreview,
			Serve:    h.revokeLease, Preview: h.oneLeaseID, Slow: true, SlowIfSync: true, Vault204: true,
			Help: "Revokes the lease in the path: sync (wait until its credential is destroyed)."},
		{Path: "sys/leases/revoke-prefix/{prefix}", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Finish: route.Finished, Input: prefixFields, Body: client.LeaseRequest{}, Output: client.RevocationPreview{},
			Statuses: route.QueuedOrPreview,
			Serve:    h.revokePrefix, Preview: capturedPrefix, Refuses: narrowing, Slow: true, SlowIfSync: true, Vault204: true,
			Help: "Revokes all leases below a prefix: sync (wait until their credentials are destroyed)."},
		{Path: "sys/leases/revoke-force/{prefix}", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Finish: route.Finished, Input: prefixOnly, Output: client.RevocationPreview{}, Statuses: route.DoneOrPreview,
			Serve:   h.revokeForce,
			Preview: capturedPrefix, Refuses: narrowing, Slow: true,
			Help: "Revokes all leases below a prefix, even if their credentials cannot be destroyed."},
	}

	return slices.Concat([]route.Row{
		{Path: "sys/leases/lookup", Operation: route.Write, OneLease: "lookup",
			Input: field.NewTable(leaseID), Body: client.LeaseRequest{}, Output: client.LeaseLookup{}, Form: apidoc.AtTop,
			Serve:         h.lookupLease,
			IgnoresExtras: true, Help: "Describes a lease: lease_id."},
		{Path: "sys/leases/lookup", Operation: route.List, Access: route.Sudo,
			Input: leaseList, Output: client.LeaseList{}, Serve: h.listLeases,
			Help: "Lists one level of lease IDs: after, limit, details."},
		{Path: "sys/leases/lookup/{prefix}", Operation: route.List, Access: route.Sudo,
			Input: leaseList, Output: client.LeaseList{}, Serve: h.listLeases,
			Help: "Lists one level of lease IDs below a prefix: after, limit, details."},
	}, renamed, []route.Row{
		{Path: "sys/leases/revoke-search", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader, Finish: route.Finished,
			Input: revokeSearchFields, Statuses: route.Queued, Serve: h.revokeFound, Slow: true, SlowIfSync: true, QueryOnWrite: true,
			Help: "Revokes all leases that match a search: its criteria, sync (wait until the credentials are destroyed)."},
		{Path: "sys/leases/tidy", Operation: route.Write, Where: route.OnLeader,
			Statuses: "202w", Serve: h.tidyLeases,
			Help: "Revokes leases whose token no longer exists."},
	}, h.irrevocableRoutes(), h.searchRoutes(), h.statsRoutes(), h.jobRoutes(), oldPaths(renamed))
}

// oldPaths returns copies of rows under Vault's older paths, without "leases/", which some clients still use.
func oldPaths(rows []route.Row) []route.Row {
	old := slices.Clone(rows)
	for i := range old {
		r := &old[i]
		r.Canonical, _, _ = strings.Cut(r.Path, "/{")
		r.Path = strings.Replace(r.Path, "sys/leases/", "sys/", 1)
		r.Help = "The old name of " + r.Canonical + "."
	}
	return old
}

func (h *leaseHandlers) irrevocableRoutes() []route.Row {
	return []route.Row{
		{Path: "sys/leases/count", Operation: route.Read,
			Large: true, Input: field.NewTable(countedType, includeChildren), Query: irrevocableQuery, Output: client.LeaseCount{},
			Serve: h.countLeases, BodyOnRead: true,
			Help: "Counts leases by mount: type=irrevocable, include_child_namespaces."},
		{Path: "sys/leases", Operation: route.Read, Access: route.Sudo,
			Large: true, Input: irrevocableFields, Query: irrevocableQuery, Output: client.IrrevocableList{}, Serve: h.listIrrevocable,
			BodyOnRead: true,
			Help:       "Lists leases that could not be revoked: type=irrevocable, limit, include_child_namespaces."},
	}
}

// searchRoutes returns the rows of the route table for previews and searches.
func (h *leaseHandlers) searchRoutes() []route.Row {
	return []route.Row{
		{Path: "sys/leases/preview", Operation: route.Read | route.Write, Access: route.Sudo,
			QueryOnWrite: true, Input: previewFields, Query: apidoc.QueryOf(previewFields), Body: client.Search{},
			Output: client.RevocationPreview{}, Serve: h.previewRevocation,
			Help: "Shows what a revocation of the leases that match a search would end. Revokes nothing."},
		{Path: "sys/leases/search", Operation: route.Read, Access: route.Sudo,
			Large: true, Pauses: true, Input: searchFields, Output: client.FoundLeases{},
			Media: []string{"text/csv", "application/x-ndjson"}, Serve: h.searchLeases,
			Help: "Finds leases: prefix, mount, role, accessor, display_name, auth, address, label, username, status, " +
				"expires_before, expires_after, issued_before, issued_after, sort, after, limit, fields, format, " +
				"include_child_namespaces."},
	}
}

// statsRoutes returns the row of the route table for sys/leases/stats.
func (h *leaseHandlers) statsRoutes() []route.Row {
	return []route.Row{
		{Path: "sys/leases/stats", Operation: route.Read, Access: route.Sudo,
			Large: true, Pauses: true, Input: statsFields, Output: client.LeaseStats{}, Serve: h.leaseStats,
			Help: "Counts leases by status, by expiry and by path segment: prefix, after, " +
				"limit, mounts, include_child_namespaces; by counts them by display_name, auth, role, mount, namespace or label:KEY."},
	}
}

func (h *leaseHandlers) jobRoutes() []route.Row {
	return []route.Row{
		{Path: "sys/leases/jobs", Operation: route.Read, Access: route.Sudo,
			Large: true, Input: jobListFields, Output: client.JobList{}, Serve: h.listJobs,
			Help: "Lists revocations of many leases, newest first: limit, omit_expiries."},
		{Path: "sys/leases/jobs/{id}", Operation: route.Read, Access: route.Sudo,
			Input: field.NewTable(param.InPath("id", "The ID of the job.")), Output: client.Job{}, Serve: h.readJob,
			Help: "Returns the progress of a revocation."},
		{Path: "sys/leases/jobs/{id}", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: paceFields, Output: client.Job{}, Serve: h.paceJob,
			Help: "Pauses or resumes the destruction of a revocation's credentials: paused, rate (attempts a second)."},
	}
}

func (h *ownHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/leases/own", Operation: route.Read, Access: route.UnlessDenied,
			Large: true, Input: field.NewTable(param.After, param.Limit), Output: client.FoundLeases{}, Serve: h.listLeases,
			Help: "Lists the active leases of the calling token and its descendants: after, limit."},
		{Path: "sys/internal/ui/credentials", Operation: route.Read, Access: route.AnyToken, AboutSelf: true,
			Large: true, Input: field.NewTable(param.Text("path", "Only the credential at this path."), param.ChildNamespaces),
			Output: client.Offers{}, Serve: h.listOffers,
			Help: "Lists the credentials that the calling token may lease. Issues nothing."},
		{Path: "sys/internal/ui/namespaces", Operation: route.Read, Access: route.AnyToken, AboutSelf: true,
			Large:  true,
			Input:  field.NewTable(param.Flag("include_child_namespaces", "Whether to list the namespaces further down too.")),
			Output: client.KeyList{}, Serve: h.listVisibleNamespaces,
			Help: "Lists the full paths of the namespaces directly below this one that the calling token may list or use."},
	}
}

func (h *eventHandlers) routes() []route.Row {
	return append([]route.Row{
		{Path: "sys/leases/events", Operation: route.Read,
			Input: eventFields, Media: []string{"text/event-stream"},
			Serve: h.watch, Endless: true, Help: "Streams what happens to leases, as server-sent events."},
	}, h.historyRoutes()...)
}

func (h *eventHandlers) historyRoutes() []route.Row {
	return []route.Row{
		{Path: "sys/leases/history", Operation: route.Read, Access: route.UnlessDenied,
			Large: true,
			Input: field.NewTable(append([]field.Field{param.After, param.Limit, usernameField, existedAtField, param.ChildNamespaces},
				recordFilter...)...), Output: client.HistoryPage{}, Serve: h.listHistory,
			Help: "Lists leases that have ended, newest first."},
		{Path: "sys/leases/history/config", Operation: route.Read, Access: route.Sudo, RootOnly: true,
			Output: client.HistoryConfig{}, Serve: h.readHistoryConfig,
			Help: "Reads how long the history of leases is kept, and its maximum size."},
		{Path: "sys/leases/history/config", Operation: route.Write, Access: route.Sudo, RootOnly: true, Where: route.OnLeader,
			Input: historyFields, Serve: h.writeHistoryConfig,
			Help: "Changes how long the history of leases is kept, and its maximum size."},
		{Path: "sys/leases/history/{path}", Operation: route.Read, Subject: route.LeaseID, Access: route.UnlessDenied,
			Input: field.NewTable(param.InPath("lease_id", "The lease.")), Output: client.LeaseHistory{}, Serve: h.readHistory,
			Help: "Describes one lease, current or ended, and its history."},
	}
}
