package expiration

import (
	"maps"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// LastServed says who was served last. The next plan begins with the tenant that follows in the order of their paths, and within each
// tenant with the mount that follows in the order of their UUIDs.
type LastServed struct {
	Tenant string
	Mounts map[string]string // the UUID of each tenant's mount, by tenant
}

// note records that a mount was served.
func (s *LastServed) note(tenant, mount string) {
	if s.Mounts == nil {
		s.Mounts = make(map[string]string)
	}
	s.Tenant = tenant
	s.Mounts[tenant] = mount
}

// merge records what was served later.
func (s *LastServed) merge(later LastServed) {
	for tenant, mount := range later.Mounts {
		s.note(tenant, mount)
	}
	if len(later.Mounts) > 0 {
		s.Tenant = later.Tenant
	}
}

// tenantMounts is the mounts of one tenant that have work, in the order of their turns.
type tenantMounts struct {
	tenant string
	mounts []string // their UUIDs
}

// byTenant groups sorted mounts by tenant. Both the tenants and their mounts are in the order of their turns.
func byTenant(v *fsm.View, mounts []string, last LastServed) []tenantMounts {
	mountsOf := make(map[string][]string)
	for _, mount := range mounts {
		tenant := tenantOf(v, mount)
		mountsOf[tenant] = append(mountsOf[tenant], mount)
	}

	var groups []tenantMounts
	for _, tenant := range tenantsInTurn(mountsOf, last.Tenant) {
		groups = append(groups, tenantMounts{tenant, inTurn(mountsOf[tenant], last.Mounts[tenant])})
	}
	return groups
}

// tenantOf returns the tenant of a mount. One that is gone counts for the root namespace.
func tenantOf(v *fsm.View, mount string) string {
	m := v.Mount(mount)
	if m == nil {
		return ""
	}
	return lease.Tenant(v.NamespacePath(m.Namespace))
}

// tenantsInTurn returns the tenants that have work, beginning with the one after last.
func tenantsInTurn[T any](work map[string]T, last string) []string {
	return inTurn(slices.Sorted(maps.Keys(work)), last)
}

// inTurn rotates sorted names so that those after the last one served come first.
func inTurn(names []string, last string) []string {
	at, found := slices.BinarySearch(names, last)
	if found {
		at++
	}
	return slices.Concat(names[at:], names[:at])
}

// usage returns how much a tenant holds of a limit, and how much more it may take.
func usage(limit *fair.Limit, tenant string) (held, room int) {
	h, r := limit.Usage(fair.BackgroundOf(tenant).Account)
	return int(h), int(r)
}
