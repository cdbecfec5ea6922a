package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target"
)

// recoveryTime is how long after a fault everything must be in order again. Calls to targets time out after 30 s, an intent ends
// after 20 s here, and a static role is retried every 30 s. The judge allows only as much of it as the fault explains.
const recoveryTime = 40 * time.Second

// clusterFaults returns the faults of nodes, networks, disks and clocks.
func clusterFaults() []fault {
	return slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return strings.HasPrefix(f.name, "target ") })
}

// targetFaults are those of the modelled targets.
var targetFaults = []fault{
	atTarget("a target's host restarts", restartHost),
	atTarget("a target's host restarts at once", func(a *actor, m *mount) func() { restartHost(a, m)(); return func() {} }),
	atTarget("a target refuses calls", inject(target.Fault{Outcome: target.Refused})),
	atTarget("a target refuses changes", inject(target.Fault{Outcome: target.Refused, WritesOnly: true})),
	atTarget("a target loses responses", inject(target.Fault{Outcome: target.Lost, WritesOnly: true})),
	atTarget("a target hangs", inject(target.Fault{Hang: true})),
	atTarget("a target's link is cut", cutTarget),
	atTarget("one call to a target fails", aim(failCall)),
	atTarget("the leader dies at a call to a target", aim(killCaller)),
	atTarget("the leader is cut off at a call to a target", aim(deposeCaller)),
	atTarget("a target restarts at a call", aim(restartAtCall)),
}

var (
	failsOver    = atTarget("a target fails over", failOver)
	losesChanges = atTarget("a database fails over and loses changes", loseChanges)
	backsUp      = atTarget("a database is locked for a backup", backUp)
	hitsLockOut  = atTarget("a lock-out meets a fault", strikeLockOut)
	setsBack     = atTarget("a Redis node restarts from an older file", setBack)
)

// faultsOfKind are those that only some kinds of targets have.
var faultsOfKind = map[string][]fault{
	"redis": {setsBack}, "sentinel": {setsBack, failsOver},
	"postgres": {losesChanges, losesChanges, failsOver, backsUp}, "mysql": {losesChanges, losesChanges, failsOver, backsUp},
}

// causeFaults plays the faults of the plan, one after the other and sometimes two at once, and returns at the end of the busy time.
func (w *world) causeFaults() {
	all := slices.Concat(clusterFaults(), targetFaults,
		[]fault{clusterLost, majorityLost, failsOver, losesChanges, setsBack, backsUp, hitsLockOut})
	n := &nemesis{s: w.sim, rng: rand.New(rand.NewPCG(w.seed, 3))}

	stop, stopAt := func() {}, judge.Never
	until := func(t judge.Time) {
		for ; w.since() < t; w.tend(false) {
			time.Sleep(min(t-w.since(), max(stopAt-w.since(), 0), 250*time.Millisecond))
			if w.since() >= stopAt {
				stop()
				stop, stopAt = func() {}, judge.Never
			}
		}
	}

	for _, st := range w.plan.Steps {
		i := slices.IndexFunc(all, func(f fault) bool { return f.name == st.Name })
		if i < 0 || n.stuck {
			continue
		}
		until(w.begin + st.At)
		if (st.Name == clusterLost.name || st.Name == majorityLost.name) && stopAt != judge.Never {
			until(stopAt)
		}

		n.rng, n.overlapping = rand.New(rand.NewPCG(st.Seed, 3)), stopAt != judge.Never
		if w.fragile && !w.damaged() && w.whole() {
			w.fragile = false
		}
		earlier, this := stop, w.strike(n, all[i])
		stop, stopAt = func() { this(); earlier() }, min(stopAt, w.since()+between(n.rng, 500*time.Millisecond, 8*time.Second))
	}

	until(w.begin + busyTime)
	stop()
}

