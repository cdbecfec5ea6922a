package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// An SQL server can lose confirmed changes only if it restarts, or if another one takes its place. So a task asks which run of which
// server each connection leads to, and after a change repairs the logins (failoverlogins.go) and static roles (failoverplan.go).
// What is still to do is stored, so any leader can go on. Repairs look before they write, since most changes of server lose nothing.

const (
	identifyEvery = 10 * time.Second
	// unidentifiedRun is how long a run is taken to last at a server that refuses to identify itself.
	unidentifiedRun = 10 * time.Minute
	// unidentified begins the ID of such a run.
	unidentified = "unidentified since "
	// failoverSettles is how long logins are compared after a change: what the former server has confirmed may reach the log later.
	failoverSettles = time.Minute
	// repairTimeout limits each kind of repair in a round, so that one that hangs does not starve the others.
	repairTimeout = 30 * time.Second
	// maxRuns is how many runs are remembered, which must cover the servers behind a load balancer.
	maxRuns = 16
)

// seenServers has a value for each connection to a dialect.Replicated. Only the task uses it.
var seenServers = stored.Collection[seenServer]{Prefix: "failover/servers/", Noun: "server of the connection"}

type seenServer struct {
	Address   string     `json:"address"`              // of the connection when it last reached the current run
	Runs      runs       `json:"runs"`                 // the first is the current one; never empty once stored
	Since     lease.Time `json:"since"`                // when that became the current one
	Compared  bool       `json:"compared,omitempty"`   // all logins were right, at least failoverSettles after Since
	Retried   bool       `json:"retried,omitempty"`    // irrevocable leases have had an attempt since a new run was last added
	RolesDone bool       `json:"roles_done,omitempty"` // no roleCheck of the connection is due
}

// runs are results of dialect.Replicated.RunID: the latest first, none twice, and at most maxRuns.
type runs []string

func (r runs) with(id string) runs {
	others := slices.DeleteFunc(slices.Clone(r), func(other string) bool { return other == id })
	return append(runs{id}, others[:min(len(others), maxRuns-1)]...)
}

// failoverRound is one round at one connection.
type failoverRound struct {
	*backend.Round
	engine *Backend
	name   string     // of the connection
	began  lease.Time // not before Round.Now

	usedCandidate bool // the last login was not with the connection's confirmed password
}

// repairFailovers is the task.
func (b *Backend) repairFailovers(ctx context.Context, r *backend.Round) (next lease.Time, err error) {
	names, err := connections.Names(r.Store)
	if err != nil || r.Cluster == "" || !r.HasLevel(feature.FailoverRepairs) { // without an ID there is no mark
		return 0, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		c, _, err := b.dialects.loadConnection(r.Store, name) // compareNodes reports the error
		return err != nil || c.distributed()
	})
	due := make([]lease.Time, len(names))
	err = repeatUntilAllReturn(ctx, len(names), func(i int) error {
		f := &failoverRound{Round: r, engine: b, name: names[i], began: r.CurrentTime()}
		return b.pools.use(ctx, r.Store, f.key(), func(p *pool) error {
			if f.began >= p.identifyAt { // each write to the mount begins a round
				p.identifyAt, p.failoverErr = f.began.Add(identifyEvery), f.run(ctx, p)
			}
			due[i] = p.identifyAt
			return p.failoverErr
		})
	})
	for _, at := range due {
		next = earlier(next, at)
	}
	return next, errors.Join(err, forgetDeleted(ctx, r.Store, seenServers.Prefix, connections.Prefix),
		forgetDeleted(ctx, r.Store, roleChecks.Prefix, staticRoles.Prefix))
}

// repeatUntilAllReturn makes n calls concurrently, and returns their last errors. While one hangs, no other round can begin, so it
// repeats the others.
func repeatUntilAllReturn(ctx context.Context, n int, call func(i int) error) error {
	waiting, stop := context.WithCancel(ctx)
	errs := make([]error, n)
	var first, all sync.WaitGroup
	first.Add(n)
	for i := range n {
		all.Go(func() {
			errs[i] = call(i)
			first.Done()
			for {
				select {
				case <-waiting.Done():
					return
				case <-time.After(roundEvery):
					errs[i] = call(i)
				}
			}
		})
	}
	first.Wait()
	stop()
	all.Wait()
	return errors.Join(errs...)
}

// forgetDeleted deletes the values below prefix whose names do not exist below ownerPrefix.
func forgetDeleted(ctx context.Context, store backend.Store, prefix, ownerPrefix string) error {
	names, err := store.List(prefix)
	owners, ownersErr := store.List(ownerPrefix)
	if err := cmp.Or(err, ownersErr); err != nil {
		return err
	}
	for _, name := range names {
		if _, exists := slices.BinarySearch(owners, name); !exists {
			err = cmp.Or(err, store.Delete(ctx, prefix+name))
		}
	}
	return err
}

func (f *failoverRound) key() poolKey { return poolKey{f.Mount.ID, f.name} }

func (f *failoverRound) warn(text string) { f.LogWarning(connections.Prefix+f.name, text) }

func (f *failoverRound) run(ctx context.Context, p *pool) error {
	id, err := f.identify(ctx, p)
	if id != "" {
		var seen *seenServer
		if seen, err = f.noteRun(ctx, p.conn.address(), id); err == nil {
			err = f.repair(ctx, seen)
		}
		if !f.usedCandidate && !strings.HasPrefix(id, unidentified) { // else the pool might send a password that is refused
			f.stayConnected(ctx)
		}
	}
	if err != nil {
		return fmt.Errorf("connection %q: %w", f.name, err)
	}
	return nil
}

