// Package rabbitmq models one node of RabbitMQ 3.10: the part of the management API that leases and rotations need, and logins by AMQP to
// the virtual host "/", without the wire protocol. A session ends when its user is deleted, when the user's connections are closed,
// and when the broker stops. It survives a new password.
//
// The engine sends only salted hashes, so the ledger has those in place of target.Hash. Model.Secret finds the one of a password.
//
// The contract test also runs against a real broker.
package rabbitmq

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/httphost"
)

const (
	port    = 15672
	saltLen = 4 // the length of a password's salt, in bytes
)

// Model is a running broker. The host's lock guards its state.
type Model struct {
	*httphost.Host
	Setup
	ledger *target.Ledger
	node   string
	routes *http.ServeMux

	users  map[string]*user    // by name
	hashes map[string][]string // all hashes that each user has had, oldest first, by its name
}

type user struct {
	hash string // the salted hash of its password, in base64
	rights
	sessions int // how many sessions LogIn has opened that are still open
}

var _ httphost.Model = (*Model)(nil)

// New starts a broker on the host with this name. It has the virtual hosts "/" and OtherVhost, and Leasehold's account.
func New(env target.Env, name string) *Model {
	m := &Model{
		Setup: Setup{URL: "http://" + name + ":" + strconv.Itoa(port)}, ledger: env.Ledger, node: name,
		users: make(map[string]*user), hashes: make(map[string][]string),
	}
	m.routes = m.newRoutes()
	m.Host = httphost.New(env, name, httphost.Service{Port: port, Describe: describe, Serve: m.serve, EndSessions: m.endSessions})
	m.ResetOwnAccount()
	return m
}

// LogIn implements target.Model. The user needs permissions in "/", which Leasehold's own account does not have.
func (m *Model) LogIn(node, name, password string) bool {
	return m.IfRunning(node, func() bool {
		u := m.users[name]
		if u == nil || !matches(u.hash, password) {
			return false
		}
		if _, permitted := u.vhosts["/"]; !permitted {
			return false
		}

		u.sessions++
		m.record(name, target.Call{})
		return true
	})
}

// Secret implements httphost.Model.
func (m *Model) Secret(name, password string) string {
	// For a password that the user never had, the result is an unsalted hash, which matches no account in the ledger.
	secret := target.Hash(password)
	m.Do(func() {
		for _, hash := range m.hashes[name] {
			if matches(hash, password) {
				secret = hash
			}
		}
	})
	return secret
}

// OwnAccount implements httphost.Model.
func (*Model) OwnAccount() string { return Admin }

// IsOwnAccount implements httphost.Model.
func (*Model) IsOwnAccount(name string) bool { return name == Admin }

// ResetOwnAccount implements httphost.Model.
func (m *Model) ResetOwnAccount() {
	m.Do(func() {
		m.setUser(Admin, hashOf(AdminPassword), []string{"administrator"})
		m.record(Admin, target.Call{})
	})
}

// Bystander creates a user of somebody else, and returns its name in the ledger.
func (m *Model) Bystander(name, password string) []string {
	m.Do(func() {
		m.setUser(name, hashOf(password), nil)
		m.users[name].vhosts["/"] = permission{Read: ".*"}
		m.record(name, target.Call{})
	})
	return []string{name}
}

// setUser creates a user, or replaces its password and tags.
func (m *Model) setUser(name, hash string, tags []string) {
	if m.users[name] == nil {
		m.users[name] = &user{rights: rights{vhosts: make(map[string]permission), topics: make(map[string]permission)}}
	}
	m.users[name].hash, m.users[name].tags = hash, tags
	m.hashes[name] = append(m.hashes[name], hash)
}

// endSessions ends the sessions of all users, when the broker stops.
func (m *Model) endSessions() {
	for _, name := range slices.Sorted(maps.Keys(m.users)) {
		m.users[name].sessions = 0
		m.record(name, target.Call{})
	}
}

// record writes the state of one user to the ledger.
func (m *Model) record(name string, by target.Call) {
	u := m.users[name]
	if u == nil {
		m.ledger.Delete(m.node, name, 0, by)
		return
	}
	m.ledger.Set(m.node, target.Account{Name: name, Secrets: []string{u.hash}, Rights: u.rights.String(), Sessions: u.sessions}, by)
}

// hashOf returns what the broker stores for a password that it receives in plain text. The salt is fixed so that a seed replays.
func hashOf(password string) string {
	return base64.StdEncoding.EncodeToString(salted(make([]byte, saltLen), password))
}

// matches reports whether hash is a salted hash of the password.
func matches(hash, password string) bool {
	raw, err := base64.StdEncoding.DecodeString(hash)
	return err == nil && len(raw) > saltLen && bytes.Equal(raw, salted(raw[:saltLen], password))
}

// salted returns RabbitMQ's hash of a password, before base64: the salt, followed by the SHA-256 of the salt and the password.
func salted(salt []byte, password string) []byte {
	sum := sha256.Sum256(slices.Concat(salt, []byte(password)))
	return slices.Concat(salt, sum[:])
}
