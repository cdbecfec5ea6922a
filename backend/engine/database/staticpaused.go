package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// tryPausedEvery applies to servers that are not polled, where each login needs a connection.
const tryPausedEvery = time.Minute

// checkPausedRoles is a task that changes nothing at a server. It fails while a role is Refused, which raises a problem.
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
	if server := p.conn.strategy(); len(roles) > 0 && (server.polled || round.Now >= p.tryPausedAt) {
		p.tryPausedAt = round.Now.Add(tryPausedEvery)
		for i, login := range server.tryAll(p, ctx, roles) {
			s := &staticRun{req: round.Request, name: roles[i].name, role: roles[i].staticRole}
			err := b.statics.Do(ctx, round.Mount.ID, s.name, func() error { return s.follow(ctx, idle, observation{current: login}) })
			if err != nil && !errors.Is(err, errRoleChanged) { // a change outdates the login
				return err
			}
		}
	}
	if i := slices.IndexFunc(roles, func(r namedRole) bool { return r.Refused }); i >= 0 {
		return fmt.Errorf("static role %q: %s", roles[i].name, refusedWarning)
	}
	return nil
}

func (p *pool) tryAtNodes(ctx context.Context, roles []namedRole) (logins []result) {
	var list []dialect.Credential
	for _, r := range roles {
		list = append(list, r.Current)
	}
	refusals, err := p.nodes.Refusals(ctx, list)
	for _, refusal := range refusals {
		logins = append(logins, result{ok: refusal == nil && err == nil, refused: refusal != nil})
	}
	return logins
}

// tryInTurn returns fewer results if the server hangs.
func (p *pool) tryInTurn(ctx context.Context, roles []namedRole) (logins []result) {
	for _, r := range roles {
		if r.Refused || r.Unchecked { // more failed logins could lock the account for its owner
			logins = append(logins, result{})
			continue
		}
		err := p.Accepts(ctx, r.Current)
		if errors.Is(err, context.DeadlineExceeded) {
			break
		}
		logins = append(logins, result{ok: err == nil, refused: p.dialect.Classify(err).Login})
	}
	return logins
}
