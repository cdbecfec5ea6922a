//go:build integration

package redis_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

func TestWrongAndDangerousRulesAreNamed(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))
	_, err := m.try("roles/app", params{"creation_statements": `["nopass"]`})
	wantText(t, err, "creation_statements: rule 1 (nopass)")
	_, err = m.try("roles/app", params{"revocation_statements": "ACL DELUSER"})
	wantText(t, err, "not supported for Redis")
	wantText(t, m.write("roles/app", params{"creation_statements": []any{"~*", "+@all", "(+get ~a)"}}), "allow config|set")
	m.write("roles/app", params{"creation_statements": `["~*", "+@raed"]`})
	_, err = m.tryIssue("")
	wantText(t, err, srv.Addr, `does not accept the rule "+@raed"`)
}

func TestWrongConnectionsAreNamed(t *testing.T) {
	t.Parallel()
	srv, stopped := dbtest.StartRedis(t), dbtest.StartRedis(t)
	stopped.Kill()
	m := emptyMount(t)

	for want, config := range map[string]params{
		"host cannot be empty":         {},
		"username cannot be empty":     {"nodes": srv.Addr, "username": ""},
		"password cannot be empty":     {"nodes": srv.Addr, "password": ""},
		"only one of":                  {"nodes": srv.Addr, "host": srv.Host},
		"address 1 is not of the form": {"nodes": srv.Host},
		"is not of the form redis://":  {"connection_url": srv.Addr},
		"belong together":              {"sentinels": srv.Addr},
		"is not a CIDR block":          {"nodes": srv.Addr, "allowed_networks": "lan"},
		"none, aclfile or rewrite":     {"nodes": srv.Addr, "persistence": "always"},
		"refuses the account":          {"nodes": srv.Addr, "password": "wrong"},
		"connection refused":           listed(srv, stopped),
		"not part of a Redis Cluster":  {"nodes": srv.Addr, "cluster": true, "allowed_networks": srv.Host},
	} {
		_, err := m.try("config/main", connection(config))
		wantText(t, err, want)
	}
}

// Otherwise a wrong address could not be corrected.
func TestAnIssueThatReachedNoNodeLeavesNoLease(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, params{"nodes": srv.Addr, "password": "wrong", "verify_connection": false})
	_, err := m.tryIssue("")
	wantText(t, err, "refuses the account")
	m.write("config/main", connection(listed(dbtest.StartRedis(t))))
}

// Such a server may refuse ACL DELUSER too, so a lease could never be revoked.
func TestAnIssueThatEveryNodeRefusesLeavesNoLease(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))
	srv.Do("ACL", "SETUSER", dbtest.RedisUser, "-acl|setuser", "-acl|deluser")
	_, err := m.tryIssue("")
	wantText(t, err, "lacks the rule +acl|setuser")

	// A connection with leases cannot be given another server.
	m.write("config/main", connection(listed(dbtest.StartRedis(t))))
}

func TestARoleNeedsRules(t *testing.T) {
	t.Parallel()
	m := newMount(t, listed(dbtest.StartRedis(t)))
	for _, none := range []any{nil, "", "[]", " [ ]\n", `[""]`, []any{}, []any{" "}, []any{"[]"}} {
		_, err := m.try("roles/new", params{"db_name": "main", "creation_statements": none})
		wantRefusal(t, err, "the role has no rules")
	}
	if got := m.write("roles/app", params{"creation_statements": `["-@all"]`}) + m.issue().warnings; got != "" {
		t.Errorf("a role without rights has the warning %q", got)
	}
}
