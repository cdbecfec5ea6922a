package tokens

import (
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// recordBytes is the memory of a token with its hash, its accessor and its indexes.
const recordBytes = 768

// Size estimates the memory of a token without its lease, from the fields that never change. What tokens may share counts for each of them.
func Size(t *lease.Token) int {
	bytes := recordBytes + len(t.DisplayName) + table.MapBytes(t.Meta) + table.ListBytes(t.Policies) + table.ListBytes(t.BoundCIDRs)
	if t.Groups != nil {
		bytes += table.ListBytes(t.Groups.Names) + table.ListBytes(t.Groups.Policies)
	}

	// The token of a login has one map for its metadata and its identity. A descendant keeps that map alive beside its own.
	if t.Identity != nil && t.Login != nil {
		meta, _ := t.Identity.Meta()
		bytes += table.MapBytes(meta)
	}
	return bytes
}
