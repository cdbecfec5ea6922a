package cluster_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

func voter(t *testing.T, n *cluster.Node, id string) (voter, member bool) {
	t.Helper()
	cfg, err := n.Members()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range cfg.Servers {
		if s.ID == id {
			return s.Voter, true
		}
	}
	return false, false
}

// TestJoinAsNonVoterThenPromoted: a new node joins as a non-voter, and gets a vote after it has been healthy for long enough.
func TestJoinAsNonVoterThenPromoted(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const stable = 1500 * time.Millisecond
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Stabilization = stable
		}})
		mustPut(t, c.WaitLeader(), "p", "text")

		start := time.Now()
		n4 := c.Join()
		c.Wait("the new member", func() bool { _, member := voter(t, c.WaitLeader(), n4.ID()); return member })
		if v, _ := voter(t, c.WaitLeader(), n4.ID()); v {
			t.Error("the new node votes at once")
		}
		mustGet(t, n4, "p", "text")

		c.Wait("its promotion", func() bool { v, _ := voter(t, c.WaitLeader(), n4.ID()); return v })
		mustGet(t, c.WaitLeader(), "p", "text") // the last entry is a change of the membership
		if took := time.Since(start); took < stable {
			t.Errorf("promoted after %v, want at least %v", took, stable)
		}
		if got, want := n4.APIAddr(n4.ID()), "http://n4.test"; got != want {
			t.Errorf("recorded API address: got %q, want %q", got, want)
		}
	})
}

// TestRemovedPeerStops: a removed node stops, and does not return by itself.
func TestRemovedPeerStops(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		id := others(c, leader.ID())[0]
		c.Wait("the recorded address", func() bool { return leader.APIAddr(id) != "" })

		if err := leader.RemovePeer(within(t, 5*time.Second), id); err != nil {
			t.Fatalf("remove: %v", err)
		}
		if _, member := voter(t, leader, id); member {
			t.Error("still a member after its removal")
		}
		if got := leader.APIAddr(id); got != "" {
			t.Errorf("its address is still %q, want none", got)
		}

		c.Wait("the removed node to stop", func() bool { return c.Fatal(id) != nil })
		if got := c.Fatal(id).Error(); !strings.Contains(got, "removed") {
			t.Errorf("reason: got %q, want one that says removed", got)
		}

		if got := code(leader.RemovePeer(within(t, 5*time.Second), "nobody")); got != lease.NotFound {
			t.Errorf("remove a stranger: got %v, want %v", got, lease.NotFound)
		}
	})
}

// TestRemovedPeerStaysOut: a removed node that is restarted with its old data learns that it was removed, even if it has applied
// the entry that removed it, and so knows itself as a non-member.
func TestRemovedPeerStaysOut(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		id := others(c, leader.ID())[0]
		c.Wait("the recorded address", func() bool { return leader.APIAddr(id) != "" })

		if err := leader.RemovePeer(within(t, 5*time.Second), id); err != nil {
			t.Fatalf("remove: %v", err)
		}
		c.Wait("the removed node to stop", func() bool { return c.Fatal(id) != nil })

		for range 2 {
			c.Stop(id)
			c.Restart(id)
			c.Wait("the removed node to stop again", func() bool { return c.Fatal(id) != nil })
			if got := c.Fatal(id); !errors.Is(got, cluster.ErrRemoved) {
				t.Errorf("reason: got %#v, want ErrRemoved", got)
			}
		}

		if _, member := voter(t, c.WaitLeader(), id); member {
			t.Error("a removed node is a member again")
		}
	})
}

// TestAStoppedNodeStaysAMember: stopping a node does not remove it from the cluster.
func TestAStoppedNodeStaysAMember(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		id := others(c, c.WaitLeader().ID())[0]
		c.Stop(id)
		if _, member := voter(t, c.WaitLeader(), id); !member {
			t.Error("a stopped node is no member any more")
		}
	})
}

// TestRemoveTheLeader: the leader removes itself, and another node takes over.
func TestRemoveTheLeader(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		old := c.WaitLeader()
		if err := old.RemovePeer(within(t, 5*time.Second), old.ID()); err != nil {
			t.Fatalf("remove: %v", err)
		}
		next := c.WaitLeaderOtherThan(old.ID())
		mustPut(t, next, "p", "served")
		c.Wait("the old leader to stop", func() bool { return c.Fatal(old.ID()) != nil })
	})
}

