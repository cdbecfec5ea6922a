package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// measured returns a rig whose server has the metrics of its lessor, without authentication if open is true.
func measured(t *testing.T, open bool) *rig {
	r := newRig(t)
	reg := telemetry.New("")
	counted := core.New(core.Config{State: r.State, Proposer: r.Proposer, Now: r.Clock.Now, Wall: r.Clock.Wall,
		Backends: r.Backends, SealKey: r.SealKey, Metrics: reg, Calls: r.Calls})
	r.server = newServer(r.node, func(cfg *httpapi.Config) {
		cfg.Core = counted
		cfg.Metrics = reg
		cfg.OpenMetrics = open
	})
	r.Enable("locks/", "lease", lease.MountConfig{})
	return r
}

// wantLines checks that a text contains these complete lines.
func wantLines(t *testing.T, text string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !strings.Contains("\n"+text, "\n"+line+"\n") {
			t.Errorf("no line %q in:\n%s", line, text)
		}
	}
}

func TestMetricsNeedATokenThatMayReadThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := measured(t, false)
		want(t, "without a token", r.call("GET", "sys/metrics", "", ""), 403)
		want(t, "with the default policy", r.call("GET", "sys/metrics",
			r.NewToken(r.Root(), tokens.Request{Policies: []string{"default"}, TTL: time.Hour}).Bearer, ""), 403)
		want(t, "with read",
			r.call("GET", "sys/metrics", r.policyToken("scrape", `path "sys/metrics" { capabilities = ["read"] }`), ""), 200)
		want(t, "with a method that it has not", r.root("POST", "sys/metrics", "{}"), 405)
		a := r.root("GET", "sys/metrics?format=xml", "")
		if a.status != 400 {
			t.Errorf("an unknown format: got %d %s, want 400", a.status, a.text)
		} else if !strings.Contains(a.text, `metric response format \"xml\" unknown`) {
			t.Errorf("an unknown format: got %s, want the format named as unknown", a.text)
		}
	})
}

func TestMetricsForEverybody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := measured(t, true)
		a := r.call("GET", "sys/metrics?format=prometheus", "", "")
		want(t, "without a token", a, 200)
		if got := a.header.Get("Content-Type"); !strings.HasPrefix(got, "text/plain; version=0.0.4") {
			t.Errorf("content type: got %q", got)
		}
		want(t, "with a wrong one", r.call("GET", "sys/metrics", "nobody", ""), 200)
		want(t, "another path", r.call("GET", "sys/mounts", "", ""), 403)
		as := func(accept string) string {
			return r.call("GET", "sys/metrics", "", "", header("Accept", accept)).header.Get("Content-Type")
		}
		if got := as("application/openmetrics-text;version=1.0.0,*/*;q=0.1"); !strings.HasPrefix(got, "application/openmetrics-text") {
			t.Errorf("to a Prometheus server: got %q", got)
		}
		if got := as("application/json"); got != "application/json" {
			t.Errorf("to who wants JSON: got %q", got)
		}
	})
}

func TestMetricsFollowTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := measured(t, true)
		text := func() string { return r.call("GET", "sys/metrics?format=prometheus", "", "").text }

		wantLines(t, text(), `leasehold_leases{mount="locks/",status="active"} 0`,
			`leasehold_leases{mount="locks/",status="irrevocable"} 0`,
			"vault_expire_num_irrevocable_leases 0", `leasehold_jobs{state="revoking"} 0`, `leasehold_mount_frozen{mount="locks/"} 0`,
			"leasehold_restore_held 0", "vault_expire_register_count 0", "leasehold_forwarded_total 0")

		before := gaugeOf(t, r, "vault.expire.num_leases", nil)
		for i := range 3 {
			r.issue(fmt.Sprintf("locks/build/%d", i), "root", `{"ttl":"1h"}`)
		}
		wantLines(t, text(), `leasehold_leases{mount="locks/",status="active"} 3`, "vault_expire_register_count 3",
			`leasehold_http_request_duration_seconds_count{code="200",method="POST",route="lease/*"} 3`)
		if got := gaugeOf(t, r, "vault.expire.num_leases", nil); got != before+3 {
			t.Errorf("leases in JSON: got %v, want %v", got, before+3)
		}
		if got := gaugeOf(t, r, "leasehold_leases", map[string]string{"mount": "locks/", "status": "active"}); got != 3 {
			t.Errorf("leases of the mount in JSON: got %v, want 3", got)
		}

		want(t, "revoke", r.root("PUT", "sys/leases/revoke-prefix/locks", ""), 202)
		wantLines(t, text(), "vault_expire_revoke_prefix_count 1")
	})
}

// gaugeOf returns a gauge from the JSON format.
func gaugeOf(t *testing.T, r *rig, name string, labels map[string]string) float64 {
	t.Helper()
	a := r.call("GET", "sys/metrics", "", "")
	var shown telemetry.Display
	if err := json.Unmarshal([]byte(a.text), &shown); err != nil {
		t.Fatalf("%v in %s", err, a.text)
	}
	if _, err := time.Parse("2006-01-02 15:04:05 -0700 MST", shown.Timestamp); err != nil {
		t.Errorf("time: %v", err)
	}

next:
	for _, g := range shown.Gauges {
		for k, v := range labels {
			if g.Labels[k] != v {
				continue next
			}
		}
		if g.Name == name {
			return g.Value
		}
	}

	t.Fatalf("no gauge %s%v in %s", name, labels, a.text)
	return 0
}

