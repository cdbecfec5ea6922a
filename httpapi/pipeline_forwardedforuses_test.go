package httpapi_test

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/httpapi"
)

var viaProxy = from("10.0.0.9:1")

func TestTheAuditLogNamesTheClientBehindAProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n2", "n2")
		file := f.auditFile()
		f.trustProxies()
		_, before := auditLines(t, file)
		want(t, "a lease", f.ask("POST", "plain/a", "root", "", viaProxy, forwardedFor("198.51.100.7")), 200)
		_, after := auditLines(t, file)
		got := string(after[len(before):])
		if strings.Count(got, `"remote_address":"198.51.100.7"`) != 2 {
			t.Errorf("want a request and a response with the client's address, got:\n%s", got)
		}
		if strings.Contains(got, "remote_port") {
			t.Errorf("want no remote_port, got:\n%s", got)
		}
	})
}

func TestABatchKeepsTheClientBehindAProxyThroughAFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n2", "n1")
		f.trustProxies()
		f.must("POST", "auth/token/roles/bound", `{"token_bound_cidrs":"198.51.100.7/32"}`)
		token := f.tokenIn(f.must("POST", "auth/token/create/bound", `{"ttl":"1h"}`))
		f.loseResponse.Store(true)
		got := f.ask("POST", "sys/leases/batch", token, batchBody(item("issue", "path", "plain/a")), viaProxy, forwardedFor("198.51.100.7"))
		if !strings.Contains(got.text, `"status":200`) {
			t.Errorf("got %d %s, want a lease", got.status, got.text)
		}
		if !f.struck.Load() {
			t.Error("there was no failover: this test shows nothing")
		}
		f.wantCount("plain/", 1)
	})
}

// A client on the proxy's own machine has a loopback address there.
func TestAJoinGoesByTheAddressOfItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLostRig(t)
		r.server = newServer(r.node, func(cfg *httpapi.Config) {
			cfg.Dialer = r.dialer
			cfg.ForwardedFor = httpapi.Proxies{netip.MustParsePrefix("10.0.0.0/24")}
		})
		other := r.newForeignNode(leaderAt("10.0.0.1:8201"))
		want(t, "through the proxy", r.join(other.URL, viaProxy, forwardedFor("127.0.0.1")), 503, noClusterFound)
		want(t, "from this machine", r.join(other.URL, fromHere), 200)
	})
}
