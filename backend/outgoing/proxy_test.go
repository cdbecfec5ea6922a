package outgoing_test

import (
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// proxyRig is a service, and a proxy that leads every tunnel to it, on a simulated network. The service's certificate is for
// example.com and the names below it.
type proxyRig struct {
	t       *testing.T
	dialer  *dialtest.Dialer
	service string // host:port
	ca      string
	proxy   string // host:port

	mu      sync.Mutex // guards tunnels
	tunnels []string
}

func newProxyRig(t *testing.T) *proxyRig {
	r := &proxyRig{t: t, dialer: dialtest.InMemory()}

	service := r.dialer.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "keys") }))
	service.StartTLS()
	r.service = service.Listener.Addr().String()
	r.ca = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: service.Certificate().Raw}))

	r.proxy = strings.TrimPrefix(r.dialer.Serve(t, http.HandlerFunc(r.tunnel)), "http://")
	return r
}

func (r *proxyRig) tunnel(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	r.tunnels = append(r.tunnels, req.Method+" "+req.RequestURI)
	r.mu.Unlock()

	service, err := r.dialer.Dial(req.Context(), "tcp", r.service, dial.Options{})
	if err != nil {
		r.t.Error(err)
		return
	}
	defer service.Close()
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		r.t.Error(err)
		return
	}

	fmt.Fprint(client, "HTTP/1.0 200 Connection established\r\n\r\n")
	go func() {
		defer client.Close()
		_, _ = io.Copy(client, service)
	}()
	_, _ = io.Copy(service, client)
}

// get fetches a URL for the issuer id.example.com, and returns the body or the error, with the requests that the proxy got.
func (r *proxyRig) get(url string) (result string, tunnels []string) {
	proxy := outgoing.Proxy{Address: r.proxy, Hosts: []string{"id.example.com", "other.test"}}
	c, err := outgoing.NewClient(proxy.Dialer(r.dialer), "https://id.example.com", r.ca)
	if err != nil {
		r.t.Fatal(err)
	}
	defer c.Close()

	body, err := c.Get(r.t.Context(), url, 100)
	if result = string(body); err != nil {
		result = err.Error()
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	tunnels, r.tunnels = r.tunnels, nil
	return result, tunnels
}

// Only the listed hosts use the proxy, and need no name server. All others are checked as without one, even the proxy's own address
// (T16, calls to internal addresses).
func TestT16_OnlyListedHostsUseTheProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newProxyRig(t)
		r.dialer.SetHost("below.id.example.com", "127.0.0.1")
		t.Setenv("HTTPS_PROXY", "http://"+r.proxy)

		for _, test := range []struct {
			url, want string
			tunnels   []string
		}{
			{"https://id.example.com/keys", "keys", []string{"CONNECT id.example.com:443"}},
			{"https://ID.example.com.:8443/keys", "keys", []string{"CONNECT id.example.com:8443"}},
			{"https://other.test/keys", "failed to verify certificate", []string{"CONNECT other.test:443"}},
			{"http://id.example.com/keys", "use https", nil},
			{"https://keys.example.com/keys", "no such host (tried directly, since the host is not in the node's issuer_proxy.hosts)", nil},
			{"https://\u0130d.example.com/keys", "no such host", nil}, // lower case gives a listed name, IDNA another one
			{"https://below.id.example.com/keys", "which is this machine: calls to it are blocked", nil},
			{"http://" + r.proxy + "/keys", "which is this machine: calls to it are blocked", nil},
		} {
			got, tunnels := r.get(test.url)
			if !strings.HasPrefix(got, test.want) && (test.want == "keys" || !strings.Contains(got, test.want)) {
				t.Errorf("%s: got %q, want %q", test.url, got, test.want)
			}
			if !slices.Equal(tunnels, test.tunnels) {
				t.Errorf("%s: the proxy got %q, want %q", test.url, tunnels, test.tunnels)
			}
		}
	})
}

// The error blames the proxy and not the issuer, quotes nothing of its response, and comes in time.
func TestAFailingProxyIsNamed(t *testing.T) {
	for name, test := range map[string]struct{ response, want string }{
		"refuses":        {"HTTP/1.1 403 canary\r\n\r\n", "opens no tunnel to id.example.com:443: it responds with 403"},
		"redirects":      {"HTTP/1.1 302 Found\r\nLocation: http://canary.test/\r\n\r\n", "it responds with 302"},
		"is no proxy":    {"SSH-2.0-canary\r\n", "it sent no HTTP response"},
		"sends too much": {"HTTP/1.1 200 OK\r\nCanary: " + strings.Repeat("x", 40<<10) + "\r\n\r\n", "it sent no HTTP response"},
		"hangs":          {"", "it did not respond in time"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &proxyRig{t: t, dialer: dialtest.InMemory()}
			listener := r.dialer.Listen(t)
			r.proxy = listener.Addr().String()
			go respondOnce(listener, test.response)

			begin := time.Now()
			got, _ := r.get("https://id.example.com/keys")
			if !strings.Contains(got, "the node's issuer_proxy") {
				t.Errorf("a proxy that %s: got %q, want it to name the node's issuer_proxy", name, got)
			}
			if !strings.Contains(got, test.want) {
				t.Errorf("a proxy that %s: got %q, want %q", name, got, test.want)
			}
			if strings.Contains(got, "canary") {
				t.Errorf("a proxy that %s: got %q, want it without the canary", name, got)
			}
			if took := time.Since(begin); took > 5*time.Second {
				t.Errorf("a proxy that %s: the call took %v, want at most 5s", name, took)
			}

			listener.Close()
			if got, _ := r.get("https://id.example.com/keys"); !strings.Contains(got, "the node's issuer_proxy cannot be reached") {
				t.Errorf("a proxy that is down: got %q", got)
			}
		})
	}
}

// respondOnce sends a text on the first connection, and keeps that open until the client closes it.
func respondOnce(listener net.Listener, response string) {
	conn, err := listener.Accept()
	if err != nil {
		return
	}
	defer conn.Close()

	fmt.Fprint(conn, response)
	_, _ = io.Copy(io.Discard, conn)
}
