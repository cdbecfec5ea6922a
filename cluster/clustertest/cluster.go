package clustertest

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/members"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// Patience is how long the Wait functions wait before they fail the test. It only ends a test that hangs.
const Patience = time.Minute

// firstSimulatedPort is where the ports of nodes on the simulated network begin.
const firstSimulatedPort = 20000

// PeerKeys returns the key by which the nodes prove to each other who they are, as servers without certificates do.
func PeerKeys() ([][]byte, error) { return [][]byte{[]byte("the key of the cluster")}, nil }

// Options configure the nodes. The zero value gives nodes with a server's timeouts, which keep their data in memory, and check and promote
// their members sooner than servers do.
type Options struct {
	// Disk keeps the nodes' data on disk, as a server does. Otherwise it is kept in memory as long as the Cluster, so that a
	// stopped node still finds it.
	Disk bool
	// TCP runs the nodes on loopback, for benchmarks and for tests outside of a bubble. The Cluster then has no Network, and so no
	// faults. Its timeouts are long, so that a pause of the process causes no election.
	TCP bool
	// Configure may change a node's configuration before each start.
	Configure func(cfg *cluster.Config)
	// Duties returns the duties of a node. It is called each time that Start, Restart or TryRestart starts a node, but not by Join and
	// Rejoined. The function n returns the node, and blocks until it is open.
	Duties func(n func() *cluster.Node) []cluster.Duty
}

// Cluster is a set of nodes named n1, n2, ... that can be stopped and started individually.
type Cluster struct {
	Network *simnet.Network // its hosts are named after the nodes; nil with Options.TCP

	t     testing.TB
	opts  Options
	dir   string            // holds the data directories; empty without Options.Disk
	ids   []string          // the IDs of the nodes that founded the cluster
	addrs map[string]string // the peer address of each node, by ID
	ports int               // the number of ports that NewAddr has given out

	mu     sync.Mutex               // guards the maps below, whose keys are the IDs of nodes
	nodes  map[string]*cluster.Node // the running nodes
	stores map[string]*disk.Stores  // the nodes' data, without Options.Disk
	fatal  map[string]error         // the error that a node has passed to Config.Fatal since its last start
	wiped  map[string]bool          // the nodes whose data Wipe has deleted at some time
}

// Start runs a cluster of size voters and stops it when the test ends. It does not wait for a leader. Unless opts.TCP is set, call it
// inside Bubble.
func Start(t testing.TB, size int, opts Options) *Cluster {
	t.Helper()
	c := &Cluster{
		t: t, opts: opts,
		addrs:  make(map[string]string),
		nodes:  make(map[string]*cluster.Node),
		stores: make(map[string]*disk.Stores),
		fatal:  make(map[string]error),
		wiped:  make(map[string]bool),
	}

	if !opts.TCP {
		c.Network = NewNetwork()
	}
	if opts.Disk {
		c.dir = t.TempDir()
	}

	// Every founder is configured with the addresses of all, so they are chosen before the first one starts.
	for i := range size {
		id := fmt.Sprintf("n%d", i+1)
		c.ids = append(c.ids, id)
		c.addrs[id] = c.NewAddr()
	}

	t.Cleanup(c.stopAll)
	for _, id := range c.ids {
		c.Restart(id)
	}
	return c
}

// config returns the configuration for the next start of a node. The caller holds mu.
func (c *Cluster) config(id string) cluster.Config {
	cfg := cluster.Config{
		NodeID:   id,
		PeerBind: c.addrs[id],
		APIAddr:  "http://" + id + ".test",
		Version:  "test",

		FeatureLevel:      feature.Current,
		ReconcileInterval: time.Second,
		Stabilization:     500 * time.Millisecond,
		Now:               time.Now,
		Log:               Logger(c.t),
		State:             fsm.New(),
		PeerKeys:          PeerKeys,
		Fatal:             func(err error) { c.noteFatal(id, err) },
	}

	// On real sockets the timeouts are long, so that a busy machine causes no election.
	if c.opts.TCP {
		cfg.HeartbeatTimeout, cfg.StallLimit = 10*time.Second, Patience
		cfg.Dialer = dialtest.New(c.t)
	} else {
		host := c.Network.Host(id)
		cfg.Network, cfg.GossipNetwork = host, Gossip(host)
		cfg.Dialer = dialtest.Simulated(c.Network, id)
	}

	for _, other := range c.ids {
		// A wiped node must join instead of bootstrapping the cluster.
		if c.wiped[id] {
			break
		}
		cfg.Bootstrap = append(cfg.Bootstrap, members.Member{ID: other, Address: c.addrs[other], Voter: true})
	}

	if c.opts.Disk {
		cfg.DataDir = filepath.Join(c.dir, id)
	} else {
		if c.stores[id] == nil {
			c.stores[id] = disk.Memory()
		}
		cfg.Stores = c.stores[id]
	}

	if c.opts.Configure != nil {
		c.opts.Configure(&cfg)
	}
	return cfg
}

// NewAddr returns an unused address for a node. On the simulated network, it is one that no node has had.
func (c *Cluster) NewAddr() string {
	if c.opts.TCP {
		return porttest.FreeAddr(c.t)
	}
	c.ports++
	return fmt.Sprintf("127.0.0.1:%d", firstSimulatedPort+c.ports)
}

