package lessor

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/pace"
	"github.com/leasehold/leasehold/lessor/engines"
)

const (
	// searchPage is the most leases that are returned under one read lock.
	searchPage = 2000
	// stepCost is what each look at the state counts towards maxPassed, so that empty namespaces are not free.
	stepCost = 16
)

// maxPassed is how many leases one search may look at without returning them, before it leaves the rest to the next page. Only tests
// change it.
var maxPassed = 320 << 10

// SearchRequest is a search for leases. The times are exclusive bounds; 0 means none.
type SearchRequest struct {
	Criteria

	Status                                                 lease.Status // the effective status; 0 for any but Pending
	Ended                                                  bool         // instead of a Status: Revoking or Irrevocable
	IssuedAfter, IssuedBefore, ExpiresAfter, ExpiresBefore lease.Time

	Name lease.NamePattern // matches the name of the credential at its target

	Order      fsm.Order
	Descending bool
	After      string // the SearchResult.Next of the previous page; "" for the first page
	Limit      int    // the most leases to return; must be above 0
}

// FoundLease is a lease in the result of a search, with what else the state knows about it.
type FoundLease struct {
	Lease           *lease.Lease
	EffectiveStatus lease.Status
	From            lease.Origin // who requested the lease, and from which address
	Mount           *lease.Mount // nil if the mount no longer exists
	End             lease.Time   // when it has ended, or ends if nobody renews it or its tokens; 0 for never
	Bound           lease.Bound  // the latest possible end; Search sets it only if the lease ends with its token before it expires
}

// SearchResult is one page. If Next is not "", there may be more leases, even if there are none on this page.
type SearchResult struct {
	Leases []FoundLease
	Next   string
}

// Search returns the next leases of a namespace that match, with their status at now. One call looks at a limited number of
// leases, so a search that no index serves takes several. It works on any node whose state is fresh enough for the caller.
func (l *Lessor) Search(ctx context.Context, ns string, req SearchRequest, now lease.Time) (*SearchResult, error) {
	page, err := l.newPage(req, now)
	if err != nil {
		return nil, err
	}

	s := &page.search
	if s.After, err = parsePosition(req.Order, req.After); err != nil {
		return nil, err
	}
	s.Namespace = ns
	l.replica.Read(func(v *fsm.View) { s.Criteria, s.Accessor, err = l.resolve(v, ns, req.Criteria) })
	if err != nil {
		return nil, err
	}

	return page.inOnePass(ctx)
}

// searchingPage collects one page of the results of a search.
type searchingPage struct {
	l      *Lessor
	search fsm.Search // its field After follows the progress
	limit  int
	leases []FoundLease
	passed int // counts towards maxPassed
}

// newPage returns an empty page, whose search has all of req that is the same in every namespace.
func (l *Lessor) newPage(req SearchRequest, now lease.Time) (*searchingPage, error) {
	// Leases that are marked as ended are not in the index by expiry.
	if req.Order == fsm.ByEnd && (req.Ended || req.Status >= lease.Revoking) {
		return nil, lease.Errorf(lease.Invalid, "sort: leases that are %s are not sorted by their expire_time, since they have ended: "+
			"sort by issue_time or id", max(req.Status, lease.Revoking))
	}

	s := fsm.Search{Status: req.Status, Ended: req.Ended, Name: req.Name,
		IssuedAfter: req.IssuedAfter, IssuedBefore: req.IssuedBefore,
		ExpiresAfter: req.ExpiresAfter, ExpiresBefore: req.ExpiresBefore, Order: req.Order, Descending: req.Descending, Now: now}
	return &searchingPage{l: l, search: s, limit: req.Limit, leases: []FoundLease{}}, nil
}

// isDone reports whether the page is full, or has taken enough work.
func (p *searchingPage) isDone() bool { return len(p.leases) >= p.limit || p.passed >= maxPassed }

// fill adds the results of the search until the page is done. It reports whether there may be more of them.
func (p *searchingPage) fill(ctx context.Context) (more bool, err error) {
	s := &p.search

	// The lock is released after each step, so that a long search does not hold up the commands of the log.
	for !p.isDone() {
		pace.Rest(ctx)
		if err := ctx.Err(); err != nil {
			return false, &lease.Error{Code: lease.Unavailable, Message: "the search timed out: ask for fewer leases", Err: err}
		}
		s.Limit = min(p.limit-len(p.leases), searchPage)

		// A long result is moved when it grows, which must not happen under the lock.
		p.leases = slices.Grow(p.leases, s.Limit)
		var found fsm.Found
		p.l.replica.Read(func(v *fsm.View) {
			found = v.Search(s)
			for _, le := range found.Leases {
				p.leases = append(p.leases, describeFound(v, le, s.Now))
			}
		})

		// A step that has found all it could hold is not charged, so that a page of any size can be filled.
		if len(found.Leases) < s.Limit {
			p.passed += stepCost + max(found.Looked-len(found.Leases), 0)
		}
		if !found.More {
			return false, nil
		}
		s.After = found.Next
	}
	return true, nil
}