// gossipers are nodes that find each other only by gossip.
type gossipers struct {
	t       *testing.T
	network *simnet.Network
	key     []byte
	seeds   []string
	nodes   []*cluster.Node

	configure func(*cluster.Config) // may be nil
}

func newGossipers(t *testing.T, count int) *gossipers {
	g := &gossipers{t: t, network: clustertest.NewNetwork(), key: make([]byte, 32)}
	rand.Read(g.key)
	for i := range count {
		g.seeds = append(g.seeds, gossipAddr(i))
	}
	return g
}

// gossipAddr returns the gossip address of the node with an index.
func gossipAddr(i int) string { return fmt.Sprintf("127.0.0.1:%d", 8301+i) }

func (g *gossipers) start(i, expect int) *cluster.Node {
	g.t.Helper()
	id := string(rune('a' + i))
	host := g.network.Host(id)
	cfg := cluster.Config{
		NodeID: id, ClusterName: g.t.Name(), PeerBind: "127.0.0.1:0", Network: host, GossipNetwork: clustertest.Gossip(host),
		GossipBind: g.seeds[i], GossipKeys: [][]byte{g.key}, RetryJoin: g.seeds,
		BootstrapExpect: expect, Dialer: dialtest.Simulated(g.network, id), APIAddr: "http://" + id + ".test", Version: "test",
		FeatureLevel: feature.Current, Stabilization: 300 * time.Millisecond,
		ReconcileInterval: time.Second, PeerKeys: clustertest.PeerKeys,
		Now: time.Now, Log: clustertest.Logger(g.t), State: fsm.New(),
	}
	if g.configure != nil {
		g.configure(&cfg)
	}

	node, err := cluster.Open(cfg)
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { node.Close() })
	g.nodes = append(g.nodes, node)
	return node
}

func (g *gossipers) leader() *cluster.Node {
	g.t.Helper()
	var leader *cluster.Node
	clustertest.Wait(g.t, "a leader", func() bool {
		for _, n := range g.nodes {
			if n.Ready() {
				leader = n
			}
		}
		return leader != nil
	})
	return leader
}

// TestBootstrapAllAtOnce: three nodes start at the same time and create one cluster. A fourth one, which also expects to create a
// cluster, joins this one.
func TestBootstrapAllAtOnce(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		g := newGossipers(t, 4)
		for i := range 3 {
			g.start(i, 3)
		}
		leader := g.leader()
		mustPut(t, leader, "p", "text")
		for _, n := range g.nodes {
			mustGet(t, n, "p", "text")
		}
		cfg, err := leader.Members()
		if err != nil || len(cfg.Servers) != 3 {
			t.Fatalf("configuration: got %+v, %v, want three servers", cfg, err)
		}
		late := g.start(3, 3) // it also expects to create a cluster, but must not
		mustGet(t, late, "p", "text")
		clustertest.Wait(t, "the fourth to vote", func() bool { v, _ := voter(t, leader, late.ID()); return v })
	})
}

// TestBootstrapWaitsForTheLast: two of three nodes wait for the third one instead of creating a cluster of two, and log that.
func TestBootstrapWaitsForTheLast(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		g := newGossipers(t, 3)
		log := new(bytesLog)
		g.configure = func(cfg *cluster.Config) { cfg.Log = slog.New(slog.NewTextHandler(log, nil)) }
		a := g.start(0, 3)
		b := g.start(1, 3)
		time.Sleep(time.Minute) // long enough for a wrong bootstrap
		for _, n := range []*cluster.Node{a, b} {
			if cfg, err := n.Members(); err != nil || len(cfg.Servers) != 0 {
				t.Fatalf("two of three founded a cluster: got %+v, %v, want no servers", cfg, err)
			}
		}
		if !log.has("no cluster formed yet", "2 of 3 nodes were found") {
			t.Error("nothing in the log says what the two wait for")
		}
		g.start(2, 3)
		mustPut(t, g.leader(), "p", "text")
	})
}

