//go:build system && release

package packaging

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"
)

// failOnly is a client whose calls all fail, in as many ways as possible. A round takes about half a second.
func failOnly(c *cluster, b balancer, login string, rounds int) {
	through := c.client(b.url, b.ca).CloneConfig().HttpClient
	seen := make(map[int]int)
	for range rounds {
		for _, r := range []struct {
			method, path, token, body string
			patience                  time.Duration
		}{
			{"PUT", "auth/kubernetes/login", "", login, time.Minute},
			{"POST", "auth/kubernetes/login", "", login, time.Minute},
			{"GET", "hooks/creds/slow", "wrong", "", time.Minute},
			{"GET", "no/such/mount", rootToken, "", time.Minute},
			{"PUT", "slots/malformed", rootToken, "{", time.Minute},
			{"PUT", "slots/large", rootToken, strings.Repeat("x", 2<<20), time.Minute},
			{"GET", "hooks/creds/slowest", rootToken, "", 400 * time.Millisecond},
		} {
			ctx, cancel := context.WithTimeout(c.t.Context(), r.patience)
			status := statusOf(ctx, through, r.method, b.url+"/v1/"+r.path, r.token, r.body)
			cancel()
			if seen[status]++; status/100 == 2 {
				c.t.Errorf("%s %s: got %d, want an error", r.method, r.path, status)
			}
		}
	}

	narrate(c.t, "the failing client's calls behind %s by status, 0 for no response: %v", b.kind, seen)
	if seen[http.StatusServiceUnavailable] == 0 {
		c.t.Error("the failing client got no 503")
	}
}

// statusOf makes a call and returns its status, or 0 if there was no complete response.
func statusOf(ctx context.Context, through *http.Client, method, url, token, body string) int {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0
	}
	req.Header.Set("X-Vault-Token", token)
	resp, err := through.Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return 0
	}
	return resp.StatusCode
}

// mountBrokenLogin enables auth/kubernetes with an API server that does not speak TLS, and returns the body of a login.
func mountBrokenLogin(c *cluster) string {
	server := httptest.NewServer(http.NotFoundHandler())
	c.t.Cleanup(server.Close)
	c.configure("sys/auth/kubernetes", fields{"type": "kubernetes"})
	c.configure("auth/kubernetes/config", fields{
		"kubernetes_host": "https://" + server.Listener.Addr().String(), "kubernetes_ca_cert": read(c.t, c.ca()),
		"disable_local_ca_jwt": true,
	})
	c.configure("auth/kubernetes/role/web", fields{"bound_service_account_names": "web", "bound_service_account_namespaces": "shop"})
	claims := fmt.Sprintf(`{"sub":"system:serviceaccount:shop:web","iat":%d,"exp":%d,
		"kubernetes.io":{"namespace":"shop","serviceaccount":{"name":"web","uid":"1"}}}`, time.Now().Unix(), time.Now().Unix()+3600)
	part := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	return fmt.Sprintf(`{"role":"web","jwt":"%s.%s.%s"}`, part(`{"alg":"RS256"}`), part(claims), part("signature"))
}
