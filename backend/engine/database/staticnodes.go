package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// dialect.Nodes have no lock for an account, and a node that restarts or is new has the passwords of its own file. So a task tries the
// current passwords at all nodes every second, and sets them again where they are refused.
// A file that was saved during an overlap has the old password beside the current one, so the task also sets them after each restart.
// During an overlap in which clients may hold passwords that are not stored, a node that accepts the current one loses none.
// In a freeze, the task only adds the passwords that clients may hold. The others go after the thaw.

const (
	// repairPause is the pause of the task after a password could not be set again, for example because its user is off.
	repairPause = 5 * time.Second
	// maxPrecautions limits the roles of a round whose passwords are set although they work: they must not delay the next round.
	maxPrecautions = 64
)

// passwordsOf returns the passwords that one of the role's accounts must have.
func (r *staticRole) passwordsOf(username string, now lease.Time) dialect.Passwords {
	p := dialect.Passwords{Username: username, Only: true}
	valid := []dialect.Credential{r.Current}
	if r.Pending != nil {
		valid = append(valid, r.Pending.Credential)
	}
	if r.inOverlap(now) {
		valid = append(valid, r.Former.Credential)
	}
	for _, c := range valid {
		switch {
		case c.Password == unknownPassword: // it may be of either account, and must stay until the overlap ends
			p.Only = false
		case c.Username == username:
			p.List = append(p.List, c.Password)
		}
	}
	return p
}

// exclusiveUsers returns the role's accounts, unless they may have valid passwords that are not stored.
func (r *staticRole) exclusiveUsers(now lease.Time) []string {
	if r.inOverlap(now) && !r.Former.Only {
		return nil
	}
	return r.Usernames
}

// checkStaticUsers is the task. It also goes on for roles that are not enforced, since a rotation can change that.
func (b *Backend) checkStaticUsers(ctx context.Context, round *backend.Round) (next lease.Time, err error) {
	names, _ := b.distributedConnections(round.Store) // compareNodes reports the error
	if len(names) == 0 {
		return 0, nil
	}
	roles, err := staticRolesByConnection(round.Store)
	if !slices.ContainsFunc(names, func(name string) bool { return len(roles[name]) > 0 }) {
		return 0, err
	}
	var pause atomic.Bool
	err = errors.Join(err, b.atEach(ctx, round, names, func(name string, p *pool) error {
		unrepaired, err := b.checkStaticUsersAt(ctx, round, p, roles[name])
		pause.CompareAndSwap(false, unrepaired != nil)
		return errors.Join(err, unrepaired)
	}))
	if pause.Load() {
		return round.Now.Add(repairPause), err
	}
	return round.Now.Add(roundEvery), err
}

func (b *Backend) checkStaticUsersAt(ctx context.Context, round *backend.Round, p *pool, all []namedRole) (unrepaired, err error) {
	roles := slices.DeleteFunc(slices.Clone(all), func(r namedRole) bool { return !r.enforced(round.Lineage()) })
	if len(roles) == 0 || p.nodes == nil { // the connection may just have been replaced
		return nil, nil
	}
	var logins []dialect.Credential
	var exclusive []string
	for _, r := range roles {
		logins, exclusive = append(logins, r.Current), append(exclusive, r.exclusiveUsers(round.Now)...)
	}
	refusals, err := p.nodes.Refusals(ctx, logins)
	unsettled, precautions := p.nodes.Unsettled(ctx, exclusive), 0
	for i, r := range roles {
		if refusals[i] == nil {
			doubtful := slices.ContainsFunc(r.exclusiveUsers(round.Now), func(name string) bool { return unsettled[name] })
			if precautions == maxPrecautions || !doubtful || round.MayDestroy() != nil {
				continue
			}
			precautions++
		}
		err := b.statics.Do(ctx, round.Mount.ID, r.name, func() error { return p.repairRole(ctx, round, r.name, r.Current) })
		if err != nil && unrepaired == nil {
			unrepaired = fmt.Errorf("static role %q: %w", r.name, err)
		}
	}
	if err != nil {
		err = fmt.Errorf("connection %q: %w", roles[0].Connection, err)
	}
	return unrepaired, err
}

// repairRole gives the accounts of a role their passwords again, if the one that was tried is still the current one.
// Its caller holds the role's lock.
func (p *pool) repairRole(ctx context.Context, round *backend.Round, name string, tried dialect.Credential) error {
	repair, allowed, frozen := p.repairUser, round.MayDestroy, round.MayDestroy() != nil
	if frozen {
		repair, allowed = p.addShownPasswords, round.Allowed
	}
	leads := func() error { return cmp.Or(round.Barrier(ctx), allowed()) }
	if err := leads(); err != nil {
		return err
	}
	r, err := staticRoles.Get(round.Store, name)
	if r == nil || r.Current != tried || !r.enforced(round.Lineage()) {
		return err
	}
	now := round.CurrentTime()
	// The current account comes last: until then, its password shows which nodes need the repair.
	for _, username := range slices.Compact([]string{r.idleUsername(), r.Current.Username}) {
		err = cmp.Or(err, repair(ctx, r, username, now, leads))
	}
	if refusals, _ := p.nodes.Refusals(ctx, []dialect.Credential{tried}); refusals[0] != nil {
		return cmp.Or(err, fmt.Errorf("its password was set again, and its user may be off: %w", refusals[0]))
	}
	if err != nil && !frozen && len(p.nodes.Unsettled(ctx, r.exclusiveUsers(now))) > 0 { // not only a node that is down
		return err
	}
	return nil
}

func (p *pool) repairUser(ctx context.Context, r *staticRole, username string, now lease.Time, leads func() error) error {
	want := r.passwordsOf(username, now)
	if r.exclusiveUsers(now) == nil {
		return p.nodes.SetPasswordsByLogin(ctx, r.Current, dialect.Passwords{Username: username, List: want.List}, want, leads)
	}
	err := p.nodes.SetPasswords(ctx, want, leads)
	if len(want.List) == 0 { // a former account, which may have been open
		err = cmp.Or(err, p.EndSessions(ctx, username))
	}
	return err
}

// addShownPasswords is repairUser for a freeze: it takes nothing away, and does not advance a rotation.
func (p *pool) addShownPasswords(ctx context.Context, r *staticRole, username string, now lease.Time, leads func() error) error {
	shown := *r
	shown.Pending = nil
	list := shown.passwordsOf(username, now).List
	if len(list) == 0 {
		return nil
	}
	return p.nodes.SetPasswords(ctx, dialect.Passwords{Username: username, List: list}, leads)
}
