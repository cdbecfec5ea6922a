//go:build integration

package rabbitmq_test

import (
	"os"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
)

// patience is the limit of every wait.
const patience = time.Minute

var (
	started   *rabbittest.Server
	startOnce = sync.OnceValue(func() (err error) {
		started, err = rabbittest.Open()
		return err
	})
)

func TestMain(m *testing.M) {
	code := m.Run()
	if started != nil {
		started.Close()
	}
	os.Exit(code)
}

// broker returns the server of all tests, which keep apart by the names of their users.
func broker(t *testing.T) *rabbittest.Server {
	t.Helper()
	must(t, startOnce())
	return started
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// connected returns a mount with its own account and proxy, and the role "app".
func connected(t *testing.T) *mount {
	t.Helper()
	m := newMount(t)
	m.srv, m.account = broker(t), unique("account-")
	m.srv.PutUser(t, m.account, firstPassword, "administrator,monitoring")
	m.proxy = rabbittest.NewProxy(t, m.srv)
	m.proxy.Start()
	m.write("config/connection", params{"connection_uri": m.proxy.URL, "username": m.account, "password": firstPassword})
	m.write("roles/app", params{"vhosts": `{"/": {"configure": "^app\\.", "write": "^(app\\.|amq\\.topic$)", "read": "^app\\."}}`,
		"vhost_topics": `{"/": {"amq.topic": {"write": "^orders\\.", "read": ".*"}}}`})
	return m
}
