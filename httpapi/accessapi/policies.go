package accessapi

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// compilationQueue limits the memory for policies that are being parsed.
type compilationQueue interface {
	// AwaitCompilation waits until there is memory to parse a policy that is to be written. The handler must release the share, and must
	// not use the caller's policies until then.
	AwaitCompilation(c route.Call, text string) (*fair.Share, error)
}

// policyHandlers serve the paths for policies.
type policyHandlers struct {
	pipeline compilationQueue
	state    *fsm.State
	policies *mounts.Policies
	engines  *engines.Router
}

// These are the parameters that allow special characters in the values of a policy's templates.
const (
	allowSlashes   = "allow_slashes_in_identity_templates"
	allowWildcards = "allow_wildcards_in_identity_templates"
)

var (
	policyName     = field.Field{Name: "name", Kind: field.Text, InPath: true, Normal: strings.ToLower, Help: "The name of the policy."}
	policyNameOnly = field.NewTable(policyName)
	policyFields   = field.NewTable(policyName, field.Field{Name: "policy", Aliases: []string{"rules"}, Kind: field.Text,
		Canonical: canonicalPolicy, Help: "The text of the policy, as HCL or JSON, plain or in base64."},
		param.Flag(allowSlashes, "Whether the values of templates may contain /."),
		param.Flag(allowWildcards, "Whether the values of templates may contain * and +, which then act as wildcards."))
)

// policyInput describes the body of a write in the OpenAPI document.
type policyInput struct {
	Policy         string `json:"policy"`
	AllowSlashes   bool   `json:"allow_slashes_in_identity_templates,omitempty"`
	AllowWildcards bool   `json:"allow_wildcards_in_identity_templates,omitempty"`
}

// policyText is the data of a read of sys/policies/acl/:name.
type policyText struct {
	Name           string `json:"name"`
	Policy         string `json:"policy"`
	AllowSlashes   bool   `json:"allow_slashes_in_identity_templates,omitempty"`
	AllowWildcards bool   `json:"allow_wildcards_in_identity_templates,omitempty"`
}

// oldPolicyText is the data of a read of sys/policy/:name. Unlike client.Policy, it has rules even if they are empty.
type oldPolicyText struct {
	Name           string `json:"name"`
	Rules          string `json:"rules"`
	AllowSlashes   bool   `json:"allow_slashes_in_identity_templates,omitempty"`
	AllowWildcards bool   `json:"allow_wildcards_in_identity_templates,omitempty"`
}

// oldPolicies describes the data of sys/policy in the OpenAPI document.
type oldPolicies struct {
	Keys     []string `json:"keys"`
	Policies []string `json:"policies"`
}

// policyNames returns the sorted names of the namespace's policies, including default and root, which exist without being stored.
func (h *policyHandlers) policyNames(c route.Call) []string {
	var names []string
	h.state.Read(func(v *fsm.View) { names = v.Policies(c.Namespace().ID) })

	// The policy default may also be stored, so duplicates are removed.
	names = append(slices.Clone(names), policy.DefaultName, policy.RootName)
	slices.Sort(names)
	return slices.Compact(names)
}

// listPolicies serves sys/policies/acl.
func (h *policyHandlers) listPolicies(c route.Call) (route.Response, error) {
	return route.Listed(c, h.policyNames(c))
}

// listPoliciesOld serves sys/policy, which returns the names under two keys and also at the top level.
func (h *policyHandlers) listPoliciesOld(c route.Call) (route.Response, error) {
	names := h.policyNames(c)
	return route.Response{Data: map[string]any{"keys": names, "policies": names}, TopLevel: true, MountType: route.SystemType}, nil
}

// storedPolicy returns the policy that the call names, or route.ErrNoData. The policy default has its built-in text unless it is stored,
// and root has no text.
func (h *policyHandlers) storedPolicy(c route.Call) (*fsm.Policy, error) {
	name := strings.ToLower(c.Captured())
	var p *fsm.Policy
	h.state.Read(func(v *fsm.View) { p = v.Policy(c.Namespace().ID, name) })

	switch {
	case p != nil:
		return p, nil
	case name == policy.DefaultName:
		return &fsm.Policy{Name: name, Text: policy.Default}, nil
	case name == policy.RootName:
		return &fsm.Policy{Name: name}, nil
	}
	return nil, route.ErrNoData
}

// readPolicy serves sys/policies/acl/:name.
func (h *policyHandlers) readPolicy(c route.Call) (route.Response, error) {
	p, err := h.storedPolicy(c)
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{Data: policyText{p.Name, p.Text, p.AllowSlashes, p.AllowWildcards}, MountType: route.SystemType}, nil
}

// readPolicyOld serves sys/policy/:name.
func (h *policyHandlers) readPolicyOld(c route.Call) (route.Response, error) {
	p, err := h.storedPolicy(c)
	if err != nil {
		return route.Response{}, err
	}
	data := oldPolicyText{p.Name, p.Text, p.AllowSlashes, p.AllowWildcards}
	return route.Response{Data: data, TopLevel: true, MountType: route.SystemType}, nil
}

