package lessor

import (
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// LookupResult is the result of a lookup.
type LookupResult struct {
	Lease           *lease.Lease
	EffectiveStatus lease.Status  // Revoking for a lease that has expired or that a revocation job includes
	TTL             time.Duration // remaining time; zero or less once the lease is ending
	Renewable       bool          // whether it may be renewed now
	Mount           *lease.Mount  // nil if it no longer exists
	NamespacePath   string
	From            lease.Origin // who requested it
	TokenEnd        lease.Time   // the latest end of its token, if that is before the end of an active lease; otherwise zero
}

// Lookup returns a lease and its status at now. It works on any node whose state is fresh enough for the caller. A pending
// intent is not found.
func (l *Lessor) Lookup(ns, id string, now lease.Time) (*LookupResult, error) {
	if hasParentSegment(id) {
		return nil, lease.Errorf(lease.Invalid, "failed to read lease entry %s: relative paths not supported", id)
	}
	var f *LookupResult
	l.replica.Read(func(v *fsm.View) {
		le := v.Lease(id)
		if le == nil || le.Namespace != ns || le.Status == lease.Pending {
			return
		}
		f = &LookupResult{Lease: le, EffectiveStatus: v.EffectiveStatus(le, now), TTL: le.Remaining(now), Mount: v.Mount(le.MountID),
			From: v.Requester(le)}
		if end := v.TokenEnd(le); f.EffectiveStatus == lease.Active && end < le.ExpireTime {
			f.TokenEnd = end
		}
		if n := v.Namespace(ns); n != nil {
			f.NamespacePath = n.Path
		}
	})
	if f == nil {
		return nil, lease.ErrInvalidLease
	}
	if f.EffectiveStatus != lease.Active {
		f.TTL = min(f.TTL, 0)
	}
	f.Renewable = f.EffectiveStatus == lease.Active && f.Lease.Renewable && f.Lease.ExpireTime != 0
	return f, nil
}

// hasParentSegment reports whether a segment of p is "..".
func hasParentSegment(p string) bool {
	for seg := range strings.SplitSeq(p, "/") {
		if seg == ".." {
			return true
		}
	}
	return false
}
