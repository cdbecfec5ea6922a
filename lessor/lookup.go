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
	TTL             time.Duration // the remaining time; zero or less once the lease is ending, and zero if it never expires
	Renewable       bool          // whether it may be renewed now
	Mount           *lease.Mount  // the lease's mount; nil if it no longer exists
	NamespacePath   string        // the path of the lease's namespace
	From            lease.Origin  // who requested it
	TokenEnd        lease.Time    // the latest end of its token, if that is before the end of an active lease; otherwise zero
	End             lease.Time    // when an active lease ends if nobody renews it or its tokens; otherwise zero
	Bound           lease.Bound   // the latest end that renewals can give it; zero once the lease is ending
	TokenBound      lease.Time    // the same for its token; zero if that can live for ever
	Throttled       bool          // its revocation waits because the target throttles
}

// Lookup returns a lease and its status at now. It works on any node whose state is fresh enough for the caller. A pending
// intent is not found.
func (l *Lessor) Lookup(ns, id string, now lease.Time) (*LookupResult, error) {
	if hasParentSegment(id) {
		return nil, lease.Errorf(lease.Invalid, "failed to read lease entry %s: relative paths not supported", id)
	}

	var found *LookupResult
	l.replica.Read(func(v *fsm.View) {
		le := v.Lease(id)
		if le == nil || le.Namespace != ns || le.Status == lease.Pending {
			return
		}

		found = &LookupResult{
			Lease:           le,
			EffectiveStatus: v.EffectiveStatus(le, now),
			TTL:             le.Remaining(now),
			Mount:           v.Mount(le.MountID),
			From:            v.Requester(le),
		}

		// Limits matter only while the lease is active.
		if found.EffectiveStatus == lease.Active {
			found.TokenBound = v.TokenEnd(le)
			found.Bound = v.OwnBound(le).WithinToken(found.TokenBound)
			if found.TokenBound < le.ExpireTime {
				found.TokenEnd = found.TokenBound
			}
			found.End = endWithTokens(v, le)
		}

		if le.Ending != nil {
			found.Throttled = v.Throttled(le, now)
		}
		if namespace := v.Namespace(ns); namespace != nil {
			found.NamespacePath = namespace.Path
		}
	})
	if found == nil {
		return nil, lease.ErrInvalidLease
	}

	// A lease that was revoked early has no time left, although its expiry is still ahead.
	active := found.EffectiveStatus == lease.Active
	if !active {
		found.TTL = min(found.TTL, 0)
	}

	expires := found.Lease.ExpireTime != 0
	found.Renewable = active && expires && found.Lease.Renewable
	return found, nil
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