// writePolicy serves sys/policies/acl/:name and sys/policy/:name with PUT and POST.
func (h *policyHandlers) writePolicy(c route.Call) (route.Response, error) {
	in := c.Reader()
	text := in.String("policy")
	rules := in.String("rules")

	// The parameter's old name is rules.
	if text == "" {
		text = rules
	}

	allow := policy.Allow{Slashes: in.Bool(allowSlashes, false), Wildcards: in.Bool(allowWildcards, false)}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	text, err := plainPolicy(text)
	if err != nil {
		return route.Response{}, lease.Errorf(lease.Invalid, "failed to parse policy: %s", err)
	}
	review, err := h.review(c, text)
	if err != nil {
		return route.Response{}, err
	}
	if err := refuseVisibleFlaw(c, review.flaws); err != nil {
		return route.Response{}, err
	}
	if !review.basicDurations {
		if err := h.policies.AwaitDurationForms(c.Context()); err != nil {
			return route.Response{}, err
		}
	}

	if review.templated || allow != (policy.Allow{}) {
		err = h.policies.PutTemplated(c.Context(), c.Namespace().ID, c.Captured(), text, allow)
	} else {
		err = h.policies.Put(c.Context(), c.Namespace().ID, c.Captured(), text)
	}
	if err != nil {
		return route.Response{}, err
	}

	for _, advice := range review.advice {
		c.Advise(advice)
	}
	return route.NoContentOrWarnings(review.warnings), nil
}

// policyReview is what a write needs to know of a valid policy.
type policyReview struct {
	templated bool
	flaws     []policy.Flaw // those that the mounts show
	warnings  []string      // for the body of the response
	advice    []string      // for its headers

	basicDurations bool // older members can read its durations
}

// review parses a policy that is to be written. That counts as a compilation, so all that needs the parsed form is done here, and none of
// it is kept while the write waits for the cluster.
func (h *policyHandlers) review(c route.Call, text string) (policyReview, error) {
	// Checking the caller's policies may need a compilation too, which must not wait for this one.
	may := listingRightsOf(c)

	share, err := h.pipeline.AwaitCompilation(c, text)
	if err != nil {
		return policyReview{}, err
	}
	defer share.Release()

	parsed, err := parseForWrite(text)
	if err != nil {
		return policyReview{}, err
	}

	return policyReview{
		templated: parsed.Templated(),
		flaws:     parsed.FlawsAt(placesIn(h.state, h.engines, c.Namespace().ID)),
		warnings:  slices.Concat(parsed.Warnings, h.unknownMounts(c, parsed)),
		advice:    h.adviceOnRules(c, may, parsed),

		basicDurations: parsed.HasBasicDurations(),
	}, nil
}

// parseForWrite parses a policy, and refuses it if its text shows a flaw.
func parseForWrite(text string) (*policy.Policy, error) {
	parsed, err := policy.Parse("", text)
	if err != nil {
		refusal := lease.Invalidf("failed to parse policy: %s", err)
		refusal.Hint = policy.Hint(err)
		return nil, refusal
	}

	if flaws := parsed.Flaws(); len(flaws) > 0 {
		return nil, flaws[0].Err()
	}
	return parsed, nil
}

// unknownMounts returns a warning for each auth mount that a template names and that cannot give it a value: one that the call's namespace
// does not have, or auth/token if it is named by its path.
func (h *policyHandlers) unknownMounts(c route.Call, p *policy.Policy) (warnings []string) {
	if !p.Templated() {
		return nil
	}

	known := map[string]bool{}
	h.state.Read(func(v *fsm.View) {
		for _, m := range v.Mounts(c.Namespace().ID) {
			known[m.Accessor], known[m.Path] = true, true
		}
	})

	// A template names a mount by its path or, if Path is empty, by its accessor.
	for _, m := range p.AuthMounts() {
		switch {
		case m.Path == mounts.TokenPath:
			warnings = append(warnings, fmt.Sprintf("the templates that name %q never have a value: only logins have values", m.Name))
		case m.Path == "" && !known[m.Name]:
			warnings = append(warnings,
				fmt.Sprintf("no auth method of this namespace has the accessor %q: name one by its path instead", m.Name))
		case m.Path != "" && !known[m.Path]:
			warnings = append(warnings, fmt.Sprintf("no auth method is enabled at %q: until then its templates have no value", m.Path))
		}
	}
	return warnings
}

// plainPolicy returns the text of a policy as it is stored. As in Vault, a client may send it in base64. That is unambiguous, because text
// in base64 is never a valid policy itself.
func plainPolicy(text string) (string, error) {
	if plain, err := base64.StdEncoding.DecodeString(text); err == nil && text != "" {
		if plain, err = charset.Decode(plain); err != nil {
			return "", fmt.Errorf("the text in base64 %w", err)
		}
		text = string(plain)
	}
	return charset.Lines(text), nil
}

// canonicalPolicy returns the text of a policy as rules for parameters compare it: as plainPolicy returns it, or unchanged if that fails.
func canonicalPolicy(text string) string {
	if plain, err := plainPolicy(text); err == nil {
		return plain
	}
	return text
}

// deletePolicy serves sys/policies/acl/:name and sys/policy/:name with DELETE.
func (h *policyHandlers) deletePolicy(c route.Call) (route.Response, error) {
	exists := func(v *fsm.View) bool { return v.Policy(c.Namespace().ID, strings.ToLower(c.Captured())) != nil }
	return route.Remove(h.state, exists, func() error { return h.policies.Delete(c.Context(), c.Namespace().ID, c.Captured()) })
}

// checkPolicy is the column Check for policies.
func checkPolicy(_, name string, in *field.Reader) error {
	if err := mounts.CheckPolicyName(name); err != nil {
		return err
	}

	text, err := plainPolicy(cmp.Or(in.String("policy"), in.String("rules")))
	if err == nil {
		_, err = parseForWrite(text)
	}
	return err
}
