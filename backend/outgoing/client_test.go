package outgoing_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// The operator's own host may resolve to this machine. A host that the service names, or that a name server resolves wrongly,
// reaches neither a metadata service nor this machine (T16, calls to internal addresses).
func TestT16_WhichAddressesAreCalled(t *testing.T) {
	tests := []struct{ base, host, address, want string }{
		{"https://issuer.test", "issuer.test", "203.0.113.9:443", ""},
		{"https://issuer.test", "issuer.test", "10.0.0.9:443", ""},
		{"https://issuer.test", "issuer.test", "127.0.0.1:443", ""},
		{"https://issuer.test", "issuer.test", "169.254.169.254:443", "link-local"},
		{"https://issuer.test", "issuer.test", "[fd00:ec2::254]:443", "metadata"},
		{"https://issuer.test", "keys.test", "203.0.113.9:443", ""},
		{"https://issuer.test", "keys.test", "127.0.0.1:443", "this machine"},
		{"https://issuer.test", "keys.test", "[::ffff:169.254.169.254]:443", "link-local"},
		{"https://issuer.test", "169.254.169.254", "169.254.169.254:443", "link-local"},
		{"https://169.254.10.1", "169.254.10.1", "169.254.10.1:443", ""},
		{"http://localhost:8080", "127.0.0.1", "127.0.0.1:8081", ""},
		{"http://localhost:8080", "localhost", "127.0.0.1:8080", ""},
		{"http://localhost:8080", "localhost", "10.0.0.9:8080", "not a loopback address"},
	}

	for _, test := range tests {
		addr := netip.MustParseAddrPort(test.address)
		network := simnet.New(1) // nothing listens there, so an attempt to connect is refused
		dialer := dialtest.Simulated(network, "node")
		dialer.SetHost(test.host, addr.Addr().String())
		c, err := outgoing.NewClient(dialer, test.base, "")
		if err != nil {
			t.Fatal(err)
		}

		_, err = c.Get(t.Context(), fmt.Sprintf("https://%s:%d", test.host, addr.Port()), 100)
		if attempted := errors.Is(err, syscall.ECONNREFUSED); attempted != (test.want == "") {
			t.Errorf("%s, %s at %s: got %v, want %q", test.base, test.host, test.address, err, cmp.Or(test.want, "an attempt to connect"))
		} else if !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s, %s at %s: refused with %q, want %q in it", test.base, test.host, test.address, err, test.want)
		}
	}
}

func TestResponsesAreBounded(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte(strings.Repeat("x", 100)))
	}))
	defer s.Close()
	c, err := outgoing.NewClient(dialtest.New(t), s.URL, "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if body, err := c.Get(t.Context(), s.URL, 100); err != nil || len(body) != 100 {
		t.Errorf("at the limit: got %d bytes, %v; want 100", len(body), err)
	}
	if _, err := c.Get(t.Context(), s.URL, 99); err == nil || !strings.Contains(err.Error(), "longer than 99 bytes") {
		t.Errorf("over the limit: got %v, want that it is longer than 99 bytes", err)
	}
}

func TestErrorsShowNoQuery(t *testing.T) {
	dialer := dialtest.New(t)
	server := dialer.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			w.Header().Set("Location", "https://keys.test:port"+r.URL.RequestURI())
			w.WriteHeader(http.StatusFound)
		case "/crash":
			panic(http.ErrAbortHandler)
		default:
			http.NotFound(w, r)
		}
	}))
	server.Start()

	c, err := outgoing.NewClient(dialer, server.URL, "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	for _, path := range []string{"/moved", "/crash", "/absent"} {
		if _, err := c.Get(t.Context(), server.URL+path+"?key=s3cret", 100); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got %v, want an error without the query", path, err)
		}
	}
}
