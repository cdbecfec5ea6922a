package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// maxEventStreams is how many streams of events a node serves at the same time, apart from the reserve for other tenants.
	maxEventStreams = 1000
	// reservedStreams is how many of them, the last ones, are only for holders that have fewer than fewStreams. A holder is a token with
	// its descendants: see eventHandlers.holderOf.
	reservedStreams = 250
	fewStreams      = 10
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

// streamWriter sends each write to the client at once. It replaces the deadlines of the connection by one for each write.
type streamWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
	closing context.Context // ends when the node shuts down
	now     func() time.Time
}

// begin returns the writer of a call's stream. The caller must call stop at the end.
func (s *streams) begin(c *call, now func() time.Time) (w *streamWriter, stop func() bool) {
	w = &streamWriter{w: c.w, control: http.NewResponseController(c.w), closing: s.closing, now: now}

	// A stream must outlast the server's ReadTimeout. The error is ignored because the ResponseWriter of tests has no deadlines.
	_ = w.control.SetReadDeadline(time.Time{})
	c.life.streamBegan = now()

	// When the node shuts down, a write that is already blocked gets the shorter deadline too.
	return w, context.AfterFunc(s.closing, w.limitWrite)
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
	n, err := w.w.Write(b)
	if err == nil {
		err = w.control.Flush()
	}
	return n, err
}
