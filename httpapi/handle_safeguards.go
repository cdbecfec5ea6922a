package httpapi

import (
	"net/http"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
)

// perform calls the handler of a request. If the request revokes something and the parameter preview is set, in the query or in the
// body, it only tells what would be revoked.
func (p *pipeline) perform(c *call) (response, error) {
	if err := c.refuseIdleSafeguards(); err != nil {
		return response{}, err
	}

	// The reader is made only if preview was sent. Once it exists, unknown parameters cause a warning, even if the handler reads none.
	if c.route.preview != nil && c.params["preview"] != nil {
		in := c.reader()
		wanted := in.Bool("preview", false)
		if err := in.Err(); err != nil {
			return response{}, err
		}
		if wanted {
			return p.previewInstead(c)
		}
	}

	// A wait for a lock has to end when this node stops or loses its leadership.
	if c.slots.waitsForLock {
		restore := p.forward.whileServing(c)
		defer restore()
	}
	return c.route.serve(c)
}

// previewInstead responds with what a request would revoke, and does not call its handler.
func (p *pipeline) previewInstead(c *call) (response, error) {
	// A preview has no log entry to prove that this node still leads, so the state is confirmed before it is read.
	c.handler.nothingProposed = true
	if err := p.consistency.confirm(c); err != nil {
		return response{}, err
	}

	of, err := c.route.preview(c)
	if err != nil {
		return response{}, err
	}
	return p.leases.preview(c, of)
}

// warnOfPause adds a warning to the response to a revocation if a paused job keeps some of its credentials from being destroyed.
func (h *leaseHandlers) warnOfPause(c *call, resp *response) {
	if resp.job == 0 && resp.status != http.StatusAccepted {
		return
	}

	text := h.lessor.PauseWarning(c.ns.id, resp.job, c.leaseID)
	if text == "" {
		return
	}

	resp.warnings = append(resp.warnings, text)
	if !resp.hasBody() {
		c.advise(text)
	}
}

// warnOfTarget adds a warning to the response to a finished revocation if the target could not confirm all of it. That turns the 204 into a
// 200 with a body. For a minor warning the status stays and only the header has it, because some of Vault's clients rely on the 204.
func (h *leaseHandlers) warnOfTarget(c *call, resp *response) {
	if resp.job == 0 && c.leaseID == "" {
		return
	}

	id, w := h.lessor.RevocationWarning(c.ns.id, resp.job, c.leaseID)
	if id == "" {
		return
	}

	text := "lease " + id + " is revoked, but " + w.Text
	c.advise(text)
	resp.warnings = append(resp.warnings, text)
	if !w.Minor {
		resp.status = 0
		resp.enveloped = true
		resp.mountType = c.auditMount().Type
	}
}

// refuseIdleSafeguards refuses a change with a parameter that is meant to limit or prevent it, such as preview or at_most, if the route
// would ignore that parameter. Many routes revoke indirectly, such as a remount, a thaw or a restore, so this applies to all routes that
// the leader serves. Below a mount, where the parameters are the engine's, it applies only to a DELETE.
func (c *call) refuseIdleSafeguards() error {
	if c.route.where != onLeader || (c.mount != nil && c.op != opDelete) {
		return nil
	}

	// The body of a free-form route is the client's own data, in which these names mean nothing. The query is still checked.
	params := c.params
	if c.route.input.IsFreeForm() {
		params = nil
	}

	if _, sent := params["at_most"]; (sent || c.query.Has("at_most")) && c.route.input.Find("at_most") == nil {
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
	if c.route.preview == nil || !strings.HasSuffix(c.route.path, "{prefix}") {
		return nil
	}

	for _, params := range [...]map[string]any{c.params, formParams(c.query)} {
		for _, f := range searchFields.Fields() {
			if value, sent := params[f.Name]; sent && (f.Name != "prefix" || !c.coversCaptured(value)) {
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
	if value == nil || c.route.preview != nil {
		return nil
	}
	if wanted, err := field.ParseBool(value); wanted || err != nil {
		return lease.Invalidf("nothing was done: this path has no preview: " +
			"sys/leases/preview shows what revoking a prefix, a mount or a search would end")
	}
	return nil
}

// refuseEmpty records an error in the call's reader if one of the fields that narrow a request was sent without a value, as by a shell
// variable that is not set. Ignoring it would widen the request. outcome begins the message.
func (c *call) refuseEmpty(outcome string, fields ...field.Field) {
	for _, f := range fields {
		value, sent := c.params[f.Name]
		if text, ok := value.(string); sent && (value == nil || (ok && strings.Trim(text, "/ \t\r\n") == "")) {
			c.reader().Failf("%s: %s has no value: give one, or leave the parameter out", outcome, f.Name)
		}
	}
}
