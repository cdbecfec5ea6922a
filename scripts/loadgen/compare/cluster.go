package compare

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// Clients is the number of clients of each system. Client i has its own connection to node i modulo 3. Where a higher number is asked for,
// it is taken modulo Clients.
const Clients = 64

// Cluster is three running nodes of a system, with their clients.
type Cluster interface {
	fmt.Stringer
	// Nodes returns the processes. A caller that restarts one replaces it in the slice.
	Nodes() Nodes
	// URLs returns the addresses at which clients call the nodes.
	URLs() []string
	// Leader waits until all nodes serve, and returns the number of the one that leads.
	Leader(ctx context.Context) (int, error)
	// Tidy removes what the calls so far have left on disk, and what would disturb another cluster's turn.
	Tidy() error

	Leaser
	Queuer
}

// Leaser is a system with leases.
type Leaser interface {
	// Client returns a client that uses the connection of client i. Its leases last api.LongTTL.
	Client(i int) measure.LeaseClient[string]
	// PlainClient returns a client of a node that never repeats a call.
	PlainClient(node int) PlainClient
	// Keep takes a lease at a node, and has the system's Go client keep it alive. It returns when ctx ends or the lease is lost.
	Keep(ctx context.Context, node int, ttl time.Duration, renewed func()) error
	// Leases returns the IDs of all leases of the clients.
	Leases(ctx context.Context) ([]string, error)
}

// PlainClient is safe for concurrent use.
type PlainClient interface {
	Issue(ctx context.Context) (id string, err error)
	Renew(ctx context.Context, id string) error
	Revoke(ctx context.Context, id string) error
}

// Locker is a system with locks.
type Locker interface {
	// Mutex returns a client's handle for a name. It is valid until ctx ends.
	Mutex(ctx context.Context, client int, name string, ttl time.Duration) (Mutex, error)
}

// Mutex waits for a lock, and renews it until the function that it returns is called.
type Mutex func(ctx context.Context) (unlock func() error, err error)

// Queuer is a Locker whose queues can be measured.
type Queuer interface {
	Locker
	// Abandon takes a free name for a holder that never renews or releases it.
	Abandon(ctx context.Context, client int, name string, ttl time.Duration) error
	// Waiters returns how many wait for a name, not counting its holder.
	Waiters(ctx context.Context, name string) (int, error)
	// EndCalls ends the calls that go on although their contexts have ended. The system may be unusable afterwards.
	EndCalls()
}

var errNoPeer = errors.New("this comparison needs etcd, which only the build in scripts/peers has: run scripts/bench-peers.sh")

func (s *Setting) startPeer(ctx context.Context) (Cluster, error) {
	if s.peer == nil {
		return nil, errNoPeer
	}
	return s.peer.Start(ctx, s)
}

// startBoth starts Leasehold and the peer.
func (s *Setting) startBoth(ctx context.Context) (ours *leasehold, theirs Cluster, err error) {
	if theirs, err = s.startPeer(ctx); err != nil {
		return nil, nil, err
	}
	ours, err = s.startLeasehold(ctx, "Leasehold", s.binary)
	return ours, theirs, err
}

// startBuilds starts a cluster of the binary to measure, and one of each of the others.
func (s *Setting) startBuilds(ctx context.Context, others []string) (all []*leasehold, err error) {
	for _, binary := range append([]string{s.binary}, others...) {
		l, err := s.startLeasehold(ctx, binary, binary)
		if err != nil {
			return nil, err
		}
		all = append(all, l)
	}
	return all, nil
}
