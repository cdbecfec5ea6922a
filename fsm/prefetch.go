package fsm

import (
	"slices"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/hashindex"
	"github.com/leasehold/leasehold/lease"
)

// Among a million leases, most of the time for changing one goes into waiting for memory, one cache miss after the other. The
// functions here read what the changes of several leases will need. Their loops are so short that the processor waits for many
// reads at once. They change nothing, and their results only keep the compiler from removing the loops.

// prefetchStep is the number of leases that are read together, and prefetchFrom the number from which that pays.
var (
	prefetchStep = hashindex.MaxCandidates
	prefetchFrom = 4
)

// prefetchRenewals prepares for the renewals among the commands of an entry.
func (c *core) prefetchRenewals(cmds []decoded) {
	for some := range slices.Chunk(cmds, prefetchStep) {
		ids := make([]string, 0, hashindex.MaxCandidates)
		for _, d := range some {
			if m, ok := d.cmd.(*command.Renew); ok {
				ids = append(ids, m.Id)
			}
		}
		if len(ids) >= prefetchFrom {
			prefetchRecords(c.leases.Candidates(make([]*record, 0, hashindex.MaxCandidates), ids))
		}
	}
}

// prefetchRemovals prepares for the removal of at most prefetchStep leases.
func (c *core) prefetchRemovals(leases []*lease.Lease) {
	if len(leases) < prefetchFrom {
		return
	}
	ids := make([]string, 0, hashindex.MaxCandidates)
	for _, l := range leases {
		ids = append(ids, l.ID)
	}
	records := c.leases.Candidates(make([]*record, 0, hashindex.MaxCandidates), ids)
	prefetchRecords(records)
	prefetchLists(records)
}

// prefetchRecords reads the leases of records, and their neighbours in the due index.
//
//go:noinline
func prefetchRecords(records []*record) (sum int) {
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
func prefetchLists(records []*record) (sum int) {
	const perLine = 8 // pointers in a line of the cache
	for _, r := range records {
		for _, beside := range [...]*record{r.ownPrev, r.ownNext} {
			if beside != nil && beside.ownNext != nil {
				sum++
			}
		}
		for _, at := range r.runs {
			sum += len(at.records)
		}
	}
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

// prefetchLeases reads the leases of a snapshot, before they are linked in the order of their creation.
//
//go:noinline
func prefetchLeases(leases []numbered) (sum int) {
	for _, a := range leases {
		if l := a.rec.Lease; l.Ending == nil && l.ID != "" {
			sum += int(l.ID[0])
		}
	}
	return sum
}
