package static

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// Redis nodes (dialect.Nodes) have no lock for an account, and a node that restarts or is new has the passwords of its own file. So the
// task checkStaticUsers runs every second, and sets the passwords of an enforced role again for either of two reasons:
//
//   - A node refuses the current password.
//   - As a precaution, because a node may have restarted. A file that was saved during an overlap has the old password beside the
//     current one, and no login with the current one reveals that.
//
// A repair normally also removes all other passwords. There are two exceptions:
//
//   - During an overlap in which clients may hold passwords that are not stored, a node that accepts the current password loses none.
//   - In a freeze, and while the mount is being moved, the task only adds the passwords that clients may hold. The others are removed
//     afterwards.

const (
	// repairPause is the pause of the task after a password could not be set again, for example because its user is disabled ("off").
	repairPause = 5 * time.Second
	// maxPrecautions limits the roles of a connection whose passwords a round sets although they work. They must not delay the next round.
	maxPrecautions = 64
)

// passwordsOf returns the passwords that one of the role's accounts must have.
func (r *staticRole) passwordsOf(username string, now lease.Time) dialect.Passwords {
	valid := []dialect.Credential{r.Current}
	if r.Pending != nil {
		valid = append(valid, r.Pending.Credential)
	}
	if r.inOverlap(now) {
		valid = append(valid, r.Former.Credential)
	}

	want := dialect.Passwords{Username: username, Only: true}
	for _, c := range valid {
		switch {
		// An unknown password may be of either account, and must stay until the overlap ends. So no password may be removed.
		case c.Password == unknownPassword:
			want.Only = false

		case c.Username == username:
			want.List = append(want.List, c.Password)
		}
	}
	return want
}

// fullyKnownUsers returns the role's accounts if all their valid passwords are stored, so that any other may be removed. Otherwise it
// returns nil.
func (r *staticRole) fullyKnownUsers(now lease.Time) []string {
	if r.inOverlap(now) && !r.Former.NoOthers {
		return nil
	}
	return r.Usernames
}

// checkStaticUsers is the task that repairs the passwords of static roles at Redis nodes. It returns when to run next, or never if the
// mount has no such role.
func (rs *Roles) checkStaticUsers(ctx context.Context, round *backend.Round) (next lease.Time, err error) {
	// The task of package redisusers reports this error.
	names, _ := rs.dialects.DistributedConnections(round.Store)
	if len(names) == 0 {
		return never, nil
	}

	// Roles that are not enforced keep the task running too, since a rotation can make them enforced.
	roles, readErr := staticRolesByConnection(round.Store)
	hasRoles := func(name string) bool { return len(roles[name]) > 0 }
	if !slices.ContainsFunc(names, hasRoles) {
		return never, readErr
	}

	var repairFailed atomic.Bool
	checkErr := rs.pools.AtEach(ctx, round, names, func(name string, p *core.Pool) error {
		repairErr, nodeErr := rs.checkStaticUsersAt(ctx, round, p, roles[name])
		if repairErr != nil {
			repairFailed.Store(true)
		}
		return errors.Join(nodeErr, repairErr)
	})

	pause := core.RoundEvery
	if repairFailed.Load() {
		pause = repairPause
	}
	return round.Now.Add(pause), errors.Join(readErr, checkErr)
}

// checkStaticUsersAt checks and repairs the enforced roles of one connection. repairErr is about the first role that could not be repaired,
// and nodeErr says why some node could not be asked.
func (rs *Roles) checkStaticUsersAt(ctx context.Context, round *backend.Round, p *core.Pool, all []namedRole) (repairErr, nodeErr error) {
	// The pool has no nodes if the connection has just been replaced by one to another kind of server.
	roles := slices.DeleteFunc(slices.Clone(all), func(r namedRole) bool { return !r.enforced(round.Lineage()) })
	if len(roles) == 0 || p.Nodes == nil {
		return nil, nil
	}

	// The nodes are asked about all roles at once.
	var logins []dialect.Credential
	var fullyKnown []string
	for _, r := range roles {
		logins = append(logins, r.Current)
		fullyKnown = append(fullyKnown, r.fullyKnownUsers(round.Now)...)
	}
	refusals, nodeErr := p.Nodes.Refusals(ctx, logins)
	unsettled := p.Nodes.Unsettled(ctx, fullyKnown)

	precautions := 0
	for i, r := range roles {
		// A role whose password works is repaired only as a precaution. That just removes passwords, so it waits in a freeze.
		if refusals[i] == nil {
			mayHaveOthers := slices.ContainsFunc(r.fullyKnownUsers(round.Now), func(name string) bool { return unsettled[name] })
			if precautions == maxPrecautions || !mayHaveOthers || round.MayDestroy() != nil {
				continue
			}
			precautions++
		}

		err := rs.statics.Do(ctx, round.Mount.ID, r.name, func() error { return repairRole(ctx, p, round, r.name, r.Current) })
		if err != nil && repairErr == nil {
			repairErr = fmt.Errorf("static role %q: %w", r.name, err)
		}
	}

	if nodeErr != nil {
		nodeErr = fmt.Errorf("connection %q: %w", roles[0].Connection, nodeErr)
	}
	return repairErr, nodeErr
}

