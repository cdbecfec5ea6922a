//go:build integration || faults

package credentials

import (
	"context"
	"crypto/rand"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
)

type rabbitMQ struct{ *rabbittest.Server }

func (r rabbitMQ) canLogIn(_ context.Context, username, password string) (bool, error) {
	return r.CanLogIn(username, password)
}

func (r rabbitMQ) logins(t testing.TB) []string { return r.Users(t, "") }

// broker is a rabbitmq mount with its server.
type broker struct {
	*engine
	srv   *rabbittest.Server
	proxy *rabbittest.Proxy // nil: the mount calls the server itself
}

// permissions are those of every user, in the virtual host "/".
var permissions = map[string]string{"configure": "^app", "write": "^app", "read": "^app"}

// broker mounts the engine for a server, which it calls at uri with an account of its own.
func (c *cluster) broker(srv *rabbittest.Server, uri string) *broker {
	c.t.Helper()
	account := "leasehold-" + rand.Text()
	srv.PutUser(c.t, account, "first", "administrator")
	e := &engine{cluster: c, path: "rabbitmq", target: rabbitMQ{srv},
		roleFields: map[string]any{"vhosts": map[string]any{"/": permissions}}}
	e.mount("rabbitmq", map[string]any{"type": "rabbitmq"})
	e.write("rabbitmq/config/connection", map[string]any{"connection_uri": uri, "username": account, "password": "first"})
	return &broker{engine: e, srv: srv}
}
