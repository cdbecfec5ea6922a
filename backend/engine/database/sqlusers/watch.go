package sqlusers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/sleep"
)

// An SQL server can lose confirmed changes when it restarts, or when another one takes its place. The task in this file decides when
// to check each connection's server for that (servercheck.go). A check may disable logins whose leases have ended (serverlockout.go), and
// changes nothing else: the same signs appear when an administrator has made a change on purpose. What it finds is reported
// (differences.go), and an operator has it repaired (reconcile.go).

const (
	// checkEvery is the pause between two checks of a connection that is watched.
	checkEvery = 10 * time.Second
	// maxComparePause limits the pause before a connection's logins are compared again while some differ.
	maxComparePause = time.Minute
	// turnWait is how long the task waits for its turn at a host, where one check runs at a time. It must be short, because only a few
	// mounts have rounds at a time, and a host that hangs must not hold up all of those.
	turnWait = time.Second
	// maxTurnWaiters limits the checks that run or wait.
	maxTurnWaiters = 4096
)

// tryPausedEvery is how often a check tries the passwords of paused roles, which somebody else may change at any time.
const tryPausedEvery = time.Minute

// sqlConnection is a connection to an SQL server, which here means any whose dialect is not a dialect.Distributed.
type sqlConnection struct {
	name string
	*core.Connection
	version  backend.Version // the stored version of the connection
	hostList []string        // the result of the method hosts, which is costly: the driver parses the URL and reads files
}

// sqlConnectionsByHost groups the connections to SQL servers by their first host and port. It skips those that cannot be read.
func (us *Users) sqlConnectionsByHost(store backend.Store) ([][]sqlConnection, error) {
	return us.groupByHost(store, sqlConnection.Hosts)
}

// groupByHost groups the connections to SQL servers by the first of the hosts that hostsOf returns for each. The groups are sorted by that
// host. It skips connections that cannot be read.
func (us *Users) groupByHost(store backend.Store, hostsOf func(sqlConnection) []string) ([][]sqlConnection, error) {
	names, err := core.Connections.Names(store)
	byHost := map[string][]sqlConnection{}
	for _, name := range names {
		loaded, version, err := us.dialects.LoadConnection(store, name)
		if err != nil || loaded.Dialect() == nil || loaded.Distributed() {
			continue
		}

		c := sqlConnection{name: name, Connection: loaded, version: version}
		c.hostList = hostsOf(c)
		host := c.hostList[0]
		byHost[host] = append(byHost[host], c)
	}

	var groups [][]sqlConnection
	for _, host := range slices.Sorted(maps.Keys(byHost)) {
		groups = append(groups, byHost[host])
	}
	return groups, err
}

// watchServers is one round of the task at one mount. It runs the checks that are due, and returns when to run next.
func (us *Users) watchServers(ctx context.Context, r *backend.Round) (next lease.Time, err error) {
	if !core.CanCheckServers(r.Request) {
		return 0, nil
	}

	// Looking up the hosts is costly, so an idle connection that has not changed keeps those of the last round.
	groups, err := us.groupByHost(r.Store, func(c sqlConnection) []string {
		if w := us.watches.of(core.PoolKey{Mount: r.Mount.ID, Name: c.name}); w.idleVersion == c.version {
			return w.hosts
		}
		return c.Hosts()
	})
	if err != nil {
		return 0, err
	}

	// Forget the connections that are gone. One that is not in the list may have been created since, so the store is asked again.
	listed := map[string]bool{}
	for _, c := range slices.Concat(groups...) {
		listed[c.name] = true
	}
	us.forgetWatches(r.Mount.ID, func(name string) bool { return !listed[name] && !us.dialects.IsSQL(r.Store, name) })

	// The hosts are checked concurrently, so that one that hangs does not hold up the others.
	due := make([]lease.Time, len(groups))
	err = repeatUntilAllReturn(ctx, len(groups), func(i int) (err error) {
		due[i], err = us.watchHost(ctx, r, groups[i])
		return err
	})

	for _, at := range due {
		next = core.Earlier(next, at)
	}
	return next, errors.Join(err, forgetDeleted(ctx, r.Store))
}

// watchHost runs the checks that are due at the connections to one host. It returns when to come back, and the errors of those connections
// whose last check has failed.
func (us *Users) watchHost(ctx context.Context, r *backend.Round, list []sqlConnection) (next lease.Time, failures error) {
	if err := r.Allowed(); err != nil {
		return 0, err
	}

	var due []*watch
	for _, c := range list {
		w, err := us.updateWatch(r, c)
		failures = errors.Join(failures, err)
		if w.isWatched() {
			due = append(due, w)
		}
	}

	// The connection that has waited longest comes first, so that one that hangs does not starve the others.
	slices.SortStableFunc(due, func(a, b *watch) int { return cmp.Compare(a.nextCheck, b.nextCheck) })

	// A connection that is not watched can get a lease or a write at any time, which need not start a round. So the task always comes back.
	next = r.CurrentTime().Add(checkEvery)
	hostResponds := true
	for _, w := range due {
		if hostResponds && w.nextCheck <= r.CurrentTime() {
			hostResponds = us.checkInTurn(ctx, r, w, len(due))
		}

		// A check that had to be skipped is still due, but is not tried again at once.
		next = min(next, max(w.nextCheck, r.CurrentTime().Add(turnWait)))
		if w.failure != nil {
			failures = errors.Join(failures, fmt.Errorf("connection %q: %w", w.key.Name, w.failure))
		}
	}
	return next, failures
}

