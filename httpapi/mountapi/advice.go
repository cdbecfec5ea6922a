package mountapi

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// adviseOnPolicies warns if a role or a user that was just written names policies that do not exist.
func (h *engineHandlers) adviseOnPolicies(c route.Call, req *engines.Request) {
	if c.Operation() != route.OpWrite || !strings.HasPrefix(req.Mount.Path, "auth/") || !c.MayUse("sys/policies/acl", policy.List) {
		return
	}

	fields, _ := h.engines.Fields(req.Mount, backend.Write, req.Path)
	if fields == nil || fields.Find("token_policies") == nil {
		return
	}

	h.adviseOnMissingPolicies(c, "token_policies", fields.Read(c.Params()).Strings("token_policies"))

	if fields.Find("group_policies") != nil {
		var names []string
		byGroup, _ := fields.Value("group_policies", c.Params()["group_policies"]).(map[string]any)
		for _, list := range byGroup {
			// The error is ignored, because the write has already checked the list.
			policies, _ := field.ParseStrings(list)
			names = append(names, policies...)
		}
		slices.Sort(names)
		h.adviseOnMissingPolicies(c, "group_policies", slices.Compact(names))
	}
}

// adviseOnMissingPolicies warns of those names in a parameter that no policy of the call's namespace has.
func (h *engineHandlers) adviseOnMissingPolicies(c route.Call, parameter string, names []string) {
	h.state.Read(func(v *fsm.View) {
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			name = strings.ToLower(strings.TrimSpace(name))
			return name == policy.DefaultName || name == policy.RootName || v.Policy(c.Namespace().ID, name) != nil
		})
	})

	if len(names) > 0 {
		text := fmt.Sprintf(`%s: no policy has the name %s: correct it, or create it with "leasehold policy write"`, parameter,
			hints.SomeNames(names))
		c.Advise(hints.OneLine(text, hints.MaxLength))
	}
}

// adviseOnMount warns if the default TTL of a mount that was just written is the system's or longer, so that only a role or a caller could
// make its leases shorter. m may be nil.
func (h *mountHandlers) adviseOnMount(c route.Call, m *lease.Mount) {
	// An auth method other than auth/token needs no warning: every login has a role or a user, and the write of that gets the warning.
	if m != nil && strings.HasPrefix(m.Path, "auth/") && m.Path != mounts.TokenPath {
		return
	}

	if m != nil && h.mounts.IssuesLeases(m) && m.Config.WithDefaults().DefaultTTL >= hints.SystemTTL {
		c.Advise(fmt.Sprintf("leases from %s last %d days unless a role or a caller sets a TTL: set default_lease_ttl",
			m.Path, hints.SystemTTL/(24*time.Hour)))
	}
}

// adviseOnRole warns if a role that was just written sets no TTL and the mount's default is hints.SystemTTL or longer, or if the
// mount cuts the role's maximum. It does nothing for other requests. warnings are those of the engine, which may have said so already.
func (h *engineHandlers) adviseOnRole(c route.Call, req *engines.Request, warnings []string) {
	if c.Operation() != route.OpWrite {
		return
	}
	role, written := h.engines.WrittenRole(c.Context(), *req)
	if !written {
		return
	}

	// The role sets no TTL, so the mount's default applies. If the engine warns of anything, this advice is left out.
	if len(warnings) == 0 && !role.Any && req.Mount.Config.WithDefaults().DefaultTTL >= hints.SystemTTL {
		c.Advise(fmt.Sprintf("leases from %s last %d days by default: set a shorter TTL", c.Path(), hints.SystemTTL/(24*time.Hour)))
	}

	// An engine that has checked the role's maximum itself uses these words in its warning.
	if !slices.ContainsFunc(warnings, func(text string) bool { return strings.Contains(text, "the mount's limit") }) {
		hints.AdviseOnMaxTTL(c, req.Mount, role.Max)
	}
}
