//go:build system

package packaging

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/test/harness"
)

// traffic is a number of clients that issue leases through a balancer and record the acknowledged ones.
type traffic struct {
	stop chan struct{}
	done sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	ids    []string
	failed []error
}

// begin starts n of Vault's own clients with their default retries.
func begin(c *cluster, b balancer, n int) *traffic {
	tr := &traffic{stop: make(chan struct{})}
	for range n {
		client := c.client(b.url, b.ca)
		tr.done.Go(func() {
			for {
				select {
				case <-tr.stop:
					return
				case <-time.After(10 * time.Millisecond): // otherwise the clients alone would keep the processors busy
					tr.issue(client)
				}
			}
		})
	}
	return tr
}

func (tr *traffic) issue(client *vault.Client) {
	secret, err := client.Logical().Write("slots/through", map[string]any{"ttl": "1h"})
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if err != nil {
		tr.failed = append(tr.failed, err)
		return
	}
	tr.ids = append(tr.ids, secret.LeaseID)
}

func (tr *traffic) count() int {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return len(tr.ids)
}

// awaitProgress waits until more new calls have been acknowledged than can have been in progress.
func (tr *traffic) awaitProgress(t *testing.T, when string) {
	t.Helper()
	before := tr.count()
	harness.Eventually(t, "calls acknowledged "+when, func() bool { return tr.count() >= before+50 })
}

// end stops the clients and checks that no call failed and that every acknowledged lease exists.
func (tr *traffic) end(t *testing.T, client *vault.Client) {
	t.Helper()
	close(tr.stop)
	tr.done.Wait()
	for _, err := range tr.failed {
		t.Errorf("a call failed: %v", err)
	}
	for _, id := range tr.ids {
		if _, err := client.Sys().Lookup(id); err != nil {
			t.Errorf("%s was acknowledged: %v", id, err)
		}
	}
	t.Logf("%d leases acknowledged", len(tr.ids))
}

// TestBalancers runs Vault's own client through each example as it is shipped. Meanwhile a follower is killed and comes back, and
// then the leader is killed. No call fails, and no acknowledged lease is lost.
func TestBalancers(t *testing.T) {
	t.Parallel()                              // most of its time is waiting
	c := startCluster(t, harness.Steady()...) // so that the only elections are those that the test causes

	for _, kind := range []struct {
		name  string
		start func() balancer
	}{
		{"haproxy", func() balancer { return haproxy(t, c) }},
		{"haproxy, writes to the leader", func() balancer { return haproxy(t, c, "#use_backend leader", "use_backend leader") }},
		{"nginx", func() balancer { return nginx(t, c) }},
		{"caddy", func() balancer { return caddy(t, c) }},
	} {
		t.Run(kind.name, func(t *testing.T) {
			b := kind.start()
			through := c.client(b.url, b.ca)
			harness.Eventually(t, "answer", func() bool { _, err := through.Sys().Health(); return err == nil })

			listThrough(t, b, through)
			leaveThrough(t, b, through)
			strike(t, c, b)
		})
	}
}

// strike kills a follower and then the leader while clients make calls.
func strike(t *testing.T, c *cluster, b balancer) {
	tr := begin(c, b, 3)
	tr.awaitProgress(t, "before anything happened")

	for _, who := range []string{"follower", "leader"} {
		leader := c.leader()
		victim := leader
		if who == "follower" {
			victim = (leader + 1) % 3
		}

		c.kill(victim)
		tr.awaitProgress(t, "after the "+who+" was killed")
		if b.admin != "" {
			b.awaitStatus(t, "nodes", victim, "DOWN", -1)
			b.awaitStatus(t, "leader", c.leader(), "UP", 1)
		}

		c.start(victim)
		tr.awaitProgress(t, "after the "+who+" came back")
		if b.admin != "" {
			b.awaitStatus(t, "nodes", victim, "UP", 3)
		}
		harness.Eventually(t, "answer of the node that came back", func() bool {
			_, err := c.client("https://"+c.nodes[victim].addr, c.ca()).Auth().Token().LookupSelf()
			return err == nil
		})
	}

	tr.end(t, c.client(b.url, b.ca))
}

// awaitStatus waits until HAProxy reports the given state for a node and exactly up nodes as UP. A negative up is ignored.
func (b balancer) awaitStatus(t *testing.T, backend string, place int, state string, up int) {
	t.Helper()
	name := nodeID(place)
	var found map[string]string
	holds := func() bool {
		found = b.stat(t, backend, "status")
		ups := 0
		for _, s := range found {
			if s == "UP" {
				ups++
			}
		}
		return found[name] == state && (up < 0 || ups == up)
	}
	harness.Eventually(t, fmt.Sprintf("%s of %s %s", name, backend, state), holds)
}

// listThrough checks that the LIST method and a lease ID with encoded slashes reach the nodes unchanged.
func listThrough(t *testing.T, b balancer, client *vault.Client) {
	t.Helper()
	secret, err := client.Logical().Write("slots/listed", map[string]any{"ttl": "1h"})
	if err != nil {
		t.Fatal(err)
	}

	for _, r := range []struct{ method, path string }{
		{"LIST", "/v1/sys/leases/lookup/slots/listed"},
		{"PUT", "/v1/sys/leases/renew/" + strings.ReplaceAll(secret.LeaseID, "/", "%2F")},
	} {
		req, err := http.NewRequest(r.method, b.url+r.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("X-Vault-Token", rootToken)

		resp, err := client.CloneConfig().HttpClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			t.Errorf("%s %s: read the body: %v", r.method, r.path, err)
		}
		if resp.StatusCode != http.StatusOK {
			t.Errorf("%s %s: got %d %s, want 200", r.method, r.path, resp.StatusCode, body)
		}
	}
}
