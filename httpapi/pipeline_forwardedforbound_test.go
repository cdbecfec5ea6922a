package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
)

const proxySetting = "x_forwarded_for_authorized_addrs"

// boundToken returns a token with all rights that is bound to networks.
func (f *failover) boundToken(networks string) string {
	f.must("POST", "auth/token/roles/bound", `{"token_bound_cidrs":"`+networks+`"}`)
	return f.tokenIn(f.must("POST", "auth/token/create/bound", `{"ttl":"1h"}`))
}

func TestAnUntrustedProxyPassesNoNetworkOfAToken(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		token := f.boundToken("10.0.0.0/8")
		for _, q := range []struct{ method, path, body string }{
			{"GET", "sys/mounts", ""},
			{"POST", "plain/a", ""},
			{"POST", "sys/leases/batch", batchBody(item("issue", "path", "plain/a"))},
		} {
			want(t, q.path+" directly", f.ask(q.method, q.path, token, q.body, viaProxy), 200)

			// The last of these is the proxy's own connection.
			for _, entry := range []string{"198.51.100.7", "10.0.0.8", "unknown", "10.0.0.9:1"} {
				want(t, q.path+" for "+entry, f.ask(q.method, q.path, token, q.body, viaProxy, forwardedFor(entry)), 403)
			}
		}

		everywhere := f.boundToken("192.0.2.0/24,0.0.0.0/0")
		want(t, "bound to /0", f.ask("POST", "plain/a", everywhere, "", viaProxy, forwardedFor("198.51.100.7")), 200)
	})
}

func TestAnUntrustedProxyPassesNoNetworkOfALogin(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		f.must("POST", "sys/auth/approle", `{"type":"approle"}`)
		f.must("POST", "auth/approle/role/a", `{"role_id":"a","bind_secret_id":false,"secret_id_bound_cidrs":"10.0.0.0/8"}`)
		f.must("POST", "auth/approle/role/b", `{"role_id":"b"}`)
		f.must("POST", "auth/approle/role/b/custom-secret-id", `{"secret_id":"a-secret-that-is-long","cidr_list":"10.0.0.0/8"}`)
		f.must("POST", "sys/auth/userpass", `{"type":"userpass"}`)
		f.must("POST", "auth/userpass/users/ann", `{"password":"secret","token_bound_cidrs":"10.0.0.0/8"}`)

		for _, login := range []struct {
			path, body string
			refusal    int
		}{
			{"auth/approle/login", `{"role_id":"a"}`, 400},
			{"auth/approle/login", `{"role_id":"b","secret_id":"a-secret-that-is-long"}`, 400},
			{"auth/userpass/login/ann", `{"password":"secret"}`, 403},
		} {
			want(t, login.body+" directly", f.ask("POST", login.path, "", login.body, viaProxy), 200)

			got := f.ask("POST", login.path, "", login.body, viaProxy, forwardedFor("10.0.0.8"))
			want(t, login.body+" through the proxy", got, login.refusal)
			if hint := got.header.Get(client.HintHeader); !strings.Contains(hint, proxySetting) {
				t.Errorf("%s: got the hint %q, want the setting in it", login.body, hint)
			}
		}
	})
}

func TestTheHintAboutAProxyDoesNotRevealAValidToken(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		hint := func(token string, lines ...string) string {
			return f.ask("POST", "plain/a", token, "", viaProxy, forwardedFor(lines...)).header.Get(client.HintHeader)
		}

		bound, unknown := hint(f.boundToken("10.0.0.0/8"), "10.0.0.8"), hint("lhs.unknown", "10.0.0.8")
		if bound != unknown {
			t.Errorf("got %q for a bound token and %q for an unknown one, want the same", bound, unknown)
		}
		if !strings.Contains(bound, proxySetting) {
			t.Errorf("got %q, want the setting in it", bound)
		}
		if direct := hint("lhs.unknown"); strings.Contains(direct, proxySetting) {
			t.Errorf("without a proxy: got %q, want nothing about one", direct)
		}
	})
}

// A follower of 0.9.0 passes the header on as it came, with the address that it has taken for the client's.
func TestTheLeaderSeesAnUntrustedProxyBehindAnOlderFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n1", "n1")
		token := f.boundToken("10.0.0.0/8")

		for reported, status := range map[string]int{"10.0.0.9:4711": http.StatusForbidden, "10.1.1.1:0": http.StatusOK} {
			r, w := httptest.NewRequest("POST", "/v1/plain/a", nil), httptest.NewRecorder()
			r.Header.Set("X-Vault-Token", token)
			r.Header.Set("X-Forwarded-For", "10.0.0.9, 10.1.1.1")
			r.Header.Set("X-Leasehold-Client-Addr", reported)

			f.servers["n1"].PeerHandler().ServeHTTP(w, r)
			if w.Code != status {
				t.Errorf("reported as %s: got %d %s, want %d", reported, w.Code, w.Body, status)
			}
		}
	})
}
