package sqlusers

import (
	"cmp"
	"context"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
)

// loginDifference is a login that differs from its lease: it has the verdict backend.Ended or backend.ExpiringEarly.
type loginDifference struct {
	backend.Finding
	data []byte // the decrypted data of the lease; nil if the lease is gone
}

// kind returns how the login differs from its lease.
func (d loginDifference) kind() backend.DifferenceKind {
	switch {
	case d.Lease == nil:
		return backend.EndedLogin
	case d.Verdict() == backend.Ended:
		return backend.IrrevocableLogin
	case d.Expired:
		return backend.PassedExpiry
	}
	return backend.EarlyExpiry
}

// ownLease returns the ID and the role of the lease that the login has or had.
func (d loginDifference) ownLease() backend.EndedLease {
	if d.Lease == nil {
		return d.Former
	}
	return backend.EndedLease{ID: d.Lease.ID, Role: d.Lease.Role}
}

// works reports whether the login of a lease that has ended can still be used: it has a session, or is neither disabled nor expired.
func (d loginDifference) works() bool {
	// Some servers do not show which logins are disabled. There, the login of an irrevocable lease is taken to be disabled, as a failed
	// drop usually leaves it. One without a lease is not, since a successful drop leaves nothing behind.
	mayBeDisabled := d.MayBeDisabled && d.Lease != nil
	return d.Connected || !(d.Disabled || d.Expired || mayBeDisabled)
}

// compareLogins returns the logins of the server that differ from their leases, sorted by name. remembered are ended ones that an
// earlier check has found.
func (c *serverCheck) compareLogins(
	ctx context.Context, p *core.Pool, server dialect.SQLServer, remembered []endedLogin,
) ([]loginDifference, error) {
	logins, err := c.listLogins(ctx, p, server)
	if err != nil {
		return nil, err
	}

	// An operator's comparison reuses this listing, and need not ask the server again.
	if c.Listed != nil {
		c.Listed(ctx, core.Connections.Prefix+c.name, logins)
	}

	suspects, err := c.suspectLogins(ctx, logins, remembered)
	if len(suspects) == 0 {
		return nil, err
	}

	// Only what a second listing confirms is a difference (see backend.Round.Compare).
	if logins, err = c.listLogins(ctx, p, server); err != nil {
		return nil, err
	}

	var found []loginDifference
	for _, d := range suspects {
		if d.Item, d.Listed = logins[d.ExternalName]; c.differs(d.Finding) {
			found = append(found, d)
		}
	}

	slices.SortFunc(found, func(a, b loginDifference) int { return cmp.Compare(a.ExternalName, b.ExternalName) })
	return found, nil
}

// listLogins returns the logins with the cluster's mark, by name.
func (c *serverCheck) listLogins(ctx context.Context, p *core.Pool, server dialect.SQLServer) (map[string]backend.Item, error) {
	ctx, cancel := context.WithTimeout(ctx, core.CompareTimeout)
	defer cancel()

	logins := map[string]backend.Item{}
	err := dynamic.ListLogins(ctx, c.Store, c.name, p, backend.Mark(c.Cluster), server.LoginStates, func(login backend.Item) error {
		logins[login.ExternalName] = login
		return nil
	})
	if err != nil {
		c.timedOut = ctx.Err() != nil
	}
	return logins, err
}

// suspectLogins returns the differences that one listing shows. It leaves out the leases of other connections.
func (c *serverCheck) suspectLogins(
	ctx context.Context, logins map[string]backend.Item, remembered []endedLogin,
) ([]loginDifference, error) {
	if len(logins) == 0 {
		return nil, nil
	}

	// The history forgets ended leases after a while, and then only the earlier check tells whose these logins were.
	forgotten := map[string]backend.EndedLease{}
	for _, login := range remembered {
		forgotten[login.Name] = backend.EndedLease{ID: login.LeaseID, Role: login.Role}
	}

	var all []backend.Finding
	err := c.Compare(ctx, logins, func(f backend.Finding) {
		f.Former = cmp.Or(f.Former, forgotten[f.ExternalName])
		if c.differs(f) {
			all = append(all, f)
		}
	})
	if err != nil {
		return nil, err
	}

	// Only the data of a lease tells for sure which connection it belongs to.
	var suspects []loginDifference
	for _, f := range all {
		d := loginDifference{Finding: f}
		if f.Lease != nil {
			if d.data, err = c.Internal(f.Lease); err != nil {
				return nil, err
			}

			data, err := dynamic.DecodeLeaseData(d.data)
			if err != nil {
				return nil, err
			}
			if data.Connection != c.name {
				continue
			}
		}
		suspects = append(suspects, d)
	}
	return suspects, nil
}

// differs reports whether a finding is one that a check reports. Orphans are left to the comparison of the whole mount.
func (c *serverCheck) differs(f backend.Finding) bool {
	switch f.Verdict() {
	// The lease may have ended since it was read.
	case backend.ExpiringEarly:
		return c.Active(f.Lease.ID) != nil
	case backend.Ended:
		return f.Listed
	}
	return false
}
