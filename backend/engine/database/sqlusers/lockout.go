package sqlusers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
)

const (
	// lockOutTimeout limits the time of a batch at one connection. Package expiration calls with a shorter limit (batchTimeout).
	lockOutTimeout = 10 * time.Second
	// lockOutPause is how long batches skip a connection after one has hung there. Otherwise each of them would wait for it. A drop that
	// succeeds normally ends the pause early, because a login that is skipped gets no second batch.
	lockOutPause = 30 * time.Second
)

var _ backend.Disabler = (*Users)(nil)

// dueLogin is a login in a batch, with the decoded data of its lease.
type dueLogin struct {
	*backend.Destruction
	data *dynamic.LeaseData
}

// LockOut implements backend.Disabler. It ignores the roles' statements, since Destroy also disables a login before it runs them.
func (us *Users) LockOut(ctx context.Context, batch []*backend.Destruction) (int, error) {
	return us.atEachConnection(ctx, batch, us.lockOut)
}

// atEachConnection calls work with the logins that a batch has at each connection, and adds up its results.
func (us *Users) atEachConnection(ctx context.Context, batch []*backend.Destruction,
	work func(context.Context, *core.Pool, []dueLogin) (int, error)) (int, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}

	// Leases from a release before 0.6.0 do not name their connection, so one batch can span several. They are served concurrently.
	groups := byConnection(batch)
	counts, errs := make([]int, len(groups)), make([]error, len(groups))
	var wg sync.WaitGroup
	for i, logins := range groups {
		wg.Go(func() {
			// The caller's recovery from panics does not cover this goroutine.
			defer func() {
				if fault := recover(); fault != nil {
					errs[i] = fmt.Errorf("the backend panicked: %s", backend.DescribePanic(fault))
				}
			}()

			first := logins[0]
			key := core.PoolKey{Mount: first.Mount.ID, Name: first.data.Connection}
			errs[i] = us.pools.Use(ctx, first.Store, key, func(p *core.Pool) (err error) {
				// Only SQL servers take batches.
				if p.SQL == nil {
					return nil
				}

				counts[i], err = work(ctx, p, logins)
				return err
			})
		})
	}
	wg.Wait()

	total := 0
	for _, n := range counts {
		total += n
	}
	return total, errors.Join(errs...)
}

// byConnection groups the logins of a batch by connection. It leaves out leases without a login's name, and those that cannot be read,
// which Destroy reports.
func byConnection(batch []*backend.Destruction) (groups [][]dueLogin) {
	for _, d := range batch {
		k, err := dynamic.DecodeLeaseData(d.Internal)
		if err != nil || d.ExternalName == "" {
			continue
		}

		i := slices.IndexFunc(groups, func(g []dueLogin) bool { return g[0].data.Connection == k.Connection })
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], dueLogin{d, k})
	}
	return groups
}

// lockOut disables logins of the pool's connection.
func (us *Users) lockOut(ctx context.Context, p *core.Pool, logins []dueLogin) (int, error) {
	// A login is left out if the connection leads to another kind of server by now.
	var names []string
	for _, l := range logins {
		if l.data.CheckPlugin(p) == nil {
			names = append(names, l.ExternalName)
		}
	}

	if len(names) == 0 {
		return 0, nil
	}
	if at := us.lockOutHungAt.Of(p).Load(); at != nil && time.Since(*at) < lockOutPause {
		return 0, nil
	}

	ctx, cancel := context.WithTimeout(ctx, lockOutTimeout)
	defer cancel()
	begun := time.Now()
	n, err := p.SQL.LockOut(ctx, names)
	if err == nil {
		for _, l := range batchable(p, logins) {
			l.Batchable = true
		}
		return n, nil
	}

	// A failure to connect that took a second or more counts as a hang too, because the URL may set a timeout shorter than lockOutTimeout.
	unreachable := errors.As(err, new(*dialect.ConnectError)) && time.Since(begun) >= time.Second
	if n == 0 && (unreachable || errors.Is(ctx.Err(), context.DeadlineExceeded)) {
		us.lockOutHungAt.Of(p).Store(new(time.Now()))
	}
	return n, p.Conn.Scrub(fmt.Sprintf("lock out logins of connection %q", logins[0].data.Connection), err)
}
