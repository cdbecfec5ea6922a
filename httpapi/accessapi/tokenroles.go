package accessapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// oldRoleFields are the old names of fields of a role, which are still accepted. The new name of each has the prefix "token_".
var oldRoleFields = []string{"period", "explicit_max_ttl", "bound_cidrs"}

// roleFields are the fields that token roles share with the roles of auth methods, without those that have no meaning here.
var roleFields = []string{"token_period", "token_explicit_max_ttl", "token_bound_cidrs", "token_num_uses",
	"token_no_default_policy", "token_type"}

var roleName = param.InPath("role_name", "The name of the role.")

// shownRole describes the data of a read of a token role in the OpenAPI document. It is Vault's format, which includes the old names of
// fields.
type shownRole struct {
	client.TokenRole
	OldPeriod any `json:"period"`
	OldMaxTTL any `json:"explicit_max_ttl"`
	OldBound  any `json:"bound_cidrs,omitempty"`
}

// tokenRoleFields returns the parameters of a write of a token role: its own, and roleFields with their old names.
func tokenRoleFields() []field.Field {
	fields := []field.Field{roleName,
		param.PolicyNames("allowed_policies", "The policies that tokens of the role can have.").Restricting(allowList),
		globbed(param.PolicyNames("allowed_policies_glob", "Glob patterns for policy names; * matches any text.")).Restricting(allowList),
		param.PolicyNames("disallowed_policies", "The policies that tokens of the role cannot have.").Restricting(denyList),
		globbed(param.PolicyNames("disallowed_policies_glob", "Glob patterns for policy names; * matches any text.")).Restricting(denyList),
		param.Flag("orphan", "Whether tokens of the role have no parent."),
		{Name: "renewable", Kind: field.Bool, Null: true, Help: "Whether tokens of the role can be renewed."},
		param.Text("path_suffix", "The suffix of the path in the tokens' lease IDs."),
		{Name: "allowed_entity_aliases", Kind: field.Set, Help: "Not supported: entities do not exist here."},
	}
	for _, f := range tokenparams.Fields(oldRoleFields...) {
		if slices.Contains(roleFields, f.Name) {
			fields = append(fields, f)
		}
	}
	return fields
}

// These are the restrictions of a role's lists of policies. The two allowing lists add to each other, so either one still restricts.
var (
	allowList = &field.Restriction{
		Without: "tokens of the role can now have their creator's policies",
		Holds:   func(role field.Shown) bool { return role.Lacks("allowed_policies", "allowed_policies_glob") },
	}
	denyList = field.Restricts("tokens of the role can now have the policies that only this list had refused")
)

// globbed marks a field whose texts are patterns, so that policy rules take each for all names that it matches.
func globbed(f field.Field) field.Field {
	f.Globs = true
	return f
}

// globTable converts patterns of policy names for namesByGlob.
var globTable = field.NewTable(globbed(param.PolicyNames("names", "Names; * matches any text.")))

// namesByGlob returns the policies that a role names by patterns, so that rules about policy names also apply to them.
func namesByGlob(params map[string]any) map[string]any {
	says := make(map[string]any)
	for _, name := range [...]string{"allowed_policies", "disallowed_policies"} {
		if sent, ok := params[name+"_glob"]; ok {
			says[name] = globTable.Value("names", sent)
		}
	}
	return says
}

// createRoleToken serves auth/token/create/:name.
func (h *tokenHandlers) createRoleToken(c route.Call) (route.Response, error) {
	if !tokens.ValidRoleName(c.Captured()) {
		return route.Response{}, route.ErrUnsupportedPath
	}

	req, err := h.tokenRequest(c)
	if err != nil {
		return route.Response{}, err
	}
	req.Role = c.Captured()
	return h.makeToken(c, req)
}

// listTokenRoles serves auth/token/roles.
func (h *tokenHandlers) listTokenRoles(c route.Call) (route.Response, error) {
	p, err := route.ReadPage(c)
	if err != nil {
		return route.Response{}, err
	}
	names, more, err := h.roles.List(c.Namespace().ID, p.After, p.Limit)
	if err != nil {
		return route.Response{}, err
	}
	return p.Response(c, names, more)
}

// readTokenRole serves auth/token/roles/:name.
func (h *tokenHandlers) readTokenRole(c route.Call) (route.Response, error) {
	if !tokens.ValidRoleName(c.Captured()) {
		return route.Response{}, route.ErrUnsupportedPath
	}

	role, err := h.roles.Get(c.Namespace().ID, c.Captured())
	if err != nil {
		return route.Response{}, err
	}
	if role == nil {
		return route.Response{}, route.ErrNoData
	}
	return route.Response{Data: describeRole(role), MountType: route.TokenType}, nil
}