// repairRole gives the accounts of a role their passwords again, if the one that was tried is still the current one. Its caller holds the
// role's lock.
func repairRole(ctx context.Context, p *core.Pool, round *backend.Round, name string, tried dialect.Credential) error {
	// In a freeze or a move, passwords are only added.
	frozen := round.MayDestroy() != nil
	repair := repairUser
	allowed := round.MayDestroy
	if frozen {
		repair = addShownPasswords
		allowed = round.Allowed
	}

	// A repair stores nothing, so a barrier takes the place of the commit: it fails on a deposed leader. It also makes sure
	// that the role is up to date when it is read.
	leads := func() error { return cmp.Or(round.Barrier(ctx), allowed()) }
	if err := leads(); err != nil {
		return err
	}
	r, err := staticRoles.Get(round.Store, name)
	if r == nil || r.Current != tried || !r.enforced(round.Lineage()) {
		return err
	}

	// The current account comes last: until then, its password shows which nodes need the repair.
	now := round.CurrentTime()
	for _, username := range slices.Compact([]string{r.idleUsername(), r.Current.Username}) {
		userErr := repair(ctx, p, r, username, now, leads)
		err = cmp.Or(err, userErr)
	}

	// A user that is disabled refuses even the right password, so the repair is tested.
	refusals, _ := p.Nodes.Refusals(ctx, []dialect.Credential{tried})
	if refusals[0] != nil {
		return cmp.Or(err, fmt.Errorf("its password was set again, and its user may be off: %w", refusals[0]))
	}

	// The password works at all nodes that respond. An error then counts only if one of those may still have passwords to remove or
	// sessions to end. Any other is dropped. It usually comes from a node that is down, which the round reports by itself.
	if err == nil || frozen {
		return nil
	}
	if unsettled := p.Nodes.Unsettled(ctx, r.fullyKnownUsers(now)); len(unsettled) > 0 {
		return err
	}
	return nil
}

// repairUser gives one account of a role the passwords that it must have, and removes the others where that is safe.
func repairUser(ctx context.Context, p *core.Pool, r *staticRole, username string, now lease.Time, leads func() error) error {
	want := r.passwordsOf(username, now)

	// Clients may hold passwords that are not stored, so at a node that accepts the current one, passwords are only added.
	if r.fullyKnownUsers(now) == nil {
		onlyAdd := dialect.Passwords{Username: username, List: want.List}
		return p.Nodes.SetPasswordsByLogin(ctx, r.Current, onlyAdd, want, leads)
	}

	err := p.Nodes.SetPasswords(ctx, want, leads)

	// An account without any valid password is a former one. A node's file may have opened it again, so somebody may have logged in.
	if len(want.List) == 0 {
		sessionsErr := p.EndSessions(ctx, username)
		err = cmp.Or(err, sessionsErr)
	}
	return err
}

// addShownPasswords repairs one account in a freeze: it adds the passwords that clients may hold, and removes nothing. It leaves the
// pending password out, which would advance a rotation.
func addShownPasswords(ctx context.Context, p *core.Pool, r *staticRole, username string, now lease.Time, leads func() error) error {
	shown := *r
	shown.Pending = nil
	list := shown.passwordsOf(username, now).List
	if len(list) == 0 {
		return nil
	}
	return p.Nodes.SetPasswords(ctx, dialect.Passwords{Username: username, List: list}, leads)
}
