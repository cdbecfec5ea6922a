package httpapi

import (
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor"
)

// previewInstead responds with what a request would revoke, and does not call its handler.
func (p *pipeline) previewInstead(c *call) (route.Response, error) {
	// A preview has no log entry to prove that this node still leads, so the state is confirmed before it is read.
	c.handler.nothingProposed = true
	if err := p.consistency.confirm(c); err != nil {
		return route.Response{}, err
	}

	if err := c.refuseAuthMethod(); err != nil {
		return route.Response{}, err
	}

	of, err := c.route.Preview(c.forHandler())
	if err != nil {
		return route.Response{}, err
	}
	return p.preview(c, of)
}

// preview returns a summary of what would end if the leases that match the criteria were revoked.
func (p *pipeline) preview(c *call, of lessor.Criteria) (route.Response, error) {
	coversOrphansIn := func(ns *fsm.Namespace) error { return p.authorize.checkOrphansIn(c, ns) }
	found, err := p.lessor.Preview(c.ctx, c.ns.ID, of, c.basis.now, coversOrphansIn)
	if err != nil {
		return route.Response{}, err
	}

	if found.OrphansLeftOut {
		c.tellNotCovered(orphansLeftOut)
	}
	for _, note := range p.lessor.LeftToHolder(c.ns.ID, of) {
		c.tellNotCovered(note)
	}

	coverage := &c.handler.coverage
	coverage.foundNone = found.Leases == 0
	coverage.criteria = new(of)
	coverage.outlasting = p.lessor.Outlasting(c.ns.ID, of)

	// Callers take a preview that finds nothing as proof that a revocation is complete. So it must also count the ended leases that the
	// search does not find, and whose credentials may still work.
	if found.Leases == 0 {
		left, err := c.leftovers(p.lessor)
		if err != nil {
			return route.Response{}, err
		}
		found.Undestroyed += len(left.Certain)
	}

	out := client.RevocationPreview{Leases: found.Leases, LookedAt: found.LookedAt, Mounts: p.describeMountGroups(c, found.Mounts),
		Roles: p.describeMountGroups(c, found.Roles), Owners: describe.Groups(found.Owners), Logins: describe.Groups(found.Logins),
		Oldest: describe.Time(found.Oldest), Newest: describe.Time(found.Newest), Examples: found.Examples,
		Tokens: describe.Groups(found.Tokens), OrphanLeases: found.OrphanLeases, Orphans: p.describeMountGroups(c, found.Orphans),
		NearestNames: c.previewableNames(found.NearestNames),
		Undestroyed:  found.Undestroyed, Seconds: int64(found.Duration.Round(time.Second) / time.Second)}
	for _, m := range found.Waiting {
		out.Waiting = append(out.Waiting, describe.MountHealth(m, p.namespaceOfMount(c, m.Namespace), c.basis.now))
	}
	return route.Response{Data: out, MountType: route.SystemType}, nil
}

// describeMountGroups describes the mounts, the roles or the orphans of a preview. They may be in namespaces below, and have the same
// names there.
func (p *pipeline) describeMountGroups(c *call, groups []lessor.Group) []client.GroupStats {
	described := describe.Groups(groups)
	for i, g := range groups {
		described[i].Namespace = p.namespaceOfMount(c, g.Namespace)
	}
	return described
}

// previewableNames filters the display names that a preview suggests. It leaves out those for which the caller's rule would refuse the same
// request (T29).
func (c *call) previewableNames(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		params := maps.Clone(c.params)
		params["display_name"] = name
		return !c.grant.acl.Check(policy.Request{
			Path: c.policyPrefix() + c.path, Capability: c.op.Capability(), Sudo: true, Params: params, Reading: (*reading)(c),
			WrapTTL: c.wrapTTL,
		}).Allowed
	})
}