func (w *world) strike(n *nemesis, f fault) (stop func()) {
	if strings.Contains(f.name, "set back") || strings.Contains(f.name, "got a snapshot") { // both bring back an old disk
		w.sealKey <- struct{}{}
		defer func() { <-w.sealKey }()
	}

	a, began := w.actor("fault", 0), w.since()
	endTrouble := w.trouble("") // a scenario takes its time
	ctx, cancel := context.WithTimeout(context.Background(), busyTime)
	defer cancel()
	w.struck, w.struckAt, w.aimedAt = "", "", ""
	end := f.start(ctx, n)
	if end == nil {
		endTrouble(0)
		return func() {}
	}

	downtime := 8 * time.Second // a node may stay down for so long
	if w.struck != "" {
		endTrouble(0)
		endTrouble, downtime = w.troubleAt(w.struck, w.struckAt), 0
	}
	name := f.name
	if w.aimedAt != "" {
		name += " (" + w.aimedAt + ")"
	}
	w.addLine(line{at: began, text: "fault: " + name, kind: faultLine, step: f.name})

	return func() {
		end()
		a.tell("%q ends", name)
		w.background.Go(func() {
			w.sleep(downtime)
			endTrouble(recoveryTime)
		})
	}
}

func atTarget(name string, start func(*actor, *mount) (stop func())) fault {
	return fault{name, false, func(_ context.Context, n *nemesis) func() {
		a := n.s.world.actor("fault", n.rng.Uint64())
		m := a.anyMount()
		a.struck, a.aimedAt = m.Name, m.Name
		return start(a, m)
	}}
}

func restartHost(a *actor, m *mount) (start func()) {
	host := pick(a.rng, m.model.Hosts())
	a.tell("%s stops", host)
	silently := a.chance(3)
	if !silently && slices.Contains(m.Nodes, host) {
		a.struckAt = host
	}
	m.model.Stop(host, silently)
	return func() { m.model.Start(host) }
}

func failOver(a *actor, m *mount) func() {
	if !m.model.FailOver() {
		return nil
	}
	return func() {}
}

// loseChanges is the failover of an SQL server to a replica that lags. So that it loses something, some operations come first.
func loseChanges(a *actor, m *mount) func() {
	server, is := m.model.(sqlModel)
	if !is {
		return nil
	}
	since := max(a.since()-between(a.rng, 0, 5*time.Second), a.begin)
	a.steps.Go(func() {
		a.changeTargetOften(m)
		a.wait(0, 25*time.Second)
		lostAccount := a.accountChanged(m, since)
		if !server.FailOverLosing(a.since() - since) {
			return
		}
		a.tell("%s loses the changes since %.3f s", m.Name, since.Seconds())
		a.trouble(m.Name)(15 * time.Second) // calls that it has cut are retried
		a.record(func(*judge.History) { m.orphans, m.lostChanges = true, true })
		if lostAccount {
			a.suspect(m)
		}

		// Leasehold at most disables logins by itself. An operator may repair the rest soon, or only when all faults are over.
		if a.chance(2) {
			a.wait(15*time.Second, 40*time.Second)
			a.reconcile(m)
		}
	})
	return func() {}
}

// backUp holds up the changes at an SQL server. So that there are some, operations begin too.
func backUp(a *actor, m *mount) func() {
	server, is := m.model.(sqlModel)
	if !is {
		return nil
	}
	a.steps.Go(func() { a.changeTargetOften(m) })
	return server.LockForBackup()
}

// setBack restarts a node of Redis with the users that it had just after some operations.
func setBack(a *actor, m *mount) func() {
	nodes, is := m.model.(redisModel)
	if !is {
		return nil
	}
	a.steps.Go(func() {
		a.changeTargetOften(m)
		node, since := pick(a.rng, m.Nodes), a.since()
		restore := nodes.Backup(node)
		a.wait(0, 20*time.Second)
		lostAccount := a.accountChanged(m, since)
		a.tell("%s restarts with the users of %.3f s", node, since.Seconds())
		restore()
		a.trouble(m.Name)(recoveryTime)
		if lostAccount {
			a.suspect(m)
		}
	})
	return func() {}
}

// someHosts returns one host of a target, or all.
func (a *actor) someHosts(m *mount) []string {
	if a.chance(2) {
		return []string{pick(a.rng, m.model.Hosts())}
	}
	return m.model.Hosts()
}

func inject(f target.Fault) func(*actor, *mount) func() {
	return func(a *actor, m *mount) func() {
		f := f
		f.Hosts = a.someHosts(m)
		if !f.Hang && len(f.Hosts) == 1 && slices.Contains(m.Nodes, f.Hosts[0]) {
			a.struckAt = f.Hosts[0]
		}
		return a.env.Gate.Inject(f)
	}
}

