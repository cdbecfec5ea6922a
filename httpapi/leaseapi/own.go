package leaseapi

import (
	"cmp"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
)

// maxOffers is the maximum number of credentials in one response.
const maxOffers = 1000

// ownPipeline knows the token of a caller, and the namespaces that are open to it.
type ownPipeline interface {
	// StoredToken returns the whole record of the caller's token. Like any record of the state, it must not be changed.
	StoredToken(route.Call) *lease.Token
	// PathToTokenNamespace leads from the namespace that the request names to that of the token, if the call is served there instead.
	PathToTokenNamespace(route.Call) string
	// VisibleNamespaces returns the sorted paths of the namespaces directly below, or at all levels, that the caller may list or use.
	VisibleNamespaces(c route.Call, allLevels bool) ([]string, error)
}

// ownHandlers tell callers which leases they and their descendants hold, which credentials they may lease, and which namespaces they may
// see. Their routes need no policy rule.
type ownHandlers struct {
	pipeline ownPipeline
	state    *fsm.State
	lessor   *lessor.Lessor
	engines  *engines.Router
}

// listLeases serves sys/leases/own.
func (h *ownHandlers) listLeases(c route.Call) (route.Response, error) {
	in := c.Reader()
	after, limit := in.String("after"), min(cmp.Or(in.Limit(), defaultFound), maxFound)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	found, err := h.lessor.Own(c.Context(), c.Namespace().ID, h.pipeline.StoredToken(c), after, limit, c.Now())
	if err != nil {
		return route.Response{}, err
	}

	page := client.FoundLeases{Leases: make([]client.FoundLease, len(found.Leases)), Next: found.Next}
	for i := range found.Leases {
		page.Leases[i] = *describeFound(&found.Leases[i], c.Now())
		page.Leases[i].Username = found.Leases[i].Lease.ExternalName()
	}
	return route.Response{Data: page, MountType: route.SystemType}, nil
}

// listVisibleNamespaces serves sys/internal/ui/namespaces. It names only those that the caller could find in other ways (T29).
func (h *ownHandlers) listVisibleNamespaces(c route.Call) (route.Response, error) {
	in := c.Reader()
	allLevels := in.Bool("include_child_namespaces", false)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	visible, err := h.pipeline.VisibleNamespaces(c, allLevels)
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{Data: client.KeyList{Keys: visible}, MountType: route.SystemType}, nil
}

