package tokens

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// These are the limits of a token's fields: a number of policies, and lengths in bytes.
const (
	maxPolicies    = lease.MaxTokenPolicies
	maxDisplayName = 128
	maxCustomID    = 256
)

// decision is a token that may be created, without its IDs yet.
type decision struct {
	token    *lease.Token
	never    bool // it never expires
	warnings []string
}

// decideToken applies the rules for creating a token with another token, with or without a role. callerExpires says whether the caller's
// token expires. The checks that Vault has too keep its order, and most keep its error texts.
func decideToken(caller *lease.Token, req Request, role *Role, callerExpires bool) (*decision, error) {
	// A role that fixes the type overrides whatever was requested.
	if role != nil && role.Type == "service" {
		req.Type = role.Type
	}

	if err := checkRequest(caller, req, role); err != nil {
		return nil, err
	}
	sudo := req.Sudo || caller.Root()
	if err := checkSudo(caller, req, role, sudo); err != nil {
		return nil, err
	}
	policies, err := decidePolicies(caller, req, role, sudo)
	if err != nil {
		return nil, err
	}

	d := &decision{warnings: role.apply(&req)}
	d.token = &lease.Token{
		Namespace: req.Namespace, Parent: caller.Hash, Path: req.Path, DisplayName: displayName(req.DisplayName),
		Policies: policies, Meta: req.Meta, ExplicitMaxTTL: req.ExplicitMaxTTL, Period: req.Period,
		Renewable: req.Renewable == nil || *req.Renewable, NumUses: req.NumUses,
	}
	if req.Orphan || req.NoParent {
		d.token.Parent = ""
	}

	// A token is bound to the networks of its role or, without a role, to those of its parent.
	switch {
	case role != nil:
		d.token.Role, d.token.BoundCIDRs = role.Name, role.BoundCIDRs
	case d.token.Parent != "":
		d.token.BoundCIDRs = caller.BoundCIDRs
	}

	// Only a root token without any time limit never expires.
	d.never = d.token.Root() && req.TTL == 0 && req.Period == 0 && req.ExplicitMaxTTL == 0
	switch {
	case d.never && callerExpires:
		return nil, lease.Invalidf("expiring root tokens cannot create non-expiring root tokens")
	case d.never && inheritsByMistake(req, role):
		return nil, lease.Invalidf("no policy is named, so this would be a root token that never expires: " +
			`name its policies, which may be "root"`)
	}
	return d, nil
}

// inheritsByMistake reports whether a request gets the caller's policies although it seems meant to choose some: it has an empty list of
// them, or leaves them to a role that has none.
func inheritsByMistake(req Request, role *Role) bool {
	if len(req.Policies) > 0 {
		return false
	}
	if role != nil {
		return !role.allows()
	}
	return req.EmptyPolicies
}

// checkRequest refuses requests that are invalid whatever privileges the caller has.
func checkRequest(caller *lease.Token, req Request, role *Role) error {
	switch {
	case caller.NumUses != 0:
		return lease.Invalidf("restricted use token cannot generate child tokens")
	case req.Type == "batch":
		return lease.Invalidf("batch tokens are not supported: ask for type \"service\"")
	case req.Type != "" && req.Type != "service":
		return lease.Invalidf("invalid 'type' value %q: ask for \"service\"", lease.Printable(req.Type))
	// No role can allow an entity alias, because there are no entities.
	case req.EntityAlias != "" && role != nil:
		return lease.Invalidf("invalid 'entity_alias' value")
	case req.EntityAlias != "":
		return lease.Invalidf("'entity_alias' is only allowed in combination with token role")
	case req.NoParent && role != nil && !role.Orphan:
		return lease.Invalidf("an orphan was asked for, but the role %q creates children: "+
			"write orphan=true to the role, or do not ask for one", role.Name)
	case req.NumUses < 0:
		return lease.Invalidf("number of uses cannot be negative")
	case req.NumUses > 1<<30:
		return lease.Invalidf("number of uses is too large: give at most %d, or 0 for no limit", 1<<30)
	case req.ExplicitMaxTTL < 0:
		return lease.Invalidf("explicit_max_ttl must be positive")
	case req.Period < 0:
		return lease.Invalidf("period must be positive")
	case req.TTL < 0:
		return lease.Invalidf("ttl must be positive")
	case len(req.DisplayName) > maxDisplayName:
		return lease.Invalidf("display_name is %d bytes long, at most %d are allowed", len(req.DisplayName), maxDisplayName)
	case len(req.Policies) > maxPolicies:
		return lease.Invalidf("%d policies given, at most %d are allowed", len(req.Policies), maxPolicies)
	}
	return lease.CheckMeta(req.Meta)
}

