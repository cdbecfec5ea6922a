package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// connections is the transport of a Client and its copies. A load balancer may choose a node for each connection, so getting away from a
// node takes a new connection. net/http cannot retire a single one, so the whole pool is replaced, which is called leaving it. The same
// happens when a certificate file changes.
type connections struct {
	config  TLSConfig
	foreign http.RoundTripper // Config.Transport; nil if the Client makes its own transports

	mu       sync.Mutex      // guards the fields below, and running, responded and closeNext of each pool
	files    tlsFiles        // the content of the certificate files that template was made from
	looked   time.Time       // when the files were last read
	template *http.Transport // the transport that new pools are cloned from; nil with a foreign transport
	pool     *pool           // the pool for new requests
}

// pool is a set of connections that are left together.
type pool struct {
	transport http.RoundTripper
	close     func()          // closes all its connections; does nothing for a foreign transport
	running   int             // the number of requests in progress
	template  *http.Transport // the transport that this one was cloned from
	responded bool            // a request has got a response over it; not tracked for a foreign transport
	closeNext bool            // the next request is the last on its connection
}

// newConnections returns the transport for a Config. It reads the certificate files, unless the Config has its own Transport.
func newConnections(config Config) (c *connections, err error) {
	c = &connections{config: config.TLS, foreign: config.Transport, looked: time.Now()}
	if c.foreign != nil {
		c.pool = &pool{transport: c.foreign, close: func() {}}
		return c, nil
	}

	c.files, err = c.config.read()
	if err != nil {
		return nil, err
	}
	c.template, err = c.config.transport(c.files)
	if err != nil {
		return nil, err
	}
	c.pool = newPool(c.template)
	return c, nil
}

// RoundTrip implements http.RoundTripper.
func (c *connections) RoundTrip(request *http.Request) (*http.Response, error) {
	// If the certificate files have changed, this request already uses the new content.
	if outdated := c.reload(); outdated != nil {
		c.leave(outdated)
	}

	c.mu.Lock()
	p := c.pool
	p.running++
	if p.closeNext {
		// A RoundTripper must not change its request, so Close is set on a copy.
		request = request.WithContext(request.Context())
		request.Close = true
		p.closeNext = false
	}
	c.mu.Unlock()

	// The pool of a foreign transport has nothing to close, so it need not know when the body has been read.
	response, err := p.transport.RoundTrip(request)
	if err != nil || c.foreign != nil {
		c.release(p)
		return response, err
	}

	// The request keeps its pool open until the caller closes the body.
	c.noteResponse(p, response.StatusCode)
	response.Body = &pooledBody{response.Body, sync.OnceFunc(func() { c.release(p) })}
	return response, nil
}

// noteResponse records that p has got a response. If p was left, but no request has had a response over the current pool yet, it makes p
// the current pool again: new connections may be impossible, as when DNS is down.
func (c *connections) noteResponse(p *pool, status int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.responded = true

	// Going back is no use after a server error, and is wrong if p has outdated certificates.
	if c.pool.responded || status >= http.StatusInternalServerError || p.template != c.template {
		return
	}

	// If requests still use the pool that is given up, release closes it after the last one.
	if c.pool.running == 0 {
		c.pool.close()
	}
	c.pool = p
}

// current returns the pool that a request would use now.
func (c *connections) current() *pool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pool
}

// leave sends further requests over new connections, unless another call has left p already. Running requests finish on theirs.
func (c *connections) leave(p *pool) {
	c.mu.Lock()
	if c.pool != p {
		c.mu.Unlock()
		return
	}

	if c.foreign == nil {
		c.pool = newPool(c.template)
	} else {
		// A foreign transport cannot be copied, but Request.Close retires even a busy HTTP/2 connection, through any wrapper.
		c.pool = &pool{transport: c.foreign, close: p.close, closeNext: true}
	}

	// If requests still use p, release closes it after the last one.
	if p.running == 0 {
		p.close()
	}
	c.mu.Unlock()

	if c.foreign != nil {
		(&http.Client{Transport: c.foreign}).CloseIdleConnections()
	}
}

// leaveAfter leaves p if the error of a request over it casts doubt on the node or the connection. ctx is that of the call: if the caller
// has canceled it, a missing response says nothing about either.
func (c *connections) leaveAfter(ctx context.Context, p *pool, err error) {
	if refused, ok := errors.AsType[*Error](err); ok {
		if refused.fromProxy() || refused.aboutNode() {
			c.leave(p)
		}
	} else if (CodeOf(err) == Uncertain || errors.Is(err, errSilent)) && !errors.Is(ctx.Err(), context.Canceled) {
		c.leave(p)
	}
}

// release records the end of a request over p. After the last request of a pool that was left, it closes that pool.
func (c *connections) release(p *pool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.running--
	if p.running == 0 && p != c.pool {
		p.close()
	}
}

// reload reads the certificate files when that is due. If they have changed and are usable, it returns the pool to leave.
func (c *connections) reload() *pool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.files.none() || time.Since(c.looked) < filesLookedAt {
		return nil
	}

	// Files that cannot be read or used may be in the middle of being replaced. The old content stays until the next check.
	c.looked = time.Now()
	files, err := c.config.read()
	if err != nil || files.equal(c.files) {
		return nil
	}
	template, err := c.config.transport(files)
	if err != nil {
		return nil
	}

	c.files = files
	c.template = template
	return c.pool
}

// newPool makes a pool that can close its connections itself. CloseIdleConnections would miss those that are still being set up, or whose
// last stream was canceled just now.
func newPool(template *http.Transport) *pool {
	// The context open ends when the pool is closed. That cancels the dials in progress, and closes the connections that exist.
	open, closeAll := context.WithCancel(context.Background())
	transport := template.Clone()
	dial := template.DialContext
	if dial != nil {
		transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(open, cancel)()

			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &pooledConn{conn, context.AfterFunc(open, func() { conn.Close() })}, nil
		}
	}
	return &pool{transport: transport, template: template, close: closeAll}
}

// pooledConn is a connection that is closed together with its pool.
type pooledConn struct {
	net.Conn
	forget func() bool // unregisters it from the pool, so that a closed connection is not kept in memory
}

func (c *pooledConn) Close() error {
	c.forget()
	return c.Conn.Close()
}

// pooledBody is the body of a response, which counts as a request in progress until it is closed.
type pooledBody struct {
	io.ReadCloser
	release func()
}

func (b *pooledBody) Close() error {
	defer b.release()
	return b.ReadCloser.Close()
}
