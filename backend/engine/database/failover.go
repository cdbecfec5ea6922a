package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// An SQL server can lose confirmed changes only if it restarts, or if another one takes its place. So a task asks which run of which
// server each connection leads to, and after a change repairs the logins (failoverlogins.go) and static roles (failoverstatic.go).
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
	Runs     runs       `json:"runs"`               // the first is the current one; never empty once stored
	Since    lease.Time `json:"since"`              // when that became the current one
	Compared bool       `json:"compared,omitempty"` // all logins were right, at least failoverSettles after Since
	Retried  bool       `json:"retried,omitempty"`  // irrevocable leases have had an attempt since a new run was last added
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
	name   string // of the connection
}

// repairFailovers is the task.
func (b *Backend) repairFailovers(ctx context.Context, r *backend.Round) (next lease.Time, err error) {
	names, err := connections.Names(r.Store)
	if err != nil || r.Cluster == "" { // without an ID there is no mark
		return 0, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		c, _, err := b.dialects.loadConnection(r.Store, name) // compareNodes reports the error
		return err != nil || c.distributed()
	})
	due := make([]lease.Time, len(names))
	err = b.atEach(ctx, r, names, func(name string, p *pool) error {
		if r.Now >= p.identifyAt { // each write to the mount begins a round
			f := &failoverRound{Round: r, engine: b, name: name}
			p.identifyAt, p.failoverErr = r.Now.Add(identifyEvery), f.run(ctx, p)
		}
		due[slices.Index(names, name)] = p.identifyAt
		return p.failoverErr
	})
	for _, at := range due {
		next = earlier(next, at)
	}
	return next, errors.Join(err, forgetDeleted(ctx, r.Store, seenServers.Prefix, connections.Prefix),
		forgetDeleted(ctx, r.Store, roleChecks.Prefix, staticRoles.Prefix))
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
	id := f.identify(ctx, p)
	if id == "" {
		return nil
	}
	seen, err := f.noteRun(ctx, id)
	if err == nil {
		err = f.repair(ctx, seen)
	}
	if err != nil {
		return fmt.Errorf("connection %q: %w", f.name, err)
	}
	return nil
}

// identify opens a connection of its own, since those of the pool may still lead to a former primary. It returns "" if there is no
// server to repair now, which the calls that need one report.
func (f *failoverRound) identify(ctx context.Context, p *pool) string {
	pooled, ok := p.Server.(dialect.Replicated)
	if !ok {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 2*dialect.ConnectTimeout)
	defer cancel()
	fresh, err := p.dialect.Open(f.engine.dialer, p.conn.settings())
	if err != nil {
		return ""
	}
	defer fresh.Close()
	id, err := fresh.(dialect.Replicated).RunID(ctx)
	if p.dialect.Classify(err).AtLimit {
		id, err = pooled.RunID(ctx)
	}
	if dialect.NeedsOperator(p.dialect, err) && !refusesConnection(p.dialect.Classify(err), err) {
		return unidentified + f.Now.Std().UTC().Truncate(unidentifiedRun).Format(time.RFC3339)
	}
	return id[:min(len(id), dialect.MaxText)]
}

// noteRun records a change of the server, with the work that follows from it. The first run counts as one: nothing is known of the past.
func (f *failoverRound) noteRun(ctx context.Context, id string) (*seenServer, error) {
	seen, err := seenServers.GetOrDefault(f.Store, f.name)
	if err != nil || slices.Index(seen.Runs, id) == 0 {
		return seen, err
	}
	known := slices.Contains(seen.Runs, id)
	if len(seen.Runs) > 0 {
		f.engine.pools.drop(f.key())
		if !known && !strings.HasPrefix(id, unidentified) {
			f.warn("the database has restarted or failed over: its logins and static roles are checked for lost changes")
		}
	}
	if err := f.markStaticRoles(ctx, id); err != nil {
		return nil, err
	}
	seen = &seenServer{Runs: seen.Runs.with(id), Since: f.CurrentTime(), Retried: seen.Retried && known}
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
		return f.repairStaticRoles(ctx, seen.Runs[0])
	}
	logins, err := f.listLogins(ctx)
	if err != nil {
		return errors.Join(err, f.repairStaticRoles(ctx, seen.Runs[0]))
	}
	expiryErr := f.restoreExpiries(ctx, logins)
	staticErr := f.repairStaticRoles(ctx, seen.Runs[0])
	ended, err := f.endedLogins(logins, seen)
	if len(ended) > 0 && f.MayDestroy() != nil { // they wait for the thaw
		return errors.Join(expiryErr, staticErr, err)
	}
	err = errors.Join(expiryErr, err, f.endAgain(ctx, ended))
	if settled := f.Now.Sub(seen.Since) >= failoverSettles; err == nil && (settled || !seen.Retried) {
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
