package events

import (
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/lease"
)

// Feed reads the events of one node's state.
type Feed struct {
	state *fsm.State
	now   func() lease.Time // returns a log time that no later entry falls below

	events, renewals journal.Reader // decode and cache the records of the two journals
	soon             soon           // caches the searches for expiring leases
}

// New returns the Feed of a state. now returns a log time that no later entry of the log falls below.
func New(state *fsm.State, now func() lease.Time) *Feed { return &Feed{state: state, now: now} }

// Options select what Next returns besides the journal of events.
type Options struct {
	Renewals bool          // renewals are reported too
	Ahead    time.Duration // how long before their end leases are reported as expiring; 0 for no such reports
}

// Event is a record and the position after it.
type Event struct {
	*journal.Record      // shared: must not be changed
	Expiring        bool // the lease ends soon; Kind is not set
	After           Position
}

// Gap reports that events between a position and the first event that follows are missing.
type Gap struct {
	Replaced bool   // the position belongs to another state: the cluster was restored or recovered, or it is another cluster
	Missing  uint64 // the number of events that were dropped, since they were too old or too many
}

// Batch is what follows a position.
type Batch struct {
	Gap    *Gap     // what is missing before Events; nil if nothing is
	Begin  Position // the position after the gap, if there is one
	Events []Event
	Next   Position // the position after all of the events
	More   bool     // more events may be ready, so the caller should ask again at once
}

// Latest returns the position after everything that has happened.
func (f *Feed) Latest() (p Position) {
	f.state.Read(func(v *fsm.View) { p = latest(v) })
	p.expiring = max(p.expiring, f.second())
	return p
}

// latest returns the position after the last record of both journals. Asking for records from the highest number on yields only the next
// number.
func latest(v *fsm.View) Position {
	_, event := v.Journal(fsm.Events, ^uint64(0))
	_, renewal := v.Journal(fsm.Renewals, ^uint64(0))
	return Position{state: stateID(v), event: event, renewal: renewal, expiring: wholeSecond(v.Now()), leaseID: lastID}
}

// Since returns the position before the first event that is still known and happened at t or later. Leases that became expiring between t
// and now are not reported from that position.
func (f *Feed) Since(t lease.Time) (Position, error) {
	p := f.Latest()
	for _, of := range []struct {
		journal fsm.Journal
		next    *uint64
	}{{fsm.Events, &p.event}, {fsm.Renewals, &p.renewal}} {
		var parts []journal.Part
		f.state.Read(func(v *fsm.View) { parts, _ = v.Journal(of.journal, 0) })

		// The parts are in the order of time, so only the first one that reaches t has to be decoded.
		for _, part := range parts {
			if part.Newest < t {
				continue
			}
			err := part.Each(func(r journal.Record) bool {
				if r.Time >= t {
					*of.next = min(*of.next, r.Number)
				}
				return r.Time < t
			})
			if err != nil {
				return p, err
			}
			break
		}
	}
	return p, nil
}

// second returns log time in whole seconds, so that callers look for expiring leases at the same times and can share the result.
func (f *Feed) second() lease.Time { return wholeSecond(f.now()) }

func wholeSecond(t lease.Time) lease.Time { return t - t%lease.Time(time.Second) }

// unread is the part of a journal after a position.
type unread struct {
	parts   []journal.Part   // the packed records from the position on
	next    uint64           // the number that the journal's next record will get
	records []journal.Record // the decoded records of the first part that are not in the batch yet
	more    bool             // there are further parts after the first
}

// read decodes the records of the first part from number on. It returns how many records from number on the journal has dropped.
func (u *unread) read(r *journal.Reader, state, number uint64) (missing uint64, err error) {
	switch {
	// The journal has dropped all records that the caller has not seen.
	case len(u.parts) == 0 && number < u.next:
		return u.next - number, nil
	case len(u.parts) == 0:
		return 0, nil
	}

	if first := u.parts[0].First; first > number {
		missing = first - number
	}
	u.records, err = r.Read(state, u.parts[0], number)
	u.more = len(u.parts) > 1
	return missing, err
}

// Next returns what follows p: at most limit events from the journals, and after the last of those up to expiringStep leases that are
// expiring. If this node has not applied everything that p has seen, there is nothing yet.
func (f *Feed) Next(p Position, o Options, limit int) (Batch, error) {
	var events, renewals unread
	var end Position
	f.state.Read(func(v *fsm.View) {
		end = latest(v)
		if end.state != p.state {
			return
		}
		events.parts, events.next = v.Journal(fsm.Events, p.event)
		if o.Renewals {
			renewals.parts, renewals.next = v.Journal(fsm.Renewals, p.renewal)
		}
	})

	// The numbers of a position from another state mean nothing here, so the caller continues at the present.
	if end.state != p.state {
		end.expiring = max(end.expiring, f.second())
		return Batch{Gap: &Gap{Replaced: true}, Begin: end, Next: end}, nil
	}

	// The position comes from a node that is ahead of this one.
	if p.event > end.event || p.renewal > end.renewal {
		return Batch{Next: p}, nil
	}

	missing, err := events.read(&f.events, p.state, p.event)
	if err != nil {
		return Batch{}, err
	}

	// The position skips the records that were dropped, and all renewals if they are not wanted.
	b := Batch{Next: p}
	b.Next.event += missing
	if !o.Renewals {
		b.Next.renewal = end.renewal
	}

	if o.Renewals {
		lost, err := renewals.read(&f.renewals, p.state, p.renewal)
		if err != nil {
			return Batch{}, err
		}
		missing += lost
		b.Next.renewal += lost
	}
	if missing > 0 {
		b.Gap = &Gap{Missing: missing}
	}

	// Expiring leases are added only once the caller has caught up with the journals.
	b.Begin = b.Next
	b.merge(&events, &renewals, limit)
	if !b.More {
		f.addExpiring(&b, o.Ahead)
	}
	return b, nil
}

// merge adds the records of both journals to the batch in the order in which they happened, up to limit events.
func (b *Batch) merge(events, renewals *unread, limit int) {
	for len(b.Events) < limit {
		var r *journal.Record
		switch {
		// One journal has more than was decoded. Its next record may come first, so the other journal has to wait too.
		case len(events.records) == 0 && events.more, len(renewals.records) == 0 && renewals.more:
			b.More = true
			return

		case len(events.records) == 0 && len(renewals.records) == 0:
			return

		// The journal whose next record comes from the earlier command goes first.
		case len(renewals.records) == 0 || (len(events.records) > 0 && events.records[0].Seq <= renewals.records[0].Seq):
			r, events.records = &events.records[0], events.records[1:]
			b.Next.event = r.Number + 1

		default:
			r, renewals.records = &renewals.records[0], renewals.records[1:]
			b.Next.renewal = r.Number + 1
		}
		b.Events = append(b.Events, Event{Record: r, After: b.Next})
	}
	b.More = true
}
