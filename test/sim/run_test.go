package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
	"github.com/leasehold/leasehold/test/lockcheck"
)

// Limits for the end of a run.
const (
	leadLimit      = 20 * time.Second // see L1; connections that failed for long have a back-off
	levelLimit     = 30 * time.Second // see L9
	settleLimit    = 10 * time.Minute // see L5 and L6; retries back off up to five minutes
	callsAfterHeal = 3 * time.Second  // how long clients continue after all faults were healed
)

// recordError records an error of the run itself.
func (s *sim) recordError(err error) {
	if err == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.hist.After.Trouble, err.Error()) {
		s.hist.After.Trouble = append(s.hist.After.Trouble, err.Error())
	}
}

// await waits until cond returns true, and reports whether it did so within limit.
func await(limit, step time.Duration, cond func() bool) bool {
	for until := time.Now().Add(limit); time.Now().Before(until); time.Sleep(step) {
		if cond() {
			return true
		}
	}
	return false
}

// awaitHealed is await for the time after all faults were healed. It restarts nodes that exit, as a supervisor does, because a
// node may still exit because of a fault that has just ended.
func (s *sim) awaitHealed(limit, step time.Duration, cond func() bool) bool {
	return await(limit, step, func() bool {
		s.tend(true)
		return cond()
	})
}

// run does one whole run: it starts a cluster, causes faults under load, heals them, and records what is left. When it returns,
// all its goroutines have ended.
func (s *sim) run() {
	defer s.close()
	if err := s.bootstrap(); err != nil {
		s.recordError(err)
		return
	}

	watching, unwatch := context.WithCancel(context.Background())
	calling, stopCalls := context.WithCancel(context.Background())
	var watch, calls sync.WaitGroup
	watch.Go(func() { s.watch(watching) })
	for i := range s.opts.clients {
		calls.Go(func() { s.client(i).run(calling) })
	}
	for i := range s.opts.contenders {
		calls.Go(func() { s.contender(i).Run(calling) })
	}

	time.Sleep(2 * time.Second) // without faults
	faultTime, endFaults := context.WithTimeout(context.Background(), s.opts.length)
	stop := (&nemesis{s: s, rng: rand.New(rand.NewPCG(s.seed, 3))}).run(faultTime)
	endFaults()

	s.heal(stop)
	time.Sleep(callsAfterHeal)
	stopCalls()
	calls.Wait()
	if s.hist.After.Level != 0 { // else it would wait for minutes in vain
		s.settle()
	}

	unwatch()
	watch.Wait()
}

// bootstrap starts all nodes and creates the mounts.
func (s *sim) bootstrap() error {
	if err := s.revive(true); err != nil {
		return err
	}
	if !await(leadLimit, 50*time.Millisecond, func() bool { return s.leader() != nil }) {
		return fmt.Errorf("no leader in %v at first", leadLimit)
	}

	l := s.leader()
	ctx, cancel := context.WithTimeout(context.Background(), leadLimit)
	defer cancel()
	if _, err := l.core.Init(ctx, rootToken, "sim"); err != nil {
		return fmt.Errorf("init: %w", err)
	}

	for path, kind := range map[string]string{"db": "fake", "slots": "lease", seatsMount: "lease"} {
		if _, err := l.core.Mounts.Enable(ctx, mounts.Request{Path: path, Type: kind}); err != nil {
			return fmt.Errorf("enable %s: %w", path, err)
		}
	}

	// Below this feature level, the revocation of an intent does not wait for the call that creates the credential.
	for level := uint32(0); level < feature.Current; time.Sleep(10 * time.Millisecond) {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("the feature level is %d: %w", level, err)
		}
		l.state.Read(func(v *fsm.View) { level = v.FeatureLevel() })
	}
	if _, err := l.core.Mounts.Enable(ctx, mounts.Request{Path: lockcheck.Mount, Type: lease.LockType}); err != nil {
		return fmt.Errorf("enable %s: %w", lockcheck.Mount, err)
	}

	caller, err := l.token(root)
	if err == nil {
		_, err = l.core.Tokens.Create(ctx, caller,
			tokens.Request{Path: "auth/token/create", ID: tenant.bearer, Policies: []string{"default"}})
	}
	if err != nil {
		return fmt.Errorf("create the tenant's token: %w", err)
	}

	quota := fsm.Quota{Kind: fsm.LeaseCount, Name: "seats", MaxLeases: seats}
	l.state.Read(func(v *fsm.View) { quota.MountID = v.MountOf("", seat.mount+seat.path).ID })
	_, err = l.node.Propose(ctx, fsm.QuotaRecord(&quota))
	return err
}

