package static

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// Somebody else may own the password of a paused role, so Leasehold does not repair it. It only reports when the server refuses it.

// checkPausedRoles is the task that reports the refused passwords of paused roles. It fails while there is one, which raises a problem in
// the leader's health. It changes nothing at a server, and tries the passwords itself only at Redis nodes. At an SQL server,
// servercheck.go does that.
func (rs *Roles) checkPausedRoles(ctx context.Context, round *backend.Round) (next lease.Time, err error) {
	roles, rolesErr := staticRolesByConnection(round.Store)
	names, namesErr := core.Connections.Names(round.Store)

	// A role that was refused stays in the check after its pause has ended, until its password works.
	for name := range roles {
		roles[name] = slices.DeleteFunc(roles[name], func(r namedRole) bool { return !r.Schedule.Paused && !r.Refused })
	}
	names = slices.DeleteFunc(names, func(name string) bool { return len(roles[name]) == 0 })
	if len(names) > 0 {
		next = round.Now.Add(core.RoundEvery)
	}

	checkErr := rs.pools.AtEach(ctx, round, names, func(name string, p *core.Pool) error {
		return rs.checkPausedRolesAt(ctx, round, p, roles[name])
	})
	return next, errors.Join(rolesErr, namesErr, checkErr)
}

// checkPausedRolesAt checks the roles of one connection, and returns an error about the first one whose password is refused.
func (rs *Roles) checkPausedRolesAt(ctx context.Context, round *backend.Round, p *core.Pool, roles []namedRole) error {
	// A role is left out if it has no password to try, or if its own work is about to confirm or replace that. Work that is merely due,
	// such as the end of an overlap, does not count: a freeze can hold it up.
	roles = slices.DeleteFunc(roles, func(r namedRole) bool {
		return !r.knowsPassword() || r.isRestored(round.Lineage()) || r.mustFinishRotation()
	})

	if p.Nodes != nil && len(roles) > 0 {
		if err := rs.tryAtNodes(ctx, round, p.Nodes, roles); err != nil {
			return err
		}
	}

	for _, r := range roles {
		// At an SQL server, KnownDifferences reports the refusal of a role that is not paused.
		reportedElsewhere := p.Nodes == nil && !r.Schedule.Paused
		if r.Refused && !reportedElsewhere {
			return fmt.Errorf("static role %q: %s", r.name, refusedWarning)
		}
	}
	return nil
}

// tryAtNodes records for each role whether a node refuses its password, both in the store and in roles.
func (rs *Roles) tryAtNodes(ctx context.Context, round *backend.Round, nodes dialect.Nodes, roles []namedRole) error {
	var logins []dialect.Credential
	for _, r := range roles {
		logins = append(logins, r.Current)
	}
	refusals, nodeErr := nodes.Refusals(ctx, logins)

	for i, refusal := range refusals {
		refused := refusal != nil
		if refused == roles[i].Refused {
			continue
		}

		// A refusal is not cleared while a node is down, since that one may still refuse the password.
		if !refused && nodeErr != nil {
			continue
		}

		s := &staticRun{req: round.Request, name: roles[i].name, role: roles[i].staticRole}
		err := rs.statics.Do(ctx, round.Mount.ID, s.name, func() error {
			return s.update(ctx, func(r *staticRole) { r.Refused = refused })
		})

		// If the role has changed since it was read, the result of the login is outdated, and is dropped.
		if err != nil && !errors.Is(err, errRoleChanged) {
			return err
		}
	}
	return nil
}
