package httpapi

import (
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/barrier"
)

var (
	errMissingToken = lease.Errorf(lease.Invalid, "missing token")
	errInvalidToken = lease.Errorf(lease.Invalid, "invalid token")
)

// capabilityHandlers serve the paths that return the capabilities of tokens.
type capabilityHandlers struct {
	state   *fsm.State
	barrier *barrier.Barrier
	acls    *aclCache
	locate  *locator
}

func (h *capabilityHandlers) routes() []route {
	return []route{
		{path: "sys/capabilities-self", operation: write,
			input: field.NewTable(tokenField, askedPath, askedPaths), body: capabilitiesRequest{}, output: capabilities{},
			form: apidoc.AtTop, serve: h.capabilitiesSelf, help: "Returns the capabilities of the calling token: path or paths."},
		{path: "sys/capabilities", operation: write,
			input: field.NewTable(tokenField, askedPath, askedPaths), body: capabilitiesRequest{}, output: capabilities{},
			form: apidoc.AtTop, serve: h.capabilitiesOf, help: "Returns the capabilities of a token: token, path or paths."},
		{path: "sys/capabilities-accessor", operation: write,
			input: field.NewTable(accessorField, askedPath, askedPaths), body: capabilitiesRequest{},
			output: capabilities{}, form: apidoc.AtTop, serve: h.capabilitiesAccessor,
			help: "Returns the capabilities of the token with an accessor: accessor, path or paths."},
		{path: "sys/internal/ui/resultant-acl", operation: read, large: true, output: resultant{},
			serve: h.resultantACL, help: "Returns all rules of the calling token's policies."},
	}
}

var (
	askedPaths = field.Field{Name: "paths", Kind: field.Strings, Help: "The paths to check."}
	askedPath  = field.Field{Name: "path", Kind: field.Strings, OldFormOf: []string{"paths"}, Help: "One path to check."}
)

// capabilitiesRequest describes the body of the three routes for the OpenAPI document.
type capabilitiesRequest struct {
	Token    string   `json:"token"`
	Accessor string   `json:"accessor"`
	Path     []string `json:"path"`
	Paths    []string `json:"paths"`
}

// capabilities describes their response: the names of capabilities, by path.
type capabilities map[string][]string

// capabilitiesSelf serves sys/capabilities-self.
func (h *capabilityHandlers) capabilitiesSelf(c *call) (response, error) {
	paths, err := readPaths(c.reader())
	if err != nil {
		return response{}, err
	}
	return h.describe(c, c.grant.acl, c.policyPrefix(), paths), nil
}

// capabilitiesOf serves sys/capabilities.
func (h *capabilityHandlers) capabilitiesOf(c *call) (response, error) {
	bearer := c.reader().String("token")
	if err := c.reader().Err(); err != nil {
		return response{}, err
	}
	if bearer == "" {
		return response{}, errMissingToken
	}

	hash, err := h.barrier.HashToken(bearer)
	if err != nil {
		return response{}, err
	}
	return h.capabilitiesFound(c, errInvalidToken, func(v *fsm.View) *lease.Token { return v.Token(hash) })
}

// capabilitiesAccessor serves sys/capabilities-accessor.
func (h *capabilityHandlers) capabilitiesAccessor(c *call) (response, error) {
	accessor := c.reader().String("accessor")
	if err := c.reader().Err(); err != nil {
		return response{}, err
	}
	if accessor == "" {
		return response{}, errNoAccessor
	}
	return h.capabilitiesFound(c, errInvalidAccessor, func(v *fsm.View) *lease.Token { return v.TokenByAccessor(accessor) })
}

// capabilitiesFound returns the capabilities of another token of the call's namespace. A token of another namespace, an
// expired and a nonexistent one give the same error (T3, T29).
func (h *capabilityHandlers) capabilitiesFound(c *call, unknown error, find func(*fsm.View) *lease.Token) (response, error) {
	paths, err := readPaths(c.reader())
	if err != nil {
		return response{}, err
	}

	d, ok := findToken(h.state, c, find)
	if !ok {
		return response{}, unknown
	}

	acl, err := h.acls.get(c.ctx, d.token)
	if err != nil {
		return response{}, err
	}
	return h.describe(c, acl, "", paths), nil
}

// readPaths returns the requested paths without their leading slashes.
func readPaths(in *field.Reader) ([]string, error) {
	paths := append(in.Strings("paths"), in.Strings("path")...)
	if err := in.Err(); err != nil {
		return nil, err
	}
	if len(paths) == 0 {
		return nil, lease.Errorf(lease.Invalid, "paths must be supplied")
	}

	for i, p := range paths {
		paths[i] = strings.TrimPrefix(p, "/")
	}
	return paths, nil
}

// describe returns what policies grant on paths of the call's namespace. prefix precedes these paths in the policies.
func (h *capabilityHandlers) describe(c *call, acl *policy.ACL, prefix string, paths []string) response {
	caps := make(map[string][]string, len(paths)+1)
	for _, p := range paths {
		caps[p] = h.onPath(c, acl, prefix, p)
	}

	// As in Vault, the result for a single path is also under the key "capabilities".
	if len(paths) == 1 {
		caps["capabilities"] = caps[paths[0]]
	}
	return response{data: caps, topLevel: true, mountType: systemType}
}

