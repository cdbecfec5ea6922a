package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// fault is one kind of fault. start causes it and returns the function that ends it, or nil if the fault is not possible now.
// leader is set if the fault hits the leader and forces an election.
type fault struct {
	name   string
	leader bool
	start  func(ctx context.Context, n *nemesis) (stop func())
}

// nemesis causes random faults, one after the other and sometimes two at once.
type nemesis struct {
	s   *sim
	rng *rand.Rand

	jumped *host // the host whose wall clock jumped last; nil: none
	jump   int64 // nanoseconds

	overlapping bool // another fault is in progress
	struck      bool // there was a fault before
	stuck       bool // the cluster has not recovered from a fault
}

// run causes faults until ctx ends. The returned function ends those that are still in progress then.
func (n *nemesis) run(ctx context.Context) (stop func()) {
	for {
		n.sleep(ctx, 300*time.Millisecond, 2*time.Second)
		if ctx.Err() != nil || n.stuck {
			return func() {}
		}
		if n.s.fragile && !n.s.damaged() && n.s.whole() {
			n.s.fragile = false
		}

		first := n.strike(ctx)
		second := func() {}
		if n.rng.IntN(4) == 0 { // two at once
			n.sleep(ctx, 0, time.Second)
			if ctx.Err() != nil { // the first may not have finished
				return first
			}
			n.overlapping = true
			second = n.strike(ctx)
			n.overlapping = false
		}
		stop := func() { second(); first() }

		n.sleep(ctx, 500*time.Millisecond, 6*time.Second)
		if ctx.Err() != nil {
			return stop
		}
		stop()
	}
}

func (n *nemesis) sleep(ctx context.Context, least, most time.Duration) {
	d := least + time.Duration(n.rng.Int64N(int64(most-least)))
	for until := n.s.since() + d; n.s.since() < until && ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-time.After(min(until-n.s.since(), 250*time.Millisecond)):
		}
		n.s.tend(false)
	}
}

func (n *nemesis) strike(ctx context.Context) (stop func()) {
	f := n.s.opts.faults[n.rng.IntN(len(n.s.opts.faults))]
	if !n.struck { // consecutive seeds begin with each kind in turn, so that a batch has them all
		f, n.struck = n.s.opts.faults[n.s.seed%uint64(len(n.s.opts.faults))], true
	}
	stop = f.start(ctx, n)
	if stop == nil {
		return func() {}
	}
	n.s.note(event{Action: "fault: " + f.name, Leading: f.leader, At: n.s.since()})
	return stop
}

// any returns a random node that runs, or nil.
func (n *nemesis) any() *life {
	up := n.s.up()
	if len(up) == 0 {
		return nil
	}
	return up[n.rng.IntN(len(up))]
}

// victim returns the leader, or a random node. It returns nil if there is none.
func (n *nemesis) victim(leader bool) *life {
	if leader {
		return n.s.leader()
	}
	return n.any()
}

func (n *nemesis) others(id string) (ids []string) {
	for _, h := range n.s.hosts {
		if h.id != id {
			ids = append(ids, h.id)
		}
	}
	return ids
}

// cuts cuts or restores the links between a node and all others, in one or both directions. Those of members that have left or
// will join are included.
func (n *nemesis) cuts(id string, out, in, cut bool) {
	for i := range n.s.machines + 1 {
		other := fmt.Sprintf("n%d", i+1)
		if out && other != id {
			n.setCut(id, other, cut)
		}
		if in && other != id {
			n.setCut(other, id, cut)
		}
	}
}

func (n *nemesis) setCut(from, to string, cut bool) {
	if cut {
		n.s.net.Cut(from, to)
	} else {
		n.s.net.Restore(from, to)
	}
}

func isolate(leader, out, in bool) func(context.Context, *nemesis) func() {
	return func(_ context.Context, n *nemesis) func() {
		v := n.victim(leader)
		if v == nil {
			return nil
		}
		n.cuts(v.id, out, in, true)
		return func() { n.cuts(v.id, out, in, false) }
	}
}

// bridge leaves one node connected to two halves that cannot reach each other.
func bridge(_ context.Context, n *nemesis) func() {
	ids := n.others(n.s.hosts[n.rng.IntN(len(n.s.hosts))].id)
	half := len(ids) / 2
	set := func(cut bool) {
		for _, a := range ids[:half] {
			for _, b := range ids[half:] {
				n.setCut(a, b, cut)
				n.setCut(b, a, cut)
			}
		}
	}
	set(true)
	return func() { set(false) }
}

// badLinks makes all links slow or lossy.
func badLinks(as simnet.Quality) func(context.Context, *nemesis) func() {
	return func(_ context.Context, n *nemesis) func() {
		set := func(q simnet.Quality) {
			for _, a := range n.s.hosts {
				for _, b := range n.others(a.id) {
					n.s.net.SetQuality(a.id, b, q)
				}
			}
		}
		set(as)
		return func() { set(simnet.Quality{}) }
	}
}

func resets(_ context.Context, n *nemesis) func() {
	v := n.any()
	if v == nil {
		return nil
	}
	v.net.ResetConnections()
	return func() {}
}

func kill(leader, power bool) func(context.Context, *nemesis) func() {
	return func(_ context.Context, n *nemesis) func() {
		v := n.victim(leader)
		if v == nil {
			return nil
		}
		n.s.crash(v, power, time.Duration(n.rng.Int64N(int64(8*time.Second)))+time.Millisecond)
		return func() {}
	}
}

