package leases

import (
	"strings"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// recordBytes is the memory of a lease and its indexes, without its strings.
	recordBytes = 384
	// directoryBytes is the memory of a node of the prefix tree.
	directoryBytes = 448
	// sharedDirectories is how many directories of an ID are taken to be shared with other leases, as in database/creds/app. Deeper ones
	// are counted, or long paths would be a way to use memory that no estimate shows.
	sharedDirectories = 3
)

// Size estimates the memory of a lease. It leaves out what changes with a renewal or a revocation, which is small.
func Size(l *lease.Lease) int {
	return idSize(l.ID) + len(l.Data) + len(l.ExternalName()) + len(l.Internal()) + table.MapBytes(l.Labels())
}

// GrantSize estimates the memory of the lease that a grant becomes, without its credential. g may be nil.
func GrantSize(g *command.Grant) int {
	return idSize(g.GetId()) + len(g.GetData()) + table.MapBytes(g.GetLabels())
}

// idSize estimates the memory of a lease that has nothing but its ID.
func idSize(id string) int {
	ownDirectories := max(0, strings.Count(id, "/")-sharedDirectories)
	return recordBytes + len(id) + ownDirectories*directoryBytes
}

// countBytes adds a lease to the usage of its namespace if delta is 1, and takes it out if delta is -1.
func (t *Table) countBytes(l *lease.Lease, delta int) {
	t.usage.Add(l.Namespace, table.OfLeases, delta*Size(l))
}
