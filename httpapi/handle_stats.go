package httpapi

import (
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

// statsRoutes returns the row of the route table for sys/leases/stats.
func (h *leaseHandlers) statsRoutes() []route {
	return []route{
		{path: "sys/leases/stats", operation: read, access: sudo, large: true,
			input: statsFields, output: client.LeaseStats{}, serve: h.leaseStats,
			help: "Counts leases by status, by expiry and by path segment: prefix, after, " +
				"limit, mounts, include_child_namespaces; by counts them by display_name, auth, role, mount, namespace or label:KEY."},
	}
}

var statsFields = field.NewTable(leasePrefix, pageAfter, pageLimit, flagField("mounts", "Whether to describe each mount as well."),
	textField("by", "The property to group by: display_name, auth, role, mount, namespace or label:KEY."), childrenField)

// leaseStats serves sys/leases/stats.
func (h *leaseHandlers) leaseStats(c *call) (response, error) {
	covered, err := h.authorizer.scopeOf(c, nil)
	if err != nil {
		return response{}, err
	}

	in := c.reader()
	prefix, after, limit := in.String("prefix"), in.String("after"), in.Int("limit", 0)
	mounts, by := in.Bool("mounts", false), in.String("by")
	if by != "" && (strings.Trim(prefix, "/") != "" || after != "") {
		in.Failf("by: it counts all leases of the namespace: leave out prefix and after")
	}
	if err := in.Err(); err != nil {
		return response{}, err
	}

	var out client.LeaseStats
	if by != "" {
		out, err = h.countGroups(c, covered, by, limit)
	} else {
		out, err = h.countPaths(c, covered, prefix, after, limit)
	}
	if err != nil {
		return response{}, err
	}

	if mounts && by == "" {
		out.Mounts = h.mountStats(c, covered)
	}
	out.Scope = covered.Scope
	c.tellNoneFound(out.Total == 0)
	c.tellReadsAsComplete()
	return response{data: out, warnings: in.Warnings(), mountType: systemType}, nil
}

// countPaths counts the leases below a prefix, in total and for a page of the segments below it.
func (h *leaseHandlers) countPaths(c *call, covered *scope, prefix, after string, limit int) (out client.LeaseStats, err error) {
	from, err := covered.place(after)
	if err != nil {
		return out, err
	}

	found, err := h.lessor.Stats(covered.namespaces, prefix, c.basis.now, from, limit)
	if err != nil {
		return out, err
	}
	if found.Prefix != "" {
		c.tellCriteria(lessor.Criteria{Prefix: strings.TrimSuffix(found.Prefix, "/")})
	}

	out = h.describeAll(found)
	for _, child := range found.Children {
		out.Children = append(out.Children,
			client.ChildStats{Key: child.Key, Namespace: covered.label(child.Namespace), PathStats: describeStats(child.PathStats)})
	}
	if found.More {
		out.Next = covered.next(found.Last)
	}

	// The counters cover all namespaces, and a tenant must not learn about the others. So only the root namespace has them, for a request
	// without a prefix.
	if found.Prefix == "" && c.ns.id == "" {
		counters := describeActivity(found.Activity)
		out.Counters = &counters
	}
	return out, nil
}

// describeAll returns the counts of a prefix by status and by expiry, without its children.
func (h *leaseHandlers) describeAll(found *lessor.Stats) client.LeaseStats {
	out := client.LeaseStats{
		Prefix: found.Prefix, Node: h.nodeID, PathStats: describeStats(found.PathStats), Sweeping: found.SweepingTokenJobs,
		Children: []client.ChildStats{},
	}

	// Each span begins where the one before it ends, in seconds from now. The last one has no end.
	begin := int64(0)
	for i, n := range found.Expiring {
		span := client.ExpirySpan{After: begin, Leases: n}
		if i < len(fsm.ExpirySpans) {
			before := int64(fsm.ExpirySpans[i] / time.Second)
			span.Before, begin = &before, before
		}
		out.Expiring = append(out.Expiring, span)
	}
	return out
}

// countGroups counts the leases in total, and by a property.
func (h *leaseHandlers) countGroups(c *call, covered *scope, by string, limit int) (out client.LeaseStats, err error) {
	groups, total, err := h.lessor.CountBy(covered.ids(), by, limit, c.basis.now)
	if err != nil {
		return out, err
	}

	// Only the totals are needed, so at most one child is asked for.
	found, err := h.lessor.Stats(covered.namespaces, "", c.basis.now, lessor.Place{}, 1)
	if err != nil {
		return out, err
	}

	out = h.describeAll(found)
	out.By, out.GroupCount, out.Groups = by, total, describeGroups(groups)
	for i, g := range groups {
		out.Groups[i].Namespace = covered.label(g.Namespace)
	}
	return out, nil
}

// describeGroups returns the counts of groups of leases as responses show them.
func describeGroups(groups []lessor.Group) []client.GroupStats {
	out := make([]client.GroupStats, len(groups))
	for i, g := range groups {
		out[i] = client.GroupStats{Key: g.Key, Mount: g.Mount, Total: g.Tally.Total(), Active: g.Tally.Of(lease.Active),
			Pending: g.Tally.Of(lease.Pending), Revoking: g.Tally.Of(lease.Revoking), Irrevocable: g.Tally.Of(lease.Irrevocable)}
	}
	return out
}

// describeStats returns the counts of a path as responses show them.
func describeStats(p fsm.PathStats) client.PathStats {
	return client.PathStats{Total: p.Tally.Total(), Active: p.Tally.Of(lease.Active), Pending: p.Tally.Of(lease.Pending),
		Revoking: p.Tally.Of(lease.Revoking), Irrevocable: p.Tally.Of(lease.Irrevocable), NextExpiry: timeOrNil(p.Next)}
}

// describeActivity returns the counters of operations on leases as responses show them.
func describeActivity(a fsm.Activity) client.LeaseCounters {
	return client.LeaseCounters{Issued: a.Issued, Renewed: a.Renewed, Revoked: a.Revoked, Expired: a.Expired, Failed: a.Failed}
}

// mountStats describes the mounts of the covered namespaces for sys/leases/stats.
func (h *leaseHandlers) mountStats(c *call, covered *scope) []client.MountStats {
	list := []client.MountStats{}
	for _, ns := range covered.namespaces {
		for _, m := range h.lessor.MountStats(ns.ID, c.basis.now) {
			target, down := h.targets.of(m.Mount)
			list = append(list, client.MountStats{
				Path: m.Mount.Path, Namespace: covered.label(ns.ID), Type: m.Mount.Type,
				PathStats: describeStats(m.Leases), Counters: describeActivity(m.Activity),
				RevokeRate: m.Mount.Config.RevokeRate, Frozen: describeFrozen(m.Mount, c.basis.now), TargetDown: down, Target: target,
			})
		}
	}
	return list
}