// describeRole returns a role in Vault's format. The old names period and explicit_max_ttl are always there, and zero unless they were
// used. The bound CIDRs and the number of uses are omitted if they are not set.
func describeRole(r *tokens.Role) map[string]any {
	list := func(names []string) []string { return append([]string{}, names...) }
	data := map[string]any{
		"name": r.Name, "orphan": r.Orphan, "renewable": r.Renewable, "path_suffix": r.PathSuffix,
		"allowed_policies": list(r.AllowedPolicies), "allowed_policies_glob": list(r.AllowedPoliciesGlob),
		"disallowed_policies": list(r.DisallowedPolicies), "disallowed_policies_glob": list(r.DisallowedPoliciesGlob),
		"allowed_entity_aliases": []string{}, "period": 0, "explicit_max_ttl": 0,
	}

	params := r.Params.Data()
	for _, name := range slices.Concat(roleFields, oldRoleFields) {
		if value, shown := params[name]; shown {
			data[name] = value
		}
	}

	if len(r.BoundCIDRs) == 0 {
		delete(data, "token_bound_cidrs")
		delete(data, "bound_cidrs")
	}
	if r.NumUses == 0 {
		delete(data, "token_num_uses")
	}
	if r.Type == "" {
		data["token_type"] = "default-service"
	}
	return data
}

// writeTokenRole serves auth/token/roles/:name with POST. Parameters that are not sent remain unchanged.
func (h *tokenHandlers) writeTokenRole(c route.Call) (route.Response, error) {
	if !tokens.ValidRoleName(c.Captured()) {
		return route.Response{}, route.ErrUnsupportedPath
	}

	// The role before and after the change is kept for the advice below.
	var before field.Shown
	var written tokens.Role
	err := h.roles.Put(c.Context(), c.Namespace().ID, c.Captured(), func(r *tokens.Role) error {
		before = describeRole(r)
		if err := tokenRoleTable.RefuseBlanks(before, c.Params()); err != nil {
			return err
		}

		err := changeRole(r, c.Reader())
		written = *r
		return err
	})
	if err != nil {
		return route.Response{}, err
	}

	hints.ReportLifted(c, h.log, tokenRoleTable, before, describeRole(&written))
	h.adviseOnRole(c, &written)
	return route.NoContent, nil
}

// changeRole applies the fields that were sent to a role, and returns the first error among them.
func changeRole(r *tokens.Role, in *field.Reader) error {
	for name, to := range map[string]*[]string{
		"allowed_policies": &r.AllowedPolicies, "allowed_policies_glob": &r.AllowedPoliciesGlob,
		"disallowed_policies": &r.DisallowedPolicies, "disallowed_policies_glob": &r.DisallowedPoliciesGlob,
	} {
		if in.Has(name) {
			*to = in.Strings(name)
			tokenparams.RefuseBlankPolicy(in, name, in.Raw(name))
		}
	}

	if in.Has("orphan") {
		r.Orphan = in.Bool("orphan", false)
	}
	if in.Has("renewable") {
		r.Renewable = in.Bool("renewable", true)
	}
	if in.Has("path_suffix") {
		r.PathSuffix = in.String("path_suffix")
	}

	if aliases := in.Strings("allowed_entity_aliases"); len(aliases) > 0 {
		in.Failf("allowed_entity_aliases: %q cannot be used, because Leasehold has no entities: leave it out",
			field.CleanText(strings.Join(aliases, ",")))
	}
	if in.Has("token_type") && in.Raw("token_type") == nil {
		in.Failf("Invalid 'token_type' value: null")
	}

	r.Params.Read(in)
	return in.Err()
}

// deleteTokenRole serves auth/token/roles/:name with DELETE.
func (h *tokenHandlers) deleteTokenRole(c route.Call) (route.Response, error) {
	if !tokens.ValidRoleName(c.Captured()) {
		return route.Response{}, route.ErrUnsupportedPath
	}
	return route.NoContent, h.roles.Delete(c.Context(), c.Namespace().ID, c.Captured())
}

// checkTokenRole is the column Check for token roles.
func checkTokenRole(_, name string, in *field.Reader) error {
	role := &tokens.Role{Name: name}
	return cmp.Or(changeRole(role, in), tokens.CheckRole(role))
}

// adviseOnRole warns if a token role that was just written has no maximum and the mount's default TTL is hints.SystemTTL or longer, or if
// the mount cuts the role's maximum.
func (h *tokenHandlers) adviseOnRole(c route.Call, r *tokens.Role) {
	var m *lease.Mount
	h.state.Read(func(v *fsm.View) { m = v.MountOf(c.Namespace().ID, mounts.TokenPath) })

	// A periodic token gets its period in place of the default TTL, and the mount's maximum does not limit its whole life.
	if m == nil || r.Period != 0 {
		return
	}

	if r.ExplicitMaxTTL == 0 && m.Config.WithDefaults().DefaultTTL >= hints.SystemTTL {
		c.Advise(fmt.Sprintf("tokens from %s last %d days unless a caller sets a TTL: set token_explicit_max_ttl",
			c.Path(), hints.SystemTTL/(24*time.Hour)))
	}
	hints.AdviseOnMaxTTL(c, m, r.ExplicitMaxTTL)
}
