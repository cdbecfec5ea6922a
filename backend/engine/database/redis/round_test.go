//go:build integration

package redis_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestS15_ARoundRepairsARestartedNode(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	m := newMount(t, listed(nodes...))
	gone, waiting := m.issue(), m.issue()
	nodes[1].Do("CONFIG", "REWRITE") // as Sentinel does
	l := m.issue()
	m.revoke(gone)
	nodes[1].Kill()
	m.revoke(waiting)
	m.write("roles/app", params{"creation_statements": "+@all ~*"})
	nodes[1].Start()
	gone.wantAt(true, nodes[1])
	l.wantAt(false, nodes[1])

	m.round()
	l.wantAt(true, nodes...)
	gone.wantAt(false, nodes...)
	waiting.wantAt(false, nodes...)
	_, err := nodes[1].Try(l.name, l.password, "SET", "other", "1")
	wantText(t, err, "NOPERM") // it has the rules of its issue

	nodes[1].Do("CONFIG", "RESETSTAT")
	m.round()
	stats := nodes[1].Do("INFO", "commandstats")
	if strings.Contains(stats, "setuser") {
		t.Errorf("a round without differences has written a user:\n%s", stats)
	}
	if strings.Contains(stats, "deluser") {
		t.Errorf("a round without differences has deleted a user:\n%s", stats)
	}
}

func TestARoundDeletesOnlyOrphansOfThisCluster(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))
	other := m.sibling(params{"nodes": srv.Addr, "plain_usernames": true}).issue()
	l := m.issue()
	orphan, foreign := &login{t: t, name: l.name + "x", password: "a"}, &login{t: t, name: "v-app-lh-00000000-a", password: "a"}
	plain := &login{t: t, name: other.name + "x", password: "a"}
	for _, u := range []*login{orphan, foreign, plain} {
		srv.Do("ACL", "SETUSER", u.name, "on", ">a")
	}
	wantText(t, m.tryRound(t.Context(), func() error { return lease.ErrRestoreHold }), "restore")
	orphan.wantAt(true, srv)
	m.round()
	for u, want := range map[*login]bool{orphan: false, plain: false, foreign: true, other: true, l: true} {
		u.wantAt(want, srv)
	}
}

// Rounds list users whose leases are newer than the round, and miss users whose leases end during it.
func TestRoundsRaceWithIssuesAndRevocations(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))

	done := make(chan struct{})
	var rounds sync.WaitGroup
	rounds.Go(func() {
		for job := m.Router.Jobs()[0]; ; {
			select {
			case <-done:
				return
			default:
			}
			if _, err := job.Run(t.Context(), m.mount, always); err != nil {
				t.Error(err)
			}
		}
	})
	defer rounds.Wait()
	defer close(done)

	for range 50 {
		l := m.issue()
		l.wantAt(true, srv)
		srv.Do("ACL", "DELUSER", l.name)
		m.revoke(l)
		l.wantAt(false, srv)
	}
}

func TestS13_ALateRepairRevivesNothing(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))
	l := m.issue()
	srv.Restart()
	revoke := sync.OnceFunc(func() { // after the round has decided, before it writes
		_, _ = m.Proposer.Propose(t.Context(), &command.Revoke{Ids: []string{l.id}, Cause: string(lease.CauseRevoked)})
		m.Settle()
	})
	must(t, m.tryRound(t.Context(), func() error { revoke(); return nil }))
	l.wantAt(false, srv)
}

func TestADeposedLeaderChangesNothing(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))
	l := m.issue()
	srv.Restart()
	ofNextLeader := &login{t: t, name: l.name + "x", password: "a"}
	srv.Do("ACL", "SETUSER", ofNextLeader.name, "on", ">a")
	m.Proposer.FailOn(&command.Tick{}, lessortest.Refuse)
	if m.tryRound(t.Context(), always) == nil {
		t.Error("the round has succeeded")
	}
	l.wantAt(false, srv)
	ofNextLeader.wantAt(true, srv)
}

func TestS20_ANodeThatMissedARepeatedIssueGetsTheNewPassword(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	m := newMount(t, listed(nodes...))
	first, err := m.tryIssue("key")
	must(t, err)
	m.round()
	nodes[1].Do("CONFIG", "REWRITE")
	nodes[1].Kill()
	second, err := m.tryIssue("key")
	must(t, err)
	nodes[1].Start()
	m.round()
	first.wantAt(false, nodes...)
	second.wantAt(true, nodes...)
}

func TestS20_AFirstPasswordThatArrivesLateIsReplaced(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	proxy := dbtest.StartProxy(t, nodes[1].Addr)
	m := newMount(t, params{"nodes": []any{nodes[0].Addr, proxy.Addr}})
	proxy.Plant(dbtest.Fault{At: []string{"SETUSER"}, Hang: true})
	first, err := m.tryIssue("key")
	must(t, err)
	proxy.Heal()
	eventually(t, "the breaker closes", func() bool { return m.tryRound(t.Context(), always) == nil })
	second, err := m.tryIssue("key")
	must(t, err)
	m.round()

	nodes[1].Do("ACL", "SETUSER", first.name, "resetpass", ">"+first.password) // the write that had no response
	m.round()
	first.wantAt(false, nodes...)
	second.wantAt(true, nodes...)
}

func TestAfterARestoreOrRecoveryOlderLeasesAreRepairedOnRequest(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))

	propose := func(cmd fsm.Command) {
		_, err := m.Proposer.Propose(t.Context(), cmd)
		must(t, err)
	}
	restore := func() { m.RestoreElsewhere(t, false); propose(&command.ReleaseHold{}) }
	recovery := func() { propose(&command.Identify{ClusterId: "c", RecoveryId: "r"}) }

	for _, loseHistory := range []func(){restore, recovery, restore} {
		older := m.issue()
		loseHistory()
		m.round() // nothing is missing yet
		newer := m.issue()

		srv.Restart()
		wantText(t, m.tryRound(t.Context(), always), "from before a restore", "redis/repair/main")
		older.wantAt(false, srv)
		newer.wantAt(true, srv)

		m.write("repair/main", nil)
		m.round()
		older.wantAt(true, srv)
	}
}

// BenchmarkRound measures a round with b.N users on three nodes: the first of a leader, one without differences,
// and one after a node has lost them all.
//
//	go test -tags integration -run=NONE -bench=Round -benchtime=10000x ./backend/engine/database/redis
func BenchmarkRound(b *testing.B) {
	nodes := startNodes(b, 3)
	m := newMount(b, listed(nodes...))
	for range b.N {
		m.issue()
	}
	timed := func(unit string) {
		begun := time.Now()
		m.round()
		b.ReportMetric(time.Since(begun).Seconds()*1000, unit)
	}

	m.write("reset/main", nil)
	timed("ms/first-of-a-leader")

	for range b.N / 1000 { // until it has written each user once
		m.round()
	}
	timed("ms/round")

	nodes[0].Restart()
	timed("ms/after-restart")
	if got := len(nodes[0].Users("lh-")); got != b.N {
		b.Errorf("the node has %d users, want %d", got, b.N)
	}

	b.ReportMetric(0, "ns/op")
}
