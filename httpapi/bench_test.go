package httpapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// The benchmarks measure a request from the handler on, without a connection: parsing, routing, authentication, access
// control, the handler and the response.

// discard is a ResponseWriter that discards the body.
type discard struct{ header http.Header }

func (d discard) Header() http.Header         { return d.header }
func (d discard) Write(b []byte) (int, error) { return len(b), nil }
func (d discard) WriteHeader(int)             {}

func benchmark(b *testing.B, path, body string, asRoot bool) {
	benchmarkUnder(b, newRig(b), path, body, asRoot, "")
}

// benchmarkUnder is benchmark on a rig of the caller's, and for a token whose rule for the path has additional restrictions.
func benchmarkUnder(b *testing.B, r *rig, path, body string, asRoot bool, more string) {
	r.Enable("locks/", "lease", lease.MountConfig{})
	token := "root"
	if !asRoot {
		if err := r.Policies.Put(b.Context(), "", "issue", `path "locks/*" { capabilities = ["update"] `+more+` }`); err != nil {
			b.Fatal(err)
		}
		token = r.NewToken(r.Root(), tokens.Request{Policies: []string{"issue", "default"}, TTL: time.Hour}).Bearer
	}
	body = strings.ReplaceAll(body, "$id", r.issue("locks/build/42", token, `{"ttl":"1h"}`))
	h := r.server.Handler()
	b.ReportAllocs()
	for b.Loop() {
		req := httptest.NewRequest("PUT", "/v1/"+path, strings.NewReader(body))
		req.Header.Set("X-Vault-Token", token)
		h.ServeHTTP(discard{http.Header{}}, req)
	}
}

func BenchmarkLookup(b *testing.B)    { benchmark(b, "sys/leases/lookup", `{"lease_id":"$id"}`, true) }
func BenchmarkLookupOwn(b *testing.B) { benchmark(b, "sys/leases/lookup", `{"lease_id":"$id"}`, false) }
func BenchmarkRenew(b *testing.B) {
	benchmark(b, "sys/leases/renew", `{"lease_id":"$id","increment":3600}`, true)
}
func BenchmarkIssue(b *testing.B) { benchmark(b, "locks/build/42", `{"ttl":"1h"}`, false) }

// BenchmarkIssueWithRestrictedParameters is BenchmarkIssue with a rule that restricts parameters.
func BenchmarkIssueWithRestrictedParameters(b *testing.B) {
	benchmarkUnder(b, newRig(b), "locks/build/42", `{"ttl":"1h","renewable":false}`,
		false, `denied_parameters = { "ttl" = ["720h", "30d"], "labels" = [] }`)
}

// BenchmarkLookupOfAThousandPolicies is BenchmarkLookupOwn in a cluster with 1,000 policies of 100 rules, with tokens that
// have 10 and all of them. BenchmarkAuthorize measures access control alone.
func BenchmarkLookupOfAThousandPolicies(b *testing.B) {
	r := newRig(b)
	r.Enable("locks/", "lease", lease.MountConfig{})

	names := make([]string, 1000)
	for i := range names {
		names[i] = fmt.Sprintf("team-%03d", i)
		text := []byte("path \"locks/*\" { capabilities = [\"update\"] }\n")
		for j := range 99 {
			text = fmt.Appendf(text, "path \"kv-%d/+/app-%d/*\" { capabilities = [\"read\", \"list\"] }\n", i, j)
		}
		if err := r.Policies.Put(b.Context(), "", names[i], string(text)); err != nil {
			b.Fatal(err)
		}
	}

	h := r.server.Handler()
	for _, n := range []int{10, 1000} {
		token := r.NewToken(r.Root(), tokens.Request{Policies: names[:n], TTL: time.Hour}).Bearer
		body := `{"lease_id":"` + r.issue("locks/build/42", token, `{"ttl":"1h"}`) + `"}`

		b.Run(fmt.Sprint(n), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				req := httptest.NewRequest("PUT", "/v1/sys/leases/lookup", strings.NewReader(body))
				req.Header.Set("X-Vault-Token", token)
				h.ServeHTTP(discard{http.Header{}}, req)
			}
		})
	}
}

// BenchmarkNothing measures the overhead of the other benchmarks.
func BenchmarkNothing(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		req := httptest.NewRequest("PUT", "/v1/sys/leases/lookup", strings.NewReader(`{"lease_id":"x"}`))
		req.Header.Set("X-Vault-Token", "root")
		http.NotFound(discard{http.Header{}}, req)
	}
}

// BenchmarkBatch measures batches of 1,000 items.
func BenchmarkBatch(b *testing.B) {
	for name, item := range map[string]string{
		"issue": `{"operation":"issue","path":"locks/build/42","ttl":"1h"}`, "renew": `{"operation":"renew","lease_id":"$id"}`,
		"lookup": `{"operation":"lookup","lease_id":"$id"}`,
	} {
		b.Run(name, func(b *testing.B) {
			benchmark(b, "sys/leases/batch", `{"items":[`+strings.Repeat(item+",", 999)+item+`]}`, false)
		})
	}
}

// BenchmarkAudited measures a lookup and a batch of 1,000 lookups, with an audit device that writes to a file.
func BenchmarkAudited(b *testing.B) {
	const item = `{"operation":"lookup","lease_id":"$id"}`
	run := func(name, path, body string) {
		b.Run(name, func(b *testing.B) {
			r := newRig(b)
			device := fmt.Sprintf(`{"type":"file","options":{"file_path":%q}}`, filepath.Join(b.TempDir(), "audit.log"))
			if a := r.root("PUT", "sys/audit/file", device); a.status != http.StatusNoContent {
				b.Fatalf("enable the device: got %d %s", a.status, a.text)
			}
			benchmarkUnder(b, r, path, body, false, "")
		})
	}

	run("lookup", "sys/leases/lookup", `{"lease_id":"$id"}`)
	run("batch", "sys/leases/batch", `{"items":[`+strings.Repeat(item+",", 999)+item+`]}`)
}
