package tokens

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ryanuber/go-glob"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/replica"
)

// These are the limits of token roles. Lengths are in bytes.
const (
	maxRoleName   = 128
	maxPathSuffix = 128
	// roleTries is how many times a change of a role is tried when it conflicts with other changes.
	roleTries = 8
)

// Role contains the settings for tokens created at auth/token/create/<name>. Of Params it uses Period, ExplicitMaxTTL, NumUses,
// NoDefaultPolicy, BoundCIDRs, Type and Created.
type Role struct {
	Name string `json:"name"`

	// These are the policies that the tokens may and may not have, as names or as patterns in which "*" matches any text.
	// The caller does not need to have the Allowed ones itself.
	AllowedPolicies        []string `json:"allowed_policies,omitempty"`
	AllowedPoliciesGlob    []string `json:"allowed_policies_glob,omitempty"`
	DisallowedPolicies     []string `json:"disallowed_policies,omitempty"`
	DisallowedPoliciesGlob []string `json:"disallowed_policies_glob,omitempty"`

	Orphan     bool   `json:"orphan,omitempty"`      // the tokens have no parent
	Renewable  bool   `json:"renewable,omitempty"`   // the tokens may be renewed
	PathSuffix string `json:"path_suffix,omitempty"` // the end of the path of the tokens' leases

	// PeriodSince is when Period got its value, zero if that is not known. A token does not record whether its period was its creator's
	// choice or the role's. So it keeps a period that is shorter than the role's, until the role's period changes.
	PeriodSince lease.Time `json:"period_since,omitempty"`

	tokenparams.Params
}

// roleName matches valid role names, which are one path segment.
var roleName = lazy.Regexp(`^\w([\w.-]*\w)?$`)

// ValidRoleName reports whether name is valid for a token role.
func ValidRoleName(name string) bool { return len(name) <= maxRoleName && roleName().MatchString(name) }

func checkRoleName(name string) error {
	if !ValidRoleName(name) {
		return lease.Invalidf("role name %q is invalid: give at most %d letters, digits, '_', '-' and '.'",
			lease.Printable(name), maxRoleName)
	}
	return nil
}

// CheckRole normalizes a role, and returns an error if Put would refuse it.
func CheckRole(r *Role) error {
	if err := checkRoleName(r.Name); err != nil {
		return err
	}
	return r.check()
}

// Roles manages the token roles of all namespaces. It is safe for concurrent use.
type Roles struct {
	replica *replica.Replica
	barrier *barrier.Barrier
}

// NewRoles returns a Roles.
func NewRoles(r *replica.Replica, b *barrier.Barrier) *Roles { return &Roles{r, b} }

// List returns the sorted names of a namespace's token roles that follow after, at most limit of them. more reports whether
// there are others.
func (r *Roles) List(ns, after string, limit int) (names []string, more bool, err error) {
	mount, prefix := r.store(ns)
	return r.barrier.Store(mount).Level(prefix, after, limit)
}

// Get returns a token role, nil if it does not exist.
func (r *Roles) Get(ns, name string) (*Role, error) {
	mount, prefix := r.store(ns)
	text, ok, err := r.barrier.Store(mount).Get(prefix + name)
	if err != nil || !ok {
		return nil, err
	}
	return readRole(text)
}

// Put creates or changes a token role. change gets the existing role or a new one, and may return an error. It is called
// again after a conflicting change.
func (r *Roles) Put(ctx context.Context, ns, name string, change func(*Role) error) error {
	if err := checkRoleName(name); err != nil {
		return err
	}

	mount, prefix := r.store(ns)
	kept := r.barrier.Store(mount)
	for range roleTries {
		text, seen, err := kept.GetVersioned(prefix + name)
		if err != nil {
			return err
		}

		// A new role is renewable unless change says otherwise.
		role := &Role{Name: name, Renewable: true}
		if text != nil {
			if role, err = readRole(text); err != nil {
				return err
			}
		} else if r.replica.FeatureLevel() >= feature.RoleCreation {
			role.Created = r.replica.Now()
		}

		period := role.Period
		if err := change(role); err != nil {
			return err
		}
		// PeriodSince tells later renewals which tokens are older than this period.
		if text == nil || role.Period != period {
			role.PeriodSince = r.replica.Now()
		}
		if err := role.check(); err != nil {
			return err
		}

		// The role is written only if nobody has changed it since it was read. Otherwise the loop starts over.
		if text, err = json.Marshal(role); err != nil {
			return lease.AsError(err)
		}
		if err = kept.CompareAndSwap(ctx, prefix+name, seen, text, 0); !errors.Is(err, lease.ErrChanged) {
			return err
		}
	}
	return lease.Errorf(lease.Conflict, "role %q had too many concurrent changes: try again", name)
}

