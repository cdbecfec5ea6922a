//go:build system || manual

package ui

import (
	"fmt"
	"net"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// accounts is a database mount whose connection "main" leads to a Redis of its own.
type accounts struct {
	*dbtest.Redis
	t    testing.TB
	path string
}

// newAccounts mounts the engine in a namespace, which is "" or ends in a slash. The mount ends with the test, since its failures
// would be problems of the leader in other tests.
func newAccounts(t testing.TB, namespace, path string) accounts {
	t.Helper()
	a := accounts{dbtest.StartRedis(t).CloseDefault(), t, namespace + path}
	ask(t, 204, "POST", namespace+"sys/mounts/"+path, `{"type":"database"}`)
	t.Cleanup(func() { ask(t, 204, "DELETE", namespace+"sys/mounts/"+path, "") })
	_, port, _ := net.SplitHostPort(a.Addr)
	a.write("config/main", fmt.Sprintf(`{"plugin_name":"redis-database-plugin","host":%q,"port":%s,"username":%q,"password":%q,
		"allowed_roles":"*","persistence":"rewrite","rotation_period":"720h"}`, a.Host, port, dbtest.RedisUser, dbtest.RedisPassword))
	return a
}

// write must succeed, with or without warnings.
func (a accounts) write(path, body string) {
	a.t.Helper()
	if status, text, err := cluster.Do(0, "POST", "/v1/"+a.path+"/"+path, body); err != nil || status/100 != 2 {
		a.t.Fatalf("POST %s: %d %s %v, want 2xx", path, status, text, err)
	}
}

// role creates a user, and a static role for it with further fields in JSON.
func (a accounts) role(name, user, fields string) {
	a.t.Helper()
	a.Do("ACL", "SETUSER", user, "on", ">first-password")
	a.write("static-roles/"+name, fmt.Sprintf(`{"db_name":"main","username":%q,%s}`, user, fields))
}

// failingRole creates a static role whose rotations fail until its user is created again.
func (a accounts) failingRole(name string) {
	a.t.Helper()
	a.role(name, name, `"rotation_period":"24h"`)
	a.Do("ACL", "DELUSER", name)
	a.write("static-roles/"+name, `{"rotation_period":"5s"}`)
}
