package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// maxEventStreams is how many streams of events a node serves at the same time, apart from the reserve for other tenants.
	maxEventStreams = 1000
	// reservedStreams is how many of them, the last ones, are only for holders that have fewer than fewStreams. A holder is a token with
	// its descendants: see pipeline.holderOf.
	reservedStreams = 250
	fewStreams      = 10
)

const (
	// eventWrite limits how long a client may take to accept what was written. After that it has to reconnect, and goes on where it was.
	eventWrite = 30 * time.Second
	// eventFarewell replaces eventWrite while the node shuts down.
	eventFarewell = time.Second
)

var (
	errTooManyStreams = lease.Errorf(lease.Limited, "this node serves %d event streams, which is the limit: ask another node",
		maxEventStreams)
	errStreamsReserved = lease.Errorf(lease.Limited, "this node reserves its last %d event streams for tokens that have fewer than %d, "+
		"counting their children: close some, or ask another node", reservedStreams, fewStreams)
)

// streams counts the responses without an end that a node serves, and ends them when it shuts down. It is safe for concurrent use.
type streams struct {
	closing context.Context // ends when the node shuts down
	close   context.CancelFunc
	open    *fair.Limit // the parts of its accounts are the holders, by the hash of their token
}

func newStreams() *streams {
	s := &streams{open: fair.New(fair.Config{Size: maxEventStreams, PartMayGrow: holderMayOpen})}
	s.closing, s.close = context.WithCancel(context.Background())
	return s
}

// holderMayOpen keeps the last streams that a tenant can have for its holders that have few. If other tenants leave it fewer than
// maxEventStreams, it keeps the same fraction of those.
func holderMayOpen(held, left, total int64) bool {
	return held < fewStreams || left*maxEventStreams > total*reservedStreams
}

func (s *streams) count() int { return int(s.open.Used()) }

// enter counts a new stream of a holder, unless there are too many. The caller releases the share when the stream ends.
func (s *streams) enter(owner fair.Owner, holder string) (*fair.Share, error) {
	share := s.open.TryAcquire(owner.In(holder), 1)
	switch {
	case share != nil:
		return share, nil
	case s.count() >= maxEventStreams:
		return nil, errTooManyStreams
	}
	return nil, errStreamsReserved
}

// openStream counts a call as a stream until it ends, or refuses it.
func (p *pipeline) openStream(c *call) (route.Stream, error) {
	// The token is revoked after its last use, which would end the stream at once.
	if c.caller.token.NumUses == lease.SpentUses {
		return nil, errLastUse
	}

	share, err := p.forward.streams.enter(c.owner(), p.holderOf(c.caller.token))
	if err != nil {
		return nil, err
	}
	c.atEnd(share.Release)

	return p.forward.streams.writerFor(c, p.now), nil
}

// writerFor returns the writer of a call's stream, which this node serves or relays.
func (s *streams) writerFor(c *call, now func() time.Time) *streamWriter {
	return &streamWriter{call: c, control: http.NewResponseController(c.w), closing: s.closing, now: now}
}

// streamWriter implements route.Stream. It replaces the deadlines of the connection by one for each write.
type streamWriter struct {
	call    *call
	control *http.ResponseController
	closing context.Context // ends when the node shuts down
	now     func() time.Time
}

func (w *streamWriter) Begin() (stop func() bool) {
	// A stream must outlast the server's ReadTimeout. The error is ignored because the ResponseWriter of tests has no deadlines.
	_ = w.control.SetReadDeadline(time.Time{})
	w.call.life.streamBegan = w.now()

	// When the node shuts down, a write that is already blocked gets the shorter deadline too.
	return context.AfterFunc(w.closing, w.limitWrite)
}

func (w *streamWriter) Closing() <-chan struct{} { return w.closing.Done() }

func (w *streamWriter) TakeTurn() (*fair.Share, error) {
	return w.call.pipeline.budget.cpu.take(w.call)
}

func (w *streamWriter) IsStillAllowed() bool {
	p := w.call.pipeline
	return p.authorize.isStillAllowed(w.call, p.presentTime(w.call))
}

// limitWrite sets how long the current or the next write may take. The time is shorter while the node shuts down.
func (w *streamWriter) limitWrite() {
	limit := eventWrite
	if w.closing.Err() != nil {
		limit = eventFarewell
	}
	_ = w.control.SetWriteDeadline(w.now().Add(limit))
}

// Write implements io.Writer.
func (w *streamWriter) Write(b []byte) (int, error) {
	w.limitWrite()
	n, err := w.call.w.Write(b)
	if err == nil {
		err = w.control.Flush()
	}
	return n, err
}

var errLastUse = lease.Errorf(lease.Invalid, "the token had one use left, and a stream ends with its token: use a token with more uses")

// holderOf returns the hash of the token for which the streams of t count: its highest ancestor below the root tokens, or t itself if it
// has none. That way only a root token gets more streams by creating child tokens.
func (p *pipeline) holderOf(t *lease.Token) string {
	p.state.Read(func(v *fsm.View) {
		for parent := v.Parent(t); parent != nil && !parent.Root(); parent = v.Parent(t) {
			t = parent
		}
	})
	return t.Hash
}
