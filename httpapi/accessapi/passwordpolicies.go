package accessapi

import (
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// passwordPolicyHandlers serve the paths for password policies.
type passwordPolicyHandlers struct {
	state    *fsm.State
	policies *mounts.Policies
	engines  *engines.Router
}

// passwordPolicyText is the body of a write of a password policy, and the data of a read.
type passwordPolicyText struct {
	Policy string `json:"policy"`
}

var (
	passwordPolicyName     = field.Field{Name: "name", Kind: field.Text, InPath: true, Help: "The name of the password policy."}
	passwordPolicyNameOnly = field.NewTable(passwordPolicyName)
	passwordPolicyFields   = field.NewTable(passwordPolicyName, field.Field{Name: "policy", Kind: field.Text, Canonical: canonicalPolicy,
		Help: "The text of the policy, as HCL or JSON, plain or in base64."}).Harmless("entropy_source")

	errNoPasswordPolicy = lease.Errorf(lease.NotFound, "policy does not exist")
)

// generatedPassword is the data of sys/policies/password/:name/generate.
type generatedPassword struct {
	Password string `json:"password"`
}

// listPasswordPolicies serves sys/policies/password.
func (h *passwordPolicyHandlers) listPasswordPolicies(c route.Call) (route.Response, error) {
	var names []string
	h.state.Read(func(v *fsm.View) { names = v.PasswordPolicies(c.Namespace().ID) })
	return route.Listed(c, names)
}

// readPasswordPolicy serves sys/policies/password/:name.
func (h *passwordPolicyHandlers) readPasswordPolicy(c route.Call) (route.Response, error) {
	var p *fsm.Policy
	h.state.Read(func(v *fsm.View) { p = v.PasswordPolicy(c.Namespace().ID, c.Captured()) })
	if p == nil {
		return route.Response{}, errNoPasswordPolicy
	}
	return route.Response{Data: passwordPolicyText{p.Text}, MountType: route.SystemType}, nil
}

// generatePassword serves sys/policies/password/:name/generate.
func (h *passwordPolicyHandlers) generatePassword(c route.Call) (route.Response, error) {
	password, found, err := h.engines.GeneratePassword(c.Namespace().ID, c.Captured())
	switch {
	case err != nil:
		return route.Response{}, err
	case !found:
		return route.Response{}, errNoPasswordPolicy
	}
	return route.Response{Data: generatedPassword{password}, MountType: route.SystemType}, nil
}

// writePasswordPolicy serves sys/policies/password/:name with POST. The text may be in base64, like that of an ACL policy.
func (h *passwordPolicyHandlers) writePasswordPolicy(c route.Call) (route.Response, error) {
	in := c.Reader()
	text := in.String("policy")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	text, err := plainPolicy(text)
	if err != nil {
		return route.Response{}, lease.Invalidf("invalid password policy: %s", err)
	}

	if err := h.policies.PutPassword(c.Context(), c.Namespace().ID, c.Captured(), text); err != nil {
		return route.Response{}, err
	}
	return route.NoContent, nil
}

// deletePasswordPolicy serves sys/policies/password/:name with DELETE.
func (h *passwordPolicyHandlers) deletePasswordPolicy(c route.Call) (route.Response, error) {
	exists := func(v *fsm.View) bool { return v.PasswordPolicy(c.Namespace().ID, c.Captured()) != nil }
	return route.Remove(h.state, exists, func() error { return h.policies.DeletePassword(c.Context(), c.Namespace().ID, c.Captured()) })
}

// checkPasswordPolicy is the column Check for password policies.
func checkPasswordPolicy(_, name string, in *field.Reader) error {
	text, err := plainPolicy(in.String("policy"))
	if err != nil {
		return err
	}
	return mounts.CheckPasswordPolicy(name, text)
}
