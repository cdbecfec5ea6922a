//go:build integration

package conformance

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// step is a call of a client that must succeed: w is a write, r a read, l a list, d a delete.
type step struct {
	verb, path string
	params     map[string]any
}

// runSteps makes the calls, each through another node.
func runSteps(t *testing.T, at func(int) sdk, steps []step) {
	t.Helper()
	for _, s := range steps {
		var got *secret
		var err error
		c := at(0)
		switch s.verb {
		case "w":
			_, err = c.Write(s.path, s.params)
		case "d":
			err = c.Delete(s.path)
		case "r":
			if got, err = c.Read(s.path); err == nil && got == nil {
				err = fmt.Errorf("there is nothing")
			}
		case "l":
			if got, err = c.List(s.path); err == nil && (got == nil || got.Data["keys"] == nil) {
				err = fmt.Errorf("there is nothing")
			}
		}

		if err != nil {
			t.Errorf("%s %s: %v", s.verb, s.path, err)
		}
	}
}

// TestEveryPathOfDatabase calls every path of a database mount with both clients and a real PostgreSQL.
func TestEveryPathOfDatabase(t *testing.T) {
	srv := dbtest.StartPostgres(t)
	withEach(t, func(t *testing.T, at func(int) sdk) {
		db, outcomes := mount(t, "database", nil), unique("account")
		srv.Exec(t, `CREATE ROLE "`+outcomes+`" LOGIN SUPERUSER PASSWORD 'first'`, `CREATE ROLE "app-`+outcomes+`" LOGIN`)
		config := map[string]any{"plugin_name": "postgresql-database-plugin", "connection_url": srv.URL(srv.Addr),
			"username": outcomes, "password": "first", "allowed_roles": "*"}
		role := map[string]any{"db_name": "one", "default_ttl": "1h",
			"creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'`}

		runSteps(t, at, []step{
			{"w", db + "/config/one", config}, {"r", db + "/config/one", nil}, {"l", db + "/config", nil}, {"w", db + "/reset/one", nil},
			{"w", db + "/check/one", nil},
			{"w", db + "/roles/ro", role}, {"r", db + "/roles/ro", nil}, {"l", db + "/roles", nil},
			{"r", db + "/creds/ro", nil}, {"w", db + "/rotate-root/one", nil}, {"r", db + "/creds/ro", nil},
			{"w", "sys/leases/reconcile", map[string]any{"mount": db}},
			{"w", "sys/leases/revoke-prefix/" + db, map[string]any{"sync": true}},
			{"w", db + "/static-roles/app",
				map[string]any{"db_name": "one", "username": "app-" + outcomes, "rotation_schedule": "0 0 * * SAT",
					"rotation_window": "1h", "paused": true}},
			{"r", db + "/static-roles/app", nil}, {"l", db + "/static-roles", nil}, {"w", db + "/rotate-role/app", nil},
			{"r", db + "/static-creds/app", nil}, {"d", db + "/static-roles/app", nil},
			{"d", db + "/roles/ro", nil}, {"d", db + "/config/one", nil},
		})
	})
}

// TestEveryPathOfRabbitMQ calls the paths of a rabbitmq mount that need no broker, with both clients.
func TestEveryPathOfRabbitMQ(t *testing.T) {
	notABroker := httptest.NewServer(http.NotFoundHandler())
	defer notABroker.Close()
	withEach(t, func(t *testing.T, at func(int) sdk) {
		m := mount(t, "rabbitmq", nil)
		runSteps(t, at, []step{
			{"w", m + "/config/connection", map[string]any{
				"connection_uri": notABroker.URL, "username": "leasehold", "password": "first", "verify_connection": false}},
			{"r", m + "/config/connection", nil}, {"w", m + "/config/check", nil},
			{"w", m + "/config/lease", map[string]any{"ttl": 1800, "max_ttl": "2h"}}, {"r", m + "/config/lease", nil},
			{"w", m + "/roles/app", map[string]any{"tags": "management", "vhosts": `{"/": {"write": ".*", "read": ".*"}}`,
				"vhost_topics": `{"/": {"amq.topic": {"write": ".*", "read": ".*"}}}`}},
			{"r", m + "/roles/app", nil}, {"l", m + "/roles", nil}, {"d", m + "/roles/app", nil},
		})
	})
}

// TestEveryPathOfRedis does the same with Vault's fields for Redis and a real server.
func TestEveryPathOfRedis(t *testing.T) {
	withEach(t, func(t *testing.T, at func(int) sdk) {
		db := mount(t, "database", nil)
		host, port, _ := strings.Cut(dbtest.StartRedis(t).Addr, ":")
		runSteps(t, at, []step{
			{"w", db + "/config/one", map[string]any{"plugin_name": "redis-database-plugin", "host": host, "port": port, "tls": false,
				"username": dbtest.RedisUser, "password": dbtest.RedisPassword, "allowed_roles": "*"}},
			{"r", db + "/config/one", nil}, {"w", db + "/check/one", nil}, {"w", db + "/repair/one", nil},
			{"w", db + "/roles/ro", map[string]any{"db_name": "one", "default_ttl": "1h", "creation_statements": `["+@read", "~*"]`}},
			{"r", db + "/creds/ro", nil}, {"w", db + "/rotate-root/one", nil}, {"r", db + "/creds/ro", nil},
			{"w", "sys/leases/reconcile", map[string]any{"mount": db}},
			{"w", "sys/leases/revoke-prefix/" + db, map[string]any{"sync": true}},
		})
	})
}

// TestEveryPathOfAWS calls every path of an aws mount with both clients and a stand-in for AWS.
func TestEveryPathOfAWS(t *testing.T) {
	withEach(t, func(t *testing.T, at func(int) sdk) {
		srv := awstest.New()
		t.Cleanup(srv.Close)
		aws := mount(t, "aws", nil)
		const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}`
		runSteps(t, at, []step{
			{"w", aws + "/config/root",
				map[string]any{"access_key": srv.Key.ID, "secret_key": srv.Key.Secret, "iam_endpoint": srv.URL, "sts_endpoint": srv.URL}},
			{"r", aws + "/config/root", nil}, {"w", aws + "/config/lease", map[string]any{"lease": "30m", "lease_max": "2h"}},
			{"r", aws + "/config/lease", nil}, {"w", aws + "/config/rotate-root", nil},
			{"w", aws + "/roles/user", map[string]any{"credential_type": "iam_user", "policy_document": policy}},
			{"w", aws + "/roles/session", map[string]any{"credential_type": "session_token"}},
			{"w", aws + "/roles/old", map[string]any{"policy": policy}}, // the response has a warning
			{"r", aws + "/roles/user", nil}, {"l", aws + "/roles", nil},
			{"r", aws + "/creds/user", nil}, {"w", aws + "/creds/user", map[string]any{"ttl": "10m"}},
			{"r", aws + "/sts/session", nil}, {"w", aws + "/sts/session", map[string]any{"ttl": "20m"}},
			{"w", "sys/leases/revoke-prefix/" + aws + "/creds", map[string]any{"sync": true}},
			{"w", "sys/leases/revoke-force/" + aws + "/sts", nil}, {"d", aws + "/roles/user", nil},
		})
	})
}

// TestEveryPathOfWebhook calls every path of a webhook mount with both clients.
func TestEveryPathOfWebhook(t *testing.T) {
	s := newService(t, healthy)
	withEach(t, func(t *testing.T, at func(int) sdk) {
		hook := mount(t, "webhook", nil)
		address, err := url.Parse(s.server.URL)
		ok(t, err)
		role := map[string]any{"issue_url": s.server.URL, "revoke_url": s.server.URL, "secret": hookSecret}
		runSteps(t, at, []step{
			{"w", hook + "/config", map[string]any{"allowed_hosts": address.Host, "timeout": "5s"}}, {"r", hook + "/config", nil},
			{"w", hook + "/roles/ci", role}, {"r", hook + "/roles/ci", nil}, {"l", hook + "/roles", nil},
			{"r", hook + "/creds/ci", nil}, {"w", hook + "/creds/ci", map[string]any{"ttl": "5m", "params": map[string]any{"a": 1}}},
			{"w", "sys/mounts/" + hook + "/freeze", map[string]any{"reason": "a test"}}, {"r", "sys/mounts/" + hook, nil},
			{"w", "sys/mounts/" + hook + "/thaw", nil},
			{"w", "sys/leases/retry", map[string]any{"prefix": hook}}, {"d", hook + "/roles/ci", nil},
		})
	})
}

// TestEveryPathOfUserpass calls every path of a userpass method with both clients.
func TestEveryPathOfUserpass(t *testing.T) {
	withEach(t, func(t *testing.T, at func(int) sdk) {
		path := "auth/" + authMethod(t, "userpass", nil)
		runSteps(t, at, []step{
			{"w", path + "/users/ann", map[string]any{"password": "one", "policies": "default", "token_ttl": "1h", "max_ttl": "2h"}},
			{"r", path + "/users/ann", nil}, {"l", path + "/users", nil},
			{"w", path + "/users/ann/password", map[string]any{"password": "two"}},
			{"w", path + "/users/ann/policies", map[string]any{"token_policies": []string{"default"}}},
			{"w", path + "/users/ann/unlock", nil}, {"w", path + "/login/ann", map[string]any{"password": "two"}},
			{"r", "sys/auth/" + path[len("auth/"):], nil}, {"d", path + "/users/ann", nil},
		})
	})
}

// TestEveryPathOfAppRole calls every path of an approle method with both clients.
func TestEveryPathOfAppRole(t *testing.T) {
	withEach(t, func(t *testing.T, at func(int) sdk) {
		path := "auth/" + authMethod(t, "approle", nil)
		role := path + "/role/ci"
		runSteps(t, at, []step{
			{"w", role, map[string]any{"policies": "default", "period": "1h", "secret_id_num_uses": 5}}, {"r", role, nil},
			{"l", path + "/role", nil}, {"r", role + "/role-id", nil}, {"w", role + "/role-id", map[string]any{"role_id": unique("who")}},
		})

		made, err := at(0).Write(role+"/secret-id", map[string]any{"metadata": `{"a":"b"}`, "ttl": "1h"})
		ok(t, err)
		id := map[string]any{"secret_id": made.Data["secret_id"]}
		accessor := map[string]any{"secret_id_accessor": made.Data["secret_id_accessor"]}
		steps := []step{
			{"l", role + "/secret-id", nil}, {"w", role + "/secret-id/lookup", id}, {"w", role + "/secret-id-accessor/lookup", accessor},
			// The secret_id no longer exists, which is not an error.
			{"w", role + "/secret-id/destroy", id}, {"w", role + "/secret-id/lookup", id},
			{"w", role + "/custom-secret-id", map[string]any{"secret_id": "a secret ID of my own"}},
		}

		for property, value := range map[string]any{"policies": map[string]any{"token_policies": "default"},
			"period": map[string]any{"token_period": 60}, "token-ttl": map[string]any{"token_ttl": 60},
			"token-max-ttl": map[string]any{"token_max_ttl": 90}, "token-num-uses": map[string]any{"token_num_uses": 3},
			"token-bound-cidrs": map[string]any{"token_bound_cidrs": "127.0.0.0/8"},
			"bind-secret-id":    map[string]any{"bind_secret_id": true}, "secret-id-num-uses": map[string]any{"secret_id_num_uses": 2},
			"secret-id-ttl":         map[string]any{"secret_id_ttl": "1h"},
			"secret-id-bound-cidrs": map[string]any{"secret_id_bound_cidrs": "127.0.0.0/8"}} {
			at := role + "/" + property
			steps = append(steps, step{"w", at, value.(map[string]any)}, step{"r", at, nil}, step{"d", at, nil})
		}
		runSteps(t, at, append(steps, step{"w", path + "/tidy/secret-id", nil}, step{"w", role + "/secret-id", nil}))

		made, err = at(0).Write(role+"/secret-id", nil)
		ok(t, err)
		runSteps(t, at, []step{
			{"w", role + "/secret-id-accessor/destroy", map[string]any{"secret_id_accessor": made.Data["secret_id_accessor"]}},
		})

		// A DELETE has its parameters in the query, which neither client's Delete method sends.
		for _, by := range []string{"secret_id", "secret_id_accessor"} {
			made, err = at(0).Write(role+"/secret-id", nil)
			ok(t, err)
			kind := map[string]string{"secret_id": "secret-id", "secret_id_accessor": "secret-id-accessor"}[by]
			call(t, "DELETE", fmt.Sprintf("%s/%s/destroy?%s=%s", role, kind, by, made.Data[by]), nil).want(204)
		}

		runSteps(t, at, []step{{"d", role, nil}})
	})
}

// TestEveryPathOfSystem calls the sys/ paths that no other test here calls, with both clients.
func TestEveryPathOfSystem(t *testing.T) {
	withEach(t, func(t *testing.T, at func(int) sdk) {
		device := "sys/audit/" + unique("file")
		runSteps(t, at, []step{
			{"w", device, map[string]any{"type": "file", "options": map[string]any{"file_path": "discard"}}}, {"l", "sys/audit", nil},
			{"l", "sys/policy", nil}, {"w", "auth/token/lookup-self", nil}, {"r", "sys/internal/ui/mounts", nil},
			{"r", "sys/internal/specs/openapi", nil}, {"r", "sys/metrics", nil}, {"r", "sys/storage/raft/gossip-keyring", nil},
			{"r", "sys/seal-key", nil}, {"r", "sys/diagnose", nil}, {"r", "sys/debug", nil}, {"d", device, nil},
		})

		c := at(0)
		c.Wrap("auth/token/lookup-self", "1m")
		wrapped, err := c.Read("auth/token/lookup-self")
		ok(t, err)
		c = at(0)
		c.SetToken(wrapped.WrapInfo.Token)
		if told, err := c.Read("sys/wrapping/lookup"); err != nil || told == nil {
			t.Errorf("looked up %v, %v, want the facts of the wrapping token", told, err)
		}
	})

	send(t, request{method: "GET", path: "/v1/sys/metrics?format=prometheus"}).want(200)
	send(t, request{method: "HEAD", path: "/v1/sys/health?standbyok=true"}).want(200)
}
