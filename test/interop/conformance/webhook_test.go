//go:build integration

package conformance

import (
	"strings"
	"testing"
)

// TestWebhookFromEndToEnd follows a lease whose service fails. It is issued and renewed, and its destruction fails until it is
// irrevocable. It is then counted and listed, a manual retry fails, and a retry succeeds when the service works again.
func TestWebhookFromEndToEnd(t *testing.T) {
	s := newService(t, healthy)
	path := hooks(t, s, map[string]any{"revoke_attempts": 1})

	made := call(t, "POST", path+"/creds/ci", map[string]any{"ttl": "30m", "params": map[string]any{"for": "tests"}}).want(200)
	id := made.text("lease_id")
	c := s.of("issue", id)[0]
	made.wantGet("lease_duration", 1800).wantGet("renewable", true).wantGet("data.login", c.ExternalName).wantGet("mount_type", "webhook")
	if c.Role != "ci" {
		t.Errorf("the issue call has the role %q, want ci", c.Role)
	}
	if c.TTL != 1800 {
		t.Errorf("the issue call has the ttl %v, want 1800", c.TTL)
	}
	if c.Params["scope"] != "read" {
		t.Errorf("the issue call has the params %v, want the role's scope read", c.Params)
	}
	if c.Params["for"] != "tests" {
		t.Errorf("the issue call has the params %v, want the request's for=tests", c.Params)
	}
	if c.Internal != nil {
		t.Errorf("the issue call has the internal data %v, want none", c.Internal)
	}
	if c.key == "" {
		t.Error("the issue call has no idempotency key")
	}
	if !strings.HasPrefix(c.ExternalName, "lh-") {
		t.Errorf("the issue call has the external name %q, want lh-…", c.ExternalName)
	}

	lookup(t, id).want(200).wantGet("data.status", "active")
	renew(t, id, "10m").want(200).wantGet("lease_duration", 600)

	s.set(refusing(500, "the database is away"))
	call(t, "PUT", "sys/leases/revoke", map[string]any{"lease_id": id}).want(202)
	eventually(t, "irrevocable after the one attempt it has", func() bool {
		return lookup(t, id).want(200).get("data.status") == "irrevocable"
	})

	accessor := accessorOf(t, path)
	onEachNode(t, func(t *testing.T, node int) {
		send(t, request{node: node, method: "GET", path: "/v1/sys/leases/count?type=IRREVOCABLE"}).want(200).
			wantGet("data.lease_count", 1).wantGet("data.counts."+accessor, 1)
		list := irrevocables(send(t, request{node: node, method: "GET", path: "/v1/sys/leases?type=irrevocable"}).want(200))
		switch {
		case len(list) != 1:
			t.Errorf("listed %v, want only %s", list, id)
		case list[0].id != id:
			t.Errorf("listed %s, want %s", list[0].id, id)
		case list[0].mount != accessor:
			t.Errorf("listed with the mount %s, want %s", list[0].mount, accessor)
		case len(list[0].text) > 240:
			t.Errorf("listed with an error of %d bytes, want at most 240: %s", len(list[0].text), list[0].text)
		case !strings.Contains(list[0].text, "500"):
			t.Errorf("listed with the error %q, want the status 500 in it", list[0].text)
		}
	})
	if text := lookup(t, id).want(200).text("data.revoke_error"); !strings.Contains(text, "500") {
		t.Errorf("revoke_error is %q, want the status in it", text)
	}
	calls := len(s.of("revoke", id))
	call(t, "PUT", "sys/leases/revoke", map[string]any{"lease_id": id, "sync": true}).wantErrorWith(400, "failed to revoke entry")
	if n := len(s.of("revoke", id)); n != calls+1 {
		t.Errorf("a sync revoke made %d calls, want 1", n-calls)
	}

	s.set(healthy)
	call(t, "PUT", "sys/leases/revoke", map[string]any{"lease_id": id, "sync": true}).want(204)
	lookup(t, id).wantError(400, "invalid lease")
	call(t, "GET", "sys/leases/count?type=irrevocable", nil).want(200).wantGet("data.lease_count", 0)

	attempts := s.of("revoke", id)
	for i, c := range attempts {
		if c.Attempt != i+1 {
			t.Errorf("revoke call %d says that it is attempt %d", i+1, c.Attempt)
		}
		if c.key != attempts[0].key {
			t.Errorf("revoke call %d has the key %s, want the first call's %s", i+1, c.key, attempts[0].key)
		}
		if i > 0 && c.Fence <= attempts[i-1].Fence {
			t.Errorf("revoke call %d has the fencing index %d, want more than %d", i+1, c.Fence, attempts[i-1].Fence)
		}
	}
}

// TestWebhookRetriesWithGrowingPauses: temporary failures are retried automatically.
func TestWebhookRetriesWithGrowingPauses(t *testing.T) {
	t.Parallel()
	failures := 3
	s := newService(t, nil)
	s.set(func(c hook) (int, string) {
		if c.Action == "revoke" && c.Attempt <= failures {
			return 503, ""
		}
		return healthy(c)
	})
	path := hooks(t, s, map[string]any{"revoke_backoff": "1s", "revoke_backoff_max": "1s"})
	id := expiring(t, path+"/creds/ci")
	eventually(t, "the lease is gone", func() bool { return gone(t, id) })
	if n := len(s.of("revoke", id)); n != failures+1 {
		t.Errorf("%d revoke calls, want %d", n, failures+1)
	}
}

// TestWebhookForce: an operator can drop a lease that cannot be revoked.
func TestWebhookForce(t *testing.T) {
	s := newService(t, refusing(500, ""))
	path := hooks(t, s, nil)
	id := issue(t, path+"/creds/ci", nil)
	call(t, "PUT", "sys/leases/revoke", map[string]any{"lease_id": id}).want(202)
	call(t, "PUT", "sys/leases/revoke-force/"+path, nil).want(204)
	lookup(t, id).wantError(400, "invalid lease")
}

// TestWebhookAFailedIssueIsCleanedUp: after a failed issue, whatever the service may have created is destroyed.
func TestWebhookAFailedIssueIsCleanedUp(t *testing.T) {
	s := newService(t, nil)
	s.set(func(c hook) (int, string) {
		if c.Action == "issue" {
			return 500, "made, perhaps"
		}
		return 404, ""
	})
	path := hooks(t, s, nil)
	if r := call(t, "POST", path+"/creds/ci", nil).want(502); strings.Contains(r.body, "made, perhaps") {
		t.Errorf("the caller sees the service's words: %s", r.body)
	}
	eventually(t, "a revoke call", func() bool { return len(s.of("revoke", path+"/")) == 1 })
	if a, b := s.of("issue", path+"/")[0], s.of("revoke", path+"/")[0]; a.ExternalName != b.ExternalName {
		t.Errorf("revoked %s, want %s", b.ExternalName, a.ExternalName)
	}
	eventually(t, "no lease is left", func() bool { return call(t, "LIST", "sys/leases/lookup/"+path, nil).status == 404 })
}
