package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/cluster"
	clusterdisk "github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/members"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/server"
	"github.com/leasehold/leasehold/server/config"
)

const (
	rootToken      = "root-of-the-simulation"
	intentDeadline = 20 * time.Second
	latency        = 200 * time.Microsecond // how long a message takes on a link without faults
)

func addrOf(id string) string { return id + ":8300" }
func apiOf(id string) string  { return "http://" + id + ":8200" }

// host is a node in all its lives.
type host struct {
	booting bool // guarded by sim.mu
	id      string
	disk    *disk         // the disk of the current life
	dataDir string        // "" except at a start that finds a request for a recovery there
	new     bool          // the disk is not the first one of the node
	wall    atomic.Int64  // error of its wall clock in nanoseconds
	life    *life         // nil if the node is down; guarded by sim.mu
	back    time.Duration // when the node is started again; 0: not automatically; guarded by sim.mu

	off      bool        // the machine is destroyed
	damaged  bool        // a bit has flipped on its disk
	reported atomic.Bool // its last life ended with a report of damage

	leaving, removing, removed atomic.Bool // it is to be removed; an attempt is in progress; one has succeeded
}

// life is one process of a host: a whole server.
type life struct {
	sim     *sim
	host    *host
	id      string
	number  int
	net     *simnet.Host
	disk    *disk
	state   *fsm.State
	server  *server.Node
	node    *cluster.Node
	core    *core.Core
	api     http.Handler
	slow    atomic.Bool   // applying an entry takes long
	started chan struct{} // closed when boot has ended
	leading atomic.Int32  // how often its duties are running
	ended   context.Context
	end     context.CancelFunc
	dying   sync.Mutex // held by die
}

// die takes the node off the network before it ends, so that it sends no farewell. Whoever sees a connection break finds it gone.
func (l *life) die(disconnect func()) {
	l.dying.Lock()
	defer l.dying.Unlock()
	disconnect()
	l.end()
}

func (l *life) gone() bool {
	l.dying.Lock()
	defer l.dying.Unlock()
	return l.ended.Err() != nil
}

func TestANodeIsGoneOnceItsConnectionsBreak(t *testing.T) {
	l := new(life)
	l.ended, l.end = context.WithCancel(t.Context())
	gone := make(chan bool, 1)
	l.die(func() {
		go func() { gone <- l.gone() }()
		runtime.Gosched()
	})
	if !<-gone {
		t.Error("a client whose connection broke found the node alive")
	}
}

// untilEnd returns a copy of ctx that also ends with this life.
func (l *life) untilEnd(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(l.ended, cancel)
	return ctx, func() { stop(); cancel() }
}

// sim is one run in its synctest bubble.
type sim struct {
	opts   options
	seed   uint64
	start  time.Time
	net    *simnet.Network
	target *fake.Backend
	world  *world         // nil unless the run has modelled targets
	site   *site          // nil unless its plan says Offsite
	wg     sync.WaitGroup // for lives that are ending

	installs atomic.Int32 // snapshots that nodes received from a leader

	// Only the goroutine of the run uses these two fields, and changes hosts.
	machines int  // hosts that were ever made
	fragile  bool // a disk was lost or the members change, so that the loss of another disk may cost the majority for good

	mu     sync.Mutex // guards the fields below
	rng    *rand.Rand // for latencies; the order of its use does not depend on the seed alone
	hosts  []*host
	keys   seal.StaticKeys
	leases []string         // acknowledged leases, oldest first
	names  map[string]event // the creation with the highest fencing index, by lease
	hist   history
	lives  int
}

// options are the settings of a run.
type options struct {
	nodes      int
	length     time.Duration // how long faults are injected
	clients    int
	contenders int // for locks
	bug        bug
	faults     []fault
	// rareSnapshots makes nodes take snapshots only when a fault asks for one. On a server, minutes pass between two.
	rareSnapshots bool
	slowTimers    bool     // raft's timeouts are longer, so that idle time costs less
	fixedTimeouts []string // nodes on which an operator has changed the time-outs
}

