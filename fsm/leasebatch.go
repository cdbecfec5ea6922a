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

const (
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

// unmarshalLease is proto.Unmarshal for a rec that holds the previous lease. A record begins with texts of which most are the same as
// there, and these are not allocated again.
func unmarshalLease(text []byte, rec *command.Lease) error {
	fields := [...]*string{&rec.Id, &rec.Namespace, &rec.Path, &rec.MountId, &rec.Role, &rec.Owner} // by number, from 1
	var values [len(fields)]string
	for i, previous := range fields {
		if len(text) == 0 || uint64(text[0]) != protowire.EncodeTag(protowire.Number(i+1), protowire.BytesType) {
			continue
		}
		value, size := protowire.ConsumeBytes(text[1:])
		if size < 0 || !utf8.Valid(value) {
			break // the library reports it
		}
		if values[i], text = *previous, text[1+size:]; values[i] != string(value) {
			values[i] = string(value)
		}
	}
	rec.Reset()
	for i, field := range fields {
		*field = values[i]
	}
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(text, rec)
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
