//go:build integration

package conformance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
)

// callerOf returns HashiCorp's client for a node, with a token that may use a mount and that no quota exempts.
func callerOf(t testing.TB, node int, mount string) *api.Client {
	t.Helper()
	c := openVault(t, node).(*vaultClient).c
	c.SetToken(
		newToken(t,
			map[string]any{"policies": []string{policy(t, fmt.Sprintf(`path "%s/*" { capabilities = ["create", "update"] }`, mount))}}).
			text("auth.client_token"))
	return c
}

// operator returns HashiCorp's client with the root token.
func operator(t testing.TB, node int) *api.Logical {
	return openVault(t, node).(*vaultClient).c.Logical()
}

// leaseOnce asks for a lease without retries, and returns the error and the headers of the response.
func leaseOnce(t testing.TB, c *api.Client, path string) (refused *api.ResponseError, header http.Header) {
	t.Helper()
	c.SetCheckRetry(func(_ context.Context, resp *http.Response, err error) (bool, error) {
		if resp != nil {
			header = resp.Header
		}
		return false, err
	})
	_, err := c.Logical().Write(path, map[string]any{"ttl": "1h"})
	if err != nil && !errors.As(err, &refused) {
		t.Fatal(err)
	}
	return refused, header
}

// TestLeaseQuotaByAStockClient: HashiCorp's client writes, reads, lists and deletes a quota of leases, and sees why it gets no more
// than that allows, whichever nodes it uses.
func TestLeaseQuotaByAStockClient(t *testing.T) {
	path, name := mount(t, "lease", nil), unique("team")
	quota := "sys/quotas/lease-count/" + name
	if _, err := operator(t, 1).Write(quota, map[string]any{"path": path, "max_leases": 2}); err != nil {
		t.Fatal(err)
	}

	for node := 1; node <= 2; node++ {
		if _, err := callerOf(t, node, path).Logical().Write(path+"/a", map[string]any{"ttl": "1h"}); err != nil {
			t.Fatalf("lease %d of 2: %v", node, err)
		}
	}

	refused, header := leaseOnce(t, callerOf(t, 3, path), path+"/a")
	switch {
	case refused == nil:
		t.Error("the third lease is issued, want 429")
	case refused.StatusCode != 429:
		t.Errorf("the third lease: got %v, want 429", refused)
	case !strings.Contains(refused.Error(), fmt.Sprintf("request path %q: lease count quota exceeded", path+"/a")):
		t.Errorf("the third lease: got %v, want that the quota is exceeded at %s/a", refused, path)
	case !strings.Contains(refused.Error(), quota):
		t.Errorf("the third lease: got %v, want it to name %s", refused, quota)
	}
	if seconds, err := strconv.Atoi(header.Get("Retry-After")); err != nil || seconds < 1 {
		t.Errorf("the refusal says Retry-After: %q, want a second or more", header.Get("Retry-After"))
	}

	for node := 1; node <= 3; node++ {
		got, err := operator(t, node).Read(quota)
		if err != nil || fmt.Sprintln(got.Data["type"], got.Data["counter"], got.Data["max_leases"]) != "lease-count 2 2\n" {
			t.Errorf("node %d says %+v %v of the quota, want a lease-count with 2 of 2", node, got, err)
		}
		if list, err := operator(t, node).List("sys/quotas/lease-count"); err != nil ||
			!slices.Contains(list.Data["keys"].([]any), any(name)) {
			t.Errorf("node %d lists %+v %v, want %s in it", node, list, err, name)
		}
		if _, err := operator(t, node).Read("sys/quotas/usage"); err != nil {
			t.Error(err)
		}
	}

	if _, err := operator(t, 2).Delete(quota); err != nil {
		t.Error(err)
	}
	if got, err := operator(t, 3).Read(quota); got != nil || err != nil {
		t.Errorf("after its deletion the quota is %+v %v, want none", got, err)
	}
	if refused, _ := leaseOnce(t, callerOf(t, 3, path), path+"/a"); refused != nil {
		t.Errorf("without the quota: %v", refused)
	}
}

