package mountapi

import (
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/lessor/engines"
)

// The advice in this file is for writes that succeed, although they may not do what their author meant. It follows from the tables of
// fields, so that no engine has to think of it.

// shownIfRestricted returns the object that a call is about to change or has changed, as a read shows it. It returns nil if the object has
// no fields with restrictions, or does not exist.
func (h *engineHandlers) shownIfRestricted(c route.Call, req *engines.Request) field.Shown {
	if c.Operation() != route.OpWrite && c.Operation() != route.OpDelete {
		return nil
	}

	// A deletion can empty a field that has a path of its own. The table of the write says which that is.
	if fields, _ := h.engines.Fields(req.Mount, backend.Write, req.Path); !fields.HasRestrictions() {
		return nil
	}

	shown, err := h.engines.Handle(c.Context(), route.ReadOfObject(*req))
	if shown == nil || err != nil {
		return nil
	}
	return shown.Data
}

// deletesNothing reports whether a call is about to delete a role, a user or the like that does not exist, so that the one which was meant
// stays. The values of kv are not checked, because that would decrypt each one that is deleted.
func (h *engineHandlers) deletesNothing(c route.Call, req *engines.Request) bool {
	if c.Operation() != route.OpDelete {
		return false
	}

	fields, _ := h.engines.Fields(req.Mount, backend.Delete, req.Path)
	if !slices.ContainsFunc(fields.Fields(), func(f field.Field) bool { return f.InPath && f.Name != "path" }) {
		return false
	}

	shown, err := h.engines.Handle(c.Context(), route.ReadOfObject(*req))
	return shown == nil && err == nil
}

// adviceOnSlips returns the advice for a call to a mount that has succeeded. before is the result of shownIfRestricted before that call.
func (h *engineHandlers) adviceOnSlips(c route.Call, req *engines.Request, before field.Shown) []string {
	if before == nil {
		return nil
	}

	fields, _ := h.engines.Fields(req.Mount, backend.Write, req.Path)
	return hints.ReportLifted(c, h.log, fields, before, h.shownIfRestricted(c, req))
}
