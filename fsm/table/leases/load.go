package leases

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/leasehold/leasehold/internal/lease"
)

var (
	// BatchLeases is the number of a snapshot's leases that one goroutine decodes.
	BatchLeases = 1024
	// MaxBatches is the number of batches that may be decoded ahead of the one that is stored.
	MaxBatches = 8
)

// leaseBatch is a part of a snapshot's leases. Decoding them takes about as long as storing them, so a goroutine decodes each batch while
// earlier ones are stored.
type leaseBatch struct {
	text []byte // the encoded records, one after the other
	ends []int  // where each lease's record ends in text

	decoded   chan struct{} // closed when the fields below are valid
	leases    []*lease.Lease
	addresses []netip.Addr // the client's address for each of leases
	err       error        // why a record could not be decoded
}

// Load takes the encoded record of a lease from a snapshot. The records must come in the order of (namespace, ID). They are decoded in
// batches, so an error may be about an earlier record. The table is not ready before Link.
func (t *Table) Load(record []byte) error {
	l := &t.loader

	// A new batch reuses the buffers of the last one that was stored.
	if l.collecting == nil {
		old := l.stored
		l.stored = leaseBatch{}
		l.collecting = &leaseBatch{text: old.text[:0], ends: old.ends[:0], leases: old.leases[:0], addresses: old.addresses[:0],
			decoded: make(chan struct{})}
	}

	b := l.collecting
	b.text = append(b.text, record...)
	b.ends = append(b.ends, len(b.text))
	if len(b.ends) < BatchLeases {
		return nil
	}

	l.decode()
	return t.settle(MaxBatches)
}

// LoadLease takes a lease that is decoded already, and may change it. A table gets its leases either by Load or by LoadLease, in the same
// order.
func (t *Table) LoadLease(l *lease.Lease) {
	var address netip.Addr
	if l.Address != nil {
		address = *l.Address
	}
	t.store(l, address)
}

// decode starts a goroutine that decodes the batch that was collected, if there is one.
func (l *loader) decode() {
	if b := l.collecting; b != nil {
		l.collecting, l.batches = nil, append(l.batches, b)
		go b.decode()
	}
}

// decode decodes the batch's records, up to the first that fails, and then closes decoded.
func (b *leaseBatch) decode() {
	defer close(b.decoded)

	var d decoder
	start := 0
	for _, end := range b.ends {
		l, address, err := d.decode(b.text[start:end])
		if err != nil {
			b.err = err
			return
		}
		start = end
		b.leases, b.addresses = append(b.leases, l), append(b.addresses, address)
	}
}

// settle stores the leases of the oldest batches until no more than left batches remain. If left is 0, it also stores the incomplete batch
// that is being collected.
func (t *Table) settle(left int) error {
	l := &t.loader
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
			t.store(v, b.addresses[i])
		}
		l.stored = *b
	}
	return nil
}

// numbered is a lease's record with its sequence number, for sorting.
type numbered struct {
	seq uint64
	rec *Record
}

// loader holds what is needed only while a snapshot is read.
type loader struct {
	stored     leaseBatch                 // the last batch that was stored; the next one reuses its buffers
	collecting *leaseBatch                // the batch that gets the next records; may be nil
	batches    []*leaseBatch              // not yet stored, in the order of the snapshot
	seen       map[netip.Addr]*netip.Addr // the addresses of leases, so that equal ones are stored once
}

// Begin prepares for a snapshot with the log time now.
func (t *Table) Begin(now lease.Time) {
	t.due.Begin(now)
	t.loader.seen = make(map[netip.Addr]*netip.Addr)
}

// store stores a lease from a snapshot. To save memory, it shares its strings, its address, its source and its request with equal ones that
// are already stored.
func (t *Table) store(v *lease.Lease, address netip.Addr) {
	l, request := &t.loader, *v.Request
	if owner := t.lookups.Token(v.Owner); owner != nil {
		request.Owner, v.ID = owner.Hash, shared(owner.LeaseID, v.ID)
	}

	if request.Address = l.seen[address]; request.Address == nil && address.IsValid() {
		request.Address = new(address)
		l.seen[address] = request.Address
	}

	v.Source, v.Request = t.SharedSource(*v.Source), t.SharedRequest(request)
	r := t.add(v)
	t.tree.load(r)

	// Linking looks up the leases of tokens, whatever their age, so these are indexed by ID right away.
	if v.Kind == lease.OfToken {
		t.byID.Set(r)
	}
}

// byAge returns the loaded records in the order of their creation.
func (t *Table) byAge() []numbered {
	loaded := make([]numbered, 0, t.tree.records.Len())
	t.tree.records.Scan(func(r sorted) bool {
		loaded = append(loaded, numbered{r.Lease.Seq, r.Record})
		return true
	})
	slices.SortFunc(loaded, func(a, b numbered) int { return cmp.Compare(a.seq, b.seq) })
	return loaded
}

// Covered is a set of leases that a job has ended in one step. Only those leases of Selector that are older than Seq belong to it.
type Covered struct {
	Seq      uint64
	Selector lease.Selector
}

// Link finishes the loading of a snapshot: it builds the remaining indexes, and calls linked with each lease, oldest first.
func (t *Table) Link(covers []Covered, linked func(*lease.Lease)) error {
	if err := t.settle(0); err != nil {
		return err
	}

	t.loader = loader{}
	loaded := t.byAge()
	t.byID.Grow(len(loaded) - t.byID.Len())

	// Each cover takes effect between the leases where it originally did, because a lease that is newer than a job for its path has not
	// ended.
	slices.SortFunc(covers, func(a, b Covered) int { return cmp.Compare(a.Seq, b.Seq) })
	for i, a := range loaded {
		if i%PrefetchStep == 0 {
			t.prefetchLinks(loaded[i:min(i+PrefetchStep, len(loaded))])
		}

		for ; len(covers) > 0 && covers[0].Seq <= a.seq; covers = covers[1:] {
			t.Cover(covers[0].Selector)
		}
		t.link(a.rec)
		linked(a.rec.Lease)
	}

	// The remaining covers are newer than all leases.
	for _, left := range covers {
		t.Cover(left.Selector)
	}
	return nil
}