// TestBootstrapNeedsAgreement: nodes that expect different numbers do not create a cluster.
func TestBootstrapNeedsAgreement(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		g := newGossipers(t, 3)
		for i, expect := range []int{3, 3, 2} {
			g.start(i, expect)
		}
		time.Sleep(time.Minute) // long enough for a wrong bootstrap
		for _, n := range g.nodes {
			if cfg, err := n.Members(); err != nil || len(cfg.Servers) != 0 {
				t.Errorf("%s founded a cluster: got %+v, %v, want no servers", n.ID(), cfg, err)
			}
		}
	})
}

// TestASecondNodeWithOneIDIsRefused: two nodes with the same ID would both vote. So the second one is refused and stops, and the
// first one keeps its address, whether it is the leader or not.
func TestASecondNodeWithOneIDIsRefused(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"the leader's", "a follower's"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Start(t, 3, clustertest.Options{})
				leader := c.WaitLeader()
				first := leader
				if name == "a follower's" {
					first = c.Node(others(c, leader.ID())[0])
				}
				c.Wait("its record", func() bool { return leader.APIAddr(first.ID()) != "" })

				stopped := make(chan error, 1)
				second, err := cluster.Open(cluster.Config{
					NodeID: first.ID(), PeerBind: "127.0.0.1:0", AskPeers: []string{leader.PeerAddr()}, PeerKeys: clustertest.PeerKeys,
					APIAddr: "http://second.test", Version: "test", FeatureLevel: feature.Current, Network: c.Network.Host("second"),
					Now: time.Now, Log: clustertest.Logger(t), State: fsm.New(), Fatal: func(err error) { stopped <- err },
				})
				if err != nil {
					t.Fatal(err)
				}
				defer second.Close()

				select {
				case err := <-stopped:
					if want := "belongs to the node that runs at " + first.PeerAddr(); !strings.Contains(err.Error(), want) {
						t.Errorf("the second stops with %q, want %q in it", err, want)
					}
				case <-time.After(clustertest.Patience):
					t.Fatal("the second node goes on")
				}

				cfg, err := leader.Members()
				if err != nil {
					t.Fatal(err)
				}
				for _, s := range cfg.Servers {
					if s.ID == first.ID() && s.Address != first.PeerAddr() {
						t.Errorf("the member moved to %s, want it at %s", s.Address, first.PeerAddr())
					}
				}
			})
		})
	}
}

// A new member may vote within moments, so its data is marked as its own before it takes an entry.
func TestDataOfANodeThatHasJustJoinedIsRefused(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 1,
			clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) { cfg.ReconcileInterval = time.Minute }})
		c.WaitLeader()
		added := c.Join()
		c.Wait("the new member to get entries", func() bool { return added.AppliedIndex() > 0 })
		c.Stop(added.ID())
		n, err := cluster.Open(cluster.Config{
			NodeID: "other", PeerBind: "127.0.0.1:0", Network: lonelyHost(), DataDir: c.Dir() + "/n2", FeatureLevel: feature.Current,
			Now: time.Now, Log: clustertest.Logger(t), State: fsm.New(),
		})
		if err == nil {
			n.Close()
		}
		if want := `belongs to node "n2"`; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	})
}

// TestDataOfAnotherNodeIsRefused: data belongs to the node that wrote it. A node with another ID refuses it without changes,
// unless an operator has renamed the node with peers.json.
func TestDataOfAnotherNodeIsRefused(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 1, clustertest.Options{Disk: true})
		mustPut(t, c.WaitLeader(), "p", "text")
		dir := c.Dir() + "/n1"
		c.Stop("n1")
		open := func() (*cluster.Node, error) {
			return cluster.Open(cluster.Config{
				NodeID: "renamed", PeerBind: "127.0.0.1:0", Network: lonelyHost(),
				DataDir: dir, BootstrapExpect: 1, FeatureLevel: feature.Current,
				APIAddr: "http://renamed.test", Version: "test", Now: time.Now, Log: clustertest.Logger(t), State: fsm.New(),
			})
		}

		if n, err := open(); err == nil {
			n.Close()
			t.Fatal("a node with another's data started")
		} else if want := `belongs to node "n1", not to "renamed"`; !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want %q in it", err, want)
		}

		writePeers(t, dir, `[{"id": "renamed", "address": "127.0.0.1:1"}]`)
		n, err := open()
		if err != nil {
			t.Fatalf("after peers.json has named it: %v", err)
		}
		defer n.Close()
		clustertest.Wait(t, "it to lead", n.Ready)
		mustGet(t, n, "p", "text")
	})
}