// Dir returns the directory with the nodes' data directories, which are named after the nodes. It requires Options.Disk.
func (c *Cluster) Dir() string { return c.dir }

// Addr returns a node's peer address.
func (c *Cluster) Addr(id string) string { return c.addrs[id] }

// Restart starts a stopped node with its old data. It fails the test if the node does not start.
func (c *Cluster) Restart(id string) *cluster.Node {
	c.t.Helper()
	node, err := c.TryRestart(id)
	if err != nil {
		c.t.Fatalf("start %s: %v", id, err)
	}
	return node
}

// TryRestart starts a stopped node like Restart, but returns the error if the node refuses to start.
func (c *Cluster) TryRestart(id string) (*cluster.Node, error) {
	var node *cluster.Node
	started := make(chan struct{})

	c.mu.Lock()
	cfg := c.config(id)
	delete(c.fatal, id)
	c.mu.Unlock()

	// A duty may begin before Open has returned the node, so the function that it gets waits for that.
	if c.opts.Duties != nil {
		cfg.Duties = c.opts.Duties(func() *cluster.Node { <-started; return node })
	}

	node, err := cluster.Open(cfg)
	if err != nil {
		return nil, err
	}
	close(started)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[id] = node
	return node, nil
}

// Join starts an additional node, which asks the others to admit it.
func (c *Cluster) Join() *cluster.Node {
	c.t.Helper()
	id := fmt.Sprintf("n%d", len(c.addrs)+1)
	c.addrs[id] = c.NewAddr()
	return c.Rejoined(id)
}

// Rejoined starts a stopped node as Join does: it founds no cluster, and knows the addresses of all nodes to ask for admission.
func (c *Cluster) Rejoined(id string) *cluster.Node {
	c.t.Helper()
	known := slices.Sorted(maps.Values(c.addrs))

	c.mu.Lock()
	cfg := c.config(id)
	delete(c.fatal, id)
	c.mu.Unlock()

	cfg.Bootstrap = nil
	cfg.AskPeers = known

	node, err := cluster.Open(cfg)
	if err != nil {
		c.t.Fatalf("start %s: %v", id, err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[id] = node
	return node
}

// Move gives a stopped node another address.
func (c *Cluster) Move(id string) { c.addrs[id] = c.NewAddr() }

// Stop stops a node gracefully, by Node.Close. Its data is kept. It does nothing if the node is not running.
func (c *Cluster) Stop(id string) {
	c.t.Helper()
	c.mu.Lock()
	node := c.nodes[id]
	delete(c.nodes, id)
	c.mu.Unlock()

	if node == nil {
		return
	}
	if err := node.Close(); err != nil {
		c.t.Errorf("stop %s: %v", id, err)
	}
}

// Forget marks a node as not running, after the test has closed it itself.
func (c *Cluster) Forget(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.nodes, id)
}

// Kill stops a node as SIGKILL would appear to the others: its connections are reset, and nothing that it sends while it stops arrives. Its
// stores are still closed normally. It needs the simulated network.
func (c *Cluster) Kill(id string) {
	c.t.Helper()
	c.Network.Host(id).Kill()
	c.Stop(id)
}

// Wipe deletes a stopped node's data, as if its disk had been replaced.
func (c *Cluster) Wipe(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.wiped[id] = true
	delete(c.stores, id)
	if c.opts.Disk {
		if err := os.RemoveAll(filepath.Join(c.dir, id)); err != nil {
			c.t.Fatal(err)
		}
	}
}

// stopAll ends all faults of the network, and stops all nodes.
func (c *Cluster) stopAll() {
	if c.Network != nil {
		c.Heal()
	}
	for _, id := range c.all() {
		c.Stop(id)
	}
}

func (c *Cluster) noteFatal(id string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fatal[id] = err
}

// Fatal returns the error with which a node has called Config.Fatal since its last start, nil if it has not.
func (c *Cluster) Fatal(id string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.fatal[id]
}

// all returns the IDs of the founders, whether or not they run, and of the running nodes that joined later.
func (c *Cluster) all() []string {
	c.mu.Lock()
	defer c.mu.Unlock()

	ids := append([]string(nil), c.ids...)
	for id := range c.nodes {
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// Nodes returns the running nodes.
func (c *Cluster) Nodes() (nodes []*cluster.Node) {
	for _, id := range c.all() {
		if n := c.Node(id); n != nil {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// Node returns a node, nil if it is not running.
func (c *Cluster) Node(id string) *cluster.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[id]
}

// Cut blocks the traffic from one node to another. The other direction stays open.
func (c *Cluster) Cut(from, to string) { c.Network.Cut(from, to) }

// Isolate cuts a node off, in both directions, from all founders and all other running nodes.
func (c *Cluster) Isolate(id string) {
	for _, other := range c.all() {
		if other != id {
			c.Network.Cut(id, other)
			c.Network.Cut(other, id)
		}
	}
}

// Rejoin undoes Isolate: it ends the cuts between a node and the founders and running nodes, in both directions.
func (c *Cluster) Rejoin(id string) {
	for _, other := range c.all() {
		c.Network.Restore(id, other)
		c.Network.Restore(other, id)
	}
}

// Heal ends all faults of the network.
func (c *Cluster) Heal() { c.Network.Heal() }
