package httpapi

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/lease/charset"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// policyHandlers serve the paths for policies.
type policyHandlers struct {
	state    *fsm.State
	policies *mounts.Policies
	acls     *aclCache
}

func (h *policyHandlers) routes() []route {
	return []route{
		{path: "sys/policies/acl", operation: list, input: field.Paging, output: client.KeyList{},
			serve: h.listPolicies, help: "Lists the names of policies."},
		{path: "sys/policies/acl/{name}", operation: read, input: policyNameOnly, output: policyText{},
			serve: h.readPolicy, lowerCase: true, help: "Reads a policy."},
		{path: "sys/policies/acl/{name}", operation: write, where: onLeader, input: policyFields,
			body: policyInput{}, serve: h.writePolicy, lowerCase: true, help: "Writes a policy: policy (HCL or JSON)."},
		{path: "sys/policies/acl/{name}", operation: remove, where: onLeader, input: policyNameOnly,
			serve: h.deletePolicy, lowerCase: true, help: "Deletes a policy."},
		{path: "sys/policy", operation: list | read, large: true, canonical: "sys/policies/acl",
			output: oldPolicies{}, form: apidoc.AtTop, serve: h.listPoliciesOld, help: "The old name of sys/policies/acl."},
		{path: "sys/policy/{name}", operation: read, canonical: "sys/policies/acl",
			input: policyNameOnly, output: client.Policy{}, form: apidoc.AtTop, serve: h.readPolicyOld, lowerCase: true,
			help: "Reads a policy, by its old path."},
		{path: "sys/policy/{name}", operation: write, where: onLeader, canonical: "sys/policies/acl",
			input: policyFields, body: policyInput{}, serve: h.writePolicy, lowerCase: true, help: "Writes a policy, by its old path."},
		{path: "sys/policy/{name}", operation: remove, where: onLeader, canonical: "sys/policies/acl",
			input: policyNameOnly, serve: h.deletePolicy, lowerCase: true, help: "Deletes a policy, by its old path."},
	}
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
		flagField(allowSlashes, "Whether the values of templates may contain /."),
		flagField(allowWildcards, "Whether the values of templates may contain * and +, which then act as wildcards."))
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

// oldPolicies describes the data of sys/policy in the OpenAPI document.
type oldPolicies struct {
	Keys     []string `json:"keys"`
	Policies []string `json:"policies"`
}

// policyNames returns the sorted names of the namespace's policies, including default and root, which exist without being stored.
func (h *policyHandlers) policyNames(c *call) []string {
	var names []string
	h.state.Read(func(v *fsm.View) { names = v.Policies(c.ns.id) })

	// The policy default may also be stored, so duplicates are removed.
	names = append(slices.Clone(names), policy.DefaultName, policy.RootName)
	slices.Sort(names)
	return slices.Compact(names)
}

// listPolicies serves sys/policies/acl.
func (h *policyHandlers) listPolicies(c *call) (response, error) {
	return c.listed(h.policyNames(c))
}

// listPoliciesOld serves sys/policy, which returns the names under two keys and also at the top level.
func (h *policyHandlers) listPoliciesOld(c *call) (response, error) {
	names := h.policyNames(c)
	return response{data: map[string]any{"keys": names, "policies": names}, topLevel: true, mountType: systemType}, nil
}

// storedPolicy returns the policy that the call names, or errNoData. The policy default has its built-in text unless it is stored, and root
// has no text.
func (h *policyHandlers) storedPolicy(c *call) (*fsm.Policy, error) {
	name := strings.ToLower(c.captured)
	var p *fsm.Policy
	h.state.Read(func(v *fsm.View) { p = v.Policy(c.ns.id, name) })

	switch {
	case p != nil:
		return p, nil
	case name == policy.DefaultName:
		return &fsm.Policy{Name: name, Text: policy.Default}, nil
	case name == policy.RootName:
		return &fsm.Policy{Name: name}, nil
	}
	return nil, errNoData
}

