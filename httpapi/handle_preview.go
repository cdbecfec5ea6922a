package httpapi

import (
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor"
)

// previewRevocation serves sys/leases/preview. It is a path of its own, so that an older node refuses it: such a node would ignore a
// parameter preview, and revoke.
func (h *leaseHandlers) previewRevocation(c *call) (response, error) {
	in := c.reader()
	of := criteriaOf(in)
	c.refuseEmpty("nothing was previewed", criteriaFields...)
	if err := in.Err(); err != nil {
		return response{}, err
	}
	return h.preview(c, of)
}

// The functions from here to mountToDisable are for route.preview. Each returns the criteria for what a request would revoke.

// capturedPrefix selects the leases below the prefix in the path.
func capturedPrefix(c *call) (lessor.Criteria, error) {
	return lessor.Criteria{Prefix: c.captured}, nil
}

// oneLeaseID selects the one lease that the request names.
func oneLeaseID(c *call) (lessor.Criteria, error) {
	return lessor.Criteria{Prefix: c.leaseID, OneLease: true}, c.oneLease()
}

// givenAccessor selects the token whose accessor is in the parameters.
func givenAccessor(c *call) (lessor.Criteria, error) {
	return lessor.Criteria{Accessor: c.reader().String("accessor")}, nil
}

// noPreview returns a function that refuses a preview. of says what the route does, for the error message.
func noPreview(of string) func(*call) (lessor.Criteria, error) {
	return func(*call) (lessor.Criteria, error) {
		return lessor.Criteria{}, lease.Errorf(lease.Invalid, "preview: there is none for %s", of)
	}
}

// ownAccessor selects the calling token.
func (h *tokenHandlers) ownAccessor(c *call) (lessor.Criteria, error) {
	return lessor.Criteria{Accessor: c.caller.token.Accessor}, nil
}

// accessorOfBearer selects the token whose secret is in the parameters.
func (h *tokenHandlers) accessorOfBearer(c *call) (lessor.Criteria, error) {
	d, ok, err := h.byBearer(c, c.reader().String("token"))
	if err == nil && !ok {
		err = lease.ErrTokenNotFound
	}
	if err != nil {
		return lessor.Criteria{}, err
	}
	return lessor.Criteria{Accessor: d.token.Accessor}, nil
}

// mountToDisable selects the leases of the mount in the path.
func (h *mountHandlers) mountToDisable(c *call) (lessor.Criteria, error) {
	return lessor.Criteria{Mount: c.mountPath()}, c.refuseAuthMethod()
}

// preview returns a summary of what would end if the leases that match the criteria were revoked.
func (h *leaseHandlers) preview(c *call, of lessor.Criteria) (response, error) {
	p, err := h.lessor.Preview(c.ctx, c.ns.id, of, c.basis.now)
	if err != nil {
		return response{}, err
	}
	c.tellNoneFound(p.Leases == 0)
	c.tellCriteria(of)
	c.tellOutlasting(h.lessor.Outlasting(c.ns.id, of))

	// Callers take a preview that finds nothing as proof that a revocation is complete. So it must also count the ended leases that the
	// search does not find, and whose credentials may still work.
	if p.Leases == 0 {
		left, err := c.leftovers(h.lessor)
		if err != nil {
			return response{}, err
		}
		p.Undestroyed += len(left.Certain)
	}

	out := client.RevocationPreview{Leases: p.Leases, LookedAt: p.LookedAt, Mounts: h.describeMountGroups(c, p.Mounts),
		Roles: h.describeMountGroups(c, p.Roles), Owners: describeGroups(p.Owners), Logins: describeGroups(p.Logins),
		Oldest: timeOrNil(p.Oldest), Newest: timeOrNil(p.Newest), Examples: p.Examples, NearestNames: c.previewableNames(p.NearestNames),
		Undestroyed: p.Undestroyed, Seconds: int64(p.Duration.Round(time.Second) / time.Second)}
	for _, m := range p.Waiting {
		out.Waiting = append(out.Waiting, h.describeHealth(c, m))
	}
	return response{data: out, warnings: c.reader().Warnings(), mountType: systemType}, nil
}

// describeMountGroups describes the mounts or the roles of a preview. The leases of a token may be in namespaces below, whose mounts
// may have the same paths.
func (h *leaseHandlers) describeMountGroups(c *call, groups []lessor.Group) []client.GroupStats {
	described := describeGroups(groups)
	for i, g := range groups {
		described[i].Namespace = h.namespaceOfMount(c, g.Namespace)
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
			Path: c.policyPrefix() + c.path, Capability: c.op.capability(), Sudo: true, Params: params, Reading: (*reading)(c), WrapTTL: c.wrapTTL,
		}).Allowed
	})
}