// inOnePass fills the page, and returns it with the position from which the caller can continue.
func (p *searchingPage) inOnePass(ctx context.Context) (*SearchResult, error) {
	start := p.search.After
	more, err := p.fill(ctx)
	if err != nil || !more {
		return &SearchResult{Leases: p.leases}, err
	}

	if p.search.Order == fsm.ByEnd && len(p.leases) < p.limit {
		p.stopBeforeInstant(start)
	}
	return &SearchResult{Leases: p.leases, Next: formatPosition(p.search.Order, p.search.After)}, nil
}

// stopBeforeInstant ends a short page in the order of expiry before the instant that it has reached. Its position would otherwise name the
// last lease that was passed, which may be in a namespace that the caller cannot see. start is where the page began.
func (p *searchingPage) stopBeforeInstant(start fsm.Position) {
	// A page that has not left its first instant would be repeated for ever.
	instant := p.search.After.Key
	if instant == start.Key || instant+1 == start.Key {
		return
	}

	p.leases = slices.DeleteFunc(p.leases, func(f FoundLease) bool { return int64(f.Lease.ExpireTime) == instant })
	p.search.After = fsm.Position{Key: instant}
	if p.search.Descending {
		p.search.After.Key++
	}
}

// HasGuests reports whether the namespace has leases that criteria with a login leave out, because their login has the same names and is in
// a namespace above. A caller may wrongly take them for covered by the criteria. foundNone means that the criteria have found nothing.
func (l *Lessor) HasGuests(ctx context.Context, ns string, of Criteria, now lease.Time, foundNone bool) bool {
	if ns == "" || of.Auth == "" {
		return false
	}

	// A caller who has named the namespace of the login knows which one is meant.
	var home string
	l.router.ReadNames(ns, func(n engines.Names) { home, _ = n.CutHome(of.Auth) })
	if home != "" {
		return false
	}

	// Beside a result, an index answers, so that no page of a search costs a second one. It needs the role of the login.
	if !foundNone {
		has := false
		l.replica.Read(func(v *fsm.View) {
			resolved, _, err := l.resolve(v, ns, of)
			has = err == nil && v.HasGuests(ns, resolved.Login)
		})
		return has
	}

	finds := func(anyHome bool) bool {
		of.anyHome = anyHome
		found, err := l.Search(ctx, ns, SearchRequest{Criteria: of, Status: lease.Active, Limit: 1}, now)
		return err == nil && len(found.Leases) > 0
	}
	return finds(true) && !finds(false)
}

// describeFound adds to a lease its status at now, its requester, its mount and its end.
func describeFound(v *fsm.View, le *lease.Lease, now lease.Time) FoundLease {
	found := FoundLease{Lease: le, EffectiveStatus: v.EffectiveStatus(le, now), From: v.Requester(le), Mount: v.Mount(le.MountID)}

	// When a job has ended a lease is known only once it has marked the lease.
	switch end := endWithTokens(v, le); {
	case le.Ending != nil:
		found.End = le.Ending.Since
	case found.EffectiveStatus <= lease.Active || end <= now:
		found.End = end
	}

	// An active lease ends before its own expiry if a token above it cannot live that long.
	if end := v.TokenEnd(le); found.EffectiveStatus == lease.Active && end != 0 && end < le.ExpireTime {
		found.Bound = lease.Bound{End: end, Limit: lease.LimitToken}
	}
	return found
}

// formatPosition returns a position as callers see it. Depending on the order, that is the ID of a lease, its sequence number, or its end
// in nanoseconds and its ID.
func formatPosition(order fsm.Order, p fsm.Position) string {
	switch order {
	case fsm.ByIssue:
		return strconv.FormatInt(p.Key, 10)
	case fsm.ByEnd:
		return strconv.FormatInt(p.Key, 10) + ":" + p.ID
	}
	return p.ID
}

// parsePosition reads what formatPosition returned for the same order. The empty text is the beginning.
func parsePosition(order fsm.Order, text string) (p fsm.Position, err error) {
	if text == "" || order == fsm.ByID {
		return fsm.Position{ID: text}, nil
	}

	// The number is followed by a colon and an ID in the order of expiry, and by nothing in the order of issue.
	number, id, found := strings.Cut(text, ":")
	if p.Key, err = strconv.ParseInt(number, 10, 64); err != nil || p.Key <= 0 || found != (order == fsm.ByEnd) {
		return p, lease.Errorf(lease.Invalid, "after: %q is not the 'next' of a page in this order", lease.Printable(text))
	}
	p.ID = id
	return p, nil
}
