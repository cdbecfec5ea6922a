package fsm

import (
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm/dueindex"
	"github.com/leasehold/leasehold/fsm/prefixtree"
	"github.com/leasehold/leasehold/internal/lease"
)

// Ascend calls fn with a namespace's leases in order of IDs, beginning at from, while it returns true.
func (v *View) Ascend(namespace, from string, fn func(*lease.Lease) bool) {
	v.c.leases.Within(namespace, "", from, fn)
}

// Irrevocable calls fn with the irrevocable leases of all namespaces, in the order of (ExpireTime, ID), while it returns true.
func (v *View) Irrevocable(fn func(*lease.Lease) bool) { v.c.leases.Irrevocable(fn) }

// IrrevocableFrom is like Irrevocable, but begins at the position of the lease first, which need not be irrevocable any more.
func (v *View) IrrevocableFrom(first *lease.Lease, fn func(*lease.Lease) bool) {
	v.c.leases.IrrevocableFrom(first, fn)
}

// Counts returns the number of all leases by stored status.
func (v *View) Counts() Tally { return v.c.leases.Counts() }

// CountPrefix returns how many leases of a namespace a prefix covers. It does not scan them.
func (v *View) CountPrefix(namespace, prefix string) int {
	return v.c.leases.CountPrefix(namespace, prefix)
}

// MountCounts returns the number of a mount's leases by stored status.
func (v *View) MountCounts(mountID string) Tally { return v.c.leases.MountCounts(mountID) }

// RoleCounts returns the number of leases of a mount's role by stored status.
func (v *View) RoleCounts(mountID, role string) Tally { return v.c.leases.RoleCounts(mountID, role) }

// EndpointCounts returns the number of leases with a credential at an endpoint, by stored status.
func (v *View) EndpointCounts(e lease.Endpoint) Tally { return v.c.leases.EndpointCounts(e) }

// EndpointsInUse returns at how many endpoints the leases of a mount have credentials.
func (v *View) EndpointsInUse(mountID string) int { return v.c.leases.EndpointsInUse(mountID) }

// EndedMounts returns the UUIDs of mounts with leases that are past their end at now and have not been ended yet, sorted. It does not see
// the leases that are still in the buckets of the due index; see Undrained.
func (v *View) EndedMounts(now lease.Time) []string {
	return v.c.leases.Due().Mounts(now, dueindex.Ends)
}

// Ended calls fn with a mount's leases that are past their end at now and have not been ended yet, in the order of (ExpireTime, ID). Like
// EndedMounts, it does not see those that are still in buckets.
func (v *View) Ended(mountID string, now lease.Time, fn func(*lease.Lease) bool) {
	v.c.leases.Due().Scan(dueindex.Ends, lease.Endpoint{MountID: mountID}, now, fn)
}

// AttemptMounts returns the UUIDs of mounts with leases that are due for an attempt at now, sorted, without frozen mounts.
func (v *View) AttemptMounts(now lease.Time) []string {
	ids := v.c.leases.Due().Mounts(now, FirstAttempts, Retries, CleanUps, dueindex.Forced)
	return slices.DeleteFunc(ids, func(id string) bool { return v.c.mounts.IsFrozen(id, now) })
}

// AttemptEndpoints returns the endpoints of a mount with leases that have a time for their next attempt, sorted.
func (v *View) AttemptEndpoints(mountID string) []lease.Endpoint {
	return v.c.leases.Due().Endpoints(mountID)
}

// Attempts calls fn with the leases of an endpoint whose credentials are to be destroyed, in the order of (NextAttempt, ID). It leaves out
// those that are revoked by force or suspended by a pause, but includes those of frozen mounts. It begins behind the position (from,
// after), at which no lease need exist. While an attempt is running, the lease's position is the time when the claim times out.
func (v *View) Attempts(e lease.Endpoint, from lease.Time, after string, fn func(*lease.Lease) bool) {
	v.c.leases.Due().AscendUnforced(e, from, after, fn)
}

