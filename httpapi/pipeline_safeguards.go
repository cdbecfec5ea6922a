package httpapi

import (
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
)

// perform calls the handler of a request. If the request revokes something and the parameter preview is set, in the query or in the
// body, it only tells what would be revoked.
func (p *pipeline) perform(c *call) (response, error) {
	if err := c.refuseIdleSafeguards(); err != nil {
		return response{}, err
	}
	if err := c.refuseExtras(); err != nil {
		return response{}, err
	}

	if c.route.Preview != nil && c.params["preview"] != nil {
		in := c.reader()
		wanted := in.Bool("preview", false)
		if err := in.Err(); err != nil {
			return response{}, err
		}
		if wanted {
			preview, err := p.previewInstead(c)
			return response{Response: preview}, err
		}
	}

	if err := c.refuseAuthMethod(); err != nil {
		return response{}, err
	}

	// A wait for a lock has to end when this node stops or loses its leadership.
	if c.slots.waitsForLock {
		restore := p.forward.whileServing(c)
		defer restore()
	}

	if c.route.own != nil {
		return c.route.own(c)
	}
	resp, err := c.route.Serve(c.forHandler())
	c.takeNotes(&resp, err)
	return response{Response: resp}, err
}

// refuseIdleSafeguards refuses a change with a parameter that is meant to limit or prevent it, such as preview or at_most, if the route
// would ignore that parameter. Many routes revoke indirectly, such as a remount, a thaw or a restore, so this applies to all routes that
// the leader serves. Below a mount, where the parameters are the engine's, it applies only to a DELETE. Unlike refuseExtras,
// it also refuses 0 and blank values: at_most=0 is a limit, and a blank criterion comes from a variable that was not set.
func (c *call) refuseIdleSafeguards() error {
	if c.route.Where != route.OnLeader || (c.mount != nil && c.op != route.OpDelete) {
		return nil
	}

	// The body of a free-form route is the client's own data, in which these names mean nothing. The query is still checked.
	params := c.params
	if c.route.Input.IsFreeForm() {
		params = nil
	}

	if _, sent := params["at_most"]; (sent || c.query.Has("at_most")) && c.route.Input.Find("at_most") == nil {
		return lease.Invalidf("nothing was revoked: only sys/leases/revoke-search takes at_most, with a prefix, a mount or an accessor")
	}
	if err := c.refuseIdleCriteria(); err != nil {
		return err
	}

	if err := c.checkPreview(params["preview"]); err != nil {
		return err
	}
	for _, value := range c.query["preview"] {
		if err := c.checkPreview(value); err != nil {
			return err
		}
	}
	return nil
}

// refuseIdleCriteria refuses the revocation of a prefix if it comes with a parameter of searches. Its caller means less than the whole
// prefix, and the route would ignore that. The exception is a parameter prefix that covers the one in the path, because some of Vault's
// clients repeat the prefix in the body.
func (c *call) refuseIdleCriteria() error {
	if c.route.Refuses == nil {
		return nil
	}

	for _, params := range [...]map[string]any{c.params, formParams(c.query)} {
		for _, f := range c.route.Refuses.Fields() {
			isPrefix := strings.HasSuffix(f.Name, "prefix")
			if value, sent := params[f.Name]; sent && (!isPrefix || !c.coversCaptured(value)) {
				return lease.Invalidf("nothing was revoked: the parameter %s does not narrow the prefix in the path: "+
					"leave it out, or use sys/leases/revoke-search", f.Name)
			}
		}
	}
	return nil
}

// coversCaptured reports whether the value of a parameter is null, or a prefix that includes all of the one in the path.
func (c *call) coversCaptured(value any) bool {
	prefix, ok := value.(string)
	return value == nil || (ok && lease.Within(strings.Trim(c.captured, "/"), c.stored(engines.Names.Prefix, prefix)))
}

// checkPreview returns an error for a value of the parameter preview that the route would not follow: an empty one, and on a route without
// a preview anything but false or null.
func (c *call) checkPreview(value any) error {
	if text, ok := value.(string); ok && strings.TrimSpace(text) == "" {
		return lease.Invalidf("nothing was revoked: preview has no value: use preview=true")
	}
	if value == nil || c.route.Preview != nil {
		return nil
	}
	if wanted, err := field.ParseBool(value); wanted || err != nil {
		return lease.Invalidf("nothing was done: this path has no preview: " +
			"sys/leases/preview shows what revoking a prefix, a mount or a search would end")
	}
	return nil
}