// listOffers serves sys/internal/ui/credentials. An offer is a role for which the caller may get a lease. The response names only roles
// that the caller could find by reading their paths (T29).
func (h *ownHandlers) listOffers(c route.Call) (route.Response, error) {
	covered, err := c.Scope(nil)
	if err != nil {
		return route.Response{}, err
	}

	in := c.Reader()
	only := in.String("path")
	if only != "" && covered.ChildNamespaces {
		in.Failf("path: it can lead into a namespace below by itself: leave out include_child_namespaces")
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	list := &offerList{Offers: client.Offers{Credentials: []client.Offer{}, Scope: covered.Scope}}
	if err := covered.InEach(func(ns *fsm.Namespace) { h.addOffers(c, list, only, covered.Label(ns.ID)) }); err != nil {
		return route.Response{}, err
	}

	found := route.Response{Data: list.Offers, Warnings: list.unread, MountType: route.SystemType}
	return found.OrPartial(list.firstErr)
}

// offerList is a list of offers that is being made. A role or a mount that cannot be read does not hide the others. It gets a warning, and
// the first such error fails the call, with the list as a partial result.
type offerList struct {
	client.Offers
	unread   []string
	firstErr error
}

// addOffers adds the offers of the call's namespace to a list, or only the one at a path. label is the name that they get for their
// namespace, if any.
func (h *ownHandlers) addOffers(c route.Call, list *offerList, only, label string) {
	// A token may ask from a namespace above its own, as it may read the credentials. Their paths then begin with its namespace, unless the
	// label names that.
	above := h.pipeline.PathToTokenNamespace(c)
	if label != "" {
		above = ""
	}
	if only != "" {
		rest, isWithin := strings.CutPrefix(only, above)
		if !isWithin || rest == "" {
			return
		}
		only = rest
	}

	// A warning has no field for the namespace, so its path begins with that.
	inList := ""
	if label != "" {
		inList = c.Namespace().Path
	}

	scope := h.offerScope(c, only)
	below := scope.below

	wanted := func(path string) bool {
		if only != "" && below+path != only {
			return false
		}

		// A caller who names the path may also know the parameters that its rule requires, so a refusal for a parameter does not hide the
		// role.
		d := c.ACL().Check(policy.Request{Path: c.PolicyPrefix() + below + path, Capability: policy.Read})
		return d.Allowed || (only != "" && d.Refusal == policy.BadParameter)
	}

	for _, m := range scope.mounts {
		if list.More || !c.Reaches(below+m.Path) {
			continue
		}
		for offer, err := range h.engines.Offers(m, wanted) {
			if len(list.Credentials)+len(list.unread) == maxOffers {
				list.More = true
				break
			}
			if err != nil {
				list.firstErr = cmp.Or(list.firstErr, err)
				list.unread = append(list.unread, inList+below+cmp.Or(offer.Path, m.Path)+" could not be read")
				continue
			}

			shown := describeOffer(offer, c.Now(), scope.tokenExpiry, scope.tokenEnd)
			shown.Path = above + below + offer.Path
			shown.Namespace = label
			shown.Type = m.Type
			shown.Description = m.Description
			shown.Revocable = mayRevokeOwn(c, below, offer.Path)
			if only != "" {
				list.MissingRules = missingRules(c, below, offer.Path)
			}
			list.Credentials = append(list.Credentials, shown)
		}
	}
}

// offerScope is what a list of offers needs from the state.
type offerScope struct {
	below  string         // the namespace in which the requested path lies, relative to the call's; empty if it is the call's own
	mounts []*lease.Mount // the mounts of that namespace

	// The caller's token expires at tokenExpiry, and can be renewed until tokenEnd. Zero means never.
	tokenExpiry, tokenEnd lease.Time
}

// offerScope reads the mounts of the namespace in which path lies, and the end of the caller's token.
func (h *ownHandlers) offerScope(c route.Call, path string) (scope offerScope) {
	// The token can be renewed in its own namespace or in the call's.
	keepsToken := mayKeepToken(c, "") || mayKeepToken(c, c.PolicyPrefix())
	token := h.pipeline.StoredToken(c)

	h.state.Read(func(v *fsm.View) {
		ns, rest := v.NamespaceAt(v.Namespace(c.Namespace().ID), path)
		scope.below = strings.TrimSuffix(path, rest)
		scope.mounts = v.Mounts(ns.ID)

		scope.tokenExpiry = v.ExpiryOf(token)
		scope.tokenEnd = v.LatestEndOf(token)

		// A token that may not renew itself ends at its expiry, as far as its holder is concerned.
		if own := v.Lease(token.LeaseID); own != nil && !keepsToken {
			scope.tokenEnd = lease.Bound{End: scope.tokenEnd}.WithinToken(own.ExpireTime).End
		}
	})
	return scope
}

// describeOffer returns the TTL and the maximum TTL that a lease would have if a token took it now. The token expires at tokenExpiry, and
// can be renewed until tokenEnd. Zero means never.
func describeOffer(offer engines.Offer, now, tokenExpiry, tokenEnd lease.Time) client.Offer {
	first := lease.Bound{End: now.Add(offer.TTL)}.WithinToken(tokenExpiry)
	last := lease.Bound{End: now.Add(offer.MaxTTL), Limit: offer.Limit}.WithinToken(tokenEnd)

	return client.Offer{
		TTL:       describe.Seconds(first.End.Sub(now)),
		MaxTTL:    int64(last.End.Sub(now) / time.Second),
		LimitedBy: string(last.Limit),
		ClientURL: offer.ClientURL,
	}
}

// mayRevokeOwn reports whether the caller could revoke a lease that it takes at a path. namespace is that of the path, relative to the
// call's. Like the client, it tries the ID in the path, and then in the body unless a rule denies the first.
func mayRevokeOwn(c route.Call, namespace, path string) bool {
	// The lease does not exist yet, so a made-up ID below the path stands for it.
	id := path + "/id"
	for _, route := range []string{"sys/leases/revoke/" + id, "sys/leases/revoke"} {
		d := checkUpdate(c, namespace+route, map[string]any{"lease_id": id, "sync": true})
		if d.Allowed || d.Refusal == policy.DeniedByRule {
			return d.Allowed
		}
	}
	return false
}

// missingRules returns the paths for which the caller's policies would need a rule to look up, renew and revoke a lease that it takes at a
// path.
func missingRules(c route.Call, namespace, path string) (missing []string) {
	for _, route := range []string{"sys/leases/lookup", "sys/leases/renew"} {
		if !checkUpdate(c, namespace+route, map[string]any{"lease_id": path + "/id"}).Allowed {
			missing = append(missing, c.PolicyPrefix()+namespace+route)
		}
	}
	if !mayRevokeOwn(c, namespace, path) {
		missing = append(missing, c.PolicyPrefix()+namespace+"sys/leases/revoke")
	}
	return missing
}

// mayKeepToken reports whether the caller's policies let it look up and renew its own token. prefix is the namespace in which it would ask,
// relative to that of the token.
func mayKeepToken(c route.Call, prefix string) bool {
	return c.ACL().Check(policy.Request{Path: prefix + "auth/token/lookup-self", Capability: policy.Read}).Allowed &&
		c.ACL().Check(policy.Request{Path: prefix + "auth/token/renew-self", Capability: policy.Update}).Allowed
}

// checkUpdate returns what the caller's policies say about a write to a path below the call's namespace.
func checkUpdate(c route.Call, path string, params map[string]any) policy.Decision {
	return c.ACL().Check(policy.Request{Path: c.PolicyPrefix() + path, Capability: policy.Update, Params: params})
}
