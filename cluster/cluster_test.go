package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// within returns a context with a time-out for one call of a test.
func within(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// put writes a policy, which is the simplest command whose effect can be read.
func put(ctx context.Context, n *cluster.Node, name, text string) error {
	_, err := n.Propose(ctx, &command.PutPolicy{Name: name, Text: text})
	return err
}

// get reads a policy linearizably.
func get(ctx context.Context, n *cluster.Node, name string) (string, error) {
	if _, err := clustertest.ReadIndex(ctx, n); err != nil {
		return "", err
	}
	var text string
	n.State().Read(func(v *fsm.View) {
		if p := v.Policy("", name); p != nil {
			text = p.Text
		}
	})
	return text, nil
}

func mustPut(t *testing.T, n *cluster.Node, name, text string) {
	t.Helper()
	if err := put(within(t, clustertest.Patience), n, name, text); err != nil {
		t.Fatalf("put %s on %s: %v", name, n.ID(), err)
	}
}

// mustGet reads from n. It waits while the cluster has no leader.
func mustGet(t *testing.T, n *cluster.Node, name, want string) {
	t.Helper()
	ctx := within(t, clustertest.Patience)
	got, err := get(ctx, n, name)
	for code(err) == lease.Unavailable && ctx.Err() == nil {
		got, err = get(ctx, n, name)
	}
	if err != nil || got != want {
		t.Fatalf("get %s on %s: got %q, %v, want %q", name, n.ID(), got, err, want)
	}
}

// mustStepDown makes a leader give up its leadership. It tries again while no other node answers, as after a start.
func mustStepDown(t *testing.T, leader *cluster.Node) {
	t.Helper()
	ctx := within(t, clustertest.Patience)
	err := leader.StepDown(ctx)
	for code(err) == lease.Unavailable && leader.Ready() && ctx.Err() == nil {
		err = leader.StepDown(ctx)
	}
	if err != nil && leader.IsLeader() {
		t.Fatalf("%s steps down: %v", leader.ID(), err)
	}
}

// lonelyHost returns the network for a node that a test opens itself, and that needs no other.
func lonelyHost() *simnet.Host { return clustertest.NewNetwork().Host("lonely") }

// dialPeerPort connects to a node from a host that is no member.
func dialPeerPort(t testing.TB, c *clustertest.Cluster, n *cluster.Node) (net.Conn, error) {
	return c.Network.Host("stranger").Dial(t.Context(), n.PeerAddr())
}

func code(err error) lease.Code {
	var e *lease.Error
	if errors.As(err, &e) {
		return e.Code
	}
	return 0
}

func TestEveryNodeReadsWhatTheLeaderAcknowledged(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		for i := range 50 {
			name, text := fmt.Sprintf("p%d", i), fmt.Sprintf("text %d", i)
			mustPut(t, leader, name, text)
			for _, n := range c.Nodes() {
				mustGet(t, n, name, text)
			}
		}
	})
}
