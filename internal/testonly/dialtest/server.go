package dialtest

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// serverHost is the host of a simulated network on which Listen listens.
const serverHost = "server"

// InMemory returns the Dialer of a simulated network of its own, on which nothing listens yet.
func InMemory() *Dialer { return Simulated(simnet.New(1), "node") }

// Listen listens on a free port of 127.0.0.1, on the network of d, until the end of the test.
func (d *Dialer) Listen(t testing.TB) net.Listener {
	t.Helper()
	listen := func(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
	if d.network != nil {
		listen = d.network.Host(serverHost).Listen
	}

	listener, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener
}

// NewServer is httptest.NewUnstartedServer on the network of d. The server logs nothing, and stops at the end of the test.
func (d *Dialer) NewServer(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	srv := &httptest.Server{Listener: d.Listen(t), Config: &http.Server{Handler: h, ErrorLog: log.New(io.Discard, "", 0)}}
	t.Cleanup(func() {
		srv.CloseClientConnections()
		srv.Close()
	})
	return srv
}

// Serve starts a NewServer without TLS, and returns its URL.
func (d *Dialer) Serve(t testing.TB, h http.Handler) string {
	t.Helper()
	srv := d.NewServer(t, h)
	srv.Start()
	return srv.URL
}
