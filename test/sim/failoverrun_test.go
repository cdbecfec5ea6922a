package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// The rules of TestFailover, besides those of the judge.
const (
	ruleFinished judge.Rule = "7, a call gets its normal response"
	ruleOnce     judge.Rule = "8, a call takes effect once"
	ruleOrder    judge.Rule = "9, waiters keep their places"
)

const (
	countSurvived = "calls that got their response across a change of the leader"
	// gapStep is how often a run looks whether each node has a leader.
	gapStep = 20 * time.Millisecond
	// excusingGap is for how long a node must be without a leader before its calls may fail. A call gives up when its next
	// pause would exceed the wait, and a gap is measured short at both ends.
	excusingGap = httpapi.DefaultForwardHold - 5*gapStep
)

// failover is a run of TestFailover.
type failover struct {
	*world
	mount *mount

	// Guarded by world.mu:
	sessions []*session
	gaps     []*gap
}

// gap is a time in which a node did not follow a leader that it could reach.
type gap struct {
	node        string
	from, until judge.Time
	cutOff      bool // for a part of it
}

// runFailover takes the place of the operations, the faults and the healing of TestWorld.
func (w *world) runFailover() {
	defer w.record(func(h *judge.History) { h.End = w.since() })
	f := &failover{world: w, mount: w.mounts[0]}
	if !f.provide() {
		w.find(judge.Healed, nil, "the run cannot be set up")
		return
	}

	for i, st := range w.plan.Steps {
		if !f.round(w.actor(fmt.Sprint("round ", i+1), st.Seed), st) {
			return
		}
	}

	w.pass(w.since() + intentDeadline + 5*time.Second)
	for _, s := range f.sessions {
		s.checkHoldings()
	}
	f.checkTarget()
	w.audit.check(w)
	if n := w.installs.Load(); n > 0 {
		w.find(judge.Healed, nil, "%d snapshots were installed, after which a node cannot finish its calls", n)
	}
}

func (f *failover) provide() bool {
	a, m := f.actor("set-up", f.plan.Seed), f.mount
	if m.holders {
		r := a.writeAt(m, "roles/"+soloRole, f.soloFields())
		a.set(r.Call, judge.RightsKey(m.Name, soloRole), m.model.Rights(0))
		a.set(r.Call, judge.HoldersKey(m.Name, soloRole), "1")
	}
	return a.write(m.root(), "sys/mounts/"+jobsPath, map[string]any{"type": "lease"}).ok() &&
		a.write(m.root(), "sys/auth/approle", map[string]any{"type": "approle"}).ok() &&
		a.write(m.root(), "sys/policies/acl/jobs", map[string]any{"policy": `path "jobs/*" { capabilities = ["update"] }`}).ok()
}

// soloFields returns a role with one holder, so that the order of its grants is plain.
func (f *failover) soloFields() map[string]any {
	_, fields := f.mount.model.Role(soloRole, 0)
	fields["max_holders"], fields["default_ttl"], fields["max_ttl"] = 1, "8s", "1h"
	if f.mount.isDatabase() {
		fields["db_name"] = "main"
	}
	return fields
}

// round starts one session of each kind, hits the leader among their calls, and reports whether the cluster is whole afterwards.
func (f *failover) round(a *actor, st planStep) bool {
	var sessions []*session
	var scripts []func()
	for _, kind := range sessionKinds {
		s := f.newSession(a, kind.name)
		sessions, scripts = append(sessions, s), append(scripts, kind.prepare(s))
	}
	aim := f.aimAtLeader
	if st.Name == plannedStep {
		aim = f.planWork
		for i := range plannedSessions {
			s := f.newSession(a, fmt.Sprint("wrapping ", i))
			sessions, scripts = append(sessions, s), append(scripts, s.useWrapping)
		}
	}
	defer f.trouble("")(recoveryTime)
	watching, unwatch := context.WithCancel(f.ending)
	defer unwatch()
	f.background.Go(func() { f.watchGaps(watching) })

	strike := aim(a)
	f.steps.Go(strike)
	for i, s := range sessions {
		f.steps.Go(func() {
			s.wait(0, 10*time.Millisecond)
			scripts[i]()
			s.checkHoldings()
		})
	}
	done := make(chan struct{})
	go func() {
		f.steps.Wait()
		close(done)
	}()
	for busy := true; busy; f.tend(false) {
		select {
		case <-done:
			busy = false
		case <-time.After(100 * time.Millisecond):
		}
	}
	whole := f.awaitHealed(leadLimit+levelLimit, 100*time.Millisecond, f.whole)
	if !whole {
		f.find(judge.Healed, nil, "the cluster is not whole: %s", f.lacking())
	}
	for _, s := range sessions {
		s.checkFailures()
	}
	return whole
}

