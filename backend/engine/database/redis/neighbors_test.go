//go:build integration

package redis_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/redis"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// A webhook can create users at the same server.
func TestARoundKeepsTheUsersOfOtherEngines(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))
	got := m.Issue(m.Enable("hooks", "fake", lease.MountConfig{}), "creds/app", m.Root(), nil)
	l := &login{t: t, id: got.Lease.ID, name: got.Lease.ExternalName(), password: "a"}
	srv.Do("ACL", "SETUSER", l.name, "on", ">a")
	m.round()
	l.wantAt(true, srv)
	report, err := m.Reconciler.Reconcile(t.Context(), "", m.mount.Path, false)
	must(t, err)
	if report.Orphaned > 0 {
		t.Errorf("got the orphans %q", report.Orphans)
	}
	m.revoke(l)
	m.round()
	l.wantAt(false, srv)
}

func TestARoundDoesNotOvertakeTheRateOfRevocations(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := emptyMount(t)
	for rate, stays := range []bool{false, true} {
		m.mount = m.Enable(fmt.Sprint("rate", rate), "database", lease.MountConfig{RevokeRate: rate})
		l := m.setUp(listed(srv)).issue()
		_, err := m.Proposer.Propose(t.Context(), &command.Revoke{Ids: []string{l.id}, Cause: string(lease.CauseRevoked)})
		must(t, err)
		m.round()
		l.wantAt(stays, srv)
	}
}

func TestS15_ANodeThatLeftItsClusterDoesNotSpeakForIt(t *testing.T) {
	t.Parallel()
	nodes := dbtest.StartRedisCluster(t, 2)
	eventually(t, "the slots are known", func() bool { return strings.Contains(nodes[1].Do("CLUSTER", "NODES"), "0-16383") })
	m := newMount(t, params{"nodes": nodes[1].Addr, "cluster": true, "allowed_networks": "127.0.0.0/8"})
	first, second := m.issue(), m.issue()
	nodes[0].Do("CLUSTER", "FORGET", nodes[1].Do("CLUSTER", "MYID")) // as redis-cli --cluster del-node does
	nodes[1].Do("CLUSTER", "RESET")
	m.round()
	if failure := m.revoke(first); failure != "" {
		t.Error(failure)
	}
	first.wantAt(false, nodes...)

	m.write("reset/main", nil) // like a new leader, it knows only what is stored
	nodes[0].Kill()
	if m.revoke(second) == "" {
		t.Error("the node that left has confirmed a revocation for its cluster")
	}
	_, err := emptyMount(t).try("config/main",
		connection(params{"nodes": nodes[1].Addr, "cluster": true, "allowed_networks": "127.0.0.0/8"}))
	wantText(t, err, nodes[1].Addr, "knows no node with slots")
}

func TestASentinelThatAnnouncesItselfGetsNoPassword(t *testing.T) {
	t.Parallel()
	sentinel, nodes := dbtest.StartSentinel(t, 0)
	host, port, _ := net.SplitHostPort(sentinel.Addr)
	sentinel.Do("SENTINEL", "MONITOR", "itself", host, port, "1")
	config := bySentinel(sentinel, nodes[0].Host)
	config["sentinel_master_name"] = "itself"
	_, err := emptyMount(t).try("config/main", connection(config))
	wantText(t, err, "not in allowed_networks")
	if log := sentinel.Do("ACL", "LOG"); log != "[]" {
		t.Errorf("it got a password: %s", log)
	}
}

func TestANewLeaderWritesMissingUsersAtOnceAndTheOthersOverSeveralRounds(t *testing.T) {
	t.Parallel()
	const each = 1500
	srv := dbtest.StartRedis(t)
	goal := &dialect.Goal{Present: map[string]*dialect.User{}}
	add := func(kind string) {
		for i := range each {
			name := fmt.Sprint("lh-", kind, i)
			goal.Present[name] = &dialect.User{Name: name, Hash: redis.Hash("a"), Replaced: kind == "replaced"}
		}
	}

	lead := func(wants ...int) {
		d := redis.Open(redis.Config{Dialer: dialtest.New(t), Addrs: []string{srv.Addr}, MaxOpen: 1, MaxIdle: 1})
		defer d.Close()
		written := map[string]bool{}
		for round, want := range wants {
			got, again := 0, 0
			must(t, d.List(t.Context(), "lh-").Repair(t.Context(), goal, always, func(u *dialect.User) bool {
				if written[u.Name] && u.Replaced { // its former password may still arrive
					again++
				} else {
					got++
				}
				written[u.Name] = true
				return true
			}))
			if got != want {
				t.Errorf("round %d wrote %d users, want %d", round+1, got, want)
			}
			if again > 0 && got+again > 1024 {
				t.Errorf("round %d wrote %d users and %d again, want at most 1,024 in all", round+1, got, again)
			}
		}
	}

	add("kept")
	add("replaced")
	lead(2*each, 0)

	add("missing")
	lead(2*each+1024, each-1024, 0)
}