// bug is a planted bug, in the product or in what it relies on.
type bug uint8

const (
	none        bug = iota
	lies            // disks answer before they have synced
	leaks           // one destruction in twenty succeeds without an effect
	stale           // reads skip the read index
	forgets         // a clock reading is recorded once and never again
	votesEmpty      // a node with an emptied disk votes as if it had never voted before
	votesOld        // no node remembers the state of a disk that is replaced by an older image
	takesClones     // a node accepts a copy of another node's disk as its own
	hidesOrigin     // a node does not say that its data is that of another cluster
	freesEarly      // an operator's revocation frees the place of a lock at once
	losesPlaces     // a waiter that repeats its call goes to the end of the queue
	wrapsTokens     // fencing tokens begin again
)

func newSim(seed uint64, opts options) (*sim, error) {
	s := &sim{opts: opts, seed: seed, start: time.Now(), target: fake.New(), names: make(map[string]event)}
	s.rng = rand.New(rand.NewPCG(seed, 1))
	if seed%2 == 0 {
		s.target.IgnoreFences()
	}
	s.net = simnet.New(seed)
	s.net.SetLatency(latency)
	s.hist.Seed, s.hist.Nodes, s.hist.Results, s.machines = seed, opts.nodes, make(map[uint64][]result), opts.nodes
	key, err := seal.NewStaticKey(newChaCha(seed))
	if err != nil {
		return nil, err
	}
	s.keys = seal.StaticKeys{key}
	for i := range opts.nodes {
		h := &host{id: fmt.Sprintf("n%d", i+1), disk: newDisk(rand.New(rand.NewPCG(seed, 100+uint64(i))))}
		h.disk.lies, h.disk.forgets = opts.bug == lies, opts.bug == forgets
		s.hosts = append(s.hosts, h)
	}
	return s, nil
}

func newChaCha(seed uint64) *rand.ChaCha8 {
	var key [32]byte
	for i := range 8 {
		key[i] = byte(seed >> (8 * i))
	}
	return rand.NewChaCha8(key)
}

// since returns the virtual time since the start of the run.
func (s *sim) since() time.Duration { return time.Since(s.start) }

// logTime converts a log time to the time since the start of the run.
func (s *sim) logTime(t lease.Time) time.Duration {
	if t == 0 {
		return 0
	}
	return t.Sub(lease.At(s.start))
}

