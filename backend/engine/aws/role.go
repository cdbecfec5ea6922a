package aws

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// The credential types.
const (
	iamUser         = "iam_user"
	assumedRole     = "assumed_role"
	federationToken = "federation_token"
	sessionToken    = "session_token"
)

// MaxRoleName is the maximum length of a role's name, in bytes.
const MaxRoleName = 128

// roles stores the roles of a mount, by name.
var roles = stored.Collection[role]{Prefix: "role/", Noun: "role"}

// role defines the type and the permissions of the credentials to create.
type role struct {
	Types  []string `json:"types,omitempty"`  // the credential type, or two of them for a role in Vault's old form
	Legacy bool     `json:"legacy,omitempty"` // the types follow from the old field policy or arn

	PolicyARNs     []string `json:"policy_arns,omitempty"`     // the managed policies
	PolicyDocument string   `json:"policy_document,omitempty"` // the inline policy, as JSON without white space
	RoleARNs       []string `json:"role_arns,omitempty"`
	Groups         []string `json:"groups,omitempty"` // the names of IAM groups

	// Each of these applies only to some credential types, which checkTypes lists.
	Tags        map[string]string `json:"tags,omitempty"`
	SessionTags map[string]string `json:"session_tags,omitempty"`
	ExternalID  string            `json:"external_id,omitempty"`
	DefaultTTL  time.Duration     `json:"default_ttl,omitempty"` // the field default_sts_ttl; 0 for the default of stsTTL
	MaxTTL      time.Duration     `json:"max_ttl,omitempty"`     // the field max_sts_ttl; 0 for the mount's maximum
	UserPath    string            `json:"user_path,omitempty"`   // the IAM path of users; empty for /
	Boundary    string            `json:"boundary,omitempty"`    // the ARN of the users' permissions boundary
	MFASerial   string            `json:"mfa_serial,omitempty"`  // the MFA device whose code a session token needs

	// NodeUseSince is the NodeUseSince that config/root had when a token of the root namespace last approved the role, by writing it anew.
	// See predates.
	NodeUseSince lease.Time `json:"node_use_since,omitempty"`
}

// is reports whether the role has this credential type.
func (r *role) is(kind string) bool { return slices.Contains(r.Types, kind) }

// userPath returns the IAM path for the role's users.
func (r *role) userPath() string {
	if r.UserPath == "" && r.is(iamUser) {
		return "/"
	}
	return r.UserPath
}

// stsTTL returns the TTL of the role's STS credentials if a request sets none.
func (r *role) stsTTL() time.Duration {
	return lease.MinLimit(cmp.Or(r.DefaultTTL, DefaultSTSTTL), r.MaxTTL)
}

// readRole returns a role with the names of its fields in the API, or nil if there is none.
func readRole(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	r, err := roles.Get(req.Store, name)
	if r == nil || err != nil {
		return nil, err
	}

	return &backend.Response{Data: map[string]any{
		"credential_type": strings.Join(r.Types, ","), "policy_arns": notNil(r.PolicyARNs), "role_arns": notNil(r.RoleARNs),
		"policy_document": r.PolicyDocument, "iam_groups": notNil(r.Groups), "iam_tags": notNilMap(r.Tags),
		"default_sts_ttl": int64(r.DefaultTTL / time.Second), "max_sts_ttl": int64(r.MaxTTL / time.Second),
		"user_path": r.UserPath, "permissions_boundary_arn": r.Boundary, "external_id": r.ExternalID,
		"session_tags": notNilMap(r.SessionTags), "mfa_serial_number": r.MFASerial,
	}}, nil
}

// notNil returns an empty list in place of nil, which JSON would show as null.
func notNil(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}

// notNilMap returns an empty map in place of nil, which JSON would show as null.
func notNilMap(m map[string]string) map[string]string {
	if m == nil {
		return map[string]string{}
	}
	return m
}