func (f *failover) watchGaps(ctx context.Context) {
	open := make(map[string]*gap)
	for ; ctx.Err() == nil; time.Sleep(gapStep) {
		leader := f.leader()
		for _, h := range f.hosts {
			if f.follows(h.id, leader) {
				delete(open, h.id)
				continue
			}
			f.record(func(*judge.History) {
				if open[h.id] == nil {
					open[h.id] = &gap{node: h.id, from: f.since()}
					f.gaps = append(f.gaps, open[h.id])
				}
				g := open[h.id]
				g.until, g.cutOff = f.since(), g.cutOff || f.isCutOff(h.id)
			})
		}
	}
}

func (f *failover) follows(id string, leader *life) bool {
	l := f.at(id)
	return l != nil && leader != nil && l.node.LeaderID() == leader.id && !f.isCutOff(id) && !f.isCutOff(leader.id)
}

func (f *failover) isCutOff(id string) bool {
	return !slices.ContainsFunc(f.hosts, func(other *host) bool { return other.id != id && !f.net.IsCut(id, other.id) })
}

// excuse returns why a call at a node was allowed to fail, or "".
func (f *failover) excuse(node string, c *failure) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := slices.IndexFunc(f.gaps, func(g *gap) bool {
		return g.node == node && min(g.until, c.Got)-g.from >= excusingGap && c.Sent <= g.until+gapStep
	})
	switch {
	case c.entryDied:
		return "the node died"
	case i < 0:
		return ""
	case f.gaps[i].cutOff:
		return "the node was cut off, and had no leader within its wait"
	}
	return "no leader was elected within the wait"
}

// mayBeLate reports whether a waiter may have come back to a new leader after lease.LockHandOver, and have been passed over: its
// node was cut off, or that leader was soon lost too.
func (f *failover) mayBeLate(node string, from, until judge.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	var first *gap
	for _, g := range f.gaps {
		if g.node != node || g.until < from || g.from > until {
			continue
		}
		if first = cmp.Or(first, g); g.cutOff || g.until-first.until >= lease.LockHandOver-5*gapStep {
			return true
		}
	}
	return false
}

// inspect reads a state that has everything that was acknowledged.
func (f *failover) inspect(read func(v *fsm.View, now lease.Time)) {
	if !await(leadLimit, gapStep, func() bool {
		l := f.leader()
		if l == nil {
			return false
		}
		ctx, cancel := context.WithTimeout(l.ended, 100*time.Millisecond)
		defer cancel()
		now, err := l.node.ReadIndex(ctx)
		if err == nil {
			l.state.Read(func(v *fsm.View) { read(v, now) })
		}
		return err == nil
	}) {
		f.find(judge.Healed, nil, "there is no leader")
	}
}

// checkTarget looks for logins that belong to no living lease. It runs after the deadline of all intents.
func (f *failover) checkTarget() {
	var left []string
	await(5*time.Second, time.Second, func() bool { // a lease may have just expired
		left = f.leasedAccounts(f.mount)
		f.inspect(func(v *fsm.View, now lease.Time) {
			v.Ascend(f.namespaceID(v), "", func(le *lease.Lease) bool {
				if le.Kind == lease.Target && v.EffectiveStatus(le, now) == lease.Active {
					left = slices.DeleteFunc(left, func(name string) bool { return name == le.ExternalName() })
				}
				return true
			})
		})
		return len(left) == 0
	})
	if len(left) > 0 {
		f.find(ruleOnce, left, "%s has accounts without a lease: %v", f.mount.Name, left)
	}
}

func (f *failover) namespaceID(v *fsm.View) string {
	if f.mount.namespace == "" {
		return ""
	}
	return v.NamespaceByPath(f.mount.namespace + "/").ID
}

// signal returns a channel, and a function that closes it and may be called often.
func signal() (<-chan struct{}, func()) {
	c := make(chan struct{})
	return c, sync.OnceFunc(func() { close(c) })
}
