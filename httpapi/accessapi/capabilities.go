package accessapi

import (
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/barrier"
)

var errMissingToken = lease.Errorf(lease.Invalid, "missing token")

// policyEvaluator says what policies grant, as the pipeline would decide it.
type policyEvaluator interface {
	// Capabilities returns what a token of the call's namespace could do on paths, by path. t is nil for the caller's own token.
	Capabilities(c route.Call, t *lease.Token, paths []string) (map[string][]string, error)
	// WithRules calls use with the merged rules of the caller's policies.
	WithRules(c route.Call, use func([]policy.Merged)) error
}

// capabilityHandlers serve the paths that return the capabilities of tokens.
type capabilityHandlers struct {
	pipeline policyEvaluator
	state    *fsm.State
	barrier  *barrier.Barrier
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
func (h *capabilityHandlers) capabilitiesSelf(c route.Call) (route.Response, error) {
	paths, err := readPaths(c.Reader())
	if err != nil {
		return route.Response{}, err
	}
	return h.describeCapabilities(c, nil, paths)
}

// capabilitiesOf serves sys/capabilities.
func (h *capabilityHandlers) capabilitiesOf(c route.Call) (route.Response, error) {
	bearer := c.Reader().String("token")
	if err := c.Reader().Err(); err != nil {
		return route.Response{}, err
	}
	if bearer == "" {
		return route.Response{}, errMissingToken
	}

	hash, err := h.barrier.HashToken(bearer)
	if err != nil {
		return route.Response{}, err
	}
	return h.capabilitiesFound(c, route.ErrInvalidToken, func(v *fsm.View) *lease.Token { return v.Token(hash) })
}

// capabilitiesAccessor serves sys/capabilities-accessor.
func (h *capabilityHandlers) capabilitiesAccessor(c route.Call) (route.Response, error) {
	accessor := c.Reader().String("accessor")
	if err := c.Reader().Err(); err != nil {
		return route.Response{}, err
	}
	if accessor == "" {
		return route.Response{}, errNoAccessor
	}
	return h.capabilitiesFound(c, errInvalidAccessor, func(v *fsm.View) *lease.Token { return v.TokenByAccessor(accessor) })
}

// capabilitiesFound returns the capabilities of another token of the call's namespace. A token of another namespace, an
// expired and a nonexistent one give the same error (T3, T29).
func (h *capabilityHandlers) capabilitiesFound(c route.Call, unknown error, find func(*fsm.View) *lease.Token) (route.Response, error) {
	paths, err := readPaths(c.Reader())
	if err != nil {
		return route.Response{}, err
	}

	d, ok := findToken(h.state, c, c.Namespace(), find)
	if !ok {
		return route.Response{}, unknown
	}
	return h.describeCapabilities(c, d.token, paths)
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

// describeCapabilities returns what the policies of a token grant on paths of the call's namespace. t is nil for the caller's own token.
func (h *capabilityHandlers) describeCapabilities(c route.Call, t *lease.Token, paths []string) (route.Response, error) {
	caps, err := h.pipeline.Capabilities(c, t, paths)
	if err != nil {
		return route.Response{}, err
	}

	// As in Vault, the result for a single path is also under the key "capabilities".
	if len(paths) == 1 {
		caps["capabilities"] = caps[paths[0]]
	}
	return route.Response{Data: caps, TopLevel: true, MountType: route.SystemType}, nil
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
func (h *capabilityHandlers) resultantACL(c route.Call) (route.Response, error) {
	data := resultant{Root: c.ACL().Root(), Exact: map[string]resultantRule{}, Glob: map[string]resultantRule{}}
	err := h.pipeline.WithRules(c, func(rules []policy.Merged) {
		for _, m := range rules {
			path := c.TokenNamespace().Path + m.Pattern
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
		return route.Response{}, err
	}
	return route.Response{Data: data, MountType: route.SystemType}, nil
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
