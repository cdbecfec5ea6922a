package withserver_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// withLeases returns a cluster with n leases at path, which is names/a or db/creds/app.
func withLeases(t *testing.T, path string, n int, ttl time.Duration) (*cluster, []*client.Secret) {
	w := newCluster(t, ttl, time.Hour)
	w.Enable("names/", "lease", lease.MountConfig{DefaultTTL: ttl, MaxTTL: time.Hour})
	all := make([]*client.Secret, n)
	for i := range all {
		all[i] = w.must(path, map[string]any{})
	}
	return w, all
}

// keepAll renews the leases through a client that knows three nodes.
func keepAll(t *testing.T, transport transportFunc, all []*client.Secret) []*client.Renewer {
	c := newClient(t, client.Config{Token: lessortest.RootToken, Transport: transport,
		Address: "http://n1:8200", Addresses: []string{"http://n2:8200", "http://n3:8200"}})
	return keepWith(t, c, client.RenewerConfig{}, all)
}

func keepWith(t *testing.T, c *client.Client, config client.RenewerConfig, all []*client.Secret) (renewers []*client.Renewer) {
	for _, secret := range all {
		r, err := c.KeepRenewed(t.Context(), secret, config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(r.Stop)
		renewers = append(renewers, r)
	}
	return renewers
}

func wantRunning(t *testing.T, renewers []*client.Renewer) {
	t.Helper()
	for i, r := range renewers {
		select {
		case <-r.Done():
			t.Fatalf("lease %d of %d was given up: %v", i, len(renewers), r.Err())
		default:
		}
	}
}

// delay holds a request or its response up.
func delay(r *http.Request, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-r.Context().Done():
		return r.Context().Err()
	}
}

// respondAfter is RoundTrip for a request that is held up.
func (c *cluster) respondAfter(r *http.Request, d time.Duration) (*http.Response, error) {
	if err := delay(r, d); err != nil {
		return nil, err
	}
	return c.RoundTrip(r)
}

// mentions reports whether a request has a text in its path or body.
func mentions(r *http.Request, text string) bool {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
		r.Body = io.NopCloser(strings.NewReader(string(body)))
	}
	return strings.Contains(r.URL.Path+string(body), text)
}

func unavailable() *http.Response {
	return refusal(http.StatusServiceUnavailable, `{"errors":["no leader"]}`)
}

func refusal(status int, body string) *http.Response {
	response := httptest.NewRecorder()
	http.Error(response, body, status)
	return response.Result()
}
