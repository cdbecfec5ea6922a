package fsm

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// Order is the order of the results of a search.
type Order uint8

const (
	ByID    Order = iota // in byte order of the lease IDs
	ByIssue              // in the order in which the leases were requested
	ByEnd                // by expire time; leases that a command has ended, or that never expire, are left out
)

// Selection is the part of a search that depends on the names in a namespace.
type Selection struct {
	Criteria lease.Criteria
	Accessor string // the accessor of the requesting token
}

// Search is a search for leases of one namespace, or of several.
type Search struct {
	Namespace string // the ID of the namespace
	lease.Criteria
	Accessor string // the accessor of the requesting token

	// Across, unless it is nil, takes the place of the fields above. It has a selection for each of several namespaces, by their IDs. The
	// Order must not be ByID, since each namespace has its own index of IDs.
	Across map[string]*Selection

	Status lease.Status // the status in effect at Now; 0 for any lease but intents, which nobody has been given yet
	Ended  bool         // in place of a Status: the leases that are Revoking or Irrevocable at Now

	// Name selects leases by the name of their credential at the target. It is not part of the criteria, because it can match a lease by
	// chance, and so must never select what is revoked.
	Name lease.NamePattern

	// Bounds of the times of issue and of expiry, all exclusive; 0 for none. A bound on the expiry excludes the leases that never end.
	IssuedAfter, IssuedBefore, ExpiresAfter, ExpiresBefore lease.Time

	Order      Order
	Descending bool
	After      Position   // only results after this position are returned; zero for the first page
	Limit      int        // the maximum number of results; at least 1
	Now        lease.Time // the time at which the status of a lease is judged
}

// Position is the place of a lease in an Order.
type Position struct {
	Key int64  // the lease's sequence number for ByIssue, its end for ByEnd, and 0 for ByID
	ID  string // the lease's ID; empty for ByIssue
}

// Found is the result of a search, in order. If More is true, there may be others after Next, even if there are no Leases.
type Found struct {
	Leases []*lease.Lease
	More   bool
	Next   Position
	Looked int // about how many leases were checked
}

// searchBudget limits the work of one call of Search, so that it does not hold up commands. Its unit is the check of one lease against all
// criteria. A lease that a single field rules out costs less; see quicker.
const searchBudget = 8192

// Search returns the next leases that match. It uses an index that leads to few enough leases, if there is one, and sorts them. Otherwise
// it goes through the leases in the requested order and stops after a limited number, and the caller continues from Found.Next. So a call
// checks a limited number of leases, except that ByEnd compares all leases that end in the same second.
func (v *View) Search(s *Search) Found { return v.search(s, searchBudget) }

// search is Search with a budget, which tests choose smaller.
func (v *View) search(s *Search, budget int) Found {
	q := &searching{c: v.c, Search: *s, budget: budget}
	if s.Across != nil {
		return q.across()
	}

	// An accessor of a token that still exists is replaced by its hash, by which leases are indexed.
	if t := v.c.tokens.ByAccessor(s.Accessor); t != nil {
		if s.Owner != "" && s.Owner != t.Hash {
			return Found{}
		}
		q.Owner, q.Accessor = t.Hash, ""
	}

	q.of = q.ofPrincipals()
	if few := q.few(); few != nil {
		return q.sorted(few)
	}
	return q.ordered()
}

// across searches several namespaces. If they have few leases it sorts them, and otherwise it goes through those of all namespaces.
func (q *searching) across() Found {
	count := 0
	for ns := range q.Across {
		if count += q.c.leases.CountPrefix(ns, ""); count > q.budget {
			return q.ordered()
		}
	}

	few := make([]*lease.Lease, 0, count)
	for ns := range q.Across {
		q.c.leases.Within(ns, "", "", func(l *lease.Lease) bool {
			few = append(few, l)
			return true
		})
	}
	return q.sorted(few)
}

// searching is one call of Search.
type searching struct {
	c *core
	Search
	of     []*leases.Principal // the principals to which all results belong; nil: unknown, or they are too many
	budget int                 // searchBudget, less in tests
	left   int                 // what is left of budget*quicker, the units that ordered may spend
	found  Found               // the result so far
}

// position returns the place of a lease in the order of the search.
func (q *searching) position(l *lease.Lease) Position {
	switch q.Order {
	case ByIssue:
		return Position{Key: int64(l.Seq)}
	case ByEnd:
		return Position{Key: int64(l.ExpireTime), ID: l.ID}
	}
	return Position{ID: l.ID}
}

