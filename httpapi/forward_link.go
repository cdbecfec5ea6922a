package httpapi

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	// cutLimit is how long a follower may fail to connect to its leader before it is unhealthy.
	cutLimit = 10 * time.Second
	// cutProbePause is the pause between two of its own attempts to connect meanwhile.
	cutProbePause = time.Second
)

// leaderLink notices that this node cannot connect to a leader whose heartbeats arrive, as behind a firewall that drops new connections and
// lets established ones go on. Raft sees nothing wrong then, but no write can be forwarded. It is safe for concurrent use.
//
// A cut begins when a request cannot connect, and ends with any connection or response. So a node that still forwards over a connection
// that it has stays in service: it may be the only way to a leader that accepts no more connections.
type leaderLink struct {
	node  forwardingNode
	awake *awake.Clock // a pause of this process does not count towards cutLimit

	cut   atomic.Pointer[leaderCut] // nil while the link works
	begun chan struct{}             // holds an element if a cut has begun since run last looked
}

// leaderCut is a series of failed attempts to connect to one leader. A stored value is never changed.
type leaderCut struct {
	leader      string
	term        uint64
	first, last time.Time // when the first and the last attempt failed
	err         error     // why the last one did
}

// noteFailure records that an attempt to connect to the leader has failed.
func (l *leaderLink) noteFailure(leader string, err error) {
	now := l.awake.Now()
	next := &leaderCut{leader: leader, term: l.node.Term(), first: now, last: now, err: err}

	earlier := l.cut.Load()
	if earlier != nil && earlier.leader == next.leader && earlier.term == next.term {
		next.first = earlier.first
	}

	// If the swap fails, another attempt has just ended, and its result is as good as this one.
	l.cut.CompareAndSwap(earlier, next)
	select {
	case l.begun <- struct{}{}:
	default:
	}
}

// noteReached records that the leader has accepted a connection or has responded.
func (l *leaderLink) noteReached() {
	// Every forwarded request comes here, so the usual case writes nothing.
	if l.cut.Load() != nil {
		l.cut.Store(nil)
	}
}

// current returns the cut from the present leader, nil if there is none. Raft forgets a leader whose heartbeats stop.
func (l *leaderLink) current() *leaderCut {
	cut := l.cut.Load()
	if cut == nil || cut.leader != l.node.LeaderID() || cut.term != l.node.Term() {
		return nil
	}
	return cut
}

// check returns an error if the cut has lasted for cutLimit, and the leader is still heard. Without a leader, electionWatch decides
// whether the node takes calls.
func (l *leaderLink) check() error {
	cut := l.current()
	if cut == nil || cut.last.Sub(cut.first) < cutLimit || l.node.IsSilent(cut.leader) {
		return nil
	}
	return fmt.Errorf("the heartbeats of %s arrive, but no connection to it has succeeded for %v: %w",
		cut.leader, cut.last.Sub(cut.first).Round(time.Second), cut.err)
}

// refusal returns the error for a call that has waited for the leader in vain. unreachable says that it could not connect to it. The
// caller may have no token, so the message has no addresses.
func (l *leaderLink) refusal(unreachable bool) error {
	leader := l.node.LeaderID()
	if !unreachable || leader == "" || leader == l.node.ID() || l.node.IsSilent(leader) {
		return route.ErrNoLeader
	}
	return lease.Errorf(lease.Unavailable,
		"this node cannot connect to the leader (from %s to the cluster port of %s): nothing was done, try another node",
		l.node.ID(), leader)
}

// run tries to connect for as long as there is a cut, until ctx ends. No request would show that the cut is over, since load balancers
// send none to an unhealthy node. connect must record its result.
func (l *leaderLink) run(ctx context.Context, connect func(ctx context.Context, id string) (net.Conn, error)) {
	for {
		select {
		case <-l.begun:
		case <-ctx.Done():
			return
		}
		if sleep.For(ctx, cutProbePause) != nil {
			return
		}

		// A cut is forgotten with its leader, so that it does not count if that one is heard again.
		stored, cut := l.cut.Load(), l.current()
		if cut == nil {
			l.cut.CompareAndSwap(stored, nil)
			continue
		}

		// A failure fills begun again, which leads to the next attempt.
		if conn, err := connect(ctx, cut.leader); err == nil {
			conn.Close()
		}
	}
}
