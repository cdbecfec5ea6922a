package httpapi

import (
	"context"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// mayUse reports whether the caller's policies grant a capability on a path of the call's namespace.
func (c *call) mayUse(path string, capability policy.Capability) bool {
	return c.grant.acl.Check(policy.Request{Path: c.policyPrefix() + path, Capability: capability}).Allowed
}

// hasSudo reports whether the caller's policies grant sudo for a write to the call's path, although its route may not require that. With
// it, a new token may have what its creator lacks: other policies, a period, or no parent.
func (c *call) hasSudo() bool {
	return c.grant.acl.Check(policy.Request{Path: c.policyPrefix() + c.path, Capability: policy.Update, Sudo: true}).Allowed
}

// reaches reports whether the token's policies allow anything at or below a path of the call's namespace.
func (c *call) reaches(p string) bool { return c.grant.reaches(c.policyPrefix() + p) }

// maySeeNamespace reports whether the caller may learn the name of a namespace, given by its full path. It may for its token's own
// namespace, and for one below that which it may list or do something in (T29).
func (c *call) maySeeNamespace(path string) bool {
	relative, within := strings.CutPrefix(path, c.caller.tokenNS.Path)
	switch {
	case !within:
		return false
	case relative == "":
		return true
	}
	return c.mayListNamespace(relative) || c.grant.reaches(relative)
}

// mayListNamespace reports whether the caller may list a namespace, given by its path below that of the token.
func (c *call) mayListNamespace(relative string) bool {
	// A namespace is listed at sys/namespaces of its parent, whose path is the same without the last segment.
	parent := relative[:strings.LastIndexByte(strings.TrimSuffix(relative, "/"), '/')+1]
	return c.grant.acl.Check(policy.Request{Path: parent + "sys/namespaces", Capability: policy.List}).Allowed
}

// visibleNamespaces returns the sorted paths of those namespaces directly below that of a call, or at all levels below it, that the caller
// could find in other ways (T29).
func (p *pipeline) visibleNamespaces(c *call, allLevels bool) ([]string, error) {
	var below []*fsm.Namespace
	p.state.Read(func(v *fsm.View) { below = v.NamespacesBelow(c.ns.ID) })

	visible := []string{}
	err := c.eachNamespace(below, func(ns *fsm.Namespace) {
		isChild := strings.Count(strings.TrimPrefix(ns.Path, c.ns.Path), "/") == 1
		if (isChild || allLevels) && p.mayListOrUse(c, ns) {
			visible = append(visible, ns.Path)
		}
	})

	slices.Sort(visible)
	return visible, err
}

// mayListOrUse reports whether the caller may list a namespace below its own, or do anything at one of its mounts or its sys/. That is
// stricter than maySeeNamespace: a rule such as "+/creds/app" is meant for mounts, and must not reveal the names of all teams.
func (p *pipeline) mayListOrUse(c *call, ns *fsm.Namespace) bool {
	relative := strings.TrimPrefix(ns.Path, c.caller.tokenNS.Path)
	if c.mayListNamespace(relative) {
		return true
	}

	var mounts []*lease.Mount
	p.state.Read(func(v *fsm.View) { mounts = v.Mounts(ns.ID) })

	reachesMount := func(m *lease.Mount) bool { return c.grant.reaches(relative + m.Path) }
	return c.grant.reaches(relative) && (c.grant.reaches(relative+"sys/") || slices.ContainsFunc(mounts, reachesMount))
}

// namespaceOfMount returns the path of the namespace with an ID, relative to the call's namespace, as responses show it. It returns "" for
// the call's own namespace, and for one that does not exist or that the caller may not see.
func (p *pipeline) namespaceOfMount(c *call, id string) string {
	if id == "" || id == c.ns.ID {
		return ""
	}

	var ns *fsm.Namespace
	p.state.Read(func(v *fsm.View) { ns = v.Namespace(id) })
	if ns == nil || !c.maySeeNamespace(ns.Path) {
		return ""
	}
	return strings.TrimPrefix(ns.Path, c.ns.Path)
}

// aclOf returns the compiled policies of a token for a question that comes without a request's context. They grant nothing if they cannot
// be compiled in the time of a request. The caller must call cancel when it is done with them.
func (a *authorizer) aclOf(t *lease.Token) (acl *policy.ACL, cancel context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	acl, _ = a.acls.get(ctx, t)
	return acl, cancel
}

// mayChangeQuota reports whether a token's policies allow it to write the lease quota with this name.
func (a *authorizer) mayChangeQuota(t *lease.Token, quota string) bool {
	// The paths of quotas exist in the root namespace only.
	if t.Namespace != "" {
		return false
	}

	acl, cancel := a.aclOf(t)
	defer cancel()
	return acl.Root() || acl.Check(policy.Request{Path: route.LeaseQuotaPath + "/" + quota, Capability: policy.Update}).Allowed
}
