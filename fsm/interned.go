package fsm

import "github.com/leasehold/leasehold/lease"

// interned has the values that were used lately, so that equal ones are stored once.
type interned[T comparable] struct {
	known map[T]*T
	last  *T
}

// maxInterned bounds the memory of an interned. Then the values are collected anew, and some equal ones are stored twice.
var maxInterned = 1 << 13

// of returns the shared value that is equal to v.
func (in *interned[T]) of(v T) *T {
	if in.last != nil && *in.last == v {
		return in.last
	}
	if in.last = in.known[v]; in.last != nil {
		return in.last
	}
	if in.known == nil {
		in.known = make(map[T]*T)
	}
	if len(in.known) == maxInterned {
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