// stayConnected keeps a connection open at each server, so that logins can still be ended when their sessions have filled it.
func (f *failoverRound) stayConnected(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, dialect.ConnectTimeout)
	defer cancel()
	_ = f.engine.pools.use(ctx, f.Store, f.key(), func(p *pool) error { // the calls that need a connection report errors
		err := p.Ping(ctx)
		if visitor, ok := p.Server.(dialect.ReplicaVisitor); ok && err == nil {
			visitor.StayAtReplicas(ctx)
		}
		return err
	})
}

// identify returns the ID of the server's run. It returns neither that nor an error for a server that is read-only or down, which the
// calls that need it report.
func (f *failoverRound) identify(ctx context.Context, p *pool) (id string, err error) {
	pooled, ok := p.Server.(dialect.Replicated)
	if !ok {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*dialect.ConnectTimeout)
	defer cancel()
	err = p.logInUnasked(func(password string) (err error) {
		id, err = f.freshRunID(ctx, p, password)
		return err
	})
	if p.dialect.Classify(err).AtLimit {
		id, err = pooled.RunID(ctx)
	}
	switch class := p.dialect.Classify(err); {
	case class.WrongPassword:
		return "", fmt.Errorf("%s: write its password, or write %sreset/%s to try again",
			dialect.Cause(p.dialect, err), f.Mount.Path, f.name)
	case !class.Login && !dialect.NeedsOperator(p.dialect, err):
		return id[:min(len(id), dialect.MaxText)], nil
	case refusesConnection(class, err):
		return "", p.conn.failure("connect", err)
	}
	return unidentified + f.began.Std().UTC().Truncate(unidentifiedRun).Format(time.RFC3339) + " at " + p.conn.address(), nil
}

// freshRunID opens a connection of its own, since those of the pool may still lead to a former primary.
func (f *failoverRound) freshRunID(ctx context.Context, p *pool, password string) (string, error) {
	settings := p.conn.settings()
	settings.Password, settings.Passwords = password, []string{password}
	fresh, err := p.dialect.Open(f.engine.dialer, settings)
	if err != nil {
		return "", &dialect.ConnectError{Err: err}
	}
	defer fresh.Close()
	f.usedCandidate = password != p.conn.Password
	return fresh.(dialect.Replicated).RunID(ctx)
}

// noteRun records a change of the server, with the work that follows from it. The first run counts as one: nothing is known of the past.
func (f *failoverRound) noteRun(ctx context.Context, address, id string) (*seenServer, error) {
	seen, err := seenServers.GetOrDefault(f.Store, f.name)
	if err != nil {
		return nil, err
	}
	moved := len(seen.Runs) > 0 && seen.Address != address
	if same := slices.Index(seen.Runs, id) == 0; same && moved { // the server only has a new name
		seen.Address = address
		return seen, f.save(ctx, seen)
	} else if same {
		return seen, nil
	}
	known := slices.Contains(seen.Runs, id)
	if len(seen.Runs) > 0 {
		f.engine.pools.drop(f.key())
		if !known && !strings.HasPrefix(id, unidentified) {
			f.warn("the database has restarted or failed over: its logins and static roles are checked for lost changes")
		}
	}
	if !known && f.usedCandidate {
		f.warn("the database may have lost a rotate-root, since it accepts another password than the last one: write rotate-root again")
	}
	if err := f.markStaticRoles(ctx, id, moved); err != nil {
		return nil, err
	}
	seen = &seenServer{Address: address, Runs: seen.Runs.with(id), Since: f.CurrentTime(), Retried: seen.Retried && known}
	return seen, f.save(ctx, seen)
}

func (f *failoverRound) save(ctx context.Context, seen *seenServer) error {
	if err := f.Allowed(); err != nil {
		return err
	}
	return seenServers.Put(ctx, f.Store, f.name, seen)
}

// repair begins with what locks clients out.
func (f *failoverRound) repair(ctx context.Context, seen *seenServer) error {
	if seen.Compared {
		return f.repairStaticRoles(ctx, seen)
	}
	logins, err := f.listLogins(ctx)
	if err != nil {
		return errors.Join(err, f.repairStaticRoles(ctx, seen))
	}
	expiryErr := f.restoreExpiries(ctx, logins)
	staticErr := f.repairStaticRoles(ctx, seen)
	ended, err := f.endedLogins(logins, seen)
	if len(ended) > 0 && f.MayDestroy() != nil { // they wait for the thaw
		return errors.Join(expiryErr, staticErr, err)
	}
	err = errors.Join(expiryErr, err, f.endAgain(ctx, ended))
	if settled := f.began.Sub(seen.Since) >= failoverSettles; err == nil && (settled || !seen.Retried) {
		seen.Compared, seen.Retried = settled, true
		err = f.save(ctx, seen)
	}
	return errors.Join(err, staticErr)
}

// repairEach calls repair for each item until repairTimeout is over, and returns the first error. Rounds begin at different items, so
// those that fail slowly do not keep the rest waiting for ever.
func repairEach[T any](ctx context.Context, now lease.Time, items []T, repair func(context.Context, T) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	first := int(now.Std().Unix() % int64(max(len(items), 1)))
	for _, item := range slices.Concat(items[first:], items[:first]) {
		if ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
		err = cmp.Or(err, repair(ctx, item))
	}
	return err
}
