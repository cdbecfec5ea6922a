package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// dialect.Nodes have no lock for an account, and a node that restarts or is new has the passwords of its own file. So a task tries the
// current passwords at all nodes every second, and sets them again where they are refused.
// A file that was saved during an overlap has the old password beside the current one, so the task also sets them after each restart.
// During an overlap, clients may hold passwords that are not stored, so a node that accepts the current one loses none.

const (
	// mendPause is the pause of the task after a password could not be set again, for example because its user is off.
	mendPause = 5 * time.Second
	// maxPrecautions limits the roles of a round whose passwords are set although they work: they must not delay the next round.
	maxPrecautions = 64
)

func (r *staticRole) inOverlap(now lease.Time) bool { return r.Former != nil && now < r.Former.Until }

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
		case c.Password == "": // it is not known, may be of either account, and must stay until the overlap ends
			p.Only = false
		case c.Username == username:
			p.List = append(p.List, c.Password)
		}
	}
	return p
}

// exclusiveUsers returns the role's accounts, unless they may have valid passwords that are not stored. An overlap needs no
// precaution: a file that has the current password is from that overlap.
func (r *staticRole) exclusiveUsers(now lease.Time) []string {
	if r.inOverlap(now) {
		return nil
	}
	return r.Usernames
}

// staticUsers are the static roles of one connection to nodes.
type staticUsers struct {
	names     []string
	logins    []dialect.Credential
	exclusive [][]string // see exclusiveUsers
}

// checkStaticUsers is the task.
func (b *Backend) checkStaticUsers(ctx context.Context, round *backend.Round) (next lease.Time, err error) {
	byConnection, err := b.staticUsersOf(round.Request)
	if len(byConnection) == 0 {
		return 0, err
	}
	var (
		wg   sync.WaitGroup
		mu   sync.Mutex // guards err and wait
		wait = roundEvery
	)
	for name, users := range byConnection {
		wg.Go(func() {
			unmended, failed := b.checkStaticUsersAt(ctx, round, name, users)
			mu.Lock()
			defer mu.Unlock()
			err = errors.Join(err, failed, unmended)
			if unmended != nil {
				wait = mendPause
			}
		})
	}
	wg.Wait()
	return round.Now.Add(wait), err
}

// staticUsersOf has an entry for each connection to nodes with a static role, even if none is enforced now.
func (b *Backend) staticUsersOf(req *backend.Request) (map[string]*staticUsers, error) {
	names, err := connections.Names(req.Store)
	distributed := map[string]bool{}
	for _, name := range names {
		if c, _, err := b.dialects.usable(req.Store, name); err == nil && c.distributed() {
			distributed[name] = true
		}
	}
	if len(distributed) == 0 {
		return nil, err
	}
	found, lineage := map[string]*staticUsers{}, req.Lineage()
	return found, eachStaticRole(req.Store, func(name string, r *staticRole) error {
		if !distributed[r.Connection] {
			return nil
		}
		users := cmp.Or(found[r.Connection], new(staticUsers))
		found[r.Connection] = users
		if r.enforced(lineage) {
			users.names, users.logins = append(users.names, name), append(users.logins, r.Current)
			users.exclusive = append(users.exclusive, r.exclusiveUsers(req.Now))
		}
		return nil
	})
}

func (b *Backend) checkStaticUsersAt(ctx context.Context, round *backend.Round, name string, users *staticUsers) (unmended, err error) {
	if len(users.names) == 0 {
		return nil, nil
	}
	key := poolKey{round.Mount.ID, name}
	p, err := b.pools.get(round.Store, key)
	if err != nil {
		return nil, err
	}
	defer b.pools.put(key, p)
	if p.nodes == nil {
		return nil, nil
	}
	refusals, err := p.nodes.Refusals(ctx, users.logins)
	unsettled, precautions := p.nodes.Unsettled(ctx, slices.Concat(users.exclusive...)), 0
	for i, role := range users.names {
		if refusals[i] == nil {
			doubtful := slices.ContainsFunc(users.exclusive[i], func(name string) bool { return unsettled[name] })
			if precautions == maxPrecautions || !doubtful {
				continue
			}
			precautions++
		}
		if err := b.mend(ctx, round, p, role, users.logins[i]); err != nil && unmended == nil {
			unmended = fmt.Errorf("static role %q: %w", role, err)
		}
	}
	if err != nil {
		err = fmt.Errorf("connection %q: %w", name, err)
	}
	return unmended, err
}

// mend gives the accounts of a role their passwords again, if the one that was tried is still the current one.
func (b *Backend) mend(ctx context.Context, round *backend.Round, p *pool, name string, tried dialect.Credential) error {
	done, err := b.statics.Lock(ctx, round.Mount.ID, name)
	if err != nil {
		return err
	}
	defer done()
	leads := func() error { return cmp.Or(round.Barrier(ctx), round.Allowed()) }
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
		err = cmp.Or(err, p.mendUser(ctx, r, username, now, leads))
	}
	if refusals, _ := p.nodes.Refusals(ctx, []dialect.Credential{tried}); refusals[0] != nil {
		return cmp.Or(err, fmt.Errorf("its password was set again, and its user may be off: %w", refusals[0]))
	}
	if err != nil && len(p.nodes.Unsettled(ctx, r.exclusiveUsers(now))) > 0 { // not only a node that is down
		return err
	}
	return nil
}

func (p *pool) mendUser(ctx context.Context, r *staticRole, username string, now lease.Time, leads func() error) error {
	want := r.passwordsOf(username, now)
	if r.inOverlap(now) {
		return p.nodes.SetPasswordsByLogin(ctx, r.Current, dialect.Passwords{Username: username, List: want.List}, want, leads)
	}
	err := p.nodes.SetPasswords(ctx, want, leads)
	if len(want.List) == 0 { // a former account, which may have been open
		err = cmp.Or(err, p.EndSessions(ctx, username))
	}
	return err
}