// pause sleeps for a random time up to most.
func (s *sim) pause(ctx context.Context, most time.Duration) error {
	s.mu.Lock()
	d := time.Duration(s.rng.Int64N(int64(most)))
	s.mu.Unlock()
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// chance returns true one time in n.
func (s *sim) chance(n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rng.IntN(n) == 0
}

// settings returns the configuration of a host's server.
func (s *sim) settings(h *host) config.Config {
	c := config.Default()
	c.NodeID, c.ClusterName, c.UI, c.IntentDeadline, c.RequireJoinToken = h.id, "sim", false, intentDeadline, "false"
	c.Listener.Address, c.Listener.ClusterAddress, c.APIAddr = h.id+":8200", addrOf(h.id), apiOf(h.id)
	c.ClusterAddr = addrOf(h.id)
	c.Storage.Path = ""
	if slices.Contains(s.opts.fixedTimeouts, h.id) {
		c.Storage.ElectionTimeout += time.Millisecond
	}
	c.Storage.TrailingLogs = 100
	if !s.opts.rareSnapshots {
		c.Storage.SnapshotThreshold, c.Storage.TrailingLogs = 64, 48
	}
	c.Storage.SnapshotInterval = 5 * time.Second
	if s.opts.slowTimers {
		c.Storage.HeartbeatTimeout, c.Storage.ElectionTimeout, c.Storage.LeaderLeaseTimeout = 2*time.Second, 2*time.Second, 2*time.Second
		c.Storage.CommitTimeout = 500 * time.Millisecond
	}
	if s.site != nil {
		s.site.configure(&c)
	}
	return c
}

// machine returns the simulated machine of a life.
func (l *life) machine() server.Machine {
	s, h := l.sim, l.host
	log := slog.New(slog.DiscardHandler)
	if os.Getenv("LEASEHOLD_SIM_LOG") != "" {
		log = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("node", h.id)
	}
	dialer := dialtest.Simulated(s.net, h.id)
	m := server.Machine{
		Version: "sim", Log: log, Dialer: dialer, Listen: l.net.Listen, Fail: l.exit, SealKeys: s.sealKeys,
		Wall:          func() time.Time { return time.Now().Add(time.Duration(h.wall.Load())) },
		Memory:        func() cluster.Memory { return cluster.Memory{} },
		Metrics:       telemetry.New(telemetry.DefaultPrefix),
		Backends:      append(enginesOf(dialer), s.target.With(gate{s.target, l})),
		AdjustCluster: l.adjustCluster,
	}
	if s.site != nil {
		m.SealKeys, m.Reread = nil, func() (config.Config, error) { return s.settings(h), nil }
	}
	return m
}

// adjustCluster gives the cluster the simulated network and disk, and lets the run watch it.
func (l *life) adjustCluster(cfg *cluster.Config) {
	l.state, cfg.DataDir = cfg.State, l.host.dataDir
	cfg.Network, cfg.Stores, cfg.Applied = l.net, l.disk.stores(), l.applied
	cfg.Stabilization, cfg.CompareInterval = 2*time.Second, 3*time.Second
	cfg.Duties = append(cfg.Duties, l.noteLeadership)
	for _, other := range l.sim.hosts {
		cfg.AskPeers = append(cfg.AskPeers, addrOf(other.id)) // a server finds them by gossip
		if !l.host.new {
			cfg.Bootstrap = append(cfg.Bootstrap, members.Member{ID: other.id, Address: addrOf(other.id), Voter: true})
		}
	}
}

// noteLeadership is a duty that records when the node's duties run.
func (l *life) noteLeadership(ctx context.Context) error {
	<-l.started
	if l.gone() {
		return nil
	}
	l.sim.note(event{Action: "lead", Node: l.id, Life: l.number, Gen: l.node.Term(), At: l.sim.since()})
	l.leading.Add(1)
	defer l.leading.Add(-1)
	<-ctx.Done()
	return ctx.Err()
}

// sealKeys returns the keys that every node has in its file.
func (s *sim) sealKeys() seal.StaticKeys {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.keys)
}

// exit ends a life for a reason of its own. A supervisor starts the node again.
func (l *life) exit(why error) {
	<-l.started
	if l.gone() {
		return
	}
	s := l.sim
	s.note(event{Action: "exit", Node: l.id, Life: l.number, At: s.since(), Err: why.Error()})
	if strings.Contains(why.Error(), "removed from the cluster") && !l.host.leaving.Load() {
		s.recordError(fmt.Errorf("%s is a member, and stops: %w", l.id, why))
	}
	l.host.reported.Store(isDamage(why))
	s.crash(l, false, time.Second)
}

func isDamage(err error) bool { return err != nil && strings.Contains(err.Error(), "is damaged") }

// startHost is boot by an operator: a node that says that its disk is damaged gets an empty one.
func (s *sim) startHost(h *host) error {
	if !h.reported.Swap(false) || !h.damaged {
		if err := s.boot(h); !h.damaged || !isDamage(err) {
			return err
		}
	}
	s.note(event{Action: "damage found", Node: h.id, At: s.since()})
	s.replaceDisk(h)
	return s.boot(h)
}

