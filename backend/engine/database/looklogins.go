package database

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// loginDifference is a login that is not as its lease says.
type loginDifference struct {
	dialect.LoginState
	kind          backend.DifferenceKind
	leaseID, role string
	leaseEnd      time.Time // in wall time; only for an active lease
	data          []byte    // what the lease keeps; nil if it is gone
}

// works reports whether the login of a lease that has ended is known to be of use to anybody.
func (d loginDifference) works() bool {
	// A successful drop leaves nothing behind at a server that does not show which logins are disabled. A failed one usually does.
	mayBeDisabled := d.MayBeDisabled && d.kind == backend.IrrevocableLogin
	return d.Connected || !(d.Disabled || d.Expired || mayBeDisabled)
}

// compareLogins returns the logins of the server that differ from their leases, sorted by name. remembered are ended ones that an
// earlier look has found.
func (l *look) compareLogins(ctx context.Context, p *pool, server dialect.Replicated, remembered []endedLogin) ([]loginDifference, error) {
	logins, err := l.listLogins(ctx, p, server)
	if err != nil {
		return nil, err
	}
	suspects, err := l.suspectLogins(logins, remembered)
	if len(suspects) == 0 {
		return nil, err
	}

	// A renewal or a revocation may have come between the listing and the reading of its lease. Both change the server before the lease,
	// so a second listing shows them.
	if logins, err = l.listLogins(ctx, p, server); err != nil {
		return nil, err
	}
	var found []loginDifference
	for _, name := range slices.Sorted(maps.Keys(suspects)) {
		d := suspects[name]
		state, exists := logins[name]
		if !exists {
			continue
		}
		d.LoginState = state
		if d.kind == backend.EarlyExpiry && d.Expired {
			d.kind = backend.PassedExpiry
		}
		if differs, err := l.differs(d); err != nil {
			return nil, err
		} else if differs {
			found = append(found, d)
		}
	}
	return found, nil
}

// listLogins returns the logins with the cluster's mark, by name.
func (l *look) listLogins(ctx context.Context, p *pool, server dialect.Replicated) (map[string]dialect.LoginState, error) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()

	logins := map[string]dialect.LoginState{}
	mark := backend.Mark(l.Cluster)
	for _, text := range []string{mark, dialect.PlainName(mark)} { // plain_usernames may have been changed since an issue
		for after, more := "", true; more; {
			page, err := server.LoginStates(ctx, text, after, inventoryPage)
			if err != nil {
				l.timedOut = ctx.Err() != nil
				return nil, p.conn.failure("list the logins", err)
			}
			for _, login := range page {
				logins[login.Name] = login
				after = login.Name
			}
			more = len(page) == inventoryPage
		}
	}
	return logins, nil
}

// suspectLogins returns the differences that one listing shows, by name. It reads the history after the leases, so it misses no lease
// that leaves in between.
func (l *look) suspectLogins(logins map[string]dialect.LoginState, remembered []endedLogin) (map[string]loginDifference, error) {
	suspects := map[string]loginDifference{}
	orphans := maps.Clone(logins)
	for le := range l.Leases {
		if len(orphans) == 0 {
			break
		}
		state, exists := orphans[le.ExternalName()]
		delete(orphans, le.ExternalName())
		if !exists || le.MountID != l.Mount.ID {
			continue
		}

		d, err := l.compareWithLease(state, le)
		if err != nil {
			return nil, err
		}
		if d != nil {
			suspects[d.Name] = *d
		}
	}
	if len(orphans) == 0 {
		return suspects, nil
	}

	ended, err := l.History(slices.Collect(maps.Keys(orphans)))
	if err != nil {
		return nil, err
	}
	for _, login := range remembered {
		_, isOrphan := orphans[login.Name]
		if _, inHistory := ended[login.Name]; isOrphan && !inHistory {
			ended[login.Name] = backend.EndedLease{ID: login.LeaseID, Role: login.Role}
		}
	}

	for name, le := range ended {
		// Whoever has revoked a lease by force has been told that its login may stay.
		if le.Forced {
			continue
		}
		d := loginDifference{LoginState: orphans[name], kind: backend.EndedLogin, leaseID: le.ID, role: le.Role}
		if differs, err := l.differs(d); err != nil {
			return nil, err
		} else if differs {
			suspects[name] = d
		}
	}
	return suspects, nil
}

// compareWithLease returns how a login differs from its lease; nil if it does not, or if the lease belongs to another connection.
func (l *look) compareWithLease(state dialect.LoginState, le *lease.Lease) (*loginDifference, error) {
	d := loginDifference{LoginState: state, leaseID: le.ID, role: le.Role}
	switch {
	case le.Status == lease.Active:
		d.kind = backend.EarlyExpiry
		d.leaseEnd = l.WallEnd(le)
	case le.Status == lease.Irrevocable && le.Ending.NextAttempt != never: // a paused job keeps its logins on purpose
		d.kind = backend.IrrevocableLogin
	default: // it is being created or dropped
		return nil, nil
	}
	if differs, err := l.differs(d); !differs {
		return nil, err
	}

	var err error
	if d.data, err = l.Internal(le); err != nil {
		return nil, err
	}
	if k, err := decodeLeaseData(d.data); err != nil || k.Connection != l.name {
		return nil, err
	}
	return &d, nil
}

// differs reports whether the state of a login is a difference of its kind.
func (l *look) differs(d loginDifference) (bool, error) {
	switch d.kind {
	case backend.EarlyExpiry, backend.PassedExpiry:
		early := !d.Until.IsZero() && d.Until.Before(d.leaseEnd)
		return early && !d.Closed() && l.Active(d.leaseID) != nil, nil
	case backend.EndedLogin:
		// A role's statements may keep a login disabled on purpose. One that a fix has begun to end must be finished.
		if d.Closed() {
			return begunDrops.Exists(l.Store, d.Name)
		}
	}
	return !d.Closed(), nil
}
