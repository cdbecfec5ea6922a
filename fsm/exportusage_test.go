package fsm

import (
	"fmt"
	"maps"
	"strings"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/fsm/table/entries"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/fsm/table/locks"
	"github.com/leasehold/leasehold/fsm/table/mounts"
	"github.com/leasehold/leasehold/fsm/table/policies"
	"github.com/leasehold/leasehold/fsm/table/tokens"
	"github.com/leasehold/leasehold/internal/lease"
)

// checkUsage compares the bytes of the tenants with the sum over all records.
func (c *core) checkUsage(fail *failures) {
	want := map[string]table.Bytes{"": {}}
	add := func(namespace string, kind table.UsageKind, size int) {
		if ns, ok := c.mounts.Namespace(namespace); ok {
			bytes := want[lease.Tenant(ns.Path)]
			bytes[kind] += int64(size)
			want[lease.Tenant(ns.Path)] = bytes
		}
	}

	for _, r := range c.byIssue() {
		add(r.Lease.Namespace, table.OfLeases, leases.Size(r.Lease))
	}
	c.tokens.Ascend("", func(t *lease.Token) bool {
		add(t.Namespace, table.OfLeases, tokens.Size(t))
		return true
	})
	for _, w := range c.locks.Waiters() {
		add(w.Request.Grant.Namespace, table.OfLeases, locks.WaiterSize(w.Request))
	}

	for _, ns := range c.mounts.Namespaces() {
		add(ns.ID, table.OfMounts, mounts.NamespaceSize(ns.Metadata))
	}
	c.mounts.Each(func(m *lease.Mount) { add(m.Namespace, table.OfMounts, mounts.Size(m.Description, m.Options)) })
	for _, e := range records[*command.Entry](c.entries.Freeze()) {
		mountID, name, _ := strings.Cut(e.Key, "\x00")
		if m, ok := c.mounts.Get(mountID); ok {
			add(m.Namespace, table.OfMounts, entries.Size(name, e.Value))
		}
	}

	for _, frozen := range []table.Frozen{c.policies.Freeze(), c.passwordPolicies.Freeze()} {
		for _, p := range records[*command.Policy](frozen) {
			add(p.Namespace, table.OfPolicies, policies.Size(p.Name, p.Text))
		}
	}

	got := make(map[string]table.Bytes)
	c.usage.Tenants(func(path string, bytes table.Bytes) { got[path] = bytes })
	if !maps.Equal(got, want) {
		*fail = append(*fail, fmt.Errorf("the tenants have the bytes %v, and their records %v", got, want))
	}
}
