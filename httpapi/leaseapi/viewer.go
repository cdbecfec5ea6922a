package leaseapi

import (
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/policy"
)

// maxVisible is how many paths a viewer remembers its decision for. Beyond that, it forgets all of them.
const maxVisible = 10_000

// viewer decides which records of events and of the history the caller sees: those of leases that it may list, and those of its own token's
// leases. It is not safe for concurrent use.
type viewer struct {
	call    route.Call
	h       *eventHandlers
	ns      string          // the ID of the namespace whose records it shows
	prefix  string          // the path of that namespace, as the caller's policies name it
	acl     *policy.ACL     // the caller's policies, as of the last refresh
	visible map[string]bool // by path, whether acl allows listing the leases there
}

// viewer returns a viewer for a call that has been authorized.
func (h *eventHandlers) viewer(c route.Call) *viewer {
	return &viewer{call: c, h: h, ns: c.Namespace().ID, prefix: c.PolicyPrefix(), acl: c.ACL(), visible: make(map[string]bool)}
}

// refresh takes the caller's policies anew, after the pipeline has authorized the call again.
func (v *viewer) refresh() {
	// The remembered decisions hold only for the policies that they were made with.
	if acl := v.call.ACL(); acl != v.acl {
		v.acl = acl
		clear(v.visible)
	}
}

// sees reports whether the caller may see a record.
func (v *viewer) sees(r *journal.Record) bool {
	switch {
	case r.Namespace != v.ns:
		return false
	case v.acl.Root(), r.From.Accessor != "" && r.From.Accessor == v.call.Token().Accessor:
		return true
	}

	// The ID of a quota's record is the quota's name, so its mount decides. For other records it is the ID up to its last slash.
	if r.Kind == journal.Quota {
		return v.lists(r.Mount)
	}
	return v.lists(r.ID[:strings.LastIndexByte(r.ID, '/')+1])
}

// lists reports whether the caller may list the leases at a path.
func (v *viewer) lists(path string) bool {
	path = strings.Trim(path, "/")
	may, known := v.visible[path]
	if !known {
		// A rule that is limited to the caller's own leases does not show those of others.
		at := strings.TrimSuffix(v.prefix+"sys/leases/lookup/"+path, "/")
		d := v.acl.Check(policy.Request{Path: at, Capability: policy.List, Sudo: true})
		may = d.Allowed && !d.OwnOnly

		if len(v.visible) >= maxVisible {
			clear(v.visible)
		}
		v.visible[path] = may
	}
	return may
}

// looksUp reports whether the caller may look up the lease of a record, as with sys/leases/lookup.
func (v *viewer) looksUp(r *journal.Record) bool {
	d := v.acl.Check(policy.Request{Path: v.prefix + "sys/leases/lookup", Capability: policy.Update,
		Params: map[string]any{"lease_id": r.ID}})
	if !d.Allowed || !d.OwnOnly {
		return d.Allowed
	}

	// The rule is limited to the leases of the caller and its descendants, so the caller must be the requester or one of its ancestors.
	own := false
	v.h.state.Read(func(view *fsm.View) {
		for t := view.TokenByAccessor(r.From.Accessor); t != nil && !own; t = view.Parent(t) {
			own = t.Hash == v.call.Token().Hash
		}
	})
	return own
}