// powerCut cuts the power of several nodes at once. One time in three these are all nodes.
func powerCut(_ context.Context, n *nemesis) func() {
	up := n.s.up()
	count := len(up)
	if n.rng.IntN(3) > 0 && count > 1 {
		count = 1 + n.rng.IntN(count-1)
	}
	for _, l := range up[:count] {
		n.s.crash(l, true, time.Second+time.Duration(n.rng.Int64N(int64(2*time.Second))))
	}
	return func() {}
}

// emptyDisk replaces a node's disk by an empty one while the leader is down and a third node lacks what only these two have
// acknowledged. No other disk is lost until the cluster is whole again, because two may be a majority.
func emptyDisk(ctx context.Context, n *nemesis) func() {
	leader := n.s.leader()
	if leader == nil || n.s.fragile {
		return nil
	}
	rest := n.others(leader.id)
	n.rng.Shuffle(len(rest), func(i, k int) { rest[i], rest[k] = rest[k], rest[i] })
	n.cuts(rest[0], true, true, true)
	n.sleep(ctx, 500*time.Millisecond, 2*time.Second)
	if victim := n.s.at(rest[1]); victim != nil {
		n.s.fragile = true
		n.s.crash(leader, false, 3*time.Second+time.Duration(n.rng.Int64N(int64(5*time.Second))))
		n.s.crash(victim, false, 100*time.Millisecond)
		n.s.replaceDisk(victim.host)
	}
	n.cuts(rest[0], true, true, false)
	return func() {}
}

func onDisk(leader bool, change func(d *disk)) func(context.Context, *nemesis) func() {
	return func(_ context.Context, n *nemesis) func() {
		v := n.victim(leader)
		if v == nil {
			return nil
		}
		v.disk.fault(func() { change(v.disk) })
		return v.disk.heal
	}
}

func stall(d *disk) {
	if d.stalled == nil {
		d.stalled = make(chan struct{})
	}
}

// pauseNode simulates a paused process: the leader sends, receives and writes nothing.
func pauseNode(_ context.Context, n *nemesis) func() {
	v := n.s.leader()
	if v == nil {
		return nil
	}
	n.cuts(v.id, true, true, true)
	v.disk.fault(func() { stall(v.disk) })
	return func() {
		n.cuts(v.id, true, true, false)
		v.disk.heal()
	}
}

// jump changes one node's wall clock by up to an hour. The next jump, of any node, first corrects it.
func jump(ctx context.Context, n *nemesis) func() {
	if n.jumped != nil {
		n.jumped.wall.Add(-n.jump)
	}
	n.jumped, n.jump = n.s.hosts[n.rng.IntN(len(n.s.hosts))], n.rng.Int64N(int64(2*time.Hour))-int64(time.Hour)
	n.jumped.wall.Add(n.jump)
	n.sleep(ctx, 300*time.Millisecond, 600*time.Millisecond) // a node records its clock several times a second
	return func() {}
}

// correctClocks sets all wall clocks forward by up to an hour while the cluster serves. NTP does this on machines that started
// with slow clocks.
func correctClocks(ctx context.Context, n *nemesis) func() {
	if n.s.leader() == nil {
		return nil
	}
	step := n.rng.Int64N(int64(time.Hour))
	for _, h := range n.s.hosts {
		h.wall.Add(step)
	}
	n.sleep(ctx, time.Second, 2*time.Second) // each node records its clock several times a second
	return func() {}
}

// startAhead kills all nodes. When they start again, all clocks except one are an hour ahead. The exception is never the clock
// that jumped last: without any clock that continues correctly, the cluster cannot know the time. For the same reason, no other
// fault may cut that node off meanwhile.
func startAhead(ctx context.Context, n *nemesis) func() {
	if n.overlapping || n.s.fragile || n.s.leader() == nil {
		return nil
	}

	n.sleep(ctx, time.Second, 2*time.Second) // a node records its clock several times a second, as soon as it knows log time
	for _, l := range n.s.up() {
		n.s.crash(l, n.rng.IntN(2) == 0, time.Second+time.Duration(n.rng.Int64N(int64(2*time.Second))))
	}

	right := n.rng.IntN(len(n.s.hosts))
	if n.s.hosts[right] == n.jumped {
		right = (right + 1) % len(n.s.hosts)
	}
	for i, h := range n.s.hosts {
		if i != right {
			h.wall.Add(int64(time.Hour))
		}
	}

	for ctx.Err() == nil && n.s.leader() == nil { // no other clock may change before that
		n.sleep(ctx, 100*time.Millisecond, 200*time.Millisecond)
	}
	return func() {}
}

func transfer(ctx context.Context, n *nemesis) func() {
	v := n.s.leader()
	if v == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_ = v.node.StepDown(ctx) // this may fail during another fault
	return func() {}
}

func onTarget(f fake.Fault) func(context.Context, *nemesis) func() {
	return func(_ context.Context, n *nemesis) func() { return n.s.target.Inject(f) }
}

func hang(_ context.Context, n *nemesis) func() { return n.s.target.Hang("") }

// snapshotNow does not wait for the snapshot, because the node's disk may be stalled until this nemesis ends that fault.
func snapshotNow(_ context.Context, n *nemesis) func() {
	v := n.any()
	if v == nil {
		return nil
	}
	n.s.wg.Go(v.snapshot)
	return func() {}
}

func (l *life) snapshot() {
	if _, body, err := l.node.Snapshot(); err == nil {
		body.Close()
	}
}

// slowLeader lets the leader's state fall behind those of its followers.
func slowLeader(_ context.Context, n *nemesis) func() {
	v := n.s.leader()
	if v == nil {
		return nil
	}
	v.slow.Store(true)
	return func() { v.slow.Store(false) }
}
