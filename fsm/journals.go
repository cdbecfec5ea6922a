package fsm

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// The default limit of the history's size, and the highest that can be set, in bytes.
const (
	DefaultHistoryBytes = 64 << 20
	MaxHistoryBytes     = 1 << 30
)

// The size limits with which the journals begin, and the size of the chunks in which they drop old records, in bytes. Only tests change
// them.
var (
	eventBytes   = 16 << 20
	renewalBytes = 4 << 20
	historyBytes = DefaultHistoryBytes
	chunkBytes   = journal.ChunkSize
)

// DefaultHistory is how long the journals keep their records, unless that is changed.
const DefaultHistory = 7 * 24 * time.Hour

// journals hold what happened to leases. Renewals are separate, since they are so many that they would displace all others.
type journals struct {
	events   *journal.Journal // all but renewals; also freezes, rotations and quotas that fill up
	renewals *journal.Journal // one record for each renewal
	history  *journal.Journal // one record for each lease that is gone

	keep  time.Duration // how long the records of all three are kept
	limit int           // the maximum size of the history, in bytes

	configured bool // keep and limit were set by a command, so snapshots have to store them
}

func newJournals() journals {
	return journals{
		events:   journal.New(eventBytes, chunkBytes),
		renewals: journal.New(renewalBytes, chunkBytes),
		history:  journal.New(historyBytes, chunkBytes),
		keep:     DefaultHistory,
		limit:    historyBytes,
	}
}

// all returns the journals by the numbers that they have in snapshots.
func (j *journals) all() [3]*journal.Journal {
	return [3]*journal.Journal{j.events, j.renewals, j.history}
}

// trim drops the chunks of all journals whose records are too old.
func (j *journals) trim(now lease.Time) {
	for _, one := range j.all() {
		one.DropBefore(now.Add(-j.keep))
	}
}

// configure sets how long records are kept, and the maximum size of the history.
func (j *journals) configure(keep time.Duration, limit int) {
	j.keep = keep
	j.limit = limit
	j.configured = true
	j.history.SetLimit(limit)
}

// keepHistory executes a KeepHistory command.
func (j *journals) keepHistory(m *command.KeepHistory) *lease.Error {
	if m.Duration <= 0 || m.Bytes == 0 || m.Bytes > MaxHistoryBytes {
		return lease.Errorf(lease.Invalid, "the history needs a duration, and between 1 and %d bytes", MaxHistoryBytes)
	}
	j.configure(time.Duration(m.Duration), int(m.Bytes))
	return nil
}

// note records what happened to a lease, in the journal of renewals or in that of events.
func (c *core) note(kind journal.Kind, l *lease.Lease) {
	// Below this level, older members keep no journals, so no member may.
	if c.level < feature.Requesters {
		return
	}

	rec := c.describe(l)
	rec.Kind = kind

	if kind == journal.Renewed {
		c.journals.renewals.Append(&rec)
		c.host.watch.noted(Renewals)
		return
	}
	c.noteEvent(&rec)
}

// noteEvent appends a record to the journal of events, and wakes those who watch it.
func (c *core) noteEvent(rec *journal.Record) {
	c.journals.events.Append(rec)
	c.host.watch.noted(Events)
}

// noteGone records in the events and in the history that a lease is gone, with everything that is known about it.
func (c *core) noteGone(l *lease.Lease, cause lease.Cause, kind journal.Kind, warning string) {
	if c.level < feature.Requesters {
		return
	}

	rec := c.describe(l)
	rec.Kind = kind

	// If the lease has ended before, describe has copied from its Ending when and why. Otherwise it ends now, by cause.
	if l.Ending == nil {
		rec.Cause = cause
		rec.Ended = c.now
	}

	if warning != "" && c.level >= feature.Warnings {
		rec.Error = warning
		rec.Warned = true
	}
	c.noteEvent(&rec)

	// Only the history gets the credential's name, or at earlier levels its digest.
	switch name := l.ExternalName(); {
	case c.level >= feature.Holders:
		rec.Username = name
	case c.level >= feature.LostChanges && name != "":
		rec.Name = journal.DigestOf(name)
	}
	c.journals.history.Append(&rec)
}

