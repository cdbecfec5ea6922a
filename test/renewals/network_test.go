package renewals

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"path"
	"strings"
	"syscall"
	"time"
)

const (
	nodes           = 3
	balancerNotices = 5 * time.Second  // that a node is silent
	peerTimeout     = 30 * time.Second // after which a dropped connection is reset
)

// connection carries all requests to one address, as in HTTP/2.
type connection struct {
	node    int
	opened  time.Duration
	running int
}

// CloseIdleConnections is that of http.Transport.
func (w *world) CloseIdleConnections() {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.connections, func(_ string, c *connection) bool { return c.running == 0 })
}

// connect returns the connection and the node of a request.
func (w *world) connect(r *http.Request) (*connection, int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.connections[r.URL.Host]
	if c == nil || w.wasReset(c) {
		c = &connection{node: int(r.URL.Host[1] - '0'), opened: w.now()}
		if w.Balancer != "" {
			c.node = w.balance()
		}
		w.connections[r.URL.Host] = c
	} else if w.Balancer == "http" {
		c.node = w.balance()
	}
	if r.Close {
		delete(w.connections, r.URL.Host)
	}
	c.running++
	w.requests++
	return c, c.node
}

func (w *world) wasReset(c *connection) bool {
	return w.during(c.opened, w.now()-peerTimeout, 0, dropped) != nil ||
		(w.Balancer != "http" && w.during(c.opened, w.now(), c.node, dead) != nil)
}

func (w *world) balance() int {
	for {
		w.turn++
		f := w.during(w.now(), w.now(), w.turn%nodes, dead, frozen, cutOff)
		if f == nil || (f.Kind != dead && w.now() < f.From+balancerNotices) {
			return w.turn % nodes
		}
	}
}

// RoundTrip implements http.RoundTripper.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	c, node := w.connect(r)
	defer w.locked(func() { c.running-- })
	if w.has(dead, node) || w.now() >= w.Length {
		sleep(r.Context(), 2*w.Network)
		return nil, syscall.ECONNREFUSED
	}

	reset := w.Length + time.Millisecond
	if f := w.during(w.now(), reset, node, dead); f != nil {
		reset = f.From
	}
	if f := w.during(c.opened, reset, 0, dropped); f != nil {
		reset = min(reset, f.From+peerTimeout)
	}
	ctx, cancel := context.WithTimeoutCause(r.Context(), reset-w.now(), syscall.ECONNRESET)
	defer cancel()

	in := item{Operation: operationOf(r)}
	if r.Body != nil {
		_ = json.NewDecoder(r.Body).Decode(&in) // some requests have no body
	}
	if !sleep(ctx, c.opened+4*w.Network-w.now()) || !w.travel(ctx, c, node) { // after the handshakes
		return nil, context.Cause(ctx)
	}
	out := w.serve(ctx, node, in)
	if !w.travel(ctx, c, node) {
		return nil, context.Cause(ctx)
	}

	body, err := json.Marshal(out)
	header := http.Header{"X-Leasehold-Error-Code": {out.Code}}
	if out.Status == http.StatusTooManyRequests || out.Status == http.StatusServiceUnavailable {
		header.Set("Retry-After", "1")
	}
	if w.LimitedUses {
		header.Set(useSpentHeader, "true")
	}
	return &http.Response{StatusCode: out.Status, Header: header, Body: io.NopCloser(bytes.NewReader(body)), Request: r}, err
}

func operationOf(r *http.Request) string {
	switch {
	case r.URL.Path == "/v1/"+credsPath:
		return "issue"
	case strings.HasPrefix(r.URL.Path, "/v1/sys/leases/revoke"):
		return "revoke"
	}
	return path.Base(r.URL.Path)
}

// travel takes a request to its node, or a response back.
func (w *world) travel(ctx context.Context, c *connection, node int) bool {
	if w.during(c.opened, w.now(), 0, dropped) != nil {
		<-ctx.Done()
	}
	return sleep(ctx, w.Network) && w.outlast(ctx, frozen, node, w.Length)
}

func sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
	}
	return ctx.Err() == nil
}
