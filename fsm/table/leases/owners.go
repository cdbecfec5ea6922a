package leases

import (
	"net/netip"

	"github.com/leasehold/leasehold/internal/lease"
)

// owned is the list of an owner's secrets that have not ended, oldest first. Sweeps follow this order, so it must be the same on
// every node.
type owned struct {
	first, last *Record
	count       int
	requester   *lease.Requester // shared by the token's secrets that have ended; nil until SharedRequester sets it
}

// addToOwner appends r to its owner's list. The lists do not contain a token's own lease, nor leases that have ended.
func (t *Table) addToOwner(r *Record) {
	if r.Lease.Owner == "" || r.Lease.Kind == lease.OfToken || r.Lease.Ending != nil {
		return
	}

	o := t.owners[r.Lease.Owner]
	if o == nil {
		o = new(owned)
		t.owners[r.Lease.Owner] = o
	}

	r.ownPrev = o.last
	if o.last == nil {
		o.first = r
	} else {
		o.last.ownNext = r
	}
	o.last = r
	o.count++
}

// removeFromOwner takes r out of its owner's list, if it is in one.
func (t *Table) removeFromOwner(r *Record) {
	o := t.owners[r.Lease.Owner]
	// Of the records in a list, only the first has no predecessor.
	listed := o != nil && (o.first == r || r.ownPrev != nil)
	if !listed {
		return
	}

	if r.ownPrev == nil {
		o.first = r.ownNext
	} else {
		r.ownPrev.ownNext = r.ownNext
	}
	if r.ownNext == nil {
		o.last = r.ownPrev
	} else {
		r.ownNext.ownPrev = r.ownPrev
	}
	r.ownPrev = nil
	r.ownNext = nil

	o.count--
	if o.count == 0 {
		delete(t.owners, r.Lease.Owner)
	}
}

// Secrets returns the oldest of a token's secrets that have not ended, nil if there is none, and their number. Record.NextSecret
// leads to the others.
func (t *Table) Secrets(hash string) (first *Record, count int) {
	if o := t.owners[hash]; o != nil {
		return o.first, o.count
	}
	return nil, 0
}

// EachOfToken calls fn with the lease of a token and with its secrets that have not ended, while it returns true. It does nothing if token
// is nil.
func (t *Table) EachOfToken(token *lease.Token, fn func(*lease.Lease) bool) {
	if token == nil {
		return
	}

	more := fn(t.Get(token.LeaseID).Lease)
	for r, _ := t.Secrets(token.Hash); r != nil && more; r = r.ownNext {
		more = fn(r.Lease)
	}
}

// NextSecret returns the next newer secret of the same token that has not ended, or nil.
func (r *Record) NextSecret() *Record { return r.ownNext }

// SharedRequester returns who requested a lease whose token exists. The secrets of one token share the value for as long as the token has
// any that have not ended.
func (t *Table) SharedRequester(l *lease.Lease) *lease.Requester {
	who := t.lookups.Requester(l)
	o := t.owners[l.Owner]
	if o == nil {
		return new(who)
	}

	// A value from before a rise of the feature level says less than the one that a node with a fresh snapshot would store.
	if o.requester == nil || *o.requester != who {
		o.requester = new(who)
	}
	return o.requester
}

// SharedAddress returns a pointer to an address, as leases keep it. If the owner's own lease or its latest secret has the same address,
// that pointer is reused. owner may be nil.
func (t *Table) SharedAddress(address netip.Addr, owner *lease.Token) *netip.Addr {
	if owner != nil {
		if r := t.byID.Get(owner.LeaseID); r != nil && r.Lease.Address != nil && *r.Lease.Address == address {
			return r.Lease.Address
		}
		if o := t.owners[owner.Hash]; o != nil && o.last.Lease.Address != nil && *o.last.Lease.Address == address {
			return o.last.Lease.Address
		}
	}
	return new(address)
}

// SharedSource returns the shared value that is equal to s.
func (t *Table) SharedSource(s lease.Source) *lease.Source { return t.shared.sources.of(s) }

// SharedRequest returns the shared value that is equal to r.
func (t *Table) SharedRequest(r lease.Request) *lease.Request { return t.shared.requests.of(r) }

// interned keeps the values that were used lately, so that equal ones are stored once.
type interned[T comparable] struct {
	known map[T]*T // the shared copy of each value
	last  *T       // the value that was returned last
}

// MaxInterned is the number of values that an interned keeps. When it is full, it starts anew, and some equal values are stored twice.
var MaxInterned = 1 << 13

// of returns the shared value that is equal to v.
func (in *interned[T]) of(v T) *T {
	// The same value is often asked for many times in a row, which then needs no lookup in the map.
	if in.last != nil && *in.last == v {
		return in.last
	}

	in.last = in.known[v]
	if in.last != nil {
		return in.last
	}

	if in.known == nil {
		in.known = make(map[T]*T)
	}
	if len(in.known) == MaxInterned {
		clear(in.known)
	}
	in.last = new(v)
	in.known[v] = in.last
	return in.last
}

// leaseParts are the parts that leases share.
type leaseParts struct {
	sources  interned[lease.Source]
	requests interned[lease.Request]
}

// shared returns have if it equals want, so that the two share their memory, and want otherwise.
func shared(have, want string) string {
	if have == want {
		return have
	}
	return want
}
