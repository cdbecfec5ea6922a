package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/lease"
)

// Restore replaces the whole state by a snapshot, or changes nothing and returns an error. The new state is built separately,
// verified against the record count and the checksum, and then swapped in (S22).
func (s *State) Restore(r io.Reader) error {
	c := newCore(s)
	if err := c.load(bufio.NewReaderSize(r, snapshotBuffer)); err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}

	s.mu.Lock()
	s.calls.markLost()
	s.core = c
	s.drill.Store(c.provenance.drill)
	s.mu.Unlock()

	// Anything may have changed, so everybody who waits for the state has to look again.
	s.calls.beginEpoch(c.epoch)
	s.audits.Add(1)
	s.applied.Store(c.index)
	s.watch.reached(c.index)
	s.watch.all()
	s.wakeUp()
	return nil
}

// load reads a snapshot into an empty core.
func (c *core) load(r *bufio.Reader) error {
	if err := c.loadRecords(r, func() error { return nil }); err != nil {
		return err
	}
	return c.finishLoading()
}

// loadRecords stores the records of a snapshot in an empty core, which is usable after finishLoading. It calls headed once the header is
// loaded. That function may change the header's fields before the other records are loaded and indexed.
func (c *core) loadRecords(r *bufio.Reader, headed func() error) error {
	sum := sha256.New()
	magic := make([]byte, len(snapshotMagic))
	if _, err := io.ReadFull(r, magic); err != nil || string(magic) != snapshotMagic {
		return errors.New("this is not a Leasehold snapshot")
	}
	sum.Write(magic)

	var body, frame []byte
	for count := uint64(0); ; count++ {
		// A record is a type byte, a length and a body.
		kind, err := r.ReadByte()
		if err != nil {
			return fmt.Errorf("record %d: %w", count, noEOF(err))
		}
		size, err := binary.ReadUvarint(r)
		if err != nil {
			return fmt.Errorf("record %d: %w", count, noEOF(err))
		}
		if size > maxRecordLength {
			return fmt.Errorf("record %d claims %d bytes", count, size)
		}
		body = slices.Grow(body[:0], int(size))[:size]
		if _, err := io.ReadFull(r, body); err != nil {
			return fmt.Errorf("record %d: %w", count, noEOF(err))
		}

		// The checksum in the trailer covers everything before it.
		if kind == recTrailer {
			want := sum.Sum(binary.AppendUvarint(nil, count))
			if !bytes.Equal(body, want) {
				return errors.New("the checksum or the number of records is wrong: the snapshot is damaged")
			}
			return nil
		}

		// The checksum also covers the type and the length of each record, so these are encoded again.
		frame = binary.AppendUvarint(append(frame[:0], kind), size)
		sum.Write(frame)
		sum.Write(body)

		// The header must be the first record, and no later one.
		if (count == 0) != (kind == recHeader) {
			err = errors.New("the header is missing or repeated")
		} else if err = c.loadRecord(kind, body); err == nil && count == 0 {
			err = c.beginLoading(headed)
		}
		if err != nil {
			return fmt.Errorf("record %d: %w", count, err)
		}
	}
}

// loadRecord stores one record of a snapshot, using the row with its type number.
func (c *core) loadRecord(number byte, body []byte) error {
	for i := range c.recordTypes {
		if t := &c.recordTypes[i]; t.number == number {
			return t.load(body)
		}
	}
	return fmt.Errorf("unknown record type %d: the snapshot was written by a newer leasehold", number)
}

// ignoreLiveRecords makes loadRecords skip the record types that a restore takes from the running state.
func (c *core) ignoreLiveRecords() {
	for i := range c.recordTypes {
		if t := &c.recordTypes[i]; t.live {
			t.load = func([]byte) error { return nil }
		}
	}
}

// beginLoading calls headed, and then prepares the tables for their records.
func (c *core) beginLoading(headed func() error) error {
	if err := headed(); err != nil {
		return err
	}

	for _, t := range c.recordTypes {
		if t.begin != nil {
			t.begin()
		}
	}
	return nil
}

// finishLoading completes the tables after the last record. It stops at the first error.
func (c *core) finishLoading() (err error) {
	for _, t := range c.recordTypes {
		if t.finish != nil && err == nil {
			err = t.finish()
		}
	}
	return err
}

// noEOF turns io.EOF into io.ErrUnexpectedEOF, because a snapshot must not end before its trailer.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// linkLeases completes the table of leases when the jobs, mounts and namespaces of a snapshot are known.
func (c *core) linkLeases() error {
	// The counts by path treat a lease as ended as soon as a job covers it. A snapshot does not have these counts, so collect what has
	// covered leases: jobs that still sweep a prefix, and mounts and namespaces that are being emptied.
	var covers []leases.Covered
	for j := range c.jobs.Sweeping {
		if j.Selector.Kind == lease.SelectPrefix {
			covers = append(covers, leases.Covered{Seq: j.Covers(), Selector: j.Selector})
		}
	}

	for _, m := range c.mounts.Where(func(m *lease.Mount) bool { return m.Tainted != 0 }) {
		covers = append(covers, leases.Covered{Seq: m.Tainted, Selector: selectMount(m)})
	}
	for _, ns := range c.mounts.Namespaces() {
		if ns.Tainted != 0 {
			covers = append(covers, leases.Covered{Seq: ns.Tainted, Selector: lease.Selector{Kind: lease.SelectNamespace, Value: ns.ID}})
		}
	}

	// Once all leases are stored, check the header against them: each was created by a command, so the sequence number cannot be 0.
	err := c.leases.Link(covers, c.jobs.AddLease)
	if err == nil && c.seq == 0 && c.leases.Counts().Total() > 0 {
		return errors.New("the header does not fit the leases")
	}
	return err
}
