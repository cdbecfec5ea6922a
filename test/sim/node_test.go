package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/backend"
	enginelease "github.com/leasehold/leasehold/backend/engine/lease"
	"github.com/leasehold/leasehold/backend/engine/lock"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/cluster"
	clusterdisk "github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/members"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/simnet"
	"github.com/leasehold/leasehold/lessor/core"
)

const (
	rootToken      = "root-of-the-simulation"
	intentDeadline = 20 * time.Second
	latency        = 200 * time.Microsecond // of a message on a link without faults
)

func addrOf(id string) string { return id + ":8300" }

// host is a node in all its lives.
type host struct {
	id   string
	disk *disk         // of the current life
	new  bool          // the disk is not the first one of the node
	wall atomic.Int64  // error of its wall clock in nanoseconds
	life *life         // nil if the node is down; guarded by sim.mu
	back time.Duration // when the node is started again; 0: not automatically; guarded by sim.mu

	off      bool        // the machine is destroyed
	damaged  bool        // a bit has flipped on its disk
	reported atomic.Bool // its last life ended with a report of damage

	leaving, removing, removed atomic.Bool // it is to be removed; an attempt is in progress; one has succeeded
}

// life is one process of a host, with everything that a server has below its HTTP API.
type life struct {
	sim        *sim
	host       *host
	id         string
	number     int
	net        *simnet.Host
	disk       *disk
	state      *fsm.State
	node       *cluster.Node
	core       *core.Core
	api        http.Handler
	slow       atomic.Bool   // applying an entry takes long
	started    chan struct{} // closed when boot has ended
	schedulers atomic.Int32  // number of schedulers that are running
	ended      context.Context
	end        context.CancelFunc
}

func (l *life) gone() bool { return l.ended.Err() != nil }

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
	key    *seal.StaticKey
	wg     sync.WaitGroup // for lives that are ending

	installs atomic.Int32 // snapshots that nodes received from a leader

	// Only the goroutine of the run uses these two fields, and changes hosts.
	machines int  // hosts that were ever made
	fragile  bool // a disk was lost or the members change, so that the loss of another disk may cost the majority for good

	mu     sync.Mutex // guards the fields below
	rng    *rand.Rand // for latencies; the order of its use does not depend on the seed alone
	hosts  []*host
	leases []string          // acknowledged leases, oldest first
	names  map[string]string // names at the target, by lease
	hist   history
	lives  int
}

// options are the settings of a run.
type options struct {
	nodes      int
	length     time.Duration // of the time with faults
	clients    int
	contenders int // for locks
	bug        bug
	faults     []fault
	// rareSnapshots makes nodes take snapshots only when a fault asks for one. On a server, minutes pass between two.
	rareSnapshots bool
	fixedTimeouts []string // nodes on which an operator has set the time-outs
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
	s := &sim{opts: opts, seed: seed, start: time.Now(), target: fake.New(), names: make(map[string]string), rng: rand.New(rand.NewPCG(seed, 1))}
	if seed%2 == 0 {
		s.target.IgnoreFences()
	}
	s.net = simnet.New(seed)
	s.net.SetLatency(latency)
	s.hist.Seed, s.hist.Nodes, s.hist.Results, s.machines = seed, opts.nodes, make(map[uint64][]result), opts.nodes
	var err error
	if s.key, err = seal.NewStaticKey(newChaCha(seed)); err != nil {
		return nil, err
	}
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

func (s *sim) config(h *host, l *life) cluster.Config {
	level := slog.LevelError + 4
	if os.Getenv("LEASEHOLD_SIM_LOG") != "" {
		level = slog.LevelInfo
	}
	cfg := cluster.Config{
		NodeID: h.id, PeerBind: addrOf(h.id), APIAddr: "http://" + h.id, Version: "sim", FeatureLevel: feature.Current,
		SnapshotInterval: 5 * time.Second, SnapshotThreshold: 64, TrailingLogs: 48, CompareInterval: 3 * time.Second,
		Now: time.Now, Wall: func() time.Time { return time.Now().Add(time.Duration(h.wall.Load())) },
		Log:     slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})).With("node", h.id),
		State:   l.state,
		Network: l.net, Stores: l.disk.stores(),
		Stabilization: 2 * time.Second,
		PeerKeys:      func() ([][]byte, error) { return [][]byte{[]byte("the key that all nodes share")}, nil },
		Applied:       l.applied, Fatal: l.exit, FixedTimeouts: slices.Contains(s.opts.fixedTimeouts, h.id),
	}
	if s.opts.rareSnapshots {
		cfg.SnapshotThreshold, cfg.TrailingLogs = 0, 100
	}
	for _, other := range s.hosts {
		cfg.AskPeers = append(cfg.AskPeers, addrOf(other.id)) // a server finds them by gossip
		if !h.new {
			cfg.Bootstrap = append(cfg.Bootstrap, members.Member{ID: other.id, Address: addrOf(other.id), Voter: true})
		}
	}
	return cfg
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