// Delete removes a token role. An unknown one is not an error. Tokens created with it stay valid until they expire but can
// no longer be renewed.
func (r *Roles) Delete(ctx context.Context, ns, name string) error {
	mount, prefix := r.store(ns)
	return r.barrier.Store(mount).Delete(ctx, prefix+name)
}

// asked returns the role that a request names, nil if it names none.
func (r *Roles) asked(req Request) (*Role, error) {
	if req.Role == "" {
		return nil, nil
	}
	role, err := r.Get(req.Namespace, req.Role)
	if err == nil && role == nil {
		err = lease.Invalidf("unknown role %s", lease.Printable(req.Role))
	}
	return role, err
}

// current returns the role of t for its renewal, nil if it is gone.
func (r *Roles) current(t *lease.Token) (*backend.CurrentRole, error) {
	role, err := r.Get(t.Namespace, t.Role)
	if role == nil || err != nil {
		return nil, err
	}

	// If the role's period has changed since the token was created, it replaces the token's, even if it is longer.
	period := lease.MinLimit(t.Period, role.Period)
	if role.PeriodSince > t.Created {
		period = role.Period
	}
	return &backend.CurrentRole{LoginLimits: backend.LoginLimits{Period: period}, Created: role.Created, Grants: role.grants}, nil
}

// store returns where a namespace's token roles are stored. They belong to its token mount, so that they are deleted with
// it. A namespace that is older than token mounts has its roles in the cluster's token mount, under its own prefix.
func (r *Roles) store(ns string) (mountID, prefix string) {
	r.replica.Read(func(v *fsm.View) {
		if m := v.MountOf(ns, mounts.TokenPath); m != nil && m.Path == mounts.TokenPath {
			mountID, prefix = m.ID, "role/"
			return
		}
		mountID, prefix = v.Cluster().TokenMountID, "namespace/"+ns+"/role/"
	})
	return mountID, prefix
}

func readRole(text []byte) (*Role, error) {
	role := new(Role)
	if err := json.Unmarshal(text, role); err != nil {
		return nil, &lease.Error{Code: lease.Internal, Message: "a stored token role cannot be read", Err: err}
	}
	return role, nil
}

// check normalizes a new or changed role, or returns an error if it is invalid.
func (r *Role) check() error {
	for _, list := range []struct {
		name  string
		names *[]string
	}{
		{"allowed_policies", &r.AllowedPolicies}, {"allowed_policies_glob", &r.AllowedPoliciesGlob},
		{"disallowed_policies", &r.DisallowedPolicies}, {"disallowed_policies_glob", &r.DisallowedPoliciesGlob},
	} {
		// Each list is normalized in place before it is checked.
		*list.names = cleanNames(*list.names)
		if len(*list.names) > maxPolicies {
			return lease.Invalidf("%s: %d names given, at most %d are allowed", list.name, len(*list.names), maxPolicies)
		}
		for _, name := range *list.names {
			if len(name) > policy.MaxName || field.CheckText(name) != nil {
				return lease.Invalidf("%s: %q is too long or cannot be printed",
					list.name, lease.Printable(name[:min(len(name), policy.MaxName)]))
			}
		}
	}

	if d := r.defect(); d != nil {
		return lease.Unsafef("the role %s: %s", d.What, d.Remedy)
	}

	if r.PathSuffix == "" {
		return nil
	}
	if err := lease.CheckPath(r.PathSuffix); err != nil {
		return lease.Invalidf("given role path suffix contains invalid characters: %v", err)
	}
	if len(r.PathSuffix) > maxPathSuffix {
		return lease.Invalidf("given role path suffix is %d bytes long, at most %d are allowed", len(r.PathSuffix), maxPathSuffix)
	}
	return nil
}

// cleanNames returns the names trimmed and in lower case, sorted, and without duplicates or empty ones.
func cleanNames(names []string) []string {
	var clean []string
	for _, name := range names {
		if name = strings.ToLower(strings.TrimSpace(name)); name != "" {
			clean = append(clean, name)
		}
	}
	slices.Sort(clean)
	return slices.Compact(clean)
}