// boot starts a host that is down.
func (s *sim) boot(h *host) error {
	s.mu.Lock()
	if h.booting { // it waits for a source of its seal key
		s.mu.Unlock()
		return nil
	}
	h.booting = true
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		h.booting = false
	}()

	s.lives++
	l := &life{
		sim: s, host: h, id: h.id, number: s.lives, disk: h.disk,
		net: s.net.Host(h.id), started: make(chan struct{}),
	}
	s.mu.Unlock()

	defer close(l.started)
	l.ended, l.end = context.WithCancel(context.Background())
	l.disk.broken = func() { s.crash(l, true, 2*time.Second) }
	l.disk.installing = func() { s.installs.Add(1) }

	err := s.supplyKeys(h)
	if err != nil {
		return err
	}
	if l.server, err = server.Open(l.ended, s.settings(h), l.machine()); err != nil {
		l.net.Kill()
		l.end()
		return fmt.Errorf("start %s: %w", h.id, err)
	}

	l.node, l.core, l.api = l.server.Cluster(), l.server.Core(), l.server.Handler()
	s.mu.Lock()
	h.life, h.back = l, 0
	s.mu.Unlock()
	return nil
}

// crash ends a life at once. Its last messages do not arrive, and each write that was not synced is randomly kept or lost. With
// power set, the power is cut, so the other nodes do not notice the closed connections. The host restarts after the duration
// back; with 0, it stays down until it is started explicitly.
func (s *sim) crash(l *life, power bool, back time.Duration) {
	s.mu.Lock()
	if l.host.life != l {
		s.mu.Unlock()
		return
	}
	l.host.life = nil
	if back > 0 {
		l.host.back = s.since() + back
	}
	if power {
		l.die(l.net.PowerOff)
	} else {
		l.die(l.net.Kill)
	}
	l.host.disk = l.disk.after()
	s.mu.Unlock()
	s.note(event{Action: "crash", Node: l.id, Life: l.number, At: s.since()})
	s.wg.Go(func() { _ = l.server.Close(l.ended) }) // its host is dead, so it can no longer send anything
}

// replaceDisk gives a host that is down an empty disk.
func (s *sim) replaceDisk(h *host) {
	h.disk, h.new, h.damaged = newDisk(rand.New(rand.NewPCG(s.seed, 200))), true, false
	if s.opts.bug == votesEmpty {
		h.disk.identity.Status = clusterdisk.StatusBootstrap
	}
}

// up returns the lives that are running.
func (s *sim) up() []*life {
	s.mu.Lock()
	defer s.mu.Unlock()
	var up []*life
	for _, h := range s.hosts {
		if h.life != nil {
			up = append(up, h.life)
		}
	}
	return up
}

// at returns the life of a host, or nil if it is down.
func (s *sim) at(id string) *life {
	for _, l := range s.up() {
		if l.id == id {
			return l
		}
	}
	return nil
}

// leader returns the ready leader with the highest term, or nil.
func (s *sim) leader() *life {
	var best *life
	for _, l := range s.up() {
		if l.node.Ready() && (best == nil || l.node.Term() > best.node.Term()) {
			best = l
		}
	}
	return best
}

// revive starts the hosts whose restart is due, or all that are down.
func (s *sim) revive(all bool) error {
	for _, h := range s.hosts {
		s.mu.Lock()
		due := h.life == nil && !h.off && (all || (h.back > 0 && h.back <= s.since()))
		s.mu.Unlock()
		if due {
			if err := s.startHost(h); err != nil {
				return err
			}
		}
	}
	return nil
}

// tend does what a supervisor and an operator do: it calls revive and removeLeaving.
func (s *sim) tend(all bool) {
	s.removeLeaving()
	s.recordError(s.revive(all))
}

func (s *sim) note(e event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hist.Events = append(s.hist.Events, e)
	if e.Action == string(fake.Create) && e.ID != "" && e.Fence >= s.names[e.ID].Fence {
		s.names[e.ID] = e
	}
}