// compare orders positions as the search does.
func (q *searching) compare(a, b Position) int {
	n := cmp.Or(cmp.Compare(a.Key, b.Key), strings.Compare(a.ID, b.ID))
	if q.Descending {
		return -n
	}
	return n
}

// selection returns what selects the leases of a namespace; nil if the search does not cover it.
func (q *searching) selection(ns string) (k *lease.Criteria, accessor string) {
	if s := q.Across[ns]; s != nil {
		return &s.Criteria, s.Accessor
	}
	if q.Across == nil && ns == q.Namespace {
		return &q.Criteria, q.Accessor
	}
	return nil, ""
}

// wanted reports whether the lease of a record belongs to the results.
func (q *searching) wanted(r *leases.Record) bool {
	l := r.Lease
	k, accessor := q.selection(l.Namespace)
	if k == nil || !selfMatches(l, k) {
		return false
	}
	if !q.Name.IsZero() && (l.Kind != lease.Target || !q.Name.Matches(l.ID)) {
		return false
	}

	if !q.c.requesterMatches(r, k) || (accessor != "" && q.c.requester(l).Accessor != accessor) {
		return false
	}

	// The bounds are exclusive. An ExpireTime of 0 means never, and lies within no bound.
	if (q.IssuedAfter != 0 && l.IssueTime <= q.IssuedAfter) || (q.IssuedBefore != 0 && l.IssueTime >= q.IssuedBefore) {
		return false
	}
	if (q.ExpiresAfter != 0 && l.ExpireTime <= q.ExpiresAfter) ||
		(q.ExpiresBefore != 0 && (l.ExpireTime == 0 || l.ExpireTime >= q.ExpiresBefore)) {
		return false
	}

	if q.Order == ByEnd && (l.ExpireTime == 0 || l.Ending != nil) {
		return false
	}

	// The effective status comes last, since it may have to walk up a chain of tokens.
	if q.Ended {
		return q.c.effectiveStatus(l, q.Now) >= lease.Revoking
	}
	if q.Status == 0 {
		return l.Status != lease.Pending
	}
	return q.c.effectiveStatus(l, q.Now) == q.Status
}

// sorted returns the next page of results, given a short list of leases that contains all results.
func (q *searching) sorted(few []*lease.Lease) Found {
	if q.After != (Position{}) {
		few = slices.DeleteFunc(few, func(l *lease.Lease) bool { return q.compare(q.position(l), q.After) <= 0 })
	}

	looked := len(few)
	few = slices.DeleteFunc(few, func(l *lease.Lease) bool { return !q.wanted(q.c.leases.Get(l.ID)) })
	slices.SortFunc(few, func(a, b *lease.Lease) int { return q.compare(q.position(a), q.position(b)) })

	// Some sources return a lease twice.
	few = slices.Compact(few)

	if len(few) <= q.Limit {
		return Found{Leases: few, Looked: looked}
	}
	few = few[:q.Limit:q.Limit]
	return Found{Leases: few, More: true, Next: q.position(few[len(few)-1]), Looked: looked}
}

// ordered returns the next page of results by going through the leases in the order of the search, as far as the budget allows.
func (q *searching) ordered() Found {
	q.left = q.budget * quicker
	switch q.Order {
	case ByIssue:
		q.byIssue()
	case ByEnd:
		q.byEnd()
	default:
		q.byID()
	}

	q.found.Looked = q.budget - q.left/quicker
	return q.found
}

// visit adds the next lease to the results if it matches. It returns false, without looking, if the page is full or the budget is used up.
func (q *searching) visit(r *leases.Record) bool {
	if !q.pass(r.Lease, quicker) {
		return false
	}
	if q.wanted(r) {
		q.found.Leases = append(q.found.Leases, r.Lease)
	}
	return true
}

// pass moves Found.Next to a lease and charges cost to the budget. If the page is full or the budget is used up, it sets Found.More
// instead, and returns false.
func (q *searching) pass(l *lease.Lease, cost int) bool {
	if len(q.found.Leases) == q.Limit || q.left <= 0 {
		q.found.More = true
		return false
	}
	q.left -= cost
	q.found.Next = q.position(l)
	return true
}

// byIssue goes through the leases of the principals that the search is about. If it names none, or they are too many, it goes through all
// leases.
func (q *searching) byIssue() {
	q.c.leases.ByIssue(q.of, uint64(q.After.Key), q.Descending, func(r *leases.Record) bool {
		if q.of != nil || r.Principal().MayMatch(&q.Criteria) {
			return q.visit(r)
		}

		// A lease of another principal is ruled out quickly, and is charged at half the cost.
		return q.pass(r.Lease, quicker/2)
	})
}

