package httpapi

import (
	"cmp"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
)

// maxOffers is the maximum number of credentials in one response.
const maxOffers = 1000

// ownHandlers tell callers what they hold, and what they may take. They need no rule, and show nothing of others.
type ownHandlers struct {
	state   *fsm.State
	lessor  *lessor.Lessor
	engines *engines.Router
}

func (h *ownHandlers) routes() []route {
	return []route{
		{path: "sys/leases/own", operation: read, access: unlessDenied, large: true,
			input: field.NewTable(pageAfter, pageLimit), output: client.FoundLeases{}, serve: h.listLeases,
			help: "Lists the active leases of the calling token and its descendants: after, limit."},
		{path: "sys/internal/ui/credentials", operation: read, access: anyToken, large: true,
			input:  field.NewTable(textField("path", "Only the credential at this path.")),
			output: client.Offers{}, serve: h.listOffers, help: "Lists the credentials that the calling token may lease. Issues nothing."},
	}
}

// listLeases serves sys/leases/own.
func (h *ownHandlers) listLeases(c *call) (response, error) {
	in := c.reader()
	after, limit := in.String("after"), min(cmp.Or(in.Limit(), defaultFound), maxFound)
	if err := in.Err(); err != nil {
		return response{}, err
	}

	found, err := h.lessor.Own(c.ctx, c.ns.id, c.caller.token, after, limit, c.basis.now)
	if err != nil {
		return response{}, err
	}
	page := client.FoundLeases{Leases: make([]client.FoundLease, len(found.Leases)), Next: found.Next}
	for i := range found.Leases {
		page.Leases[i] = *describeFound(&found.Leases[i], c.basis.now)
	}
	return response{data: page, warnings: in.Warnings(), mountType: systemType}, nil
}

// listOffers serves sys/internal/ui/credentials. It names only roles that the caller could find by reading their paths (T29).
func (h *ownHandlers) listOffers(c *call) (response, error) {
	in := c.reader()
	only := in.String("path")
	if err := in.Err(); err != nil {
		return response{}, err
	}

	var mounts []*lease.Mount
	var tokenEnd lease.Time
	var below string // the namespace at which the path begins, if it names one
	h.state.Read(func(v *fsm.View) {
		ns, rest := v.NamespaceAt(v.Namespace(c.ns.id), only)
		below = strings.TrimSuffix(only, rest)
		mounts = v.Mounts(ns.ID)
		tokenEnd = v.LatestEndOf(c.caller.token)
	})

	wanted := func(path string) bool {
		if only != "" && below+path != only {
			return false
		}

		// Whoever names the path may also know the parameters that its rule requires.
		d := c.grant.acl.Check(policy.Request{Path: c.policyPrefix() + below + path, Capability: policy.Read})
		return d.Allowed || (only != "" && d.Refusal == policy.BadParameter)
	}

	list := client.Offers{Credentials: []client.Offer{}}
	var unread []string
	var firstErr error
	for _, m := range mounts {
		if list.More || !c.reaches(below+m.Path) {
			continue
		}
		for offer, err := range h.engines.Offers(m, wanted) {
			if len(list.Credentials)+len(unread) == maxOffers {
				list.More = true
				break
			}
			if err != nil {
				firstErr = cmp.Or(firstErr, err)
				unread = append(unread, below+cmp.Or(offer.Path, m.Path)+" could not be read")
				continue
			}
			if tokenEnd != 0 {
				offer.MaxTTL = min(offer.MaxTTL, tokenEnd.Sub(c.basis.now))
			}
			list.Credentials = append(list.Credentials, client.Offer{
				Path: below + offer.Path, Type: m.Type, Description: m.Description, MaxTTL: int64(offer.MaxTTL / time.Second),
				ClientURL: offer.ClientURL, Revocable: c.mayRevokeOwn(below, offer.Path),
			})
		}
	}

	found := response{data: list, warnings: append(in.Warnings(), unread...), mountType: systemType}
	return found.orPartial(firstErr)
}

// mayRevokeOwn reports whether the caller could revoke a lease that it takes at a path. Like the client, it tries the ID in the
// path, and then in the body unless a rule denies the first.
func (c *call) mayRevokeOwn(namespace, path string) bool {
	id := path + "/id"
	for _, route := range []string{"sys/leases/revoke/" + id, "sys/leases/revoke"} {
		request := policy.Request{
			Path: c.policyPrefix() + namespace + route, Capability: policy.Update, Params: map[string]any{"lease_id": id, "sync": true},
		}
		if d := c.grant.acl.Check(request); d.Allowed || d.Refusal == policy.DeniedByRule {
			return d.Allowed
		}
	}
	return false
}
