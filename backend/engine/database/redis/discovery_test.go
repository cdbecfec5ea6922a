//go:build integration

package redis_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// follow reads the replication stream of a server until the test ends, as redis-cli --rdb does, after some inline commands.
func follow(t *testing.T, srv *dbtest.Redis, commands ...string) {
	t.Helper()
	online := func() int { return strings.Count(srv.Do("INFO", "replication"), ",state=") }
	before := online()
	c, err := net.Dial("tcp", srv.Addr)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	for _, command := range commands {
		fmt.Fprintf(c, "%s\r\n", command)
		_, err = c.Read(make([]byte, 64)) // SYNC is refused while a reply is pending
		must(t, err)
	}
	fmt.Fprint(c, "SYNC\r\n")
	eventually(t, "the server lists the client", func() bool { return online() > before })
}

// relearn makes a Sentinel look at its primary now instead of within ten seconds, and waits until it lists so many replicas.
func relearn(t *testing.T, sentinel, primary *dbtest.Redis, replicas int) {
	t.Helper()
	host, port, _ := net.SplitHostPort(primary.Addr)
	sentinel.Do("SENTINEL", "REMOVE", dbtest.PrimaryName)
	sentinel.Do("SENTINEL", "MONITOR", dbtest.PrimaryName, host, port, "1")
	eventually(t, "the Sentinel lists the replicas", func() bool {
		return strings.Count(sentinel.Do("SENTINEL", "REPLICAS", dbtest.PrimaryName), "[name ") == replicas
	})
}

func TestABackupIsNoReplica(t *testing.T) {
	t.Parallel()
	sentinel, nodes := dbtest.StartSentinel(t, 0)
	m := newMount(t, bySentinel(sentinel, "127.0.0.0/8"))
	single := m.sibling(listed(nodes[0]))
	kept, revoked := m.issue(), m.issue()
	follow(t, nodes[0])
	if got := single.write("check/main", nil); strings.Contains(got, "replicates with") {
		t.Errorf("the check takes the backup for a replica: %s", got)
	}
	added := dbtest.StartRedis(t, "replicaof "+strings.Replace(nodes[0].Addr, ":", " ", 1))
	eventually(t, "the replica connects", func() bool { return strings.Contains(nodes[0].Do("INFO", "replication"), added.Host+",") })
	relearn(t, sentinel, nodes[0], 2)

	m.round()
	kept.wantAt(true, added)
	if failure := m.revoke(revoked) + m.issue().warnings; failure != "" {
		t.Error(failure)
	}
}

func TestAnUnusableEntrySpoilsOnlyItself(t *testing.T) {
	t.Parallel()
	const report = "announces a node whose address has a host that is not the address of a single host"
	sentinel, nodes := dbtest.StartSentinel(t, 1)
	m := newMount(t, bySentinel(sentinel, "127.0.0.0/8"))
	first, second := m.issue(), m.issue()
	// The replica leaves the list, and an unusable entry takes its place. A Sentinel's calls to 0.0.0.0 stay on this machine.
	nodes[1].Do("REPLICAOF", "NO", "ONE")
	eventually(t, "the replica has left", func() bool { return strings.Contains(nodes[0].Do("INFO", "replication"), "connected_slaves:0") })
	own, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer own.Close()
	follow(t, nodes[0], "REPLCONF ip-address 0.0.0.0", fmt.Sprint("REPLCONF listening-port ", own.Addr().(*net.TCPAddr).Port))
	relearn(t, sentinel, nodes[0], 1)

	wantText(t, m.tryRound(t.Context(), always), sentinel.Addr, report)
	wantText(t, m.write("check/main", nil), report)
	wantText(t, m.issue().warnings, report)
	if failure := m.revoke(first); failure != "" {
		t.Error(failure)
	}
	first.wantAt(false, nodes...) // the entry may be the former replica
	nodes[1].Kill()
	if failure := m.revoke(second); failure != "" {
		t.Error(failure)
	}
	_, err = m.Reconciler.Reconcile(t.Context(), "", m.mount.Path, false)
	must(t, err)

	sentinel.Do("SENTINEL", "MONITOR", "unusable", "0.0.0.0", own.Addr().(*net.TCPAddr).Port, "1")
	_, err = m.try("config/main", params{"sentinel_master_name": "unusable", "force": true})
	wantText(t, err, report) // without a primary, the response says nothing
}