// spell returns a path in the spelling on which policies would decide if it were called, and the part of that within its namespace.
func (h *capabilityHandlers) spell(c *call, path string) (whole, rest string) {
	// A stand-in for such a call goes through the same functions as a real one.
	asked := &call{engines: h.locate.engines}
	h.state.Read(func(v *fsm.View) {
		var ns *fsm.Namespace
		if ns, rest = v.NamespaceAt(v.Namespace(c.ns.id), path); !belongsToTable(rest) {
			asked.mount = v.MountOf(ns.ID, rest)
		}
		asked.ns.id = ns.ID
	})

	// above is the part of the path that names namespaces, and slash its trailing slash, if it has one. Both stay as they are.
	asked.path = strings.TrimSuffix(rest, "/")
	above, slash := path[:len(path)-len(rest)], rest[len(asked.path):]
	if asked.mount != nil {
		asked.pathInMount = asked.path[min(len(asked.mount.Path), len(asked.path)):]
		h.locate.spellInMount(asked)
	} else if ep, captured := h.locate.router.find(asked.path); ep != nil {
		if at := slices.IndexFunc(ep.rows[:], func(r *route) bool { return r != nil }); at >= 0 {
			asked.route, asked.captured = ep.rows[at], captured
			asked.spellCaptured()
		}
	}
	return above + asked.path + slash, asked.path + slash
}

// onPath returns the capabilities on one path. As in authorize, the rules for both names of a renamed route count, and some routes need no
// rule at all.
func (h *capabilityHandlers) onPath(c *call, acl *policy.ACL, prefix, path string) []string {
	path, rest := h.spell(c, path)
	granted := acl.Capabilities(prefix + path)

	// Only routes of the table have such special cases, and they make no difference for a root token.
	ep, captured := h.locate.router.find(strings.TrimSuffix(rest, "/"))
	if ep == nil || acl.Root() {
		return granted
	}

	decide := func(path string) policy.Decision {
		return acl.Check(policy.Request{Path: path, Capability: policy.Read})
	}
	own := decide(prefix + path)
	namespace := prefix + path[:len(path)-len(rest)]

	for op, row := range ep.rows {
		asked := &resource{route: row, captured: captured}
		if _, _, denied := asked.denialBelowAuth(acl, policy.Request{Capability: policy.Read}, namespace); denied {
			return []string{"deny"}
		}

		switch {
		case row == nil || row.access == open:
		// Any valid token may use this route, unless a rule denies it.
		case row.access != byPolicy && row.access != sudo:
			if !row.isDeniedBy(own) {
				granted = append(granted, operation(op).capability().String())
			}
		// This is an old name. The rules for the new one count too, and if they deny it, so is this one denied.
		case row.canonical != "" && own.Refusal != policy.DeniedByRule:
			other := namespace + asked.canonicalPath()
			if decide(other).Refusal == policy.DeniedByRule {
				return []string{"deny"}
			}
			granted = append(granted, acl.Capabilities(other+rest[len(strings.TrimSuffix(rest, "/")):])...)
		}
	}

	// "deny" is only reported if nothing else is granted.
	slices.Sort(granted)
	if granted = slices.Compact(granted); len(granted) > 1 {
		granted = slices.DeleteFunc(granted, func(name string) bool { return name == "deny" })
	}
	return granted
}

// resultant contains the effective rules of a token for Vault's web interface. The paths are absolute: they begin with the
// namespace of the policies.
type resultant struct {
	Root  bool                     `json:"root"`
	Exact map[string]resultantRule `json:"exact_paths"`
	// Glob contains prefixes without their "*". A pattern with "+" is written unchanged.
	Glob   map[string]resultantRule `json:"glob_paths"`
	Chroot string                   `json:"chroot_namespace"` // always empty: listeners are not limited to a namespace
}

// resultantRule contains the effective rule of one pattern.
type resultantRule struct {
	Capabilities []string         `json:"capabilities"`
	LeaseScope   string           `json:"lease_scope,omitempty"`
	MinWrap      int64            `json:"min_wrapping_ttl,omitempty"` // seconds
	MaxWrap      int64            `json:"max_wrapping_ttl,omitempty"` // seconds
	Allowed      map[string][]any `json:"allowed_parameters,omitempty"`
	Denied       map[string][]any `json:"denied_parameters,omitempty"`
	Required     []string         `json:"required_parameters,omitempty"`
}

// resultantACL serves sys/internal/ui/resultant-acl.
func (h *capabilityHandlers) resultantACL(c *call) (response, error) {
	data := resultant{Root: c.grant.acl.Root(), Exact: map[string]resultantRule{}, Glob: map[string]resultantRule{}}
	err := h.acls.withRules(c.ctx, c.grant.acl, c.caller.tokenNS.path, func(rules []policy.Merged) {
		for _, m := range rules {
			path := c.caller.tokenNS.path + m.Pattern
			switch {
			case m.Exact:
				data.Exact[path] = describeRule(m)
			case m.Prefix:
				data.Glob[path[:len(path)-1]] = describeRule(m)
			default:
				data.Glob[path] = describeRule(m)
			}
		}
	})
	if err != nil {
		return response{}, err
	}
	return response{data: data, mountType: systemType}, nil
}

// describeRule converts the effective rule of a pattern for the response.
func describeRule(m policy.Merged) resultantRule {
	r := resultantRule{
		Capabilities: m.Capabilities, MinWrap: int64(m.MinWrap / time.Second), MaxWrap: int64(m.MaxWrap / time.Second),
		Allowed: m.Allowed, Denied: m.Denied, Required: m.Required,
	}
	if m.OwnOnly {
		r.LeaseScope = "own"
	}
	return r
}