// Queue names one of the groups into which the leases of View.Attempts are divided.
type Queue = dueindex.Place

// The queues of an endpoint. Each lease of View.Attempts is in exactly one.
const (
	FirstAttempts = dueindex.FirstAttempts // leases at which no attempt has failed, except clean-ups
	Retries       = dueindex.Retries       // leases at which an attempt has failed, except clean-ups
	CleanUps      = dueindex.CleanUps      // what abandoned or renamed issuances may have created
)

// QueueOf returns the queue of an ended lease. For one that is revoked by force, it is none of those above.
func QueueOf(l *lease.Lease) Queue { return dueindex.PlaceOf(l) }

// DueAttempts calls fn with the leases of one queue of an endpoint that are due at now, by (NextAttempt, ID).
func (v *View) DueAttempts(q Queue, e lease.Endpoint, now lease.Time, fn func(*lease.Lease) bool) {
	v.c.leases.Due().Scan(q, e, now, fn)
}

// LatestAttempts calls fn with the same leases as DueAttempts, but in reverse order.
func (v *View) LatestAttempts(q Queue, e lease.Endpoint, now lease.Time, fn func(*lease.Lease) bool) {
	v.c.leases.Due().Descend(q, e, now, fn)
}

// Forced calls fn with an endpoint's leases that are revoked by force and due for their attempt at now, by (NextAttempt, ID). Leases
// of frozen mounts are included.
func (v *View) Forced(e lease.Endpoint, now lease.Time, fn func(*lease.Lease) bool) {
	v.c.leases.Due().Scan(dueindex.Forced, e, now, fn)
}

// ForcedAfter calls fn with an endpoint's leases that are revoked by force, due or not. Their order and the position (from, after) are as
// in Attempts.
func (v *View) ForcedAfter(e lease.Endpoint, from lease.Time, after string, fn func(*lease.Lease) bool) {
	v.c.leases.Due().Ascend(dueindex.Forced, e, from, after, fn)
}