// readPolicy serves sys/policies/acl/:name.
func (h *policyHandlers) readPolicy(c *call) (response, error) {
	p, err := h.storedPolicy(c)
	if err != nil {
		return response{}, err
	}
	return response{data: policyText{p.Name, p.Text, p.AllowSlashes, p.AllowWildcards}, mountType: systemType}, nil
}

// readPolicyOld serves sys/policy/:name.
func (h *policyHandlers) readPolicyOld(c *call) (response, error) {
	p, err := h.storedPolicy(c)
	if err != nil {
		return response{}, err
	}
	data := client.Policy{Name: p.Name, Rules: p.Text, AllowSlashes: p.AllowSlashes, AllowWildcards: p.AllowWildcards}
	return response{data: data, topLevel: true, mountType: systemType}, nil
}

// writePolicy serves sys/policies/acl/:name and sys/policy/:name with PUT and POST.
func (h *policyHandlers) writePolicy(c *call) (response, error) {
	in := c.reader()
	text := in.String("policy")
	rules := in.String("rules")

	// The parameter's old name is rules.
	if text == "" {
		text = rules
	}

	allow := policy.Allow{Slashes: in.Bool(allowSlashes, false), Wildcards: in.Bool(allowWildcards, false)}
	if err := in.Err(); err != nil {
		return response{}, err
	}

	text, err := plainPolicy(text)
	if err != nil {
		return response{}, lease.Errorf(lease.Invalid, "failed to parse policy: %s", err)
	}
	review, err := h.review(c, text)
	if err != nil {
		return response{}, err
	}

	// Older members cannot read templates or their settings, so PutTemplated first checks the cluster's feature level.
	if review.templated || allow != (policy.Allow{}) {
		err = h.policies.PutTemplated(c.ctx, c.ns.id, c.captured, text, allow)
	} else {
		err = h.policies.Put(c.ctx, c.ns.id, c.captured, text)
	}
	if err != nil {
		return response{}, err
	}

	for _, advice := range review.advice {
		c.advise(advice)
	}
	return noContentOrWarnings(slices.Concat(review.warnings, in.Warnings())), nil
}

// policyReview is what a write needs to know of a valid policy.
type policyReview struct {
	templated bool
	warnings  []string // for the body of the response
	advice    []string // for its headers
}

// review parses a policy that is to be written. That counts as a compilation, so all that needs the parsed form is done here, and none of
// it is kept while the write waits for the cluster.
func (h *policyHandlers) review(c *call, text string) (policyReview, error) {
	// Checking the caller's policies may need a compilation too, which must not wait for this one.
	may := listingRightsOf(c)

	// Writes have a queue of their own, so that they do not hold up the namespace's other requests.
	share, err := h.acls.admit(c.ctx, lease.Tenant(c.ns.path), "writes in "+c.ns.id, workOn(text))
	if err != nil {
		return policyReview{}, err
	}
	defer share.Release()

	parsed, err := policy.Parse(c.captured, text)
	if err != nil {
		refusal := lease.Invalidf("failed to parse policy: %s", err)
		refusal.Hint = policy.Hint(err)
		return policyReview{}, refusal
	}

	return policyReview{
		templated: parsed.Templated(),
		warnings:  slices.Concat(parsed.Warnings, parsed.Overruled(), h.unknownMounts(c, parsed)),
		advice:    h.adviceOnRules(c, may, parsed),
	}, nil
}

// unknownMounts returns a warning for each auth mount that a template names and that cannot give it a value: one that the call's namespace
// does not have, or auth/token if it is named by its path.
func (h *policyHandlers) unknownMounts(c *call, p *policy.Policy) (warnings []string) {
	if !p.Templated() {
		return nil
	}

	known := map[string]bool{}
	h.state.Read(func(v *fsm.View) {
		for _, m := range v.Mounts(c.ns.id) {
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
func (h *policyHandlers) deletePolicy(c *call) (response, error) {
	exists := func(v *fsm.View) bool { return v.Policy(c.ns.id, strings.ToLower(c.captured)) != nil }
	return c.remove(h.state, exists, func() error { return h.policies.Delete(c.ctx, c.ns.id, c.captured) })
}
