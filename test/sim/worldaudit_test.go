package sim

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// collector receives the records of an audit device. It has no faults. A nil collector does nothing.
type collector struct {
	listener net.Listener
	readers  sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	text     []byte
	expected []audited
}

// audited is a response that must be in the audit log, and its secret, which must not.
type audited struct{ requestID, password string }

func (a *actor) enableAudit() bool {
	listener, err := a.net.Host("collector").Listen("collector:9000")
	if err == nil {
		a.audit = &collector{listener: listener}
		a.audit.readers.Go(a.audit.accept)
	}
	return a.call(asRoot(""), "enable an audit device", func(ctx context.Context, c *api.Client) error {
		return c.EnableAudit(ctx, "socket", api.AuditInput{Type: "socket", Options: map[string]string{"address": "collector:9000"}})
	}).ok()
}

func (c *collector) accept() {
	for {
		conn, err := c.listener.Accept()
		if err != nil {
			return
		}
		c.readers.Go(func() { _, _ = io.Copy(c, conn) }) // a connection ends with its node
	}
}

// Write implements io.Writer.
func (c *collector) Write(text []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.text = append(c.text, text...)
	return len(text), nil
}

func (c *collector) expect(requestID, password string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expected = append(c.expected, audited{requestID, password})
}

// check compares the records with the credentials that clients have received. (S26, T12)
func (c *collector) check(w *world) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.expected {
		if !bytes.Contains(c.text, []byte(e.requestID)) {
			w.find(judge.Permitted, nil, "the audit log lacks the request %s, which got a credential", e.requestID)
		}
		if bytes.Contains(c.text, []byte(e.password)) {
			w.find(judge.Permitted, nil, "the audit log has the password of the request %s", e.requestID)
		}
	}
}

func (c *collector) close(w *world) {
	if c != nil {
		w.net.Host("collector").Kill()
		c.readers.Wait()
	}
}
