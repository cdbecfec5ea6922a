package database

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// checkPausedRoles is a task that changes nothing at a server. It fails while the password of a paused role is refused, which raises a
// problem. It tries the passwords only at dialect.Nodes: at an SQL server, the looks do.
func (b *Backend) checkPausedRoles(ctx context.Context, round *backend.Round) (next lease.Time, err error) {
	if !round.HasLevel(feature.StaticChecks) {
		return 0, nil
	}
	roles, rolesErr := staticRolesByConnection(round.Store)
	names, err := connections.Names(round.Store)
	for name := range roles {
		roles[name] = slices.DeleteFunc(roles[name], func(r namedRole) bool { return !r.Schedule.Paused && !r.Refused })
	}
	if names = slices.DeleteFunc(names, func(name string) bool { return len(roles[name]) == 0 }); len(names) > 0 {
		next = round.Now.Add(roundEvery)
	}
	return next, errors.Join(rolesErr, err, b.atEach(ctx, round, names, func(name string, p *pool) error {
		return b.checkPausedRolesAt(ctx, round, p, roles[name])
	}))
}

func (b *Backend) checkPausedRolesAt(ctx context.Context, round *backend.Round, p *pool, roles []namedRole) error {
	// Work that is merely due, such as the end of an overlap, does not count: a freeze holds it up.
	roles = slices.DeleteFunc(roles, func(r namedRole) bool { return !r.knowsPassword() || r.isRestored(round.Lineage()) || r.unfinished() })
	if p.nodes != nil && len(roles) > 0 {
		if err := b.tryAtNodes(ctx, round, p.nodes, roles); err != nil {
			return err
		}
	}

	// At an SQL server, the refusal of a role that is not paused is one of the KnownDifferences.
	i := slices.IndexFunc(roles, func(r namedRole) bool { return r.Refused && (r.Schedule.Paused || p.nodes != nil) })
	if i >= 0 {
		return fmt.Errorf("static role %q: %s", roles[i].name, refusedWarning)
	}
	return nil
}

// tryAtNodes records for each role whether a node refuses its password.
func (b *Backend) tryAtNodes(ctx context.Context, round *backend.Round, nodes dialect.Nodes, roles []namedRole) error {
	var list []dialect.Credential
	for _, r := range roles {
		list = append(list, r.Current)
	}
	refusals, unasked := nodes.Refusals(ctx, list)

	for i, refusal := range refusals {
		refused := refusal != nil
		if refused == roles[i].Refused || (!refused && unasked != nil) { // a node that is down may still refuse it
			continue
		}
		s := &staticRun{req: round.Request, name: roles[i].name, role: roles[i].staticRole}
		err := b.statics.Do(ctx, round.Mount.ID, s.name, func() error {
			return s.update(ctx, func(r *staticRole) { r.Refused = refused })
		})
		if err != nil && !errors.Is(err, errRoleChanged) { // a change outdates the login
			return err
		}
	}
	return nil
}
