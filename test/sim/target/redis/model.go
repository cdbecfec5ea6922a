// Package redis is the simulation's model of Redis: independent nodes, or a primary and its replicas behind sentinels. It speaks RESP2 on
// the simulated network, so the database engine and go-redis use it unchanged. It reports the version 8.0 and behaves like it in ACL LOAD,
// but lists a user's rules and words its errors as 7.0 does.
//
// It models users, sessions and the files in which users are saved. As in Redis, users are not replicated, and the user default always
// exists; here it is off at the nodes, and open at the sentinels. It has no data, no Redis Cluster and no TLS. Its ACL rules are those
// without selectors and without %R~ or %W~, for the commands in its catalog; it refuses others.
//
// The contract test makes the same assertions about the model and, with the tag integration, about redis-server.
package redis

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/test/sim/target"
)

// Model is a running deployment. It implements target.Model. Only Close waits, so a fault of the gate may call all other methods. Those
// that take the name of a host panic if the model does not have it.
type Model struct {
	env              target.Env
	options          Options
	nodes, sentinels []*host
	goroutines       sync.WaitGroup

	mu      sync.Mutex // guards the fields below, and all hosts, processes and clients
	primary *host      // the node that the sentinels announce as the primary; nil without sentinels
	closed  bool       // Close was called, so Start does nothing
}

var _ target.Model = (*Model)(nil)

// host is a node or a sentinel, with the state that survives when its server stops.
type host struct {
	name, ip string
	sentinel bool
	starts   int      // how often its server has started
	process  *process // the running server; nil while it is stopped

	savedUsers     users // the users that the next start loads; replaced, never changed in place
	savedReplicaOf *host // the node that it replicates after the next start; nil if none
}

// process is one run of a server.
type process struct {
	*host
	machine *simnet.Host
	life    context.Context // ends when the process stops
	end     context.CancelFunc
	runID   string // the run_id in INFO, which differs after each start

	users           users
	sessions        map[string]int // the number of open sessions from LogIn, by user
	clients         []*client      // the open connections
	loads           int            // how often ACL LOAD has loaded its ACL file
	lastClientID    int
	replicaOf       *host       // the node that it replicates; nil if none
	reconfiguration *time.Timer // corrects its role if that is wrong; see scheduleReconfigurations
}

// New starts all hosts. It must be called in the synctest bubble that uses them.
func New(env target.Env, options Options) (*Model, error) {
	m := &Model{env: env, options: options.withDefaults()}
	initial, err := m.options.initialUsers()
	if err != nil {
		return nil, err
	}

	// With sentinels, the first node is the primary, and the others replicate it. Without them m.primary stays nil.
	for i := range m.options.Nodes {
		h := m.newHost(fmt.Sprintf("%s-%d", m.options.Name, i+1), initial)
		h.savedReplicaOf = m.primary
		if i == 0 && options.Sentinels > 0 {
			m.primary = h
		}
		m.nodes = append(m.nodes, h)
	}

	// A sentinel needs no login.
	for i := range options.Sentinels {
		open := user{on: true, nopass: true, rights: rights{allCommands: true, allowed: everyCommand}}
		h := m.newHost(fmt.Sprintf("%s-sentinel-%d", m.options.Name, i+1), users{defaultUser: open})
		h.sentinel = true
		m.sentinels = append(m.sentinels, h)
	}

	for _, name := range m.Hosts() {
		m.Start(name)
	}
	return m, nil
}

// newHost returns a stopped host that will start with the saved users.
func (m *Model) newHost(name string, saved users) *host {
	return &host{name: name, ip: m.env.Net.Host(name).IP().String(), savedUsers: saved}
}

// Nodes implements target.Model.
func (m *Model) Nodes() []string { return names(m.nodes) }

// Hosts implements target.Model.
func (m *Model) Hosts() []string { return names(slices.Concat(m.nodes, m.sentinels)) }

