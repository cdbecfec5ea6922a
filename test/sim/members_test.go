package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leasehold/leasehold/cluster/members"
	"github.com/leasehold/leasehold/fsm/command"
)

// Other faults need three members, and each further one costs time.
const fewestMembers, mostMembers = 3, 5

// join starts a new machine, which asks the members to admit it.
func (n *nemesis) join() *host {
	s := n.s
	s.machines++
	h := &host{id: fmt.Sprintf("n%d", s.machines), new: true, disk: newDisk(rand.New(rand.NewPCG(s.seed, 300+uint64(s.machines))))}
	for _, other := range s.hosts {
		if other != n.jumped {
			h.wall.Store(other.wall.Load())
		}
	}
	s.mu.Lock()
	s.hosts = append(s.hosts, h)
	s.mu.Unlock()
	s.recordError(s.boot(h))
	return h
}

// memberJoins adds a member while other faults go on.
func memberJoins(_ context.Context, n *nemesis) func() {
	if n.s.fragile || len(n.s.hosts) > mostMembers {
		return nil
	}
	n.s.fragile = true
	n.join()
	return func() {}
}

// memberLeaves removes a running member while other faults go on. In the smallest cluster, another one joins first.
func memberLeaves(leader bool) func(context.Context, *nemesis) func() {
	return func(_ context.Context, n *nemesis) func() {
		v := n.victim(leader)
		if v == nil || n.s.fragile {
			return nil
		}
		n.s.fragile = true
		if len(n.s.hosts) == fewestMembers {
			n.join()
		}
		v.host.leaving.Store(true)
		return func() {}
	}
}

// memberIsReplaced destroys a machine. A new one joins, and the old one is removed, while other faults go on.
func memberIsReplaced(_ context.Context, n *nemesis) func() {
	v := n.any()
	if v == nil || n.s.fragile {
		return nil
	}
	n.s.fragile, v.host.off = true, true
	n.s.crash(v, true, 0)
	n.join()
	v.host.leaving.Store(true)
	return func() {}
}

// removeLeaving does an operator's next step for each member that is to leave: it tries to remove it, or switches its machine off
// when that is done. It does not wait for the attempt, which another fault may hold up.
func (s *sim) removeLeaving() {
	for _, h := range slices.Clone(s.hosts) {
		switch leader := s.leader(); {
		case h.removed.Load():
			if l := s.at(h.id); l != nil {
				s.crash(l, false, 0)
			}
			s.mu.Lock()
			s.hosts = slices.DeleteFunc(slices.Clone(s.hosts), func(other *host) bool { return other == h })
			s.mu.Unlock()
			s.note(event{Action: "removed", Node: h.id, At: s.since()})
		case h.leaving.Load() && leader != nil && h.removing.CompareAndSwap(false, true):
			s.wg.Go(func() {
				defer h.removing.Store(false)
				if leader.remove(h.id) {
					h.removed.Store(true)
				}
			})
		}
	}
}

// remove tries to remove a member, and reports whether a membership without it is known to be committed.
func (l *life) remove(id string) bool {
	ctx, cancel := context.WithTimeout(l.ended, callLimit)
	defer cancel()
	term := l.node.Term()
	_ = l.node.RemovePeer(ctx, id) // the membership shows what came of it
	list := l.members()
	if len(list) == 0 || slices.ContainsFunc(list, func(m members.Member) bool { return m.ID == id }) {
		return false
	}
	_, err := l.node.Propose(ctx, &command.Tick{}) // commits the membership before it
	return err == nil && l.node.Term() == term
}

// members returns the latest membership that the node knows.
func (l *life) members() []members.Member {
	list, _ := l.node.Members()
	return list.Servers
}

// votes reports whether a host is a voter in the latest membership that the node knows.
func (l *life) votes(h *host) bool {
	return slices.ContainsFunc(l.members(), func(m members.Member) bool { return m.ID == h.id && m.Voter })
}

// lacking returns why the cluster is not whole, or "". It is whole if all hosts run, all know that exactly they are the voters,
// and all have applied what the leader had committed at the time of the call.
func (s *sim) lacking() string {
	leader := s.leader()
	if leader == nil {
		return "there is no leader"
	}

	index := leader.node.CommitIndex()
	time.Sleep(200 * time.Millisecond)
	if s.opts.slowTimers { // an idle follower learns later what is committed
		time.Sleep(time.Second)
	}

	for _, h := range s.hosts {
		switch l := s.at(h.id); {
		case h.leaving.Load():
			return h.id + " is not removed"
		case l == nil:
			return h.id + " does not run"
		case l.state.Applied() < index:
			return fmt.Sprintf("%s has applied %d of %d entries", h.id, l.state.Applied(), index)
		case len(l.members()) != len(s.hosts) || slices.ContainsFunc(s.hosts, func(h *host) bool { return !l.votes(h) }):
			return fmt.Sprintf("%s knows the members %v", h.id, l.members())
		}
	}
	return ""
}

// whole reports whether the cluster lacks nothing.
func (s *sim) whole() bool { return s.lacking() == "" }

// damaged reports whether a node runs with a disk on which a bit was flipped. It may notice that at any time.
func (s *sim) damaged() bool {
	return slices.ContainsFunc(s.hosts, func(h *host) bool { return h.damaged })
}