// cutTarget holds back what the leader sends to a target. It arrives when the link is restored.
func cutTarget(a *actor, m *mount) func() {
	leader, hosts := a.leader(), a.someHosts(m)
	if leader == nil {
		return nil
	}
	for _, host := range hosts {
		a.net.Cut(leader.id, host)
	}
	return func() {
		for _, host := range hosts {
			a.net.Restore(leader.id, host)
		}
	}
}

// aimedFault prepares a fault that strikes at a call.
type aimedFault func(a *actor, m *mount, f *target.Fault) (strike func(target.Call), stop func())

// aim makes a fault that strikes just before or after the n-th call to a target, or the n-th change. So that there is one, an operation
// begins too.
func aim(prepare aimedFault) func(*actor, *mount) func() {
	return func(a *actor, m *mount) func() {
		f := target.Fault{Hosts: m.Nodes, WritesOnly: true, Skip: a.rng.IntN(5), Times: 1}
		if a.chance(3) {
			f.WritesOnly, f.Skip = false, a.rng.IntN(16)
		}
		strike, stop := prepare(a, m, &f)
		disarm := a.arm(f, strike)
		client := a.actor("aimed at", a.rng.Uint64())
		a.steps.Go(func() { client.changeTarget(m) })
		return func() { disarm(); stop() }
	}
}

// arm injects f, which strikes just before or after its call.
func (a *actor) arm(f target.Fault, strike func(target.Call)) (disarm func()) {
	side := pick(a.rng, []*func(target.Call){&f.Before, &f.After})
	when := map[bool]string{true: "before", false: "after"}[side == &f.Before]
	*side = func(c target.Call) {
		a.tell("it strikes %s %q at %s", when, c.What, c.Host)
		strike(c)
	}
	return a.env.Gate.Inject(f)
}

// changeTarget does one of the things that make Leasehold change a target.
func (a *actor) changeTarget(m *mount) {
	switch choice := a.rng.IntN(7); {
	case choice < 4 && len(m.Statics) > 0:
		a.rotate(m, pick(a.rng, m.Statics), a.chance(6))
	case choice == 4:
		a.alone(func() { a.rotateRoot(m) })
	default:
		if c := a.issue(m, pick(a.rng, m.roles)); c != nil {
			a.revoke(m, c)
		}
	}
}

// changeTargetOften makes a piece of history that can be lost.
func (a *actor) changeTargetOften(m *mount) {
	for range 1 + a.rng.IntN(5) {
		a.changeTarget(m)
	}
}

func failCall(a *actor, _ *mount, f *target.Fault) (func(target.Call), func()) {
	f.Outcome = pick(a.rng, []target.Outcome{target.Refused, target.Dropped, target.Lost})
	return func(target.Call) { a.tell("the call is %s", f.Outcome) }, func() {}
}

// sender returns the node that has made a call, or nil.
func (w *world) sender(c target.Call) *life {
	for _, l := range w.up() {
		if l.net.IP().String() == c.From {
			return l
		}
	}
	return nil
}

func killCaller(a *actor, _ *mount, _ *target.Fault) (func(target.Call), func()) {
	a.struck = ""
	power, down := a.chance(2), between(a.rng, time.Millisecond, 5*time.Second)
	return func(c target.Call) {
		if l := a.sender(c); l != nil {
			a.crash(l, power, down)
		}
	}, func() {}
}

// deposeCaller cuts a node off from the others, but not from the target, where its call hangs until the fault ends.
func deposeCaller(a *actor, m *mount, f *target.Fault) (func(target.Call), func()) {
	a.struck = ""
	n := &nemesis{s: a.sim}
	f.Hang = a.chance(2)
	cut := make(chan string, 1)

	depose := func(c target.Call) {
		if l := a.sender(c); l != nil {
			n.cuts(l.id, true, true, true)
			cut <- l.id
		}
	}
	strike, endHang := depose, func(time.Duration) {}
	if f.Hang {
		endHang = a.trouble(m.Name)
		f.Arrives, strike = depose, func(target.Call) {}
	}

	return strike, func() {
		endHang(recoveryTime)
		select {
		case id := <-cut:
			n.cuts(id, true, true, false)
		default:
		}
	}
}

func restartAtCall(_ *actor, m *mount, _ *target.Fault) (func(target.Call), func()) {
	return func(c target.Call) {
		m.model.Stop(c.Host, false)
		m.model.Start(c.Host)
	}, func() {}
}
