//go:build faults

package memory

import (
	"flag"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

var limit = flag.Int("limit", 128, "memory of each node, in MiB")

const (
	refusal   = "is low on memory"
	snapshots = "vault_raft_snapshot_takeSnapshot_count"
)

// filling is one way to make the state grow.
type filling struct {
	name    string
	clients int
	size    int // fewer bytes than one item takes, which bounds the run if nothing is refused
	request func(n int) (path, body string)
	counts  string // occurs in a response once for each item that was stored
	free    func(c *cluster)
}

func batchOf(items int) func(int) (string, string) {
	body := `{"items":[` + strings.Repeat(`{"operation":"issue","path":"slots/fill"},`,
		items-1) + `{"operation":"issue","path":"slots/fill"}]}`
	return func(int) (string, string) { return "sys/leases/batch", body }
}

func valuesOf(bytes int) func(int) (string, string) {
	body := `{"data":{"v":"` + strings.Repeat("x", bytes) + `"}}`
	return func(n int) (string, string) { return fmt.Sprintf("kv/data/%d", n), body }
}

func revoke(prefix string) func(*cluster) {
	return func(c *cluster) { c.must(0, "PUT", "sys/leases/revoke-prefix/"+prefix, `{"sync":false}`) }
}

func dropValues(c *cluster) {
	c.must(0, "DELETE", "sys/mounts/kv", "")
	c.must(0, "POST", "sys/mounts/kv", `{"type":"kv-v2"}`)
}

func newToken(int) (string, string) {
	return "auth/token/create", `{"ttl":"1h","policies":["default"]}`
}

var (
	leases       = filling{"leases", 4, 200, batchOf(1000), `"lease_id":"slots/`, revoke("slots/fill")}
	tokens       = filling{"tokens", 32, 300, newToken, `"client_token"`, revoke("auth/token/create")}
	smallValues  = filling{"values of 1 KiB", 32, 1 << 10, valuesOf(1 << 10), `"created_time"`, dropValues}
	largeValues  = filling{"values of 200 KiB", 24, 200 << 10, valuesOf(200 << 10), `"created_time"`, dropValues}
	largeBatches = filling{"leases in the largest batches", 8, 200, batchOf(10_000), leases.counts, leases.free}
)

// fill writes through some nodes until every client has been refused, and returns how many items were stored and a refusal.
func (c *cluster) fill(f filling, through ...int) (stored int, refused string) {
	c.t.Helper()
	var requests, items, failures atomic.Int64
	var last atomic.Value
	var clients sync.WaitGroup
	for i := range f.clients {
		clients.Go(func() {
			for items.Load() < int64(*limit<<20/f.size) && failures.Load() < 1000 {
				path, body := f.request(int(requests.Add(1)))
				status, text := c.send(through[i%len(through)], rootToken, "POST", path, body)
				items.Add(int64(strings.Count(text, f.counts)))
				if at := strings.Index(text, refusal); at >= 0 {
					last.Store(text[max(at-20, 0):min(at+150, len(text))])
					return
				}
				if status != http.StatusOK {
					failures.Add(1)
				}
			}
		})
	}
	clients.Wait()

	c.checkAlive()
	if refused, _ = last.Load().(string); refused == "" {
		c.t.Fatalf("%s: no refusal after %d items and %d failed requests", f.name, items.Load(), failures.Load())
	}
	return int(items.Load()), refused
}

// fillUp fills until the refusal lasts. The first ones come early, since requests in flight take memory too.
func (c *cluster) fillUp(f filling, through ...int) (stored int) {
	c.t.Helper()
	for quiet := 0; quiet < 15; {
		c.await("the cluster to stay full", func() (bool, string) {
			if status, text := c.send(through[0], rootToken, "POST", "slots/probe", `{"ttl":"1s"}`); strings.Contains(text, refusal) {
				quiet++
				if status != http.StatusServiceUnavailable {
					c.t.Fatalf("got %d %s, want 503", status, text)
				}
				return quiet >= 15, text
			}
			more, _ := c.fill(f, through...)
			stored, quiet, f.clients = stored+more, 0, max(f.clients/2, 1)
			return true, ""
		})
	}
	return stored
}

// prepare enables the engines, and returns the body of a request for a lease that must stay.
func (c *cluster) prepare() (kept string) {
	c.must(0, "POST", "sys/mounts/slots", `{"type":"lease"}`)
	c.must(0, "POST", "sys/mounts/kv", `{"type":"kv-v2"}`)
	c.must(0, "POST", "sys/auth/userpass", `{"type":"userpass"}`)
	c.must(0, "PUT", "sys/policies/acl/operator", `{"policy":"path \"sys/leases/revoke-prefix/*\" {capabilities=[\"update\",\"sudo\"]}"}`)
	c.must(0, "POST", "auth/userpass/users/operator", `{"password":"a long password","token_policies":"operator"}`)
	_, id, _ := strings.Cut(c.must(0, "POST", "slots/kept", `{"ttl":"1h"}`), `"lease_id":"`)
	id, _, _ = strings.Cut(id, `"`)
	return fmt.Sprintf(`{"lease_id":%q}`, id)
}

// checkServes checks what must go on in a full cluster.
func (c *cluster) checkServes(kept string) {
	c.t.Helper()
	for node := range c.urls {
		c.must(node, "PUT", "sys/leases/renew", kept)
		c.must(node, "PUT", "sys/leases/lookup", kept)
	}
	c.must(0, "POST", "auth/userpass/login/operator", `{"password":"a long password"}`)
	c.must(0, "GET", "sys/storage/raft/snapshot", "")
	c.checkAlive()
}

// awaitRoom waits until all that a revocation has ended is gone, and new leases are taken.
func (c *cluster) awaitRoom() {
	c.t.Helper()
	c.await("the revocation to end", func() (bool, string) {
		count := c.metric(0, "vault_expire_num_leases")
		return count < 100, fmt.Sprint(count, " leases")
	})
	c.must(0, "POST", "slots/again", `{"ttl":"1s"}`)
}

// TestFullClusterSurvives fills the same nodes in several ways, restarts all of them while they are full, and makes room again.
func TestFullClusterSurvives(t *testing.T) {
	c := start(t, *limit, *limit, *limit)
	kept := c.prepare()
	for _, f := range []filling{leases, tokens, smallValues, largeValues, largeBatches} {
		t.Logf("%s: %d", f.name, c.fillUp(f, 0, 1, 2))
		c.checkServes(kept)
		docker(t, append([]string{"restart", "-t", "30"}, c.names...)...)
		c.awaitAll()
		c.checkServes(kept)
		f.free(c)
		c.awaitRoom()
	}
	if logs := docker(t, "logs", c.names[0]); !strings.Contains(logs, "this node is low on memory") {
		t.Errorf("got no warning in the log:\n%s", logs)
	}
}

// TestSmallestVoterDecides gives one voter less memory than the others. It is also down while its large state is replaced by
// another, so that it gets a snapshot for which it has no room beside its own state.
func TestSmallestVoterDecides(t *testing.T) {
	c := start(t, 8**limit, 8**limit, *limit)
	kept := c.prepare()
	c.await("a large node to lead", func() (bool, string) {
		status, text := c.send(2, "", "GET", "sys/health", "")
		if status == http.StatusOK {
			c.send(2, rootToken, "PUT", "sys/step-down", "")
		}
		return status == http.StatusTooManyRequests, text
	})

	if _, refused := c.fill(largeBatches, 0, 1); !strings.Contains(refused, `\"n3\"`) {
		t.Errorf("got %s, want n3 named", refused)
	}
	c.fillUp(leases, 0, 1)
	c.must(2, "PUT", "sys/leases/lookup", kept)

	docker(t, "stop", "-t", "30", c.names[2])
	leases.free(c)
	c.awaitRoom()
	c.fillUp(smallValues, 0, 1)

	for node := range 2 {
		before := c.metric(node, snapshots)
		c.await("the log to be cut", func() (bool, string) {
			for range 50 {
				c.must(0, "PUT", "sys/leases/renew", kept)
			}
			return c.metric(node, snapshots) > before, "no snapshot"
		})
	}

	docker(t, "start", c.names[2])
	c.awaitAll()
	c.checkServes(kept)
	if c.metric(2, "vault_raft_rpc_installSnapshot_count") == 0 {
		t.Error("n3 got no snapshot")
	}
}

// TestCapacity measures what empty nodes hold.
func TestCapacity(t *testing.T) {
	for _, f := range []filling{leases, tokens, smallValues} {
		t.Run(f.name, func(t *testing.T) {
			c := start(t, *limit, *limit, *limit)
			c.prepare()
			t.Logf("%d MiB hold %d %s", *limit, c.fillUp(f, 0, 1, 2), f.name)
		})
	}
}
