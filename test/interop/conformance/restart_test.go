//go:build integration

package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// script runs a verb of scripts/cluster.sh.
func script(t testing.TB, args ...string) {
	t.Helper()
	if _, err := cluster.Script(args...); err != nil {
		t.Fatal(err)
	}
}

// leader returns the number of the node that leads.
func leader(t testing.TB) int {
	t.Helper()
	i, err := cluster.Leader()
	if err != nil {
		t.Fatal(err)
	}
	return i + 1
}

// restart stops all nodes, calls meanwhile, and starts them again.
func restart(t *testing.T, meanwhile func()) {
	t.Helper()
	script(t, "down")
	meanwhile()
	script(t, "up")
	waitAll(t)
}

// waitAll waits until every node serves.
func waitAll(t testing.TB) {
	t.Helper()
	for node := 1; node <= len(cluster.Nodes); node++ {
		eventually(t, fmt.Sprintf("node %d serves", node), func() bool {
			r, err := request{node: node, method: "GET", path: "/v1/auth/token/lookup-self"}.do()
			return err == nil && r.status == 200
		})
	}
}

// awaitWrite waits until a node acknowledges a write, as it does when a leader that was killed has been replaced.
func awaitWrite(t testing.TB, node int) {
	t.Helper()
	eventually(t, fmt.Sprintf("node %d acknowledges a write", node), func() bool {
		r, err := request{node: node, method: "POST", path: "/v1/auth/token/create", body: `{"ttl":"1h"}`}.do()
		return err == nil && r.status == 200
	})
}

// TestRestartOfAllNodes checks everything that upstream tests assert about a restart, with a single restart.
func TestRestartOfAllNodes(t *testing.T) {
	var failing, well *service
	failing = newService(t, refusing(403, "no such right"))
	well = newService(t, healthy)
	stuck := irrevocable(t, hooks(t, failing, oneAttempt), 2)
	before := lookup(t, stuck[0]).want(200)

	path := hooks(t, well, nil)
	long := issue(t, path+"/creds/ci", map[string]any{"ttl": "1h"})
	call(t, "PUT", "sys/leases/renew", map[string]any{"lease_id": long, "increment": "2h"}).want(200)
	kept := lookup(t, long).want(200)
	const ttl = 5 * time.Second
	var short []string
	for range 3 {
		short = append(short, issue(t, path+"/creds/ci", map[string]any{"ttl": ttl.String()}))
	}
	due := time.Now().Add(ttl)
	restart(t, func() { time.Sleep(time.Until(due)) })

	t.Run("TestFact58_WhatExpiredWhileAllWereDownIsRevoked", func(t *testing.T) {
		// Leases also expire while no node is running.
		for _, id := range short {
			eventually(t, id+" is gone", func() bool { return gone(t, id) })
			if len(well.of("revoke", id)) == 0 {
				t.Errorf("%s is gone, and the service was not called", id)
			}
		}
		if calls := well.of("revoke", long); len(calls) > 0 {
			t.Errorf("the lease of two hours was revoked too: %+v", calls)
		}
	})
	t.Run("TestFact49_TimesSurviveARestart", func(t *testing.T) {
		after := lookup(t, long).want(200)
		for _, field := range []string{"data.issue_time", "data.expire_time", "data.last_renewal", "data.renewable", "data.path"} {
			after.wantGet(field, kept.get(field))
		}
	})
	t.Run("TestFact59_IrrevocableSurvivesARestart", func(t *testing.T) {
		after := lookup(t, stuck[0]).want(200)
		for _, field := range []string{"data.status", "data.revoke_error", "data.expire_time"} {
			after.wantGet(field, before.get(field))
		}
		call(t, "GET", "sys/leases/count?type=irrevocable", nil).wantGet("data.lease_count", 2)
	})
}

func TestFact36_ARejectedRevokeIsTriedAgainAfterARestart(t *testing.T) {
	s := newService(t, refusing(500, "not now"))
	path := hooks(t, s, map[string]any{"revoke_backoff": "2s", "revoke_backoff_max": "2s"})
	id := issue(t, path+"/creds/ci", nil)

	call(t, "PUT", "sys/leases/revoke", map[string]any{"lease_id": id}).want(202)
	eventually(t, "a first revoke call", func() bool { return len(s.of("revoke", id)) > 0 })

	node := strconv.Itoa(leader(t))
	script(t, "kill", node)
	t.Cleanup(func() { waitAll(t) })
	t.Cleanup(func() { script(t, "start", node) })

	calls := func() []hook { return s.of("revoke", id) }
	before := len(calls())
	s.set(healthy)
	eventually(t, "another leader's call", func() bool { return len(calls()) > before })

	// The call comes from another leader, so its fencing index is higher. The service checks that the index never decreases.
	if c := calls(); c[len(c)-1].Fence <= c[0].Fence {
		t.Errorf("the fencing index went from %d to %d, want it higher", c[0].Fence, c[len(c)-1].Fence)
	}
	eventually(t, "the lease is gone", func() bool {
		r, err := request{node: other(node), method: "PUT", path: "/v1/sys/leases/lookup", body: map[string]any{"lease_id": id}}.do()
		return err == nil && r.status == 400 && strings.Contains(r.body, "invalid lease")
	})
}

// other returns the number of another node.
func other(node string) int {
	if node == "1" {
		return 2
	}
	return 1
}

// TestRemovePeer removes a dead follower from the cluster and lets it join again with an empty disk.
func TestRemovePeer(t *testing.T) {
	restoreAutopilot(t)
	call(t, "POST", "sys/storage/raft/autopilot/configuration", map[string]any{"server_stabilization_time": "1s"}).want(204)
	follower := leader(t)%3 + 1
	node := strconv.Itoa(follower)
	members := func() string {
		return fmt.Sprint(send(t, request{node: other(node), method: "GET", path: "/v1/sys/storage/raft/configuration"}).want(200).
			get("data.config.servers"))
	}

	script(t, "kill", node)
	send(t, request{node: other(node), method: "PUT", path: "/v1/sys/storage/raft/remove-peer",
		body: map[string]any{"server_id": "n" + node}}).want(204)
	got := members()
	if strings.Count(got, "node_id:") != 2 {
		t.Errorf("the members are %s, want two", got)
	}
	if strings.Contains(got, "node_id:n"+node) {
		t.Errorf("the members are %s, want n%s removed", got, node)
	}

	if err := os.RemoveAll(filepath.Join(cluster.Dir, "n"+node, "data")); err != nil {
		t.Fatal(err)
	}
	script(t, "start", node)
	eventually(t, "it is a voter again", func() bool { return strings.Count(members(), "voter:true") == 3 })
	waitAll(t)
}

// TestStepDown: the leader hands over its leadership, whichever node gets the request, and writes continue.
func TestStepDown(t *testing.T) {
	path := mount(t, "lease", nil)
	onEachNode(t, func(t *testing.T, node int) {
		before := leader(t)
		id := issue(t, path+"/a", map[string]any{"ttl": "1h"})
		send(t, request{node: node, method: "PUT", path: "/v1/sys/step-down", header: map[string]string{"X-Vault-Request": "true"}}).
			want(204)
		eventually(t, "a write is acknowledged", func() bool {
			r, err := request{node: node, method: "PUT", path: "/v1/sys/leases/renew", body: map[string]any{"lease_id": id}}.do()
			return err == nil && r.status == 200
		})
		if after := leader(t); after == before {
			t.Errorf("node %d still leads", after)
		}
	})
}
