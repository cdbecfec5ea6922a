package httpapi_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/lessor/lessortest"
)

// scopeReads are the reads of leases that can cover the namespaces below.
var scopeReads = []string{"sys/leases/search?prefix=one", "sys/leases/stats?by=namespace", "sys/leases/history?prefix=one"}

// withLeases runs a test for each of scopeReads, in a world where every namespace has a lease, and has had another.
func withLeases(t *testing.T, test func(t *testing.T, w *scopeWorld, read string)) {
	for _, read := range scopeReads {
		t.Run(strings.Split(read, "?")[0], func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newScopeWorld(t)
				for _, ns := range scopePaths {
					w.issue(ns+"one/kept", lessortest.RootToken, "")
					ended := w.issue(ns+"one/ended", lessortest.RootToken, "")
					want(t, "a revocation", w.root("PUT", ns+"sys/leases/revoke", `{"lease_id":"`+ended+`"}`), 202)
				}
				test(t, w, read)
			})
		})
	}
}

func TestAllNamespacesAreTheSameByEveryWayIn(t *testing.T) {
	withLeases(t, func(t *testing.T, w *scopeWorld, read string) {
		p := newPairOf(t, w.rig)
		read += withChildren
		plain := fmt.Sprint(w.root("GET", "a/"+read, "").data())
		if !strings.Contains(plain, "a/x/") {
			t.Fatalf("got %s, want a/x/ in it", plain)
		}
		if strings.Contains(plain, "a-b/") {
			t.Fatalf("got %s, want it without the sibling a-b/", plain)
		}

		wrapped := w.root("GET", "a/"+read, "", header("X-Vault-Wrap-TTL", "1m")).body["wrap_info"].(map[string]any)["token"].(string)
		for way, got := range map[string]reply{
			"by header":     w.root("GET", read, "", header("X-Vault-Namespace", "a")),
			"at a follower": p.via("GET", "a/"+read, "root", ""),
			"forwarded":     p.via("GET", read, "root", "", header("X-Vault-Namespace", "a/"), header("X-Vault-Forward", "active-node")),
			"unwrapped":     w.call("PUT", "a/sys/wrapping/unwrap", wrapped, ""),
		} {
			// The wrapping token is one more lease in the statistics of a/, so only the namespaces are compared there.
			same := fmt.Sprint(got.data()) == plain
			if strings.Contains(read, "stats") {
				groups := fmt.Sprint(got.data()["groups"])
				same = strings.Contains(groups, "a/x/") && !strings.Contains(groups, "a-b")
			}
			if got.status != 200 {
				t.Errorf("%s: got %d %s, want 200", way, got.status, got.text)
			} else if !same {
				t.Errorf("%s: got %s, want %s", way, got.text, plain)
			}
		}
	})
}

func TestAnUnclearRequestForAllNamespacesCoversNoMore(t *testing.T) {
	withLeases(t, func(t *testing.T, w *scopeWorld, read string) {
		for _, values := range []string{"=", "=false", "=maybe", "=false" + withChildren} {
			a := w.root("GET", read+"&include_child_namespaces"+values, "")
			if a.status != 400 && (a.status != 200 || strings.Contains(a.text, "a/x/")) {
				t.Errorf("%s: got %d %s, want a refusal or the root namespace alone", values, a.status, a.text)
			}
		}
	})
}

func TestARuleOnParametersLeavesItsNamespaceOut(t *testing.T) {
	withLeases(t, func(t *testing.T, w *scopeWorld, read string) {
		token := w.policyToken("reader", `path "*" { capabilities = ["read", "list", "sudo"] }
			path "b/sys/leases/*" {
				capabilities        = ["read", "list", "sudo"]
				required_parameters = ["label"]
			}`)

		alone := w.call("GET", "b/"+read, token, "")
		all := w.call("GET", read+withChildren, token, "")
		if covered := strings.Contains(all.text, `"b/"`); all.status != 200 {
			t.Errorf("the call for all namespaces: got %d %s, want 200", all.status, all.text)
		} else if covered != (alone.status == 200) {
			t.Errorf("the call in b/ gets %d, and that for all namespaces covers b/: %v: %s", alone.status, covered, all.text)
		}
	})
}

func TestAReadOfAllNamespacesCountsAndIsRecordedOnce(t *testing.T) {
	withLeases(t, func(t *testing.T, w *scopeWorld, read string) {
		token := w.root("POST", "auth/token/create", `{"num_uses":3}`).body["auth"].(map[string]any)["client_token"].(string)
		want(t, "a team's rate limit", w.root("POST", "sys/quotas/rate-limit/a", `{"path":"a/","rate":1,"interval":"1h"}`), 204)
		log := filepath.Join(t.TempDir(), "audit.log")
		want(t, "a device", w.root("PUT", "sys/audit/file", fmt.Sprintf(`{"type":"file","options":{"file_path":%q}}`, log)), 204)

		for range 2 {
			want(t, "the read", w.call("GET", read+withChildren, token, ""), 200)
		}
		records, err := os.ReadFile(log)
		if err != nil {
			t.Fatalf("read the audit log: %v", err)
		}
		if n := strings.Count(string(records), `"type":"request"`); n != 2 {
			t.Errorf("got %d records of requests, want two:\n%s", n, records)
		}
		if !strings.Contains(string(records), "include_child") {
			t.Errorf("the records lack the parameter include_child_namespaces:\n%s", records)
		}

		want(t, "the team's one request", w.root("GET", "a/sys/mounts", ""), 200)
		want(t, "the token's last use", w.call("GET", read+withChildren, token, ""), 200)
		want(t, "a further one", w.call("GET", read+withChildren, token, ""), http.StatusForbidden)
	})
}
