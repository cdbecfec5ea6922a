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
	"github.com/leasehold/leasehold/backend/engine/database/redis"
	"github.com/leasehold/leasehold/internal/lease"
)

// Redis has no lock for an account, and a node that restarts or is new has the passwords of its own file. So a task tries the current
// passwords at all nodes every second, and sets them again where they are refused. That also mends a late call of a deposed leader.
// A file that was saved during an overlap has the old password beside the current one, so the task also sets them after each restart.
// During an overlap, clients may hold passwords that are not stored, so a node that accepts the current one loses none.

const (
	// mendPause is the pause of the task after a password could not be set again, for example because its user is off.
	mendPause = 5 * time.Second
	// maxPrecautions limits the roles of a round whose passwords are set although they work: they must not delay the next round.
	maxPrecautions = 64
)

func (s *redisServer) inspect(ctx context.Context, username string) (twoPasswords bool, err error) {
	err = s.nodes.HasUser(ctx, username)
	if redis.KindOf(err) == redis.Absent {
		err = errors.Join(errAbsent, err)
	}
	return true, err
}

func (s *redisServer) setPassword(ctx context.Context, change *passwordChange) error {
	if _, err := s.inspect(ctx, change.Username); err != nil {
		return err
	}
	if err := change.commit(); err != nil {
		return err
	}
	return s.nodes.SetPasswords(ctx, redis.Passwords{Username: change.Username, List: []string{change.Password}, Only: !change.retain})
}

// discardOldPassword does not wait for all nodes to answer: each that does stops accepting the old password.
func (s *redisServer) discardOldPassword(ctx context.Context, change *passwordChange) error {
	if err := change.commit(); err != nil {
		return err
	}
	return s.nodes.SetPasswords(ctx, redis.Passwords{Username: change.Username, List: []string{change.Password}, Only: true})
}

func (s *redisServer) endAccountSessions(ctx context.Context, username string) error {
	return s.nodes.EndSessions(ctx, username)
}

func (s *redisServer) accepts(ctx context.Context, _ *connection, login credential) error {
	refusals, err := s.nodes.Refusals(ctx, []redis.Credential{redis.Credential(login)})
	return cmp.Or(err, refusals[0])
}

// closeRedisUser closes a former account at each node that answers: one that is down must not keep it open at the others.
func (s *staticRotation) closeRedisUser(ctx context.Context, change *passwordChange) error {
	err := s.pool.discardOldPassword(ctx, change)
	if !errors.As(err, new(*uncommitted)) {
		err = cmp.Or(err, s.pool.endAccountSessions(ctx, change.Username))
	}
	if err != nil {
		return s.failure("replace the password of the former account and end its sessions", err)
	}
	return nil
}

// discardAtRedis leaves the current account with one password. While the role is not enforced, a node that refuses that one does not
// get it back, since somebody may have replaced it: it only loses the former one.
func (s *staticRotation) discardAtRedis(ctx context.Context, server *redisServer, change *passwordChange) error {
	r := s.role
	if r.enforced(s.req.Lineage()) {
		return server.discardOldPassword(ctx, change)
	}
	if err := change.commit(); err != nil {
		return err
	}
	return server.nodes.SetPasswordsByLogin(ctx, redis.Credential(r.Current),
		redis.Passwords{Username: change.Username, List: []string{change.Password}, Only: true},
		redis.Passwords{Username: change.Username, Without: r.Former.Password})
}

func (r *staticRole) inOverlap(now lease.Time) bool { return r.Former != nil && now < r.Former.Until }

// passwordsOf returns the passwords that one of the role's accounts must have.
func (r *staticRole) passwordsOf(username string, now lease.Time) redis.Passwords {
	p := redis.Passwords{Username: username, Only: true}
	valid := []credential{r.Current}
	if r.Pending != nil {
		valid = append(valid, r.Pending.credential)
	}
	if r.inOverlap(now) {
		valid = append(valid, r.Former.credential)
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

// staticUsers are the static roles of one connection to Redis.
type staticUsers struct {
	names     []string
	logins    []redis.Credential
	exclusive [][]string // see exclusiveUsers
}

// checkStaticUsers is the task.
func (b *Backend) checkStaticUsers(ctx context.Context, round *backend.Round) (next lease.Time, err error) {
	byConnection, err := staticUsersOf(round.Request)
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
			if err = errors.Join(err, failed, unmended); unmended != nil {
				wait = mendPause
			}
		})
	}
	wg.Wait()
	return round.Now.Add(wait), err
}

