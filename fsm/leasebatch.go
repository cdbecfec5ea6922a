package fsm

import (
	"fmt"
	"net/netip"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lease"
)

var (
	batchLeases = 1024
	maxBatches  = 8 // decoded in advance
)

// leaseBatch is a part of a snapshot's leases. Decoding them takes about as long as storing them, so it is done beside that, if there
// is a processor for it.
type leaseBatch struct {
	text []byte
	ends []int // of each lease's record in text

	decoded   chan struct{} // closed when the fields below are valid
	leases    []*lease.Lease
	addresses []netip.Addr
	err       error
}

// encodedLease adds the record of a lease to the last batch.
func (l *loader) encodedLease(record []byte) error {
	if l.collecting == nil {
		old := l.stored
		l.stored = leaseBatch{}
		l.collecting = &leaseBatch{text: old.text[:0], ends: old.ends[:0], leases: old.leases[:0], addresses: old.addresses[:0],
			decoded: make(chan struct{})}
	}
	b := l.collecting
	b.text = append(b.text, record...)
	b.ends = append(b.ends, len(b.text))
	if len(b.ends) < batchLeases {
		return nil
	}
	l.decode()
	return l.settle(maxBatches)
}

// decode begins to decode the batch that was collected.
func (l *loader) decode() {
	if b := l.collecting; b != nil {
		l.collecting, l.batches = nil, append(l.batches, b)
		go b.decode()
	}
}

func (b *leaseBatch) decode() {
	defer close(b.decoded)
	var rec command.Lease // reused, since a snapshot may hold millions
	var shared leaseParts
	start := 0
	for _, end := range b.ends {
		if b.err = unmarshalLease(b.text[start:end], &rec); b.err != nil {
			return
		}
		start = end
		if rec.Status == 0 || rec.Status > uint32(lease.Irrevocable) {
			b.err = fmt.Errorf("lease %q has status %d", rec.Id, rec.Status) // damaged data: the checksum comes last
			return
		}
		address, _ := netip.AddrFromSlice(rec.Address)
		b.leases, b.addresses = append(b.leases, leaseFromRecord(&rec, &shared)), append(b.addresses, address)
	}
}

// unmarshalLease is proto.Unmarshal for a rec that holds the previous lease, with fewer allocations. Most texts are the same as there
// and are kept, and Data and Address are parts of text.
func unmarshalLease(text []byte, rec *command.Lease) error {
	texts := [...]*string{1: &rec.Id, &rec.Namespace, &rec.Path, &rec.MountId, &rec.Role, &rec.Owner} // by the field's number
	previous := [len(texts)]string{1: rec.Id, rec.Namespace, rec.Path, rec.MountId, rec.Role, rec.Owner}
	rec.Reset()
	for len(text) > 0 {
		number, kind, tag := protowire.ConsumeTag(text)
		if tag < 0 {
			return protowire.ParseError(tag)
		}
		size, taken := 0, false
		switch kind {
		case protowire.VarintType:
			var value uint64
			value, size = protowire.ConsumeVarint(text[tag:])
			taken = setNumber(rec, number, value)
		case protowire.BytesType:
			var value []byte
			switch value, size = protowire.ConsumeBytes(text[tag:]); {
			case int(number) < len(texts) && previous[number] == string(value):
				*texts[number], taken = previous[number], true
			case int(number) < len(texts) && utf8.Valid(value):
				*texts[number], taken = string(value), true
			case number == 21:
				rec.Data, taken = value, true
			case number == 24:
				rec.Address, taken = value, true
			}
		default:
			size = protowire.ConsumeFieldValue(number, kind, text[tag:])
		}
		if size < 0 {
			return protowire.ParseError(size)
		}
		if !taken {
			if err := (proto.UnmarshalOptions{Merge: true}).Unmarshal(text[:tag+size], rec); err != nil {
				return err
			}
		}
		text = text[tag+size:]
	}
	return nil
}

// setNumber sets a numeric field of rec, and reports whether it knows the field.
func setNumber(rec *command.Lease, field protowire.Number, value uint64) bool {
	switch field {
	case 7:
		rec.Kind = uint32(value)
	case 8:
		rec.Status = uint32(value)
	case 9:
		rec.Renewable = value != 0
	case 10, 11, 12, 13, 14, 15:
		*[...]*int64{&rec.IssueTime, &rec.ExpireTime, &rec.LastRenewal, &rec.Ttl, &rec.MaxTtl, &rec.Period}[field-10] = int64(value)
	case 16, 17, 18:
		*[...]*uint64{&rec.Generation, &rec.Seq, &rec.Fence}[field-16] = value
	default:
		return false
	}
	return true
}

// settle stores the leases of all batches but the last ones, whose number is left. If that is 0, it stores those that are being
// collected, too.
func (l *loader) settle(left int) error {
	if left == 0 {
		l.decode()
	}
	for len(l.batches) > left {
		b := l.batches[0]
		l.batches = l.batches[1:]
		<-b.decoded
		if b.err != nil {
			return b.err
		}
		for i, v := range b.leases {
			l.lease(v, b.addresses[i])
		}
		l.stored = *b
	}
	return nil
}
