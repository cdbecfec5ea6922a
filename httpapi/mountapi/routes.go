package mountapi

import (
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
)

// MountRoutes returns the rows that list, enable, tune and disable mounts.
func (h Handlers) MountRoutes() []route.Row { return h.mounts.routes() }

// MaintenanceRoutes returns the rows for locks, rotations, targets that fail and mounts that move.
func (h Handlers) MaintenanceRoutes() []route.Row {
	return slices.Concat(h.locks.routes(), h.rotations.routes(), h.maintenance.routes())
}

// EngineRoutes returns the rows for the paths below mounts.
func (h Handlers) EngineRoutes() route.MountRows { return h.engines.routes() }

func (h *mountHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/mounts", Operation: route.Read,
			Large: true, Output: mountsByPath{}, Form: apidoc.AtTop, Serve: h.listMounts,
			Help: "Lists the secrets engines."},
		{Path: "sys/mounts/{path}", Operation: route.Read,
			Output: client.Mount{}, Form: apidoc.AtTop, Serve: h.readMount,
			Help: "Describes one secrets engine."},
		{Path: "sys/mounts/{path}", Operation: route.Write, OnlyEngines: true, Where: route.OnLeader,
			Input: mountFields, Body: client.MountInput{}, Serve: h.enableMount,
			Help: "Enables a secrets engine: type, description, config, options."},
		{Path: "sys/mounts/{path}", Operation: route.Delete, OnlyEngines: true, Where: route.OnLeader,
			Input: field.NewTable(mountPath, param.Preview), Output: client.RevocationPreview{}, Statuses: route.DoneOrPreview,
			Serve: h.disableMount, Preview: h.mountToDisable, Slow: true,
			Help: "Revokes all leases of a mount and disables it."},
		{Path: "sys/mounts/{path}/tune", Operation: route.Read,
			Output: client.MountConfig{}, Form: apidoc.AtTop, Serve: h.readTune,
			Help: "Reads the effective settings of a mount."},
		{Path: "sys/mounts/{path}/tune", Operation: route.Write, Where: route.OnLeader,
			Input: tuneFields, Body: client.MountConfigInput{}, Serve: h.tuneMount, Check: checkTune(false),
			Help: "Changes the settings of a mount."},
		{Path: "sys/auth", Operation: route.Read,
			Large: true, Output: mountsByPath{}, Form: apidoc.AtTop, Serve: h.listAuth,
			Help: "Lists the auth methods."},
		{Path: "sys/auth/{path}", Operation: route.Read, Access: route.Sudo,
			Output: client.Mount{}, Form: apidoc.AtTop, Serve: h.readMount,
			Help: "Describes one auth method."},
		{Path: "sys/auth/{path}", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: mountFields, Body: client.MountInput{}, Serve: h.enableMount,
			Help: "Enables an auth method: type, description, config, options."},
		{Path: "sys/auth/{path}", Operation: route.Delete, Access: route.Sudo, Where: route.OnLeader,
			Input: field.NewTable(mountPath, param.Preview), Output: client.RevocationPreview{}, Statuses: route.DoneOrPreview,
			Serve: h.disableMount, Preview: h.mountToDisable, Slow: true,
			Help: "Revokes all tokens of an auth method and disables it."},
		{Path: "sys/auth/{path}/tune", Operation: route.Read, Access: route.Sudo,
			Output: client.MountConfig{}, Form: apidoc.AtTop, Serve: h.readTune,
			Help: "Reads the effective settings of an auth method."},
		{Path: "sys/auth/{path}/tune", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: tuneFields, Body: client.MountConfigInput{}, Serve: h.tuneMount, Check: checkTune(true),
			Help: "Changes the settings of an auth method."},
		{Path: "sys/internal/ui/mounts", Operation: route.Read, Access: route.OptionalToken,
			Large: true, Output: visibleMounts{}, Serve: h.visibleMounts,
			Help: "Lists the mounts that the token can use; without a token, those that everybody can see."},
		{Path: "sys/internal/ui/mounts/{path}", Operation: route.Read, Access: route.AnyToken,
			Output: client.MountAt{}, Serve: h.preflight,
			Help: "Describes the mount of a path, for clients."},
	}
}