// noteMount records that a mount was frozen or thawed.
func (c *core) noteMount(kind journal.Kind, m *lease.Mount, reason string) {
	if c.level >= feature.Requesters {
		c.noteEvent(&journal.Record{Seq: c.seq, Time: c.now, Kind: kind, ID: m.Path, Namespace: m.Namespace, Mount: m.Path, Error: reason})
	}
}

// applyNoteRotation records a rotation. It does nothing if the mount is gone.
func (c *core) applyNoteRotation(_ *Result, m *command.NoteRotation) {
	mount, err := c.mounts.Find(m.MountId)
	if err != nil {
		return
	}

	kind := journal.Rotated
	if m.Failed {
		kind = journal.RotateFailed
	}

	c.noteEvent(&journal.Record{Seq: c.seq, Time: c.now, Kind: kind, ID: mount.Path + m.Path, Namespace: mount.Namespace, Mount: mount.Path,
		Role: m.Role, Cause: lease.Cause(m.Cause), Error: m.Error})
}

// describe returns a record of a lease as it is now, without a kind.
func (c *core) describe(l *lease.Lease) journal.Record {
	rec := journal.Record{
		Seq:         c.seq,
		Time:        c.now,
		ID:          l.ID,
		Namespace:   l.Namespace,
		Role:        l.Role,
		From:        lease.Origin{Requester: c.requester(l)},
		Mount:       c.mounts.PathOf(l.MountID),
		Plain:       l.Kind == lease.Plain,
		Token:       l.Kind == lease.OfToken,
		Issued:      l.IssueTime,
		Expires:     l.ExpireTime,
		LastRenewal: l.LastRenewal,
		Renewals:    l.Generation,
	}

	if l.Address != nil {
		rec.From.Address = *l.Address
	}
	if e := l.Ending; e != nil {
		rec.Cause = e.Cause
		rec.Ended = e.Since
		rec.Attempts = uint32(e.Attempts)
		rec.Error = e.Error
	}
	return rec
}

// Journal selects one of the journals.
type Journal uint8

const (
	Events   Journal = iota // everything that happened to leases except renewals, and events of mounts and quotas
	Renewals                // renewals
	History                 // one record for each lease that is gone
)

// Journal returns the records of a journal from number on, oldest first, and the number that the next record will have. The
// first part may begin with earlier records. If its first record is later than number, those between were dropped.
func (v *View) Journal(j Journal, number uint64) (parts []journal.Part, next uint64) {
	of := v.c.journals.all()[j]
	return of.Parts(number), of.Next()
}

// Describe returns a record of a lease as it is now. It belongs to no journal, so it has no number and no kind.
func (v *View) Describe(l *lease.Lease) journal.Record { return v.c.describe(l) }

// Expiring returns up to limit leases that are stored as pending or active and end no later than until, in the order of (ExpireTime, ID).
// It begins behind the position (after, id). more is set if it has returned limit leases, so that there may be others.
func (v *View) Expiring(after lease.Time, id string, until lease.Time, limit int) (ending []*lease.Lease, more bool) {
	ending = v.c.leases.Due().EndsUntil(after, id, until, limit)
	return ending, len(ending) == limit
}

// HistoryLimits returns how long the records of the history are kept, and how many bytes they may take.
func (v *View) HistoryLimits() (keep time.Duration, limit int) {
	return v.c.journals.keep, v.c.journals.limit
}

// freeze returns the parts of all journals for a snapshot.
func (j *journals) freeze() table.Frozen {
	var records []proto.Message
	for number, one := range j.all() {
		for _, p := range one.All() {
			records = append(records, &command.Journal{Journal: uint32(number), First: p.First, Records: p.Records, Newest: int64(p.Newest),
				Data: p.Data})
		}
	}
	return table.List(records...)
}

// load stores a part of a journal from a snapshot. It ignores those of journals that this build does not know.
func (j *journals) load(m *command.Journal) error {
	if int(m.Journal) >= len(j.all()) {
		return nil
	}
	return j.all()[m.Journal].Load(journal.Part{First: m.First, Records: m.Records, Newest: lease.Time(m.Newest), Data: m.Data})
}