// writeRole creates a role, or changes the fields that were sent if it exists.
func writeRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	if err := lease.CheckPath(name); err != nil {
		return nil, lease.Errorf(lease.Invalid, "name: %s", err)
	}
	if len(name) > MaxRoleName {
		return nil, lease.Errorf(lease.Invalid, "name: %d bytes long, at most %d are allowed: choose a shorter one", len(name), MaxRoleName)
	}

	var warnings, advice []string
	err := roles.Update(ctx, req.Store, name, func(r *role, _ bool) error {
		conf, err := rootConfig.Get(req.Store, "")
		if err != nil {
			return err
		}

		before := *r

		// When the root namespace writes a role that predates the nodes' credentials, the role starts empty. So nothing that the tenant has
		// chosen is approved without being sent again.
		if r.predates(conf) && !req.IsFromTenant() {
			*r = role{NodeUseSince: conf.NodeUseSince}
		}

		in := roleFields.Read(req.Params)
		r.read(in)
		warnings = r.readLegacy(in)
		r.check(in)
		advice = r.advice()

		// Only a tenant's change needs a further check.
		if in.Err() != nil || !req.IsFromTenant() {
			return in.Err()
		}
		return r.admitChange(&before, conf)
	})
	if err != nil {
		return nil, err
	}
	return backend.Advised(warnings, advice), nil
}

// read applies the fields that were sent; the empty value clears a field.
func (r *role) read(in *field.Reader) {
	if in.Has("credential_type") {
		r.Types, r.Legacy = nil, false
		if kind := in.String("credential_type"); kind != "" {
			r.Types = []string{kind}
		}
	}

	field.Update(in, "policy_arns", &r.PolicyARNs)
	field.Update(in, "role_arns", &r.RoleARNs)
	field.Update(in, "iam_groups", &r.Groups)
	field.Update(in, "iam_tags", &r.Tags)
	field.Update(in, "session_tags", &r.SessionTags)
	field.Update(in, "external_id", &r.ExternalID)
	field.Update(in, "user_path", &r.UserPath)
	field.Update(in, "permissions_boundary_arn", &r.Boundary)
	field.Update(in, "mfa_serial_number", &r.MFASerial)
	field.Update(in, "default_sts_ttl", &r.DefaultTTL)
	field.Update(in, "max_sts_ttl", &r.MaxTTL)

	// Has would also be true for the alias policy, which readLegacy handles.
	if in.Sent("policy_document") {
		r.PolicyDocument = readPolicy(in, "policy_document")
	}
}

// readLegacy applies policy and arn, the two fields of Vault's old form, and returns warnings that they are deprecated. Unless
// credential_type is sent too, the type follows from them.
func (r *role) readLegacy(in *field.Reader) (warnings []string) {
	policy, arn := in.String("policy"), in.String("arn")
	if policy == "" && arn == "" {
		return nil
	}
	if policy != "" && arn != "" {
		in.Failf("policy and arn: send one of them, or the fields that replace them")
	}

	if !in.Has("credential_type") {
		r.Types, r.Legacy = oldTypes(policy, arn), true
	}

	if policy != "" {
		if in.Sent("policy_document") {
			in.Failf("policy: is the old name of policy_document: send one of them")
		}
		warnings = append(warnings, "policy is deprecated: send policy_document and credential_type")
		r.PolicyDocument = readPolicy(in, "policy")
	}

	if arn == "" {
		return warnings
	}

	warnings = append(warnings, "arn is deprecated: send policy_arns or role_arns, and credential_type")
	switch {
	case in.Has("policy_arns") || in.Has("role_arns"):
		in.Failf("arn: is the old name of policy_arns and role_arns: send one of them")
	case strings.Contains(arn, ":role/"):
		r.RoleARNs = []string{arn}
	case strings.Contains(arn, ":policy/"):
		r.PolicyARNs = []string{arn}
	default:
		in.Failf("arn: %q is neither a role ARN nor a policy ARN", field.CleanText(arn))
	}
	return warnings
}

// oldTypes returns the credential types that follow from the two fields of Vault's old form. It returns nil if there is no policy, and arn
// is neither that of a role nor that of a policy.
func oldTypes(policy, arn string) []string {
	switch {
	case policy != "":
		return []string{iamUser, federationToken}
	case strings.Contains(arn, ":role/"):
		return []string{assumedRole}
	case strings.Contains(arn, ":policy/"):
		return []string{iamUser}
	}
	return nil
}
