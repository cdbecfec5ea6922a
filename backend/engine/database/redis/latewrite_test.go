//go:build integration

package redis_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// Only the memory of the process that has sent a write knows that it got no response.
func TestS20_AFirstPasswordThatArrivesLateIsReplacedByANewLeader(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	proxy := dbtest.StartProxy(t, nodes[1].Addr)
	m := newMount(t, params{"nodes": []any{nodes[0].Addr, proxy.Addr}})
	proxy.Plant(dbtest.Fault{At: []string{"SETUSER"}, Hang: true})
	first, err := m.tryIssue("key")
	must(t, err)
	proxy.Heal()
	m.write("reset/main", nil) // like a new leader, it knows only what is stored
	second, err := m.tryIssue("key")
	must(t, err)
	m.round()
	second.wantAt(true, nodes...)

	nodes[1].Do("ACL", "SETUSER", first.name, "resetpass", ">"+first.password) // the write that had no response
	for range 3 {
		m.round()
	}
	first.wantAt(false, nodes...)
	second.wantAt(true, nodes...)
}

func TestS20_ARepairThatArrivesAfterARepeatIsReplaced(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	proxy := dbtest.StartProxy(t, nodes[1].Addr)
	m := newMount(t, params{"nodes": []any{nodes[0].Addr, proxy.Addr}})
	first, err := m.tryIssue("key")
	must(t, err)
	nodes[1].Do("ACL", "DELUSER", first.name)
	proxy.Plant(dbtest.Fault{At: []string{"SETUSER"}, Hang: true})
	if m.tryRound(t.Context(), always) == nil {
		t.Fatal("the repair has got a response")
	}
	proxy.Heal()
	eventually(t, "the breaker closes", func() bool { return m.tryRound(t.Context(), always) == nil })
	second, err := m.tryIssue("key")
	must(t, err)
	m.round()
	second.wantAt(true, nodes...)

	nodes[1].Do("ACL", "SETUSER", first.name, "resetpass", ">"+first.password) // the repair that had no response
	for range 3 {
		m.round()
	}
	first.wantAt(false, nodes...)
	second.wantAt(true, nodes...)
}