// DueMounts returns the union of EndedMounts and AttemptMounts, sorted.
func (v *View) DueMounts(now lease.Time) []string {
	ids := append(v.EndedMounts(now), v.AttemptMounts(now)...)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Due calls fn with the leases of a mount that Ended finds, and then, unless the mount is frozen, with those that are due for an attempt.
// It stops when fn returns false.
func (v *View) Due(mountID string, now lease.Time, fn func(*lease.Lease) bool) {
	index := v.c.leases.Due()
	more := index.Scan(dueindex.Ends, lease.Endpoint{MountID: mountID}, now, fn)
	if !more || v.c.mounts.IsFrozen(mountID, now) {
		return
	}

	for _, e := range index.Endpoints(mountID) {
		if !index.Scan(dueindex.Forced, e, now, fn) {
			return
		}

		// AscendUnforced also visits leases that are not due, so the walk stops at the first of them.
		index.AscendUnforced(e, 0, "", func(l *lease.Lease) bool {
			if l.Due() > now {
				return false
			}
			more = fn(l)
			return more
		})
		if !more {
			return
		}
	}
}

// NextDue returns a lower bound of the next due time, 0 if nothing will ever be due. Attempts at the leases of a frozen mount are
// due when the freeze ends, and never if it has no end.
func (v *View) NextDue() lease.Time { return v.c.leases.Due().Next(v.c.mounts.Thawed) }

// Undrained reports whether leases that end by now, or within the next second, may still be in the unsorted buckets of the due index. Each
// log entry moves some of them to the queues of their mounts, so the leader proposes a Tick if nothing else happens.
func (v *View) Undrained(now lease.Time) bool { return v.c.leases.Due().Undrained(now) }

// OldestIssue returns the minute in which the oldest of a mount's leases was issued, whatever its status; 0 if it has no leases.
func (v *View) OldestIssue(mountID string) lease.Time { return v.c.leases.OldestIssue(mountID) }

// ExpiriesByHour calls fn, in no particular order, with the number of active leases that end closest to each full hour, if there
// are any.
func (v *View) ExpiriesByHour(fn func(hour lease.Time, leases int)) { v.c.leases.ExpiriesByHour(fn) }

// Roles calls fn with the number of leases, by stored status, of each role of all mounts, in no particular order.
func (v *View) Roles(fn func(mountID, role string, n Tally)) { v.c.leases.Roles(fn) }

// LargestNames returns the holders that have the most leases in a namespace, at most limit of them, the largest first, and the number of
// all holders. Those with equally many leases are in the order of their names.
func (v *View) LargestNames(namespace string, limit int) (largest []NameCount, all int) {
	return v.c.leases.LargestNames(namespace, limit)
}

// Logins calls fn with the number of leases, by stored status, of the tokens of each login in each namespace, in no particular order.
func (v *View) Logins(fn func(namespace string, login lease.Holder, n Tally)) { v.c.leases.Logins(fn) }

// CountByLabel counts a namespace's leases that have a label with the key, by its value and their stored status. It looks at all leases of
// the namespace, but holds the state's lock only for a short step at a time. It calls rest now and then, without the lock.
func (s *State) CountByLabel(namespace, key string, rest func()) map[string]*Tally {
	// Freezing the leases needs the write lock. count then reads the frozen copy, and takes the lock itself.
	s.mu.Lock()
	count := s.core.leases.CountByLabel(&s.mu, namespace, key)
	s.mu.Unlock()

	return count(rest)
}

// The results of View.Stats; see package prefixtree.
type (
	Stats      = prefixtree.Stats
	PathStats  = prefixtree.PathStats
	ChildStats = prefixtree.ChildStats
)

// ExpirySpans are the bounds of Stats.Expiring, counted from now. A lease that ends exactly at a bound is in the span before it.
var ExpirySpans = prefixtree.ExpirySpans

// Stats counts a namespace's leases at and below prefix, by the status that was in effect when the second of now began. It also returns
// these counts for up to limit segments below prefix, beginning behind the key after. Prefixes match whole segments; a prefix that is
// exactly a lease's ID counts that lease. The cost does not depend on the number of leases.
//
// The status is that of EffectiveStatus, with these exceptions: leases that ended because their token or one of its ancestors ended, or
// because the results of a search were revoked, keep their earlier status in the counts until a sweep has reached them. SweepingTokenJobs
// counts the sweeps of token and search jobs.
func (v *View) Stats(namespace, prefix string, now lease.Time, after string, limit int) Stats {
	q := prefixtree.Query{Namespace: namespace, Path: strings.TrimSuffix(prefix, "/"), Second: now.Second(), After: after, Limit: limit}
	return v.c.leases.Stats(q)
}

// EndingWithin returns how many active leases of all namespaces, those of tokens included, expire between now and now plus by, in whole
// seconds. It does not count leases that would end early because their token expires.
func (v *View) EndingWithin(now lease.Time, by time.Duration) int {
	return v.c.leases.EndingUntil(now, now.Add(by))
}

// SweepingTokenJobs returns how many revocations of tokens and of the results of searches are still marking leases in a namespace.
// Those of namespaces above it are included, since their tokens may also have leases there.
func (v *View) SweepingTokenJobs(namespace string) (n int) {
	ns, ok := v.c.mounts.Namespace(namespace)
	if !ok {
		return 0
	}

	for j := range v.c.jobs.Sweeping {
		if kind := j.Selector.Kind; kind != lease.SelectToken && kind != lease.SelectFound {
			continue
		}

		jobNamespace, ok := v.c.mounts.Namespace(j.Selector.Namespace)
		if ok && strings.HasPrefix(ns.Path, jobNamespace.Path) {
			n++
		}
	}
	return n
}
