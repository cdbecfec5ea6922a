// Package sql is the simulation's model of an SQL server, with the dialect through which the database engine reaches it. It comes in
// two flavours, like PostgreSQL and like MySQL 8. The two ends speak JSON lines on the simulated network (wire.go), and statements
// are in a language of five verbs (script.go).
//
// The dialect takes the main steps of packages postgres and mysql in the same order, under the same locks, and uses their pool. It decides
// nothing that they leave to the engine. The model has one node, and one account for each user name. It has no objects, replication,
// poolers or rules for passwords, and every account may manage the others. An abandoned request is killed only while it waits for a lock or
// a backup.
//
// The contract test makes the same assertions about both flavours and, with the tag integration, about the real dialects and servers.
package sql

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/test/sim/target"
)

// Model is a running server. It implements target.Model. Only Close waits, so a fault of the gate may call all other methods. Those of
// target.Model panic for a host that the model does not have.
type Model struct {
	env        target.Env
	options    Options
	goroutines sync.WaitGroup

	mu       sync.Mutex         // guards the fields below, and all processes and clients
	accounts map[string]account // the accounts that exist, by name
	undo     []undo             // takes back the changes since the last failover; oldest first
	process  *process           // the running server; nil while it is stopped

	starts, failovers int // how many processes have started, and how many of them in a failover
	salts             int // how many passwords were set
	connections       int // how many connections were accepted
	refusedLogins     int
	closed            bool // Close was called, so Start does nothing
}

var _ target.Model = (*Model)(nil)

// process is one run of the server.
type process struct {
	machine *simnet.Host
	life    context.Context // ends when the process stops
	end     context.CancelFunc

	sessions map[string]int      // the number of open sessions from LogIn, by user
	clients  []*client           // the open connections
	backup   chan struct{}       // closed when the running backup ends; nil if none runs
	locks    map[string][]*claim // the queue of each lock, by name: the holder, then those that wait
}

// New starts the server. It must be called in the synctest bubble that uses it.
func New(env target.Env, options Options) *Model {
	m := &Model{env: env, options: options.withDefaults(), accounts: map[string]account{}}
	m.accounts[OwnAccount] = account{primary: target.Hash(InitialPassword), rights: []string{ownRights}}
	for _, u := range options.Users {
		m.accounts[u.Name] = account{primary: target.Hash(u.Password), rights: []string{StaticRights}}
	}

	m.Start(m.options.Name)
	return m
}

// Nodes implements target.Model.
func (m *Model) Nodes() []string { return []string{m.options.Name} }

// Hosts implements target.Model.
func (m *Model) Hosts() []string { return m.Nodes() }

// LogIn implements target.Model. A stopped server accepts nothing.
func (m *Model) LogIn(node, user, password string) bool {
	m.checkHost(node)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process == nil || m.authenticate(user, password) != "" {
		return false
	}

	m.process.sessions[user]++
	m.record(user, m.event("login of "+user))
	return true
}

// Stop implements target.Model. It ends sessions and locks. All changes survive, also a power cut.
func (m *Model) Stop(host string, power bool) {
	m.checkHost(host)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process == nil {
		return
	}

	if power {
		m.process.machine.PowerOff()
	} else {
		m.process.machine.Kill()
	}
	m.process.end()
	m.process = nil

	m.recordAll(m.event("stop"))
	m.env.Ledger.Stopped(host)
}

// Start implements target.Model.
func (m *Model) Start(host string) {
	m.checkHost(host)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process != nil || m.closed {
		return
	}

	m.startProcess()
	m.recordAll(m.event("start"))
	m.env.Ledger.Started(host)
}

// FailOver implements target.Model. Another server takes the address over at once, with all changes but without the sessions,
// connections and locks. A stopped server does not fail over.
func (m *Model) FailOver() bool { return m.FailOverLosing(0) }

// FailOverLosing is FailOver to a replica that lacks the changes of the last d, also those of an administrator. What an earlier
// failover has kept is not lost.
func (m *Model) FailOverLosing(d time.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process == nil {
		return false
	}

	// The changes are taken back from the newest on, so that an account ends up as it was before the oldest lost one.
	for _, u := range slices.Backward(m.undo) {
		if time.Since(u.at) < d {
			m.put(u.name, u.before)
		}
	}
	m.undo = nil
	m.failovers++

	m.process.machine.Kill()
	m.process.end()
	m.startProcess()
	m.recordAll(m.event("failover"))
	return true
}

// Replica starts a server at another host with the same accounts. Its FailOverLosing can lose the same changes. It gets no later ones.
func (m *Model) Replica(name string) *Model {
	m.mu.Lock()
	defer m.mu.Unlock()
	replica := &Model{env: m.env, options: m.options, accounts: maps.Clone(m.accounts), undo: slices.Clone(m.undo), salts: m.salts}
	replica.options.Name = name
	replica.Start(name)
	return replica
}

// RefusedLogins returns how many logins over the network have failed.
func (m *Model) RefusedLogins() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.refusedLogins
}

// SetPassword sets the password of an existing account as an administrator does, even while the server is stopped. As in MySQL, a second
// password stays valid.
func (m *Model) SetPassword(user, password string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.commit([]step{{Verb: verbPassword, Name: user, Value: password}}, m.event("an administrator sets the password of "+user))
}

// SetExpiry sets the expiry of a login, as an administrator of PostgreSQL does.
func (m *Model) SetExpiry(user string, until time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.commit([]step{{Verb: verbExpire, Name: user, Until: until}}, m.event("an administrator sets the expiry of "+user))
}

// Disable blocks an account, as an administrator does. Its sessions stay.
func (m *Model) Disable(user string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.commit([]step{{Verb: verbDisable, Name: user}}, m.event("an administrator disables "+user))
}

// Connections returns how many connections over the network are open, also at ReplicaAddr.
func (m *Model) Connections() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process == nil {
		return 0
	}
	return len(m.process.clients)
}

// ResetOwnAccount gives Leasehold's account its initial password again, with SetPassword.
func (m *Model) ResetOwnAccount() { m.SetPassword(OwnAccount, InitialPassword) }

// Close implements target.Model.
func (m *Model) Close() {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()

	m.Stop(m.options.Name, false)
	m.goroutines.Wait()
}

// startProcess starts a new run of the server, which listens on both its ports. The caller holds the lock.
func (m *Model) startProcess() {
	p := &process{machine: m.env.Net.Host(m.options.Name), sessions: map[string]int{}, locks: map[string][]*claim{}}
	p.life, p.end = context.WithCancel(context.Background())
	m.process, m.starts = p, m.starts+1

	for _, addr := range []string{m.addr(), m.ReplicaAddr()} {
		listener, err := p.machine.Listen(addr)
		if err != nil {
			panic(fmt.Sprintf("two models have the host %s: %v", m.options.Name, err))
		}
		m.goroutines.Go(func() { m.accept(p, listener) })
	}
}

// checkHost panics unless name is the model's host.
func (m *Model) checkHost(name string) {
	if name != m.options.Name {
		panic("the model of an SQL server has no host " + name)
	}
}
