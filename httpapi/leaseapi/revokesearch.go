package leaseapi

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

// revokeFound serves sys/leases/revoke-search.
func (h *leaseHandlers) revokeFound(c route.Call) (route.Response, error) {
	in := c.Reader()
	k, how := criteriaToRevoke(in), lessor.FoundOptions{Sync: in.Bool("sync", false), AtMost: in.Int("at_most", 0), Earlier: c.Earlier()}

	// An empty value must not widen the revocation. But if there are no criteria at all, the lessor's error is more useful, since it says
	// which ones exist.
	if k != (lessor.Criteria{}) {
		param.RefuseEmpty(c, "nothing was revoked", append(revokeSearchFields.Pick("at_most"), criteriaFields...)...)
	}
	if how.AtMost < 0 {
		in.Failf("at_most: %d is not a number of leases", how.AtMost)
	}

	// A search has more parameters than a revocation, such as status and limit. Ignoring one would revoke more than the same search shows.
	for _, f := range searchFields.Fields() {
		narrows := f.Name != param.ChildNamespaces.Name &&
			!slices.ContainsFunc(criteriaFields, func(k field.Field) bool { return k.Name == f.Name })
		if _, sent := c.Params()[f.Name]; sent && narrows {
			in.Failf("%s: a revocation cannot be limited by this parameter: it ends all leases that meet the other criteria", f.Name)
		}
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	how.CoversOrphansIn = func(ns *fsm.Namespace) error { return h.pipeline.CheckOrphansIn(c, ns) }

	notes := &route.Notes{Criteria: &k, Outlasting: h.lessor.Outlasting(c.Namespace().ID, k)}
	left := h.lessor.LeftToHolder(c.Namespace().ID, k)
	job, err := h.lessor.RevokeFound(c.Context(), c.Namespace().ID, k, displayOf(k), how)

	if err == nil && h.lessor.FoundNothing(c.Context(), c.Namespace().ID, k, job) {
		notes.CountRevoked(0, nil)
	}

	if job != 0 {
		notes.NotCovered = append(left, h.orphansLeft(c, k)...)
	}
	return route.Revoked(job, how.Sync, notes), err
}

// orphansLeft returns a note if a revocation may have left orphan tokens to their holder.
func (h *leaseHandlers) orphansLeft(c route.Call, k lessor.Criteria) []string {
	// Even a revocation that includes orphans misses one that is created at the same moment, in a namespace that had none.
	if !h.lessor.MayHaveOrphans(c.Context(), c.Namespace().ID, k) {
		return nil
	}
	return []string{"orphan tokens of this holder stay valid, with their leases: a preview lists them, and -include-orphans ends them"}
}

// displayOf describes criteria as the parameters that were given, such as "mount=database role=reader".
func displayOf(k lessor.Criteria) string {
	var given []string
	for i, value := range [...]string{k.Prefix, k.Mount, k.Role, k.Accessor, k.DisplayName, k.Auth, k.Address, k.Label} {
		if value != "" {
			given = append(given, criteriaFields[i].Name+"="+lease.Printable(value))
		}
	}
	if k.Orphans {
		given = append(given, orphansField.Name+"=true")
	}
	return strings.Join(given, " ")
}
