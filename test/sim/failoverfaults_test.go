package sim

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/test/sim/target"
)

// leaderFault hits a leader, and returns when the fault is over or the node's restart is scheduled.
type leaderFault struct {
	name string
	hit  func(a *actor, l *life)
}

// briefFaults leave a majority for a second fault.
var briefFaults = []leaderFault{
	{"steps down", func(a *actor, _ *life) { transfer(a.ending, &nemesis{s: a.sim}) }},
	{"stalls", func(a *actor, l *life) { a.isolate(l, between(a.rng, 200*time.Millisecond, 900*time.Millisecond)) }},
}

var leaderFaults = append([]leaderFault{
	{"is killed", func(a *actor, l *life) { a.crash(l, false, between(a.rng, time.Millisecond, 2*time.Second)) }},
	{"loses power", func(a *actor, l *life) { a.crash(l, true, between(a.rng, time.Millisecond, 2*time.Second)) }},
	{"is cut off for long", func(a *actor, l *life) { a.isolate(l, between(a.rng, time.Second, 3*time.Second)) }},
	{"is killed while DNS hangs", killWithoutDNS},
}, briefFaults...)

// killWithoutDNS kills a node, and for longer than calls wait for a leader, no node that runs now resolves another's name.
func killWithoutDNS(a *actor, l *life) {
	for _, from := range a.up() {
		for _, to := range a.up() {
			from.net.StallLookups(10*time.Second, to.id)
		}
	}
	a.crash(l, false, between(a.rng, time.Second, 2*time.Second))
}

// isolate cuts a node off from the others. Half the time its disk and its messages to the target wait too, as those of a frozen process.
func (a *actor) isolate(l *life, d time.Duration) {
	n, hosts := &nemesis{s: a.sim}, []string(nil)
	if a.chance(2) {
		a.tell("its disk and its calls to the target wait")
		hosts = a.mounts[0].model.Hosts()
		l.disk.fault(func() { stall(l.disk) })
		defer l.disk.heal()
	}
	set := func(cut bool) {
		n.cuts(l.id, true, true, cut)
		for _, host := range hosts {
			n.setCut(l.id, host, cut)
		}
	}
	set(true)
	time.Sleep(d)
	set(false)
}

// aimAtLeader chooses a moment among the calls that are about to begin. The function that it returns waits for that moment, and hits
// the leader once, or two or three leaders in a row.
func (f *failover) aimAtLeader(a *actor) (strike func()) {
	moment, what, release := f.aimAtEntry(a, 50)
	if a.chance(2) {
		release()
		moment, what, release = f.aimAtTarget(a)
	}
	return func() {
		defer release()
		if a.chance(3) {
			for range 1 + a.rng.IntN(2) {
				f.hitAt(a, moment, what, pick(a.rng, briefFaults))
				await(leadLimit, time.Millisecond, func() bool { return f.leader() != nil })
				var disarm func()
				moment, what, disarm = f.aimAtEntry(a, 8)
				defer disarm()
			}
		}
		f.hitAt(a, moment, what, pick(a.rng, leaderFaults))
		a.wait(0, 2*time.Second) // so a call that hangs at the target mostly lands after the response
	}
}

func (f *failover) hitAt(a *actor, moment <-chan struct{}, what string, fault leaderFault) {
	select {
	case <-moment:
	case <-time.After(300 * time.Millisecond):
		what = "at no particular moment"
	}
	time.Sleep(time.Duration(a.rng.IntN(3)) * latency)
	if l := f.leader(); l != nil {
		f.addLine(line{at: f.since(), kind: faultLine, text: fmt.Sprintf("fault: the leader %s %s, %s", l.id, fault.name, what)})
		f.count("fault: the leader " + fault.name)
		fault.hit(a, l)
	}
}

// aimAtEntry picks one of the next entries that a node stores. If that node is a follower, the entry outlives the leader.
func (f *failover) aimAtEntry(a *actor, within int) (moment <-chan struct{}, what string, disarm func()) {
	moment, fire := signal()
	l, n := pick(a.rng, f.up()), int64(1+a.rng.IntN(within))
	var seen atomic.Int64
	storing := func(*raft.Log) {
		if seen.Add(1) == n {
			fire()
		}
	}
	l.disk.fault(func() { l.disk.storing = storing })
	return moment, fmt.Sprintf("when %s stores its entry number %d", l.id, n), func() { l.disk.fault(func() { l.disk.storing = nil }) }
}

// aimAtTarget picks one of the next changes at the target. One that hangs is applied when it is released.
func (f *failover) aimAtTarget(a *actor) (moment <-chan struct{}, what string, release func()) {
	moment, fire := signal()
	fault := target.Fault{Hosts: f.mount.Nodes, WritesOnly: true, Skip: a.rng.IntN(8), Times: 1, Hang: !a.chance(3)}
	if fault.Hang {
		fault.Arrives, what = func(target.Call) { fire() }, "while a call hangs at the target"
	} else {
		fault.After, what = func(target.Call) { fire() }, "after a call to the target"
	}
	return moment, what, f.env.Gate.Inject(fault)
}
