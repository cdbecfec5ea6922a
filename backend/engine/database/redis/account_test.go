//go:build integration

package redis_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestRotateRootChangesEveryNode(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	config := params{"nodes": dbtest.Addrs(nodes...), "persistence": "rewrite"}
	m := newMount(t, config)
	sharer := m.sibling(config)
	written := &login{t: t, name: dbtest.RedisUser, password: dbtest.RedisPassword}

	nodes[1].Kill()
	_, err := m.try("rotate-root/main", nil)
	wantText(t, err, nodes[1].Addr)
	written.wantAt(true, nodes[0])
	nodes[1].Start()

	m.write("rotate-root/main", nil)
	nodes[1].Restart()
	written.wantAt(false, nodes...)
	m.issue().wantAt(true, nodes...)
	sharer.issue().wantAt(true, nodes...)
}

// Two mounts share the account and the schedule, so they are due together. One rotation serves both.
func TestTheLeaderRotatesOnSchedule(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	config := params{"nodes": dbtest.Addrs(nodes...), "persistence": "rewrite"}
	m := newMount(t, config)
	sharer := m.sibling(config)
	for _, each := range []*mount{m, sharer} {
		wantText(t, each.write("config/main", params{"rotation_period": "1h"}), "no snapshots are scheduled")
	}

	m.Clock.Advance(time.Hour)
	done := make(chan error)
	go func() { done <- m.Periodic.Run(t.Context()) }()
	t.Cleanup(func() { <-done })

	rotations := func() (n int) {
		for _, cmd := range m.Proposer.Commands() {
			if note, ok := cmd.(*command.NoteRotation); ok && !note.Failed {
				n++
			}
		}
		return n
	}
	for ctx := lessortest.Patient(t); rotations() == 0; time.Sleep(10 * time.Millisecond) {
		if ctx.Err() != nil {
			t.Fatalf("nothing was rotated: %v", m.Periodic.Failing())
		}
	}

	(&login{t: t, name: dbtest.RedisUser, password: dbtest.RedisPassword}).wantAt(false, nodes...)
	m.issue().wantAt(true, nodes...)
	sharer.issue().wantAt(true, nodes...)
	if rotations() != 1 {
		t.Errorf("got %d rotations, want 1", rotations())
	}
}

func TestANodeThatForgetsRotationsStaysManaged(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	m := newMount(t, listed(nodes...))
	for range 5 { // more than there are candidates
		m.write("rotate-root/main", nil)
	}
	nodes[1].Restart()
	m.issue().wantAt(true, nodes...)
	m.write("rotate-root/main", nil)
	(&login{t: t, name: dbtest.RedisUser, password: dbtest.RedisPassword}).wantAt(false, nodes...)

	for _, n := range nodes { // now no candidate works anywhere
		n.Restart()
	}
	m.write("rotate-root/main", nil)
	m.issue().wantAt(true, nodes...)
}

func TestBehindSentinelNoPasswordIsForgottenThatANodeMayHaveSaved(t *testing.T) {
	t.Parallel()
	sentinel, nodes := dbtest.StartSentinel(t, 0)
	m := newMount(t, bySentinel(sentinel, "127.0.0.0/8"))
	sharer := m.sibling(listed(nodes...))
	for _, each := range []*mount{m, sharer} {
		each.write("rotate-root/main", nil)
		nodes[0].Do("CONFIG", "REWRITE") // as at a failover
		for range 6 {                    // more than there are candidates
			each.write("rotate-root/main", nil)
		}

		m.write("config/main", params{"password": dbtest.RedisPassword, "verify_connection": false}) // as Terraform does
		nodes[0].Restart()
		m.issue().wantAt(true, nodes...)
		sharer.issue().wantAt(true, nodes...)
	}
}

func TestBehindSentinelARotationNamesTheRightThatItLacks(t *testing.T) {
	t.Parallel()
	sentinel, nodes := dbtest.StartSentinel(t, 0)
	nodes[0].Do("ACL", "SETUSER", dbtest.RedisUser, "-config|rewrite")
	m := newMount(t, bySentinel(sentinel, "127.0.0.0/8"))
	m.write("rotate-root/main", nil)
	nodes[0].Do("CONFIG", "REWRITE")
	for range 3 {
		m.write("rotate-root/main", nil)
	}

	_, err := m.try("rotate-root/main", nil)
	wantText(t, err, "lacks the rule +config|rewrite")
	nodes[0].Restart()
	m.issue().wantAt(true, nodes...)
}

func TestTheDefaultUserOfSeveralNodesIsNotRotated(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	_, err := newMount(t, params{"nodes": dbtest.Addrs(nodes...), "username": "default"}).try("rotate-root/main", nil)
	wantText(t, err, "an account of its own")
	nodes[0].Do("PING")
}

func TestTheCheckNamesWhatANodeLacks(t *testing.T) {
	t.Parallel()
	nodes := []*dbtest.Redis{dbtest.StartRedis(t).CloseDefault(), dbtest.StartRedis(t).CloseDefault()}
	m := newMount(t, listed(nodes...))
	got := m.write("check/main", nil)
	if got != "" {
		t.Errorf("the check says %q, want nothing", got)
	}
	if len(nodes[0].Users("")) != 2 {
		t.Errorf("the check leaves the users %q, want the two from before", nodes[0].Users(""))
	}

	l := m.issue()
	nodes[1].Do("ACL", "SETUSER", dbtest.RedisUser, "-acl|setuser", "-acl|deluser")
	wantText(t, m.write("check/main", nil), nodes[1].Addr+": the account lacks the rule +acl|setuser", "+acl|deluser")
	wantText(t, m.revoke(l), "+acl|deluser")
	wantText(t, m.write("config/main", params{"persistence": "aclfile"}), nodes[0].Addr+": it has no aclfile")
}