// heal ends all faults and waits until the cluster serves again.
func (s *sim) heal(stop func()) {
	after := &s.hist.After
	after.Healed = s.since()
	stop()
	s.net.Heal()
	s.target.Heal()
	for _, h := range s.hosts {
		// The wall clocks keep their errors, because nothing may depend on them.
		h.disk.heal()
	}

	if s.awaitHealed(leadLimit, 20*time.Millisecond, func() bool { return s.leader() != nil }) {
		after.Led = s.since()
	}
	if s.awaitHealed(leadLimit, 20*time.Millisecond, s.serves) {
		after.Served = s.since()
	}
	if s.awaitHealed(levelLimit, 100*time.Millisecond, s.whole) {
		after.Level = s.since()
	} else {
		after.Lacking = s.lacking()
	}
}

// serves reports whether a write is acknowledged now.
func (s *sim) serves() bool {
	l := s.leader()
	if l == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(l.ended, time.Second)
	defer cancel()
	now, err := l.node.ReadIndex(ctx)
	if err == nil {
		_, err = l.issue(ctx, root, slot, time.Second, "", now)
	}
	return err == nil
}

// unblock does what is left to an operator: it resumes paused jobs, and revokes irrevocable leases again. What fails is found again
// by the next call.
func (s *sim) unblock() {
	l := s.leader()
	if l == nil {
		return
	}
	ctx, cancel := context.WithTimeout(l.ended, callLimit)
	defer cancel()
	for _, j := range l.core.Lessor.Jobs("", 0) {
		if j.State != lease.JobFinished && j.Paused {
			_, _ = l.core.Lessor.PaceJob(ctx, "", j.ID, lessor.Pace{Paused: new(false)})
		}
	}
	var ids []string
	l.state.Read(func(v *fsm.View) {
		v.Irrevocable(func(le *lease.Lease) bool { ids = append(ids, le.ID); return true })
	})
	for _, id := range ids {
		_, _ = l.core.Lessor.RevokeLease(ctx, replica.Progress{}, "", "", id, false)
	}
}

// settle looks every lease up once more, and waits until all have ended.
func (s *sim) settle() {
	after := &s.hist.After
	auditor := s.client(s.opts.clients)
	s.mu.Lock()
	ids := append([]string(nil), s.leases...)
	s.mu.Unlock()

	for i, id := range ids {
		if up := s.up(); len(up) > 0 {
			auditor.lookup(context.Background(), up[i%len(up)], id, false)
		}
	}

	if l := s.leader(); l != nil {
		for range 5 { // leases whose time from expiry to destruction is measured in a healthy cluster
			auditor.issue(context.Background(), l, root, place{"db/", "creds/r0", backend.Read}, false)
		}
	}

	if s.awaitHealed(settleLimit, time.Second, func() bool {
		s.unblock()
		return s.leader() != nil && len(s.remaining()) == 0
	}) {
		after.Settled = s.since()
	}

	s.awaitHealed(levelLimit, 100*time.Millisecond, s.whole)
	for _, l := range s.up() {
		s.sample(l)
	}
	after.Leases, after.Living = s.remaining(), s.target.Living()
	after.Installs = int(s.installs.Load())
}

// remaining returns the leases that the leader still has, except those of root and tenant, its open jobs, and its locks.
func (s *sim) remaining() (ids []string) {
	l := s.leader()
	if l == nil {
		return nil
	}
	l.state.Read(func(v *fsm.View) {
		v.Ascend("", "", func(le *lease.Lease) bool {
			if le.Kind != lease.OfToken || (le.ExpireTime != 0 && le.ExpireTime.Sub(le.IssueTime) < time.Hour) {
				ids = append(ids, fmt.Sprintf("%s (%v)", le.ID, le.Status))
			}
			return true
		})
		for _, j := range v.OpenJobs(1000) {
			ids = append(ids, fmt.Sprintf("job %d (%v)", j.ID, j.State))
		}
		if held, blocked, waiting := v.LockCounts(); held+blocked+waiting > 0 {
			ids = append(ids, fmt.Sprintf("locks (%d held, %d blocked, %d waiters)", held, blocked, waiting))
		}
	})
	return ids
}

// close stops all nodes, and waits for them and for those that crashed earlier.
func (s *sim) close() {
	s.net.Heal()
	s.closeNodes()
}

// closeNodes leaves the network as it is, for a cluster that shares it with another.
func (s *sim) closeNodes() {
	for _, h := range s.hosts {
		h.disk.heal()
	}
	for _, l := range s.up() {
		s.wg.Go(func() {
			s.recordError(l.node.Close())
			l.end()
			_ = l.server.Close(l.ended)
		})
	}
	s.wg.Wait()
}