// TestRateByAStockClient: a rate of the cluster holds for all nodes together. HashiCorp's client sees what is left, waits as long as a
// refusal says, and then gets its lease.
func TestRateByAStockClient(t *testing.T) {
	const rate = 100
	path, rule := mount(t, "lease", nil), "sys/quotas/rate-limit/"+unique("burst")
	write := func(path string, fields map[string]any) {
		t.Helper()
		if _, err := operator(t, 1).Write(path, fields); err != nil {
			t.Fatal(err)
		}
	}

	write("sys/quotas/config", map[string]any{"enable_rate_limit_response_headers": true})
	t.Cleanup(func() { write("sys/quotas/config", map[string]any{"enable_rate_limit_response_headers": false}) })
	conf, err := operator(t, 2).Read("sys/quotas/config")
	switch {
	case err != nil:
		t.Errorf("read the settings: %v", err)
	case conf.Data["enable_rate_limit_response_headers"] != true:
		t.Errorf("the settings are %v, want the response headers enabled", conf.Data)
	case !slices.Contains(conf.Data["rate_limit_exempt_paths"].([]any), any("sys/health")):
		t.Errorf("the settings are %v, want sys/health still exempt", conf.Data)
	}

	write(rule, map[string]any{"path": path, "rate": rate, "interval": "1h", "group_by": "none", "cluster": true})
	t.Cleanup(func() {
		if _, err := operator(t, 1).Delete(rule); err != nil {
			t.Error(err)
		}
	})

	var allowed [3]int
	for node := 1; node <= 3; node++ {
		got, err := operator(t, node).Read(rule)
		if err != nil || fmt.Sprintln(got.Data["rate"], got.Data["interval"], got.Data["cluster"]) != "100 3600 true\n" {
			t.Fatalf("node %d says %+v %v of the rule, want 100 in 3600 s for the cluster", node, got, err)
		}

		c := callerOf(t, node, path)
		for ; ; allowed[node-1]++ {
			refused, header := leaseOnce(t, c, path+"/a")
			if header.Get("X-Ratelimit-Limit") != "100" {
				t.Fatalf("node %d answers with %v, want what is left of the rate", node, header)
			}
			if refused == nil {
				if node > 1 {
					// until the nodes have exchanged their counts; alone, this one would take 10 s to refuse
					time.Sleep(100 * time.Millisecond)
				}
				continue
			}

			seconds, err := strconv.Atoi(header.Get("Retry-After"))
			if refused.StatusCode != 429 {
				t.Errorf("node %d refuses with %v, want 429", node, refused)
			}
			if err != nil {
				t.Errorf("node %d refuses with %v: Retry-After: %v", node, header, err)
			} else if seconds < 3000 || seconds > 3600 {
				t.Errorf("node %d refuses with Retry-After: %d, want 3000 to 3600", node, seconds)
			}
			break
		}
	}

	if allowed[0] != rate {
		t.Errorf("the nodes allowed %d requests, want %d at the first", allowed, rate)
	}
	if allowed[1]+allowed[2] > rate/2 {
		t.Errorf("the nodes allowed %d requests, want as good as none after the first", allowed)
	}

	if list, err := operator(t, 1).List("sys/quotas/rate-limit"); err != nil || len(list.Data["keys"].([]any)) == 0 {
		t.Errorf("the list of rules is %+v %v, want at least one", list, err)
	}

	write(rule, map[string]any{"path": path, "rate": 1, "interval": "3s"})
	c, waits := callerOf(t, 1, path), 0
	c.SetCheckRetry(func(ctx context.Context, resp *http.Response, err error) (bool, error) {
		if resp != nil && resp.StatusCode == 429 {
			waits++
		}
		return api.DefaultRetryPolicy(ctx, resp, err)
	})
	for waits == 0 {
		if _, err := c.Logical().Write(path+"/a", map[string]any{"ttl": "1h"}); err != nil {
			t.Fatalf("a client that waits as it was told gets %v", err)
		}
	}
}

// TestAPausedJobStaysPaused: a paused revocation destroys nothing after the leader was killed, while its leases stay dead, and others are
// revoked. Then it goes on with the rate that it was given.
func TestAPausedJobStaysPaused(t *testing.T) {
	const leases = 30
	s := newService(t, healthy)
	path := hooks(t, s, nil)
	role(t, s, path, "other", nil)
	var ids []string
	for range leases {
		ids = append(ids, issue(t, path+"/creds/ci", nil))
	}
	call(t, "POST", "sys/leases/preview", map[string]any{"prefix": path + "/creds/ci"}).want(200).wantGet("data.leases", leases)
	call(t, "POST", "sys/leases/revoke-search", map[string]any{"prefix": path + "/creds/ci", "at_most": leases - 1}).want(409)
	// so that nothing is destroyed before the job is paused
	call(t, "POST", "sys/mounts/"+path+"/freeze", map[string]any{"reason": "a test"}).want(204)
	id := call(t, "PUT", "sys/leases/revoke-prefix/"+path+"/creds/ci", nil).want(202).header.Get("X-Leasehold-Job")
	lease := func(args ...string) string {
		t.Helper()
		out, errs, code := cluster.CLI(append([]string{"lease", "jobs"}, args...)...)
		if code != 0 {
			t.Fatalf("lease jobs %v: %d %s", args, code, errs)
		}
		return out
	}
	lease("-pause", "-rate=10", id)
	call(t, "POST", "sys/mounts/"+path+"/thaw", nil).want(204)

	killed := leader(t)
	script(t, "kill", strconv.Itoa(killed))
	leader(t)
	script(t, "start", strconv.Itoa(killed))
	waitAll(t)
	for range 20 { // the new leader is at work at the same target
		other := issue(t, path+"/creds/other", nil)
		call(t, "PUT", "sys/leases/revoke", map[string]any{"lease_id": other, "sync": true}).want(204)
	}
	if n := len(s.of("revoke", path+"/creds/ci/")); n != 0 {
		t.Errorf("%d credentials of a paused job were destroyed", n)
	}
	onEachNode(t, func(t *testing.T, node int) {
		send(t, request{node: node, method: "GET", path: "/v1/sys/leases/jobs/" + id}).want(200).wantGet("data.paused", true).
			wantGet("data.rate", 10).
			wantGet("data.left", leases)
		for _, lease := range ids {
			r := send(t, request{node: node, method: "PUT", path: "/v1/sys/leases/renew", body: map[string]any{"lease_id": lease}})
			if r.status != 400 {
				t.Errorf("a lease of a paused job was renewed: %d %s", r.status, r.body)
			}
		}
	})
	if list := lease(); !strings.Contains(list, "paused") {
		t.Errorf("the list of jobs does not show that one is paused:\n%s", list)
	}

	begin := time.Now()
	lease("-resume", id)
	eventually(t, "the resumed job finishes", func() bool {
		return call(t, "GET", "sys/leases/jobs/"+id, nil).want(200).text("data.state") == "finished"
	})
	took := time.Since(begin)
	if n := len(s.of("revoke", path+"/creds/ci/")); n != leases {
		t.Errorf("%d credentials were destroyed, want all %d", n, leases)
	}
	if took < leases/10*time.Second/2 {
		t.Errorf("the job took %v for %d credentials, want ten a second", took, leases)
	}
}
