//go:build integration

package redis_test

import (
	"net"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// The tests of this file use connections as people bring them from Vault.

func TestAnAccountWithOnlyAdminRightsWorks(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	for _, srv := range nodes {
		srv.Do("ACL", "SETUSER", dbtest.RedisUser, "-@all", "+@admin")
	}
	m := newMount(t, listed(nodes[0]))
	elsewhere := m.sibling(listed(nodes[1]))
	wantText(t, m.write("check/main", nil), "lacks the rule +info")
	m.write("rotate-root/main", nil)
	elsewhere.issue().wantAt(true, nodes[1]) // the same account name and password, at another server

	l := m.issue()
	nodes[0].Do("ACL", "DELUSER", l.name)
	m.round()
	l.wantAt(true, nodes[0])
	if failure := m.revoke(l); failure != "" {
		t.Error(failure)
	}
	l.wantAt(false, nodes[0])
}

func TestOneServerOfSeveralGetsAWarning(t *testing.T) {
	t.Parallel()
	primary := dbtest.StartRedis(t)
	host, port, _ := net.SplitHostPort(primary.Addr)
	replica := dbtest.StartRedis(t, "replicaof "+host+" "+port)
	eventually(t, "the primary has its replica", func() bool { return strings.Contains(primary.Do("INFO", "replication"), "state=online") })
	replica.CloseDefault()
	m := newMount(t, listed(primary.CloseDefault()))
	wantText(t, m.write("check/main", nil), primary.Addr+" replicates with nodes that get no users")
	wantText(t, m.write("config/main", listed(replica)), replica.Addr+" replicates with")
	if got := m.write("config/main", listed(primary, replica)); got != "" {
		t.Errorf("with both nodes: got the warning %q", got)
	}
	wantText(t, m.write("config/main", listed(dbtest.StartRedis(t, "cluster-enabled yes"))), "send cluster=true")
}
