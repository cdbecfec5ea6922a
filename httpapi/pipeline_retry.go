package httpapi

import (
	"io"
	"sync/atomic"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// handle calls the handler, and repeats that if leadership changes. During a transfer the old leader refuses writes. If
// such a request has not changed anything, it is served as soon as there is a leader, here or on another node. So clients
// do not notice the orderly stop of a node.
func (p *pipeline) handle(c *call) (response, error) {
	switch {
	case c.item != nil && c.route.Where != route.OnLeader:
		return p.budget.cpu.around(c, p.perform)
	case c.item != nil, c.attempt != nil:
		// pipeline.run repeats a call that can be continued, and an item is repeated with its batch.
		return p.perform(c)
	case c.route.Where != route.OnLeader:
		return p.budget.read(c, p.perform)
	}

	wait := p.forward.elections.beginWait()
	for {
		changed := p.forward.node.LeaderChanged()
		resp, err := p.perform(c)

		refusedWithoutEffect := c.basis.term != 0 && !c.hadEffect() && refusedFirstWrite(err)
		if !refusedWithoutEffect {
			return resp, err
		}
		if c.streamed.begun() {
			return resp, errStreamConsumed
		}

		// The node that has forwarded a request waits and repeats it.
		if c.fromPeer {
			c.w.Header()[headerNotLeader] = valueRetry
			return resp, err
		}

		// Wait for the next leader. If that is this node, toLeader returns nil, and the handler runs again.
		if !wait.pause(c.ctx, changed) {
			return resp, err
		}
		c.discardResult()
		if err := p.forward.toLeader(c); err != nil {
			return response{}, err
		}
	}
}

// discardResult removes what a run of the handler has left in a call and in its headers, because the next run may have another result.
func (c *call) discardResult() {
	c.handler.fieldReader = nil
	c.handler.nothingProposed = false
	c.handler.coverage = callCoverage{}

	// A call that does not come from a request has no response.
	if c.w == nil {
		return
	}

	for _, name := range [...]string{
		client.RevokedHeader, client.JobHeader, client.WarningHeader, client.OtherNamespaceHeader, client.NotCoveredHeader,
		client.MissedHeader, client.UnchangedHeader,
	} {
		delete(c.w.Header(), name)
	}
}

// streamedBody is a body that is not buffered, so it can be read or forwarded only once.
type streamedBody struct {
	io.ReadCloser
	read atomic.Bool // set by Read, and by the forwarder if its transport may still be reading
}

// Read implements io.Reader.
func (b *streamedBody) Read(p []byte) (int, error) {
	b.read.Store(true)
	return b.ReadCloser.Read(p)
}

// begun reports whether any of the body may have been read. It is false for a request without such a body.
func (b *streamedBody) begun() bool { return b != nil && b.read.Load() }

// errStreamConsumed is the error for a request that cannot be repeated for the next leader, because its streamed body has been read.
var errStreamConsumed = &lease.Error{Code: lease.Unavailable,
	Message: "the leader changed while the snapshot was being sent: nothing was restored, send it again"}

// refusedFirstWrite reports whether the first write of the handler was refused because this node does not lead. An error that only wraps
// such a refusal comes from a later step.
func refusedFirstWrite(err error) bool {
	e, ok := err.(*lease.Error)
	return ok && e.Is(lease.ErrNotLeader)
}
