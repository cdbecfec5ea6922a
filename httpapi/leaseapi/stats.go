package leaseapi

import (
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

var statsFields = field.NewTable(param.LeasePrefix, param.After, param.Limit,
	param.Flag("mounts", "Whether to describe each mount as well."),
	param.Text("by", "The property to group by: display_name, auth, role, mount, namespace or label:KEY."), param.ChildNamespaces)

// leaseStats serves sys/leases/stats.
func (h *leaseHandlers) leaseStats(c route.Call) (route.Response, error) {
	covered, err := c.Scope(nil)
	if err != nil {
		return route.Response{}, err
	}

	in := c.Reader()
	prefix, after, limit := in.String("prefix"), in.String("after"), in.Int("limit", 0)
	mounts, by := in.Bool("mounts", false), in.String("by")
	if by != "" && (strings.Trim(prefix, "/") != "" || after != "") {
		in.Failf("by: it counts all leases of the namespace: leave out prefix and after")
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	var out client.LeaseStats
	if by != "" {
		out, err = h.countGroups(c, covered, by, limit)
	} else {
		out, err = h.countPaths(c, covered, prefix, after, limit)
	}
	if err != nil {
		return route.Response{}, err
	}

	if mounts && by == "" {
		out.Mounts = h.mountStats(c, covered)
	}
	out.Scope = covered.Scope

	notes := &route.Notes{NoneFound: out.Total == 0, ReadsAsComplete: true}
	if out.Prefix != "" {
		notes.Criteria = &lessor.Criteria{Prefix: strings.TrimSuffix(out.Prefix, "/")}
	}
	return route.Response{Data: out, MountType: route.SystemType, Notes: notes}, nil
}

// countPaths counts the leases below a prefix, in total and for a page of the segments below it.
func (h *leaseHandlers) countPaths(c route.Call, covered *route.Scope, prefix, after string, limit int) (out client.LeaseStats, err error) {
	from, err := covered.Place(after)
	if err != nil {
		return out, err
	}

	found, err := h.lessor.Stats(covered.Namespaces, prefix, c.Now(), from, limit)
	if err != nil {
		return out, err
	}

	out = h.describeAll(found)
	for _, child := range found.Children {
		out.Children = append(out.Children,
			client.ChildStats{Key: child.Key, Namespace: covered.Label(child.Namespace), PathStats: describeStats(child.PathStats)})
	}
	if found.More {
		out.Next = covered.Next(found.Last)
	}

	// The counters cover all namespaces, and a tenant must not learn about the others. So only the root namespace has them, for a request
	// without a prefix.
	if found.Prefix == "" && c.Namespace().ID == "" {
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
func (h *leaseHandlers) countGroups(c route.Call, covered *route.Scope, by string, limit int) (out client.LeaseStats, err error) {
	groups, total, err := h.lessor.CountBy(c.Context(), covered.IDs(), by, limit, c.Now())
	if err != nil {
		return out, err
	}

	// Only the totals are needed, so at most one child is asked for.
	found, err := h.lessor.Stats(covered.Namespaces, "", c.Now(), lessor.Place{}, 1)
	if err != nil {
		return out, err
	}

	out = h.describeAll(found)
	out.By, out.GroupCount, out.Groups = by, total, describe.Groups(groups)
	for i, g := range groups {
		out.Groups[i].Namespace = covered.Label(g.Namespace)
	}
	return out, nil
}

// describeStats returns the counts of a path as responses show them.
func describeStats(p fsm.PathStats) client.PathStats {
	return client.PathStats{Total: p.Tally.Total(), Active: p.Tally.Of(lease.Active), Pending: p.Tally.Of(lease.Pending),
		Revoking: p.Tally.Of(lease.Revoking), Irrevocable: p.Tally.Of(lease.Irrevocable), NextExpiry: describe.Time(p.Next)}
}

// describeActivity returns the counters of operations on leases as responses show them.
func describeActivity(a fsm.Activity) client.LeaseCounters {
	return client.LeaseCounters{Issued: a.Issued, Renewed: a.Renewed, Revoked: a.Revoked, Expired: a.Expired, Failed: a.Failed}
}

// mountStats describes the mounts of the covered namespaces for sys/leases/stats.
func (h *leaseHandlers) mountStats(c route.Call, covered *route.Scope) []client.MountStats {
	list := []client.MountStats{}
	for _, ns := range covered.Namespaces {
		for _, m := range h.lessor.MountStats(ns.ID, c.Now()) {
			target, down := h.targets.Of(m.Mount)
			list = append(list, client.MountStats{
				Path: m.Mount.Path, Namespace: covered.Label(ns.ID), Type: m.Mount.Type,
				PathStats: describeStats(m.Leases), Counters: describeActivity(m.Activity),
				RevokeRate: m.Mount.Config.RevokeRate, Frozen: describe.Frozen(m.Mount, c.Now()), TargetDown: down, Target: target,
			})
		}
	}
	return list
}
