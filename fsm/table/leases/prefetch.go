package leases

import (
	"github.com/leasehold/leasehold/fsm/hashindex"
	"github.com/leasehold/leasehold/internal/lease"
)

// Among a million leases, most of the time for changing one goes into waiting for memory, one cache miss after the other. The
// functions here read what the changes of several leases will need. Their loops are so short that the processor waits for many
// reads at once. They change nothing, and their results only keep the compiler from removing the loops.

// PrefetchStep is the number of leases that are read together, and PrefetchFrom the smallest number for which that is worthwhile.
var (
	PrefetchStep = hashindex.MaxCandidates
	PrefetchFrom = 4
)

// PrefetchChanges brings into the processor's cache what changes of these leases will read. It takes at most PrefetchStep IDs.
func (t *Table) PrefetchChanges(ids []string) {
	if len(ids) >= PrefetchFrom {
		prefetchRecords(t.byID.Candidates(make([]*Record, 0, hashindex.MaxCandidates), ids))
	}
}

// PrefetchRemovals brings into the processor's cache what the removal of these leases will read. It takes at most PrefetchStep leases.
func (t *Table) PrefetchRemovals(leases []*lease.Lease) {
	if len(leases) < PrefetchFrom {
		return
	}

	ids := make([]string, 0, hashindex.MaxCandidates)
	for _, l := range leases {
		ids = append(ids, l.ID)
	}

	records := t.byID.Candidates(make([]*Record, 0, hashindex.MaxCandidates), ids)
	prefetchRecords(records)
	prefetchLists(records)
}

// readAhead passes the records of a scan on in groups, and reads the leases of a group together first.
type readAhead struct {
	visit func(*Record) bool

	group   [32]*Record
	waiting int // how many records group has
	visited int
}

// add takes the next record, and reports whether the scan goes on. The groups begin small, since many scans end at their first record.
func (a *readAhead) add(r sorted) bool {
	a.group[a.waiting] = r.Record
	a.waiting++
	if a.waiting < min(a.visited, len(a.group)) {
		return true
	}
	return a.flush()
}

// flush visits the records that wait, and reports whether the scan goes on.
func (a *readAhead) flush() bool {
	group := a.group[:a.waiting]
	a.waiting, a.visited = 0, a.visited+len(group)

	prefetchIDs(group)
	for _, r := range group {
		if !a.visit(r) {
			return false
		}
	}
	return true
}

// prefetchIDs reads the leases of records, and their IDs. Each loop goes one pointer further.
//
//go:noinline
func prefetchIDs(records []*Record) (sum int) {
	for _, r := range records {
		sum += len(r.Lease.ID) + int(r.Lease.Status)
	}
	for _, r := range records {
		if id := r.Lease.ID; id != "" {
			sum += int(id[0])
		}
	}
	return sum
}

// prefetchRecords reads the leases of records, and their neighbours in the due index.
//
//go:noinline
func prefetchRecords(records []*Record) (sum int) {
	for _, r := range records {
		if l := r.Lease; l.Ending == nil && l.ID != "" {
			sum += int(l.ID[0])
		}
		sum += r.Neighbours()
	}
	return sum
}

// prefetchLists reads the places of records in their owners' lists and in their series.
//
//go:noinline
func prefetchLists(records []*Record) (sum int) {
	const perLine = 8 // pointers in a line of the cache

	for _, r := range records {
		for _, beside := range [...]*Record{r.ownPrev, r.ownNext} {
			if beside != nil && beside.ownNext != nil {
				sum++
			}
		}
		for _, at := range r.runs {
			sum += len(at.records)
		}
	}

	// A removal searches the run for its record, so one pointer is read from each cache line of the run.
	for _, r := range records {
		for _, at := range r.runs {
			for i := 0; i < len(at.records); i += perLine {
				if at.records[i] == r {
					sum++
				}
			}
		}
	}
	return sum
}

// prefetchLinks reads the leases of a snapshot that are linked next. They lie in memory by their IDs, and are linked by their age.
// Each loop goes one pointer further.
//
//go:noinline
func (t *Table) prefetchLinks(next []numbered) (sum int) {
	for _, a := range next {
		if a.rec.Lease != nil {
			sum++
		}
	}

	ids := make([]string, 0, hashindex.MaxCandidates)
	for _, a := range next {
		l := a.rec.Lease
		if ids = append(ids, l.ID); l.Ending == nil {
			sum += int(l.ExpireTime)
		}
	}

	for _, id := range ids {
		if id != "" {
			sum += int(id[0]) + int(id[len(id)-1])
		}
	}
	return sum + len(t.byID.Candidates(nil, ids))
}
