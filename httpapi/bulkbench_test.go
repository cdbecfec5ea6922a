package httpapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// newKVRig returns a rig with kv mounted in both versions, at one/ and two/.
func newKVRig(t testing.TB) *rig {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{kv.New()}})
	want(t, "mount version 1", r.root("POST", "sys/mounts/one", `{"type":"kv"}`), http.StatusNoContent)
	want(t, "mount version 2", r.root("POST", "sys/mounts/two", `{"type":"kv-v2"}`), http.StatusNoContent)
	return r
}

// bundle is a JSON string of 200 KB, in lines like those of certificates.
var bundle = `"` + strings.Repeat(strings.Repeat("Ab3+", 16)+`\n`, 3100) + `"`

// serveDiscarding serves a request of the root token, and discards the response.
func (r *rig) serveDiscarding(method, path, body string) {
	req := httptest.NewRequest(method, "/v1/"+path, strings.NewReader(body))
	req.Header.Set("X-Vault-Token", lessortest.RootToken)
	r.server.Handler().ServeHTTP(discard{http.Header{}}, req)
}

// benchmarkCall measures a request that must succeed. cpu-us/op includes the collector's work on other threads.
func benchmarkCall(b *testing.B, r *rig, name, method, path, body string) {
	if got := r.root(method, path, body); got.status >= http.StatusMultipleChoices {
		b.Fatalf("%s: got %d %s", name, got.status, got.text)
	}

	b.Run(name, func(b *testing.B) {
		b.ReportAllocs()
		begin := cpu(b)
		for b.Loop() {
			r.serveDiscarding(method, path, body)
		}
		b.ReportMetric(float64(cpu(b)-begin)/1e3/float64(b.N), "cpu-us/op")
	})
}

// BenchmarkLargeValue measures writes and reads of 200 KB in kv.
func BenchmarkLargeValue(b *testing.B) {
	r := newKVRig(b)
	for _, value := range []struct{ name, path, body string }{
		{"v1", "one/large", `{"bundle":` + bundle + `}`},
		{"v1-with-ttl", "one/timed", `{"bundle":` + bundle + `,"ttl":"1h"}`},
		{"v2", "two/data/large", `{"data":{"bundle":` + bundle + `}}`},
	} {
		benchmarkCall(b, r, "write-"+value.name, "PUT", value.path, value.body)
		benchmarkCall(b, r, "read-"+value.name, "GET", value.path, "")
	}
}

// BenchmarkBulk measures lists of 50,000 keys of kv and of 10,000 leases of tokens, and a snapshot of both.
func BenchmarkBulk(b *testing.B) {
	r := newKVRig(b)
	for i := range 50_000 {
		r.serveDiscarding("PUT", fmt.Sprint("one/many/key-", i), `{"v":"`+strings.Repeat("a", 100)+`"}`)
	}
	for range 10_000 {
		r.NewToken(r.Root(), tokens.Request{Policies: []string{"default"}, TTL: time.Hour})
	}

	benchmarkCall(b, r, "keys", "LIST", "one/many", "")
	benchmarkCall(b, r, "leases", "LIST", "sys/leases/lookup/auth/token/create", "")
	benchmarkCall(b, r, "snapshot", "GET", "sys/storage/raft/snapshot", "")
}
