package leaseapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/lessor/events"
)

const (
	// eventHeartbeat is how long a stream may be idle before it gets a heartbeat.
	eventHeartbeat = 15 * time.Second
	// eventPause is the shortest time between two reads of the journals once a stream has caught up, so that many changes cost one read.
	eventPause = 100 * time.Millisecond
	// eventLook is the longest that a stream waits between two reads. These find expiring leases, and notice the end of the token.
	eventLook = time.Second
	// eventBatch is the number of events that are asked of the feed at a time.
	eventBatch = 256
	// maxKeptBuffer is the size up to which a stream reuses its buffer, in bytes.
	maxKeptBuffer = 64 << 10
)

// eventStream sends events to one client.
type eventStream struct {
	h       *eventHandlers
	viewer  *viewer         // decides which records the caller may see
	types   map[string]bool // the types of events that the client wants
	filter  events.Filter
	options events.Options
	at      events.Position // the position after the last event that was read

	w     route.Stream
	buf   []byte    // what flush has not sent yet
	wrote time.Time // when something was last written
}

// run sends events until the client leaves, its request is no longer allowed, the state is too old, or the node shuts down.
func (s *eventStream) run(w http.ResponseWriter) error {
	stop := s.w.Begin()
	defer stop()

	// The client is told to reconnect after a second, and where the stream begins.
	headEvents(w)
	s.wrote = s.h.now()
	s.buf = append(s.buf, "retry: 1000\n"...)
	s.writePosition()

	for s.isStillAllowed() && !health.TooOld(s.h.node) {
		// The channels are taken before the journals are read, so that no record is missed.
		looked, happened := s.h.now(), s.h.state.WatchEvents()
		var renewed <-chan struct{}
		if s.options.Renewals {
			renewed = s.h.state.WatchRenewals()
		}

		more, err := s.readNext()
		if err != nil {
			return err
		}

		// The token may have ended while the stream waited for its turn.
		if len(s.buf) > 0 && !s.isStillAllowed() {
			return nil
		}

		// An idle stream gets a heartbeat: an empty comment, and its position.
		if !more && s.h.now().Sub(s.wrote) >= eventHeartbeat {
			s.buf = append(s.buf, ":\n"...)
			s.writePosition()
		}

		// An error means that the client is gone or too slow, which is a normal end of a stream.
		if err := s.flush(); err != nil {
			return nil
		}

		if !more && !s.wait(looked, happened, renewed) {
			return nil
		}
	}
	return nil
}

// isStillAllowed has the pipeline authorize the request again, and goes on with the policies that the token has now.
func (s *eventStream) isStillAllowed() bool {
	if !s.w.IsStillAllowed() {
		return false
	}

	s.viewer.refresh()
	return true
}

// readNext adds the next events of the journals, and reports whether there are more. It does that in a turn, because a fleet of clients
// that catch up at once would take all processors.
func (s *eventStream) readNext() (more bool, err error) {
	c := s.viewer.call
	turn, err := s.w.TakeTurn()
	if err != nil {
		// The client has left, or the node is busy. In that case the stream tries again after its next wait.
		return false, nil
	}
	defer turn.Release()

	batch, err := s.h.feed.Next(s.at, s.options, eventBatch)
	if err != nil {
		s.h.log.Error("an event stream ended", "request_id", c.ID(), "err", err)
		return false, err
	}
	s.add(&batch)
	s.at = batch.Next
	return batch.More, nil
}

// wait waits until it is time for the next read of the journals, and returns false if the stream is over. looked is the time of the last
// read.
func (s *eventStream) wait(looked time.Time, happened, renewed <-chan struct{}) bool {
	look := time.NewTimer(eventLook)
	defer look.Stop()
	over := s.viewer.call.Context().Done()

	select {
	case <-happened:
	case <-renewed:
	case <-look.C:
	case <-over:
		return false
	case <-s.w.Closing():
		return false
	}

	// Wait out the rest of eventPause, so that one look at the journals finds many changes.
	if pause := eventPause - s.h.now().Sub(looked); pause > 0 {
		look.Reset(pause)
		select {
		case <-look.C:
		case <-over:
			return false
		case <-s.w.Closing():
			return false
		}
	}
	return true
}

// writePosition adds the stream's position without an event. The filter may drop all events for a long time, and a client that reconnects
// should not have to go through those again.
func (s *eventStream) writePosition() { s.buf = fmt.Appendf(s.buf, "id: %s\n\n", s.at) }

// add adds the events of a batch that the client asked for and may see.
func (s *eventStream) add(b *events.Batch) {
	// A gap is reported whatever the types and the filter.
	if g := b.Gap; g != nil {
		e := client.LeaseEvent{Type: client.EventGap, Time: s.h.logTime().Std(), Missing: g.Missing,
			Reason: "events were dropped since they were too old or too many"}
		if g.Replaced {
			e.Reason = "the cluster was restored or recovered, or the last event is from another cluster: list the leases again"
		}
		s.event(e, b.Begin)
	}

	for i := range b.Events {
		one := &b.Events[i]
		kind := client.EventExpiring
		if !one.Expiring {
			kind = one.Kind.String()
		}
		if s.types[kind] && s.filter.Matches(one.Record) && s.viewer.sees(one.Record) {
			s.event(describeRecord(one.Record, kind), one.After)
		}
	}
}

// event adds one event in the format of server-sent events. after becomes its ID, with which a client can continue.
func (s *eventStream) event(e client.LeaseEvent, after events.Position) {
	// The type holds nothing that cannot be encoded.
	data, err := json.Marshal(e)
	if err != nil {
		panic(err)
	}
	s.buf = fmt.Appendf(s.buf, "event: %s\nid: %s\ndata: %s\n\n", e.Type, after, data)
}

// flush sends what was added.
func (s *eventStream) flush() error {
	if len(s.buf) == 0 {
		return nil
	}

	s.wrote = s.h.now()
	if _, err := s.w.Write(s.buf); err != nil {
		return err
	}

	// The buffer is reused, unless it has grown large.
	if s.buf = s.buf[:0]; cap(s.buf) > maxKeptBuffer {
		s.buf = nil
	}
	return nil
}
