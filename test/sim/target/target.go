// Package target has what the simulation's models of targets share. The models are the packages below it.
//
// A model listens on the simulated network, where a real engine reaches it. It passes every call through the Gate, which causes
// faults, and writes every change of an account or a session to the Ledger, by which a run is judged. A model knows nothing of
// leases. Its contract test runs against the model and, where one is available, against the real server.
//
// So that a seed replays, the models use only virtual time, and nothing that they do depends on the order of a map.
package target

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// Env is what a model needs of the simulation.
type Env struct {
	Net    *simnet.Network
	Ledger *Ledger
	Gate   *Gate
}

// NewEnv returns an Env with an empty ledger and a gate without faults.
func NewEnv(network *simnet.Network) Env {
	return Env{Net: network, Ledger: new(Ledger), Gate: new(Gate)}
}

// Model is a running target. Its methods are safe for concurrent use, and take no virtual time.
type Model interface {
	// Nodes returns the names of the hosts at which an application logs in. They are also the nodes of the ledger.
	Nodes() []string
	// Hosts returns the names of all its hosts: the nodes, and helpers such as sentinels.
	Hosts() []string
	// LogIn reports whether a node accepts an application's login. If the target has sessions, it opens one, which lasts until
	// the target ends it.
	LogIn(node, user, password string) bool
	// Stop kills a host, or cuts its power. It loses what it has not saved. Stopping a stopped host does nothing.
	Stop(host string, power bool)
	// Start starts a host with what it had saved. Starting a running host does nothing.
	Start(host string)
	// FailOver makes another node the primary, and reports whether the target can do that now.
	FailOver() bool
	// Close stops all hosts, and waits for the model's goroutines.
	Close()
}

// Hash returns the form in which the ledger holds a password: its SHA-256 in hex, as in Redis. The model of RabbitMQ has its own form.
func Hash(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}