// LogIn implements target.Model. A stopped node accepts nothing.
func (m *Model) LogIn(node, user, password string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.host(node).process
	if p == nil || !p.users[user].accepts(password) {
		return false
	}
	p.sessions[user]++
	m.record(p, user, event(p, "login of "+user))
	return true
}

// Stop implements target.Model. It ends the sessions. Redis syncs the files that it saves, so they also survive a power cut.
func (m *Model) Stop(name string, power bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.host(name).process
	if p == nil {
		return
	}

	if power {
		p.machine.PowerOff()
	} else {
		p.machine.Kill()
	}

	p.end()
	if p.reconfiguration != nil {
		p.reconfiguration.Stop()
	}
	p.host.process = nil

	// The ledger has only the nodes.
	if !p.sentinel {
		clear(p.sessions)
		m.recordAll(p, event(p, "stop"))
		m.env.Ledger.Stopped(name)
	}
}

// Start implements target.Model.
func (m *Model) Start(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.host(name)
	if h.process != nil || m.closed {
		return
	}

	// A run ID has 40 hex digits.
	h.starts++
	p := &process{
		host: h, machine: m.env.Net.Host(name), runID: target.Hash(fmt.Sprint(name, " ", h.starts))[:40],
		users: maps.Clone(h.savedUsers), sessions: map[string]int{}, replicaOf: h.savedReplicaOf,
	}

	listener, err := p.machine.Listen(net.JoinHostPort(name, h.port()))
	if err != nil {
		panic(fmt.Sprintf("two models have the host %s: %v", name, err))
	}
	p.life, p.end = context.WithCancel(context.Background())
	h.process = p

	if !h.sentinel {
		m.recordAll(p, event(p, "start"))
		m.env.Ledger.Started(name)
	}

	// The node may have come back with an outdated role, and the sentinels may now be able to correct others.
	m.scheduleReconfigurations()
	m.goroutines.Go(func() { m.accept(p, listener) })
}

// ResetOwnAccount gives Leasehold's account its initial password and no other, on all nodes and in their files, as an administrator
// does when Leasehold is locked out.
func (m *Model) ResetOwnAccount() {
	m.mu.Lock()
	defer m.mu.Unlock()
	name := m.options.Account.Name

	// New has checked these users, so there is no error.
	initial, _ := m.options.initialUsers()
	for _, h := range m.nodes {
		// Hosts and backups can share a map of saved users, so it is copied before the change.
		h.savedUsers = maps.Clone(h.savedUsers)
		h.savedUsers[name] = initial[name]
		if p := h.process; p != nil {
			p.users[name] = initial[name]
			m.record(p, name, event(p, "reset by an administrator"))
		}
	}
}

// Backup copies the current users of a node, whether they are saved or not. The function that it returns makes that copy the node's file,
// and restarts the node.
func (m *Model) Backup(name string) (restore func()) {
	m.mu.Lock()
	defer m.mu.Unlock()

	// A stopped node has only its file.
	h := m.host(name)
	saved := h.savedUsers
	if h.running() {
		saved = maps.Clone(h.process.users)
	}

	return func() {
		m.Stop(name, false)
		m.mu.Lock()
		h.savedUsers = saved
		m.mu.Unlock()
		m.Start(name)
	}
}

// Close implements target.Model.
func (m *Model) Close() {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()

	for _, name := range m.Hosts() {
		m.Stop(name, false)
	}
	m.goroutines.Wait()
}

// host returns the node or sentinel with a name. It panics if there is none.
func (m *Model) host(name string) *host {
	for _, h := range slices.Concat(m.nodes, m.sentinels) {
		if h.name == name {
			return h
		}
	}
	panic("the model of Redis has no host " + name)
}

func (h *host) port() string {
	if h.sentinel {
		return sentinelPort
	}
	return nodePort
}

func (h *host) running() bool { return h.process != nil }

func names(hosts []*host) (list []string) {
	for _, h := range hosts {
		list = append(list, h.name)
	}
	return list
}
