package compare

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// The clients and the faults are modelled on those of TestUnnoticedFailover in test/credentials.
const (
	plainClients = 24                    // the number of clients that call at the same time
	plainPause   = 50 * time.Millisecond // the average pause of a client before a call
	freezeLength = 3 * time.Second       // how long a killed or frozen leader is away
	callLimit    = 30 * time.Second      // the time limit of a call; longer than either system takes to give up
)

// leaderFaults are the kinds of faults. A stall is a freeze of less than half a second.
var leaderFaults = []string{"kill", "freeze", "stall"}

// struck is a cluster whose leader fails while clients call it.
type struck struct {
	Cluster
	clients []PlainClient // the client of each node

	mu         sync.Mutex      // guards the fields below while the clients run
	avoided    int             // the node that gets no new calls because it is struck, or -1
	inProgress [3]int          // the number of running calls, by node
	told       map[string]bool // the IDs of the leases that a client has received, or that a row has counted
	calls      int             // the number of calls during the current kind of fault
	failed     int             // how many of them have failed
	causes     map[string]int  // the number of failures, by operation and error
}

func defineFailed(flags *flag.FlagSet, s *Setting) command.Run {
	faults := command.Count(flags, "faults", 20, "how often each leader is killed, frozen and stalled")
	s.productionFlag(flags)
	s.audit = true

	// Only one system runs at a time, so that the faults of one do not disturb the other.
	startOurs := func(ctx context.Context) (Cluster, error) { return s.startLeasehold(ctx, "Leasehold", s.binary) }

	return func(ctx context.Context) error {
		fmt.Printf("| %d clients without retries | fault | times | leader replaced | calls | failed | leases that nobody was told of |\n",
			plainClients)
		fmt.Println("|---|---|---|---|---|---|---|")

		for _, start := range []func(context.Context) (Cluster, error){startOurs, s.startPeer} {
			cluster, err := start(ctx)
			if err != nil {
				return err
			}

			c := &struck{Cluster: cluster, avoided: -1, told: map[string]bool{}}
			for node := range c.Nodes() {
				c.clients = append(c.clients, c.PlainClient(node))
			}
			for _, fault := range leaderFaults {
				if err := c.printRow(ctx, s, fault, *faults); err != nil {
					return fmt.Errorf("%s: %s: %w", c, fault, err)
				}
			}
			c.Nodes().Kill()
		}
		return nil
	}
}

// printRow strikes the leader several times with one kind of fault, and prints the row of the table for it.
func (c *struck) printRow(ctx context.Context, s *Setting, fault string, times int) error {
	c.calls, c.failed, c.causes = 0, 0, map[string]int{}
	replaced, err := c.play(ctx, s, fault, times)
	if err != nil {
		return err
	}

	leases, err := c.Leases(ctx)
	if err != nil {
		return err
	}

	// A lease that no client has received comes from a call that failed but took effect. It is marked, so that the next row does not count
	// it again.
	untold := 0
	for _, id := range leases {
		if !c.told[id] {
			c.told[id] = true
			untold++
		}
	}

	for _, cause := range slices.Sorted(maps.Keys(c.causes)) {
		command.Progress("%s, %s: %d times %s", c, fault, c.causes[cause], cause)
	}
	fmt.Printf("| %s | %s | %d | %d | %d | %d | %d |\n", c, fault, times, replaced, c.calls, c.failed, untold)
	return nil
}

// play strikes the leader under load, and returns how often another node led afterwards.
func (c *struck) play(ctx context.Context, s *Setting, fault string, times int) (replaced int, err error) {
	var stop atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer stop.Store(true)

	for i := range plainClients {
		running.Go(func() {
			for !stop.Load() && ctx.Err() == nil {
				c.useLease(ctx, i)
			}
		})
	}

	for range times {
		measure.Sleep(ctx, time.Second+rand.N(3*time.Second))
		before, err := c.Leader(ctx)
		if err != nil {
			return 0, err
		}

		if err := c.strike(ctx, s, fault, before); err != nil {
			return 0, err
		}

		// Give a thawed leader the time to learn that it was deposed.
		measure.Sleep(ctx, 500*time.Millisecond)
		after, err := c.Leader(ctx)
		if err != nil {
			return 0, err
		}
		c.avoid(-1)
		if after != before {
			replaced++
		}
	}
	return replaced, nil
}

// strike applies a fault to a node, and returns when the node runs again.
func (c *struck) strike(ctx context.Context, s *Setting, fault string, node int) error {
	// Only a stalled leader keeps its clients. Before the other faults, they move to other nodes, and their running calls end.
	length := 350*time.Millisecond + rand.N(150*time.Millisecond)
	if fault != "stall" {
		length = freezeLength
		for c.avoid(node) > 0 && measure.Sleep(ctx, time.Millisecond) {
		}
	}

	old := c.Nodes()[node]
	if fault == "kill" {
		Nodes{old}.Kill()
		measure.Sleep(ctx, length)
		return s.restart(c.Nodes(), node)
	}

	if err := old.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	measure.Sleep(ctx, length)
	return old.Process.Signal(syscall.SIGCONT)
}

// avoid keeps new calls away from a node, and returns how many it still has.
func (c *struck) avoid(node int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.avoided = node; node < 0 {
		return 0
	}
	return c.inProgress[node]
}

// useLease lets a client issue, renew and revoke one lease.
func (c *struck) useLease(ctx context.Context, client int) {
	var id string
	if !c.call(ctx, client, "issue", func(ctx context.Context, p PlainClient) (err error) {
		id, err = p.Issue(ctx)
		return err
	}) {
		return
	}

	c.mu.Lock()
	c.told[id] = true
	c.mu.Unlock()

	c.call(ctx, client, "renew", func(ctx context.Context, p PlainClient) error { return p.Renew(ctx, id) })
	c.call(ctx, client, "revoke", func(ctx context.Context, p PlainClient) error { return p.Revoke(ctx, id) })
}

// call makes and counts one call of a client, after a random pause, and reports whether it has succeeded.
func (c *struck) call(ctx context.Context, client int, kind string, do func(context.Context, PlainClient) error) bool {
	measure.Sleep(ctx, rand.N(2*plainPause))

	c.mu.Lock()
	node := client % 3
	// The clients of the avoided node are spread over the two others.
	if node == c.avoided {
		node = (node + 1 + client/3%2) % 3
	}
	c.inProgress[node]++
	c.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	err := do(ctx, c.clients[node])

	c.mu.Lock()
	defer c.mu.Unlock()
	c.inProgress[node]--
	c.calls++
	if err != nil {
		c.failed++
		c.causes[kind+": "+err.Error()]++
	}
	return err == nil
}
