package backendtest

import (
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// frontDelay is how long each request takes, so that HTTP/1.1 calls which begin together need a connection each.
const frontDelay = 10 * time.Millisecond

// Front is the HTTPS server in front of a target, on a simulated network. It can fail as gateways and load balancers do, by refusing
// requests and by losing connections.
type Front struct {
	// Dialer reaches the server.
	Dialer *dialtest.Dialer

	t     *testing.T
	http2 bool // the server offers HTTP/2

	refusal atomic.Pointer[refusal] // the response to every request; nil if requests are passed on
	losses  atomic.Int64            // how often all connections were lost
}

// refusal is the response of a front that does not pass requests on.
type refusal struct {
	status     int
	retryAfter string // the value of the header Retry-After; empty for none
}

// Serve starts the server in front of a target.
func (f *Front) Serve(target http.Handler) *httptest.Server {
	srv := f.Dialer.NewServer(f.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(frontDelay)

		refused := f.refusal.Load()
		if refused == nil {
			target.ServeHTTP(w, r)
			return
		}

		if refused.retryAfter != "" {
			w.Header().Set("Retry-After", refused.retryAfter)
		}
		http.Error(w, "<html>Try again later.</html>", refused.status)
	}))

	srv.Listener = lossyListener{srv.Listener, &f.losses}
	srv.EnableHTTP2 = f.http2
	srv.StartTLS()
	return srv
}

// CertificatePEM returns the certificate of a server that uses TLS.
func CertificatePEM(srv *httptest.Server) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}))
}

// loseConnections makes the connections that exist silent in both directions. New ones work.
func (f *Front) loseConnections() { f.losses.Add(1) }

// lossyListener accepts connections that Front.loseConnections can make silent.
type lossyListener struct {
	net.Listener
	losses *atomic.Int64 // points to Front.losses
}

func (l lossyListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &lossyConn{Conn: conn, losses: l.losses, before: l.losses.Load()}, nil
}

// lossyConn is a connection that discards all data in both directions once it is lost, without reporting an error.
type lossyConn struct {
	net.Conn
	losses *atomic.Int64 // points to Front.losses
	before int64         // the value of losses when the connection was accepted
}

func (c *lossyConn) lost() bool { return c.losses.Load() > c.before }

// Read reads from the connection. Once that is lost, Read drops what arrives, and returns only with an error of the real connection.
func (c *lossyConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if err != nil || !c.lost() {
			return n, err
		}
	}
}

// Write writes to the connection, or only pretends to once that is lost.
func (c *lossyConn) Write(p []byte) (int, error) {
	if c.lost() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}