func (h *lockHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/locks", Operation: route.Read, Access: route.Sudo,
			Input: lockListFields, Output: client.LockList{}, Large: true, Serve: h.listLocks,
			Help: "Lists the locks that are in use, with their holders and waiters: prefix, after, limit."},
		{Path: "sys/locks/break/{path}", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: breakFields, Output: client.LocksBroken{}, QueryOnWrite: true, Serve: h.breakLock,
			Help: "Frees a lock immediately, even if its holders may still be running: fencing_token (only that slot)."},
	}
}

func (h *rotationHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/rotations", Operation: route.Read, Access: route.Sudo, Where: route.OnLeader,
			Input: rotationListFields, Output: client.RotationList{}, Large: true, Serve: h.listRotations,
			Help: "Lists static roles and the engines' own accounts, with next rotation and last error: " +
				"contains, failing, after, limit, include_child_namespaces."},
	}
}

func (h *maintenanceHandlers) routes() []route.Row {
	return []route.Row{
		{Path: route.ReconcilePath, Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: reconcileFields, Body: client.ReconcileRequest{}, Output: client.Reconciliation{}, Serve: h.reconcile, Slow: true,
			Help: "Compares a mount's leases with the objects at its target: mount, fix (destroy objects without a lease, " +
				"and repair the users of an SQL database)."},
		{Path: "sys/leases/retry", Operation: route.Write, Subject: route.LeaseID, Access: route.Sudo, Where: route.OnLeader,
			Input: retryFields, Body: client.RetryRequest{}, Output: client.RetryCount{}, Statuses: "202b", Serve: h.retryLeases,
			Slow: true,
			Help: "Retries failed revocations now: lease_id, prefix, mount, error (a part of its text)."},
		{Path: "sys/mounts/{path}/freeze", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: freezeFields, Serve: h.freezeMount,
			Help: "Stops the destruction of a mount's credentials: reason, duration (0: until it is thawed)."},
		{Path: "sys/mounts/{path}/thaw", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: mountPathOnly, Serve: h.thawMount,
			Help: "Ends a freeze."},
		{Path: "sys/remount", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: remountFields, Output: client.Migration{}, Form: apidoc.AtTop, Serve: h.remount,
			Help: "Revokes all leases of a mount and moves it to another path: from, to."},
		{Path: "sys/remount/status/{path}", Operation: route.Read,
			Output: client.Migration{}, Serve: h.remountStatus,
			Help: "Returns the progress of a remount."},
	}
}

func (h *engineHandlers) routes() route.MountRows {
	return route.MountRows{
		ByClass: map[backend.Class]route.Row{
			backend.Query:  {Path: "<mount>", IgnoresExtras: true, Serve: h.handleMount},
			backend.Change: {Path: "<mount>", Where: route.OnLeader, Serve: h.handleMount},
			// Clients differ in where they put the parameters of a credential: hvac sends a PUT with a query.
			backend.Issue: {Path: "<mount>", Where: route.OnLeader, Finish: route.Finished, Serve: h.issue, Class: backend.Issue,
				BodyOnRead: true, QueryOnWrite: true},
			backend.Login: {Path: "<mount>", Where: route.OnLeader, Access: route.Open, Finish: route.FinishedWithToken,
				IgnoresExtras: true, Serve: h.login, Class: backend.Login},
			backend.Open: {Path: "<mount>", Access: route.Open, IgnoresExtras: true, Serve: h.handleWithoutToken, Class: backend.Open},
		},
		Scan: route.Row{Path: "<mount>", Input: field.Paging, Serve: h.scanMount},
	}
}