// updateWatch brings the watch of a connection in line with its settings, its leases and the mount's freeze. It closes the idle sessions of
// a connection that is frozen or has no leases.
func (us *Users) updateWatch(r *backend.Round, c sqlConnection) (*watch, error) {
	inUse, err := hasLeases(r, c.name)
	frozen := r.IsFrozen()

	w := us.watches.of(core.PoolKey{Mount: r.Mount.ID, Name: c.name})
	w.update(c.hostList, inUse, frozen, r.CurrentTime())

	// The hosts of an idle connection are not looked up again, unless they can change without a write.
	switch {
	case w.isWatched():
		w.idleVersion = ""
	case w.idleVersion != c.version && c.hostList[0] != "" && !c.IsCompletedByNode():
		w.idleVersion = c.version
	}

	if frozen || !inUse {
		us.watches.releaseSession(w)
		us.pools.CloseIdle(w.key)
	}
	return w, err
}

// hasLeases reports whether any lease needs a connection, also one that is being issued or revoked.
func hasLeases(r *backend.Round, name string) (bool, error) {
	if r.LiveAt(core.Connections.Prefix+name) > 0 {
		return true, nil
	}

	// LiveAt("") counts the leases from a release before 0.6.0. They do not name their connection, so if there are any, their roles
	// have to tell.
	if r.LiveAt("") == 0 {
		return false, nil
	}

	n, err := dynamic.LiveOn(r.Request, name)
	return n > 0, err
}

// checkInTurn waits for the turn at the connection's host, and runs one periodic check. It reports whether the next connection to that host
// should get its check now: not if the host is busy with other checks or hangs, or if the mount is frozen. atHost is the number of this
// mount's connections that are watched there.
func (us *Users) checkInTurn(ctx context.Context, r *backend.Round, w *watch, atHost int) (hostResponds bool) {
	waiting, cancel := context.WithTimeout(ctx, turnWait)
	defer cancel()
	done, err := us.turns.Lock(waiting, "", w.hosts[0])
	if err != nil {
		return false
	}
	defer done()

	// The mount may have been frozen since the round began.
	if r.MayDestroy() != nil {
		return false
	}

	check := &serverCheck{Round: r, users: us, name: w.key.Name, began: r.CurrentTime()}
	check.tryPaused = check.began.Sub(w.triedPaused) >= tryPausedEvery

	// All connections to a server see the same logins. So the more there are, the less often each lists them again while one differs.
	check.compareAgain = check.began.Sub(w.compared) >= min(time.Duration(atHost)*checkEvery, maxComparePause)

	w.failure = check.run(ctx)
	w.noteCheck(check, r.CurrentTime())

	// Decide whether the connection keeps a session. If the server has not responded, that stays as it is.
	switch {
	// Without leases or in a freeze, updateWatch releases it.
	case !w.hasLeases, r.MayDestroy() != nil:
	// A full server refuses new sessions, but the pool may still have one from an issuance.
	case check.login == acceptedConfirmed, check.login == serverFull:
		us.keepSession(ctx, r.Store, w)

	// The server refuses the confirmed password, which the pool would send with each new session.
	case check.login != noResponse:
		us.watches.releaseSession(w)
	}
	return !check.timedOut
}

// keepSession tries to keep a session open at each server of a connection, so that its logins can still be ended when their sessions have
// filled one. It reports no error: the calls that need a session do.
func (us *Users) keepSession(ctx context.Context, store backend.Store, w *watch) {
	ctx, cancel := context.WithTimeout(ctx, dialect.ConnectTimeout)
	defer cancel()

	_ = us.pools.Use(ctx, store, w.key, func(p *core.Pool) error {
		// If the pool would close the session before the next check, it must not take the place of another connection's.
		if !p.Conn.KeepsIdleFor(checkEvery) {
			us.watches.releaseSession(w)
			return nil
		}
		if !us.watches.claimSession(w) {
			return nil
		}

		// The ping opens a session, or keeps an idle one from being closed.
		err := p.Ping(ctx)
		if p.SQL != nil && err == nil {
			p.SQL.StayAtReplicas(ctx)
		}
		return err
	})
}

// forgetWatches stops watching those connections of a mount for which gone returns true, and closes their idle sessions.
func (us *Users) forgetWatches(mountID string, gone func(name string) bool) {
	for _, name := range us.watches.names(mountID) {
		if gone(name) {
			key := core.PoolKey{Mount: mountID, Name: name}
			us.watches.remove(key)
			us.pools.CloseIdle(key)
		}
	}
}

// forgetMounts implements backend.Task.Forget.
func (us *Users) forgetMounts(gone func(mountID string) bool) {
	for _, id := range us.watches.mounts() {
		if gone(id) {
			us.forgetWatches(id, func(string) bool { return true })
		}
	}
}

// repeatUntilAllReturn makes n calls concurrently, and returns the errors of the last time that each was made. While one call hangs, the
// next round cannot begin. So the others are repeated every core.RoundEvery, until all have returned at least once.
func repeatUntilAllReturn(ctx context.Context, n int, call func(i int) error) error {
	waiting, stop := context.WithCancel(ctx)
	errs := make([]error, n)
	var first, all sync.WaitGroup // for the first call of each goroutine, and for its end
	first.Add(n)

	for i := range n {
		all.Go(func() {
			errs[i] = call(i)
			first.Done()
			for sleep.For(waiting, core.RoundEvery) == nil {
				errs[i] = call(i)
			}
		})
	}

	first.Wait()
	stop()
	all.Wait()
	return errors.Join(errs...)
}
