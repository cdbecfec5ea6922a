package httpapi_test

import (
	"context"
	"net/http"
	"net/netip"
	"testing"

	"github.com/leasehold/leasehold/httpapi"
)

// trustProxies makes only the entry node believe the proxies in 10.0.0.0/24.
func (f *failover) trustProxies() {
	n := f.nodes[f.entry]
	f.servers[f.entry].Close(context.Background())
	f.servers[f.entry] = newServer(n, func(cfg *httpapi.Config) {
		cfg.Core = f.cores[f.entry]
		cfg.Dialer = f.dialer
		cfg.ForwardedFor = httpapi.Proxies{netip.MustParsePrefix("10.0.0.0/24")}
	})
}

func forwardedFor(lines ...string) func(*http.Request) {
	return func(r *http.Request) { r.Header["X-Forwarded-For"] = lines }
}

func TestTheClientIsTheLastAddressThatIsNoTrustedProxy(t *testing.T) {
	const proxy = "10.0.0.9:1"
	atEachNode(t, func(t *testing.T, f *failover) {
		requester := func(connection string, lines []string) (address string) {
			got := f.ask("POST", "plain/a", "root", "", from(connection), forwardedFor(lines...))
			if got.status != 200 {
				return http.StatusText(got.status)
			}
			data := f.must("PUT", "sys/leases/lookup", `{"lease_id":"`+got.str("lease_id")+`"}`).data()
			address, _ = data["requester"].(map[string]any)["address"].(string)
			return address
		}

		if got := requester(proxy, []string{"192.0.2.1"}); got != "10.0.0.9" {
			t.Errorf("without the setting: got %s, want the proxy", got)
		}

		f.trustProxies()
		for _, test := range []struct {
			connection string
			lines      []string
			want       string
		}{
			{proxy, []string{"192.0.2.1"}, "192.0.2.1"},
			{proxy, nil, "10.0.0.9"},
			{proxy, []string{""}, "10.0.0.9"},
			{proxy, []string{"made up, 127.0.0.1,192.0.2.1 , 10.0.0.8"}, "192.0.2.1"},
			{proxy, []string{"127.0.0.1", "192.0.2.1", "10.0.0.8"}, "192.0.2.1"},
			{proxy, []string{"10.0.0.7, 10.0.0.8"}, "10.0.0.7"},
			{proxy, []string{"192.0.2.1:4711"}, "192.0.2.1"},
			{proxy, []string{"[2001:db8::1]:4711"}, "2001:db8::1"},
			{proxy, []string{"[2001:db8::1]"}, "2001:db8::1"},
			{proxy, []string{"fe80::1%eth0, ::ffff:10.0.0.8"}, "fe80::1"},
			{proxy, []string{"192.0.2.1, unknown"}, "Bad Request"},
			{"[::ffff:10.0.0.9]:1", []string{"192.0.2.1"}, "192.0.2.1"},
			{"192.0.2.2:1", []string{"192.0.2.1, 10.0.0.9"}, "192.0.2.2"},
			{"192.0.2.2:1", []string{"unknown"}, "192.0.2.2"},
		} {
			if got := requester(test.connection, test.lines); got != test.want {
				t.Errorf("%q from %s: got %s, want %s", test.lines, test.connection, got, test.want)
			}
		}
	})
}

func TestBoundAddressesAndRateLimitsSeeTheClientBehindAProxy(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		f.trustProxies()
		f.must("POST", "auth/token/roles/bound", `{"token_bound_cidrs":"192.0.2.0/24,10.0.0.0/24"}`)
		token := f.tokenIn(f.must("POST", "auth/token/create/bound", `{"ttl":"1h"}`))
		f.must("POST", "sys/quotas/rate-limit/one", `{"path":"plain/","rate":1,"interval":"1m"}`)
		for _, step := range []struct {
			client string
			status int
		}{{"192.0.2.1", 200}, {"192.0.2.1", 429}, {"192.0.2.2", 200}, {"198.51.100.1", 403}} {
			want(t, step.client, f.ask("POST", "plain/a", token, "", from("10.0.0.9:1"), forwardedFor(step.client)), step.status)
		}
	})
}
