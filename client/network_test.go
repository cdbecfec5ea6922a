package client_test

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// dialWith makes the clients that a test creates connect with dial. They copy http.DefaultTransport, so the test cannot be parallel.
func dialWith(t *testing.T, dial func(ctx context.Context, network, address string) (net.Conn, error)) {
	original := http.DefaultTransport.(*http.Transport)
	changed := original.Clone()
	changed.Proxy, changed.DialContext = nil, dial
	http.DefaultTransport = changed
	t.Cleanup(func() { http.DefaultTransport = original })
}

// newNetwork returns a network in memory on which the test's clients connect. It must be called inside a bubble.
func newNetwork(t *testing.T) *simnet.Network {
	network := simnet.New(1)
	dialWith(t, network.Host("client").DialContext)
	return network
}

// unstartedServer is httptest.NewUnstartedServer on the host "server" of a network in memory. It is closed at the end of the test.
func unstartedServer(t *testing.T, network *simnet.Network, handle http.HandlerFunc) *httptest.Server {
	t.Helper()
	listener, err := network.Host("server").Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	quiet := log.New(io.Discard, "", 0) // some tests expect refused handshakes
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handle, ErrorLog: quiet}}
	t.Cleanup(func() {
		network.Host("server").ResetConnections()
		server.Close()
	})
	return server
}

// newServerInMemory is newServer for a test inside a bubble.
func newServerInMemory(t *testing.T, handle http.HandlerFunc) *client.Client {
	t.Helper()
	server := unstartedServer(t, newNetwork(t), handle)
	server.Start()
	return newClient(t, client.Config{Address: server.URL, Token: "hvs.test", MaxRetries: client.NoRetries})
}
