package lease

import (
	"slices"
	"time"
)

// Token is a bearer token as it is stored: only the keyed hash of the secret is kept. The token ends with its lease.
type Token struct {
	Hash        string // hex HMAC-SHA-256 of the bearer secret under the token key
	Accessor    string // may be shown: it does not grant the token's rights
	Namespace   string // namespace ID
	Parent      string // the hash of the parent token; empty for an orphan
	LeaseID     string // the ID of the token's own lease
	Path        string // the path that created it, such as "auth/token/create"
	DisplayName string
	Role        string // the role of the auth method or token mount that created it; may be empty
	Policies    []string
	Meta        map[string]string

	// Login is the login that the token has inherited from its parent. It is nil if there was none to inherit, as for a login's own token.
	Login *Login
	// Holder is the login that the token descends from, or the creator of the orphan that it is or descends from. It only names them, and
	// grants nothing. It is zero for a login's own token, for the descendants of the root token, and where it is not known.
	Holder SharedHolder
	// Identity comes from the login that created the token or one of its ancestors. It is nil if no login did, in a wrapping token, and
	// in one that was created below feature.Templates.
	Identity *Identity
	// Groups are the groups by which the token's own login got policies. It is nil if the login got none that way.
	Groups *Groups

	Created         Time
	TTL             time.Duration // as granted at creation
	ExplicitMaxTTL  time.Duration // the hard limit of its lifetime, which also applies to a periodic token; 0 for none
	Period          time.Duration // what each renewal grants to a periodic token; 0 if it is not periodic
	Renewable       bool
	OrphansChildren bool  // it is revoked, and its children remain valid as orphans (revoke-orphan)
	InQuotas        bool  // it wraps its creator's own data, and so counts in lease quotas, unlike other wrapping tokens
	ExactName       bool  // it is the token of a login, whose Holder has ExactName
	LoginAbove      uint8 // by how many segments the namespace of Login is above Namespace
	NumUses         int   // the uses that are left; 0 for unlimited, SpentUses if none is left
	// BoundCIDRs are the networks from which the token may be used. An empty list allows all.
	BoundCIDRs []string

	// RevokedBy is the job that revokes the token, 0 if no job has marked it. A revoked token is kept while it has descendants, so that
	// none of them becomes valid again.
	RevokedBy uint64
}

// Groups are the groups of a login that its role has mapped to policies. They never change.
type Groups struct {
	Names []string // the names of the groups, sorted
	// Policies are those that the groups granted. A token's other policies come from the role.
	Policies []string
}

// SpentUses is the NumUses of a token whose last use has been taken.
const SpentUses = -1

// Orphan reports whether the token has no parent that would revoke it by its own end.
func (t *Token) Orphan() bool { return t.Parent == "" }

// Root reports whether the token has the root policy.
func (t *Token) Root() bool {
	for _, p := range t.Policies {
		if p == "root" {
			return true
		}
	}
	return false
}

// WrappingPath is the path that creates wrapping tokens. No user can give this path to a token.
const WrappingPath = "sys/wrapping/wrap"

// Wrapping reports whether the token wraps a response. Such a token can only be used to look up, unwrap or rewrap that response.
func (t *Token) Wrapping() bool { return t.Path == WrappingPath }

// MaxTokenPolicies is how many policies a token may have.
const MaxTokenPolicies = 1024

// CheckLogin returns why a login cannot get a token with these policies, which include the default one, and this metadata.
func CheckLogin(policies []string, meta map[string]string) error {
	if slices.Contains(policies, "root") {
		return Invalidf("auth methods cannot create root tokens")
	}
	if len(policies) > MaxTokenPolicies {
		return Invalidf("the login would carry %d policies, at most %d are allowed", len(policies), MaxTokenPolicies)
	}
	return CheckMeta(meta)
}

// Limits of metadata, in entries and bytes.
const (
	maxMeta     = 64
	maxMetaText = 512
)

// CheckMeta returns an error if the metadata of a token or namespace is too large. It may contain any text, which must be escaped
// where it is shown.
func CheckMeta(meta map[string]string) error {
	if len(meta) > maxMeta {
		return Invalidf("meta has %d entries, at most %d are allowed", len(meta), maxMeta)
	}
	for key, value := range meta {
		for _, text := range []string{key, value} {
			if len(text) > maxMetaText {
				return Invalidf("meta contains a string of %d bytes, at most %d are allowed", len(text), maxMetaText)
			}
		}
	}
	return nil
}