// checkSudo refuses requests that require sudo if the caller does not have it.
func checkSudo(caller *lease.Token, req Request, role *Role, sudo bool) error {
	if req.ID != "" {
		if !sudo {
			return lease.Invalidf("root or sudo privileges required to specify token id")
		}
		if req.Namespace != "" {
			return lease.Invalidf("token IDs can only be manually specified in the root namespace")
		}
		if err := checkCustomID(req.ID); err != nil {
			return err
		}
	}

	switch {
	case req.Namespace != caller.Namespace && !sudo:
		// In the child namespace the same names mean other policies, which the caller does not have.
		return lease.Invalidf("root or sudo privileges required to directly generate a token in a child namespace")
	case req.NoParent && role == nil && !sudo:
		return lease.Invalidf("root or sudo privileges required to create orphan token")
	case req.Period > 0 && !sudo:
		return lease.Invalidf("root or sudo privileges required to create periodic token")
	}
	return nil
}

// checkCustomID returns an error if a custom bearer secret is too long, begins like a generated one, or has characters that are unsafe in a
// header.
func checkCustomID(id string) error {
	switch {
	case len(id) > maxCustomID:
		return lease.Invalidf("custom token ID is %d bytes long, at most %d are allowed", len(id), maxCustomID)
	case strings.HasPrefix(id, bearerPrefix):
		return lease.Invalidf("custom token ID cannot have the %q prefix", bearerPrefix)
	case strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' }):
		return lease.Invalidf("custom token ID must be made of printable ASCII characters without spaces")
	}
	return nil
}

// decidePolicies returns the policies of the new token. Without sudo a caller can only pass on policies that it has, unless the role has
// lists of policies: then the role decides.
func decidePolicies(caller *lease.Token, req Request, role *Role, sudo bool) ([]string, error) {
	asked, own, addDefault := req.Policies, caller.Policies, false

	// In another namespace the names of the caller's policies mean other policies, so the new token does not inherit them.
	away := req.Namespace != caller.Namespace
	if away {
		own = nil
	}

	switch {
	case role.restricts():
		var err error
		if asked, err = role.decidePolicies(asked, own, req.NoDefaultPolicy); err != nil {
			return nil, err
		}
	// checkSudo has made sure that a caller from another namespace has sudo.
	case away:
		addDefault = !req.NoDefaultPolicy
	case len(asked) == 0:
		asked = own
	case sudo:
		addDefault = !req.NoDefaultPolicy
	default:
		for _, name := range cleanPolicies(asked, false) {
			if !slices.Contains(caller.Policies, name) {
				return nil, lease.Invalidf("child policies must be subset of parent")
			}
		}
		addDefault = !req.NoDefaultPolicy && slices.Contains(caller.Policies, policy.DefaultName)
	}

	policies := cleanPolicies(asked, addDefault)
	if req.NoDefaultPolicy {
		policies = slices.DeleteFunc(policies, func(name string) bool { return name == policy.DefaultName })
	}

	// These checks hold however the policies were chosen, also by a role.
	if slices.Contains(policies, policy.WrappingName) {
		return nil, lease.Invalidf("policy %q belongs to wrapping tokens", policy.WrappingName)
	}
	for _, name := range policies {
		if len(name) > policy.MaxName || field.CheckText(name) != nil {
			return nil, lease.Invalidf("policy name %q is too long or cannot be printed",
				lease.Printable(name[:min(len(name), policy.MaxName)]))
		}
	}
	if slices.Contains(policies, policy.RootName) && !caller.Root() {
		return nil, lease.Invalidf("root tokens may not be created without parent token being root")
	}
	return policies, nil
}

// cleanPolicies returns the names in lower case, sorted and without duplicates. With root, all others are dropped.
func cleanPolicies(names []string, addDefault bool) []string {
	var clean []string
	for _, name := range names {
		switch name = strings.ToLower(strings.TrimSpace(name)); name {
		case "":
		case policy.RootName:
			return []string{policy.RootName}
		default:
			clean = append(clean, name)
		}
	}

	if addDefault {
		clean = append(clean, policy.DefaultName)
	}
	slices.Sort(clean)
	return slices.Compact(clean)
}

var notInDisplayName = lazy.Regexp("[^a-zA-Z0-9-]")

// displayName returns the display name of a token that another token creates: "token", followed by the requested name with a dash for each
// character that is not allowed.
func displayName(asked string) string {
	if asked == "" {
		return "token"
	}
	return strings.TrimSuffix("token-"+notInDisplayName().ReplaceAllString(asked, "-"), "-")
}