// byEnd goes through the next leases that end. It asks the index once, because that compares all leases that end in the same second,
// and a tenant can have any number of those.
func (q *searching) byEnd() {
	// Begin behind the last page, or else at the bound from which the order starts.
	from, until := Position{Key: int64(q.ExpiresAfter)}, lease.Time(math.MaxInt64)
	if q.ExpiresBefore != 0 {
		until = q.ExpiresBefore
	}
	if q.Descending {
		from = Position{Key: int64(until)}
	}
	if q.After != (Position{}) {
		from = q.After
	}

	size := min(searchStep, q.budget)
	var step []*lease.Lease
	if q.Descending {
		step = q.c.leases.Due().EndsBefore(lease.Time(from.Key), from.ID, size)
	} else {
		step = q.c.leases.Due().EndsAfter(lease.Time(from.Key), from.ID, size)
	}

	// Reaching the other bound ends the search. Otherwise a full step means that there may be more.
	for _, l := range step {
		if (!q.Descending && l.ExpireTime >= until) || (q.Descending && l.ExpireTime <= q.ExpiresAfter) || !q.visit(q.c.leases.Get(l.ID)) {
			return
		}
	}
	q.found.More = len(step) == size
}

// searchStep is the maximum number of leases that byEnd reads in one call.
const searchStep = 1024

// byID goes through the leases below the narrowest path that contains all results.
func (q *searching) byID() {
	// The prefix has no slash at its end, so the scan may also meet leases beside the path, such as "a/b-c" for "a/b". visit checks each
	// lease.
	prefix, _ := q.path()

	// Begin at the last page's position, or else at the end of the range from which the order starts. "\xff" sorts behind all IDs with the
	// prefix.
	from := max(q.After.ID, prefix)
	if q.Descending {
		from = prefix + "\xff"
		if q.After.ID != "" {
			from = min(from, q.After.ID)
		}
	}

	// The lease at that position was on the last page, so it is skipped.
	q.c.leases.Scan(q.Namespace, prefix, from, q.Descending, func(r *leases.Record) bool { return r.Lease.ID == q.After.ID || q.visit(r) })
}

// matches reports whether a lease of the right namespace meets all criteria.
func (c *core) matches(l *lease.Lease, k *lease.Criteria) bool {
	if !k.NamesRequester() {
		return selfMatches(l, k)
	}
	return selfMatches(l, k) && c.requesterMatches(c.leases.Get(l.ID), k)
}

// Matches reports whether a lease of the right namespace meets all criteria.
func (v *View) Matches(l *lease.Lease, k *lease.Criteria) bool { return v.c.matches(l, k) }

// requesterMatches reports whether the requester of a lease meets the criteria. r is nil if the lease is gone and a reader still has it;
// then only criteria without a requester match.
func (c *core) requesterMatches(r *leases.Record, k *lease.Criteria) bool {
	if !k.NamesRequester() {
		return true
	}
	if r == nil || !r.Principal().MayMatch(k) {
		return false
	}
	who := r.Principal().Requester()

	// Such criteria must select what they select at older members: one spelling, and a login in the lease's own namespace.
	if k.Reach == lease.TokenOnly {
		who.ExactName = true
		return k.MatchesRequester(&who) && (k.Login == (lease.Login{}) || c.homeOf(r) == r.Lease.Namespace)
	}

	// Whether a token is an orphan can change, so its principal does not say.
	if k.Reach != lease.WithOrphans && who.Inherited != (lease.Holder{}) {
		who.Orphan = c.isOrphaned(r.Lease)
	}
	return k.MatchesRequester(&who)
}

// selfMatches reports whether a lease meets the criteria that can be checked with its own fields, which are all except the display name and
// the login.
func selfMatches(l *lease.Lease, k *lease.Criteria) bool {
	switch {
	case k.MountID != "" && l.MountID != k.MountID, k.Owner != "" && l.Owner != k.Owner, k.Role != "" && l.Role != k.Role,
		!lease.Within(l.ID, k.Prefix):
		return false
	case k.Address.IsValid() && (l.Address == nil || !k.Address.Contains(*l.Address)):
		return false
	case k.Label != "":
		value, there := l.Labels()[k.Label]
		return there && value == k.Value
	}
	return true
}

// homeOf returns the ID of the namespace in which the login behind a lease took place. It returns the lease's own namespace if the
// table does not index the lease as a guest, for example because it has ended, and below feature.Names.
func (c *core) homeOf(r *leases.Record) string {
	if home, guest := c.leases.Home(r); guest && c.level >= feature.Names {
		return home
	}
	return r.Lease.Namespace
}