// restricts reports whether the role limits the policies of its tokens.
func (r *Role) restricts() bool { return r != nil && (r.allows() || r.disallows()) }

// allows reports whether the role has a list of allowed policies.
func (r *Role) allows() bool { return len(r.AllowedPolicies)+len(r.AllowedPoliciesGlob) > 0 }

// grants reports whether a token of the role may keep a policy. Without a list of allowed policies, its creator has chosen them.
func (r *Role) grants(name string) bool {
	listed := slices.Contains(r.AllowedPolicies, name) || matchesAny(r.AllowedPoliciesGlob, name)
	return !r.refuses(name) && (listed || !r.allows() || name == policy.DefaultName)
}

// disallows reports whether the role has a list of disallowed policies.
func (r *Role) disallows() bool {
	return len(r.DisallowedPolicies)+len(r.DisallowedPoliciesGlob) > 0
}

// apply adds the role's settings to a request; r may be nil. It is called after the request was checked. So a period that the role sets
// needs no sudo, while one that the caller asks for still does.
func (r *Role) apply(req *Request) (warnings []string) {
	if r == nil {
		return nil
	}

	// The role alone decides whether the token is an orphan.
	req.Orphan, req.NoParent = r.Orphan, false
	if r.PathSuffix != "" {
		req.Path += "/" + r.PathSuffix
	}

	// The remaining settings are limits: the stricter of the role's value and the request's counts. new(bool) points to false.
	if !r.Renewable {
		req.Renewable = new(bool)
	}
	if req.NumUses == 0 || (r.NumUses > 0 && r.NumUses < req.NumUses) {
		req.NumUses = r.NumUses
	}
	return append(capByRole(&req.ExplicitMaxTTL, r.ExplicitMaxTTL, "Explicit max TTL"), capByRole(&req.Period, r.Period, "Period")...)
}

// capByRole limits a requested duration to the role's, which is also used if none was requested. It returns a warning if both are set.
func capByRole(asked *time.Duration, has time.Duration, what string) []string {
	switch {
	case has == 0:
		return nil
	case *asked == 0:
		*asked = has
		return nil
	}

	*asked = min(*asked, has)
	return []string{fmt.Sprintf("%s specified both during creation call and in role; using the lesser value of %d seconds", what,
		int64(*asked/time.Second))}
}

// decidePolicies returns the policies of a token created with the role. If none are asked for, the token gets the allowed ones, or own,
// which are the caller's, if the role has no list of allowed policies. own is no limit: a stored role that only disallows policies lets the
// caller ask for any other, also for those that it does not have. The order of the checks and the error texts are Vault's.
func (r *Role) decidePolicies(asked, own []string, noDefault bool) ([]string, error) {
	addDefault := !noDefault && !r.NoDefaultPolicy && !r.refuses(policy.DefaultName)
	var policies []string
	if len(asked) > 0 {
		policies = cleanPolicies(asked, addDefault)
	}

	switch {
	case !r.allows() && len(policies) == 0:
		policies = cleanPolicies(own, addDefault)
	case r.allows():
		allowed := cleanPolicies(r.AllowedPolicies, addDefault)
		if len(policies) == 0 {
			policies = allowed
		}
		for _, name := range policies {
			if !slices.Contains(allowed, name) && !matchesAny(r.AllowedPoliciesGlob, name) {
				return nil, lease.Invalidf("token policies (%q) must be subset of the role's allowed policies (%q) or glob policies (%q)",
					policies, allowed, r.AllowedPoliciesGlob)
			}
		}
	}

	// The disallowed policies are checked last, so they win over the allowed ones and over the caller's own.
	for _, name := range policies {
		if r.refuses(name) {
			return nil, lease.Invalidf("token policy %q is disallowed by this role", name)
		}
	}
	return policies, nil
}

// refuses reports whether the role disallows a policy, by name or by pattern.
func (r *Role) refuses(name string) bool {
	return slices.Contains(r.DisallowedPolicies, name) || matchesAny(r.DisallowedPoliciesGlob, name)
}

// matchesAny reports whether one of the patterns matches a name. Every "*" matches any text, including the empty one.
func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return glob.Glob(p, name) })
}