// TestMetricsAreOfTheNodeThatIsAsked checks that each node returns its own metrics, and that both nodes count a forwarded
// request, each in its own way.
func TestMetricsAreOfTheNodeThatIsAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		text := func(h http.Handler) string {
			a := ask(t, h, "GET", "sys/metrics?format=prometheus", "root", "")
			want(t, "metrics", a, 200)
			return a.text
		}
		want(t, "issue", p.via("POST", "locks/build/1", "root", `{"ttl":"1h"}`), 200)
		wantLines(t, text(p.second.Handler()), "leasehold_forwarded_total 1", "vault_core_handle_request_count 0",
			`leasehold_http_request_duration_seconds_count{code="200",method="POST",route="lease/*"} 1`)
		leader := text(p.server.Handler())
		wantLines(t, leader, "leasehold_forwarded_total 0", "vault_core_handle_request_count 1")
		if strings.Contains(leader, `route="lease/*"`) {
			t.Error("the leader counts another node's client as its own")
		}
	})
}

// TestT12_MetricsNameNobody checks that no label contains a value that clients can choose freely or that is confidential.
func TestT12_MetricsNameNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := measured(t, true)
		secret := r.NewToken(r.Root(), tokens.Request{Policies: []string{"canarypolicy"}, DisplayName: "canaryname", TTL: time.Hour})
		id := r.issue("locks/canarypath", "root", `{"ttl":"1h","data":{"k":"canarydata"},"labels":{"l":"canarylabel"}}`)
		r.call("GET", "locks/canarypath", secret.Bearer, "")
		r.call("CANARYVERB", "canarynowhere/x?canaryquery=1", "canarytoken", "")
		r.call("GET", "canarynowhere/x", "canarytoken", "")
		r.root("PUT", "sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q}`, id))
		for _, form := range []string{"sys/metrics", "sys/metrics?format=prometheus"} {
			text := r.call("GET", form, "", "").text
			for _, canary := range []string{"canary", "CANARY", secret.Bearer, secret.Token.Accessor, id} {
				if strings.Contains(text, canary) {
					t.Errorf("%s holds %q", form, canary)
				}
			}
		}
	})
}

// TestMetricsOfManyMounts checks that the number of series is limited even with many mounts, and that the total is still
// correct.
func TestMetricsOfManyMounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := measured(t, true)
		for i := range 300 {
			r.Enable(fmt.Sprintf("m%03d/", i), "lease", lease.MountConfig{})
		}
		r.issue("m299/x", "root", `{"ttl":"1h"}`)

		for range 2 {
			text := r.call("GET", "sys/metrics?format=prometheus", "", "").text
			if n := strings.Count(text, "\nleasehold_mount_frozen{"); n > 201 {
				t.Errorf("%d series of one family", n)
			}

			// The random UUIDs decide which mounts have their own series, so the root token's mount may be counted under the
			// others.
			shown, all := 0.0, -1.0
			for line := range strings.Lines(text) {
				var v float64
				fmt.Sscan(line[strings.LastIndexByte(line, ' ')+1:], &v)
				if strings.HasPrefix(line, "leasehold_leases{mount=") {
					shown += v
				} else if strings.HasPrefix(line, "vault_expire_num_leases ") {
					all = v
				}
			}
			if shown != all {
				t.Errorf("leases of all mounts: got %v, want %v", shown, all)
			}
			if all < 1 {
				t.Errorf("vault_expire_num_leases = %v, want 1 or more", all)
			}
		}
	})
}

func TestDeletedMountsAndQuotasFreeTheirLabels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := measured(t, true)
		r.Lead()
		token := r.policyToken("lease", `path "m*" { capabilities = ["create", "update"] }`)

		for round := range 3 {
			for i := range 80 {
				name := fmt.Sprintf("m%d-%d", round, i)
				r.Enable(name+"/", "lease", lease.MountConfig{})
				r.root("POST", "sys/quotas/lease-count/"+name, `{"max_leases":1,"path":"`+name+`/"}`)
				r.root("POST", "sys/quotas/rate-limit/"+name, `{"rate":2,"path":"`+name+`/"}`)
				for range 3 { // one is granted, and each quota refuses one
					r.call("POST", name+"/a", token, `{"ttl":"1h"}`)
				}
			}

			last := fmt.Sprintf("m%d-79", round)
			text := r.call("GET", "sys/metrics?format=prometheus", "", "").text
			wantLines(t, text, `vault_quota_rate_limit_violation{name="`+last+`"} 1`,
				`vault_quota_lease_count_violation{name="`+last+`"} 1`)
			if strings.Contains(text, `"`+telemetry.Other) {
				t.Fatalf("round %d: there are series of %s", round, telemetry.Other)
			}
			if strings.Contains(text, fmt.Sprintf(`"m%d-`, round-1)) {
				t.Fatalf("round %d: there are series of the round before", round)
			}

			for i := range 80 {
				for _, kind := range []string{"quotas/rate-limit", "quotas/lease-count", "mounts"} {
					want(t, kind, r.root("DELETE", fmt.Sprintf("sys/%s/m%d-%d", kind, round, i), ""), 204)
				}
			}
		}
	})
}