// servedNode is a node as its HTTP API sees it. It forwards nothing, because the clients do that.
type servedNode struct{ *cluster.Node }

// DialPeer implements httpapi.Node.
func (servedNode) DialPeer(context.Context, string) (net.Conn, error) {
	return nil, syscall.ECONNREFUSED
}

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
	s.lives++
	l := &life{
		sim: s, host: h, id: h.id, number: s.lives, disk: h.disk, state: fsm.New(),
		net: s.net.Host(h.id), started: make(chan struct{}),
	}
	s.mu.Unlock()
	defer close(l.started)
	l.ended, l.end = context.WithCancel(context.Background())
	l.disk.broken = func() { s.crash(l, true, 2*time.Second) }
	l.disk.installing = func() { s.installs.Add(1) }
	cfg := s.config(h, l)
	var err error
	if l.node, err = cluster.Open(cfg); err != nil {
		l.net.Kill()
		l.end()
		return fmt.Errorf("start %s: %w", h.id, err)
	}
	engines := backend.NewRegistry(s.target.With(gate{s.target, l}), enginelease.New(), lock.New())
	l.core = core.New(core.Config{
		State: l.state, Proposer: l.node, Now: l.node.Now, Wall: cfg.Wall, Backends: engines, SealKey: s.key,
		IntentDeadline: intentDeadline, Log: cfg.Log,
	})
	l.api = httpapi.New(httpapi.Config{Node: servedNode{l.node}, State: l.state, Core: l.core, Now: time.Now, Log: cfg.Log}).Handler()
	scheduler := expiration.New(expiration.Config{
		State: l.state, Proposer: l.node, Now: l.node.Now, Epoch: l.node.Term, Backends: engines, Secrets: l.core.Barrier, Log: cfg.Log,
		RecoveredMounts: l.core.Lessor.RecoveredMounts,
	})
	l.node.Register(func(ctx context.Context) error {
		s.note(event{Action: "lead", Node: l.id, Life: l.number, Gen: l.node.Term(), At: s.since()})
		l.schedulers.Add(1)
		defer l.schedulers.Add(-1)
		return scheduler.Run(ctx)
	})
	l.node.Register(l.core.Periodic.Run)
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
		l.net.PowerOff()
	} else {
		l.net.Kill()
	}
	l.end()
	l.host.disk = l.disk.after()
	s.mu.Unlock()
	s.note(event{Action: "crash", Node: l.id, Life: l.number, At: s.since()})
	s.wg.Go(func() { _ = l.node.Close() }) // its host is dead, so it can no longer send anything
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
		due := h.life == nil && !h.off && (all || h.back > 0 && h.back <= s.since())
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
	if e.Action == string(fake.Create) && e.ID != "" {
		s.names[e.ID] = e.Name
	}
}
