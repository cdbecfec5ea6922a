package sim

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// errTaken must not occur in any run: a node continued with data that is not its own.
var errTaken = errors.New("a node started with a disk that is not its own")

// refusesDisk starts a host that is down and has another node's disk. The node must refuse to start.
func (n *nemesis) refusesDisk(h *host) {
	if err := n.s.boot(h); err == nil {
		n.s.recordError(fmt.Errorf("%w: %s", errTaken, h.id))
	} else if !strings.Contains(err.Error(), "belongs to node") {
		n.s.recordError(err)
	}
}

// cloneDisk lets a node restart with a copy of another node's disk, as if its machine had been created from the wrong image.
// Meanwhile the leader is down, and that other node lacks what only the first two have acknowledged. The node must refuse the
// disk, and then gets an empty one.
func cloneDisk(ctx context.Context, n *nemesis) func() {
	leader := n.s.leader()
	if leader == nil || n.s.fragile || n.overlapping {
		return nil
	}

	rest := n.others(leader.id)
	n.rng.Shuffle(len(rest), func(i, k int) { rest[i], rest[k] = rest[k], rest[i] })
	victim, other := n.s.at(rest[1]), n.s.at(rest[0])
	if victim == nil || other == nil {
		return nil
	}

	n.cuts(other.id, true, true, true)
	defer n.cuts(other.id, true, true, false)
	n.sleep(ctx, 500*time.Millisecond, 2*time.Second)
	if n.s.at(victim.id) != victim || n.s.at(other.id) != other {
		return nil
	}

	n.s.fragile = true
	n.s.crash(leader, false, 3*time.Second+time.Duration(n.rng.Int64N(int64(5*time.Second))))
	if n.s.opts.bug == takesClones { // else it stays up: when all are down at once, nobody may know how much time has passed
		n.s.crash(other, false, 100*time.Millisecond)
	}
	n.s.crash(victim, false, 0)
	victim.host.disk = other.host.disk.image()

	if n.s.opts.bug == takesClones {
		victim.host.disk.rename(victim.id)
		other.host.disk.notes = [2][]byte{}
		n.s.recordError(n.s.boot(victim.host))
		return func() {}
	}

	n.refusesDisk(victim.host)
	if n.s.at(victim.id) == nil {
		n.s.replaceDisk(victim.host)
		n.s.recordError(n.s.boot(victim.host))
	}
	return func() {}
}

// swapDisks lets two nodes restart with each other's disks. Both must refuse, and then get their own back.
func swapDisks(_ context.Context, n *nemesis) func() {
	up := n.s.up()
	if len(up) < 2 || n.overlapping || n.s.fragile { // any node may start with an empty disk
		return nil
	}
	n.rng.Shuffle(len(up), func(i, k int) { up[i], up[k] = up[k], up[i] })
	a, b := up[0], up[1]
	n.s.crash(a, n.rng.IntN(2) == 0, 0)
	n.s.crash(b, n.rng.IntN(2) == 0, 0)
	a.host.disk, b.host.disk = b.host.disk, a.host.disk
	n.refusesDisk(a.host)
	n.refusesDisk(b.host)
	a.host.disk, b.host.disk = b.host.disk, a.host.disk
	for _, l := range []*life{a, b} {
		if n.s.at(l.id) == nil {
			n.s.recordError(n.s.boot(l.host))
		}
	}
	return func() {}
}

// foreignDisk lets a node run for a while with data that is marked as that of another cluster, or of a cluster after another
// recovery. No other node may accept it as a member. Then it gets its own disk back.
func foreignDisk(field string) func(context.Context, *nemesis) func() {
	return func(_ context.Context, n *nemesis) func() {
		leader := n.s.leader()
		if leader == nil || n.overlapping || n.s.fragile || len(n.s.up()) < len(n.s.hosts) {
			return nil
		}

		rest := n.others(leader.id)
		victim := n.s.at(rest[n.rng.IntN(len(rest))])
		n.s.crash(victim, false, 0)
		host, own := victim.host, victim.host.disk
		host.disk = own.image()
		if n.s.opts.bug != hidesOrigin {
			origin := &host.disk.identity.Origin
			*map[string]*string{"cluster_id": &origin.Cluster, "recovery_id": &origin.Recovery}[field] = "another"
		}

		if err := n.s.boot(host); err == nil {
			stranger := n.s.at(host.id)
			time.Sleep(2*time.Second + time.Duration(n.rng.Int64N(int64(2*time.Second))))
			if led := stranger.node.LeaderID(); led != "" {
				n.s.recordError(fmt.Errorf("%s has data with another %s, and follows %s", host.id, field, led))
			}
			n.s.crash(stranger, false, 0)
		}

		n.s.mu.Lock()
		host.back = 0 // it may have stopped by itself
		n.s.mu.Unlock()
		host.disk = own
		n.s.recordError(n.s.boot(host))
		return func() {}
	}
}

// rename marks a disk as that of another node, so that the node cannot detect the wrong disk. This is a planted bug.
func (d *disk) rename(node string) {
	d.kv["leasehold_node_id"], d.notes, d.identity.Node = []byte(node), [2][]byte{}, node
}