// staticUsersOf has an entry for each connection to Redis with a static role, even if none is enforced now.
func staticUsersOf(req *backend.Request) (map[string]*staticUsers, error) {
	names, err := connections.Names(req.Store)
	isRedis := map[string]bool{}
	for _, name := range names {
		if _, d, _ := usable(req.Store, name); d == redisKind {
			isRedis[name] = true
		}
	}
	if len(isRedis) == 0 {
		return nil, err
	}
	found, lineage := map[string]*staticUsers{}, req.Lineage()
	return found, eachStaticRole(req.Store, func(name string, r *staticRole) error {
		if !isRedis[r.Connection] {
			return nil
		}
		users := cmp.Or(found[r.Connection], new(staticUsers))
		if found[r.Connection] = users; r.enforced(lineage) {
			users.names, users.logins = append(users.names, name), append(users.logins, redis.Credential(r.Current))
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
	s, ok := p.server.(*redisServer)
	if !ok {
		return nil, nil
	}
	refusals, err := s.nodes.Refusals(ctx, users.logins)
	unsettled, precautions := s.nodes.Unsettled(ctx, slices.Concat(users.exclusive...)), 0
	for i, role := range users.names {
		if refusals[i] == nil {
			if precautions == maxPrecautions || !slices.ContainsFunc(users.exclusive[i], func(name string) bool { return unsettled[name] }) {
				continue
			}
			precautions++
		}
		if err := b.mend(ctx, round, s, role, credential(users.logins[i])); err != nil && unmended == nil {
			unmended = fmt.Errorf("static role %q: %w", role, err)
		}
	}
	if err != nil {
		err = fmt.Errorf("connection %q: %w", name, err)
	}
	return unmended, err
}

// mend gives the accounts of a role their passwords again, if the one that was tried is still the current one.
func (b *Backend) mend(ctx context.Context, round *backend.Round, s *redisServer, name string, tried credential) error {
	done, err := b.statics.Lock(ctx, round.Mount.ID, name)
	if err != nil {
		return err
	}
	defer done()
	if err := cmp.Or(round.Barrier(ctx), round.Allowed()); err != nil {
		return err
	}
	r, err := staticRoles.Get(round.Store, name)
	if r == nil || r.Current != tried || !r.enforced(round.Lineage()) {
		return err
	}
	now := round.CurrentTime()
	// The current account comes last: until then, its password shows which nodes need the repair.
	for _, username := range slices.Compact([]string{r.idleUsername(), r.Current.Username}) {
		err = cmp.Or(err, s.mendUser(ctx, r, username, now))
	}
	if refusals, _ := s.nodes.Refusals(ctx, []redis.Credential{redis.Credential(tried)}); refusals[0] != nil {
		return cmp.Or(err, fmt.Errorf("its password was set again, and its user may be off: %w", refusals[0]))
	}
	if err != nil && len(s.nodes.Unsettled(ctx, r.exclusiveUsers(now))) > 0 { // not only a node that is down
		return err
	}
	return nil
}

func (s *redisServer) mendUser(ctx context.Context, r *staticRole, username string, now lease.Time) error {
	p := r.passwordsOf(username, now)
	if r.inOverlap(now) {
		return s.nodes.SetPasswordsByLogin(ctx, redis.Credential(r.Current), redis.Passwords{Username: username, List: p.List}, p)
	}
	err := s.nodes.SetPasswords(ctx, p)
	if len(p.List) == 0 { // a former account, which may have been open
		err = cmp.Or(err, s.nodes.EndSessions(ctx, username))
	}
	return err
}

func (c *connection) hasSeveralNodes() bool {
	topology, addrs, _ := c.redisAddrs()
	return topology != redis.Listed || len(addrs) > 1
}
