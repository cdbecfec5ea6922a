package dynamic

import (
	"context"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/stored"
)

// formerConnections has, by role, the connections that the role has left while it had leases, by a change of db_name or by its deletion.
var formerConnections = stored.Collection[[]string]{Prefix: "former/", Noun: "the former connections of role"}

// LiveOn counts the leases that may need a connection to drop their logins: leases of its roles, of roles that used it before they were
// changed or deleted, and of deleted roles whose connection is not recorded.
func LiveOn(req *backend.Request, name string) (int, error) {
	if req.Live == nil {
		return 0, nil
	}

	current, err := Roles.Names(req.Store)
	if err != nil {
		return 0, err
	}
	changed, err := formerConnections.Names(req.Store)
	if err != nil {
		return 0, err
	}

	// The leases that need only other connections are subtracted from all, so those of a deleted role without a record stay counted.
	elsewhere := 0
	for _, key := range slices.Compact(slices.Sorted(slices.Values(append(current, changed...)))) {
		r, err := Roles.Get(req.Store, key)
		if err != nil {
			return 0, err
		}
		former, err := formerConnections.GetOrDefault(req.Store, key)
		if err != nil {
			return 0, err
		}
		if (r == nil || r.Connection != name) && !slices.Contains(*former, name) {
			elsewhere += req.Live(key)
		}
	}

	return max(req.Live("")-elsewhere, 0), nil
}

// recordFormer records that the leases of a role still need a connection that the role is leaving; connection is "" if it leaves none. If
// the role has no leases, its record is deleted instead.
func recordFormer(ctx context.Context, req *backend.Request, role, connection string) error {
	if req.Live == nil || req.Live(role) == 0 {
		return formerConnections.Remove(ctx, req.Store, role, func(*[]string) error { return nil })
	}

	return formerConnections.Update(ctx, req.Store, role, func(former *[]string, _ bool) error {
		if connection == "" || slices.Contains(*former, connection) {
			return stored.ErrKeep
		}
		*former = append(*former, connection)
		return nil
	})
}

// deleteRole deletes a role. Its leases are revoked with the statements that they have stored.
func deleteRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	return nil, Roles.Remove(ctx, req.Store, name, func(r *Role) error { return recordFormer(ctx, req, name, r.Connection) })
}
