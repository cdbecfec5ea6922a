package policy

// These are the names of the built-in policies. Root and response-wrapping cannot be written or deleted, default cannot be
// deleted.
const (
	RootName     = "root"
	DefaultName  = "default"
	WrappingName = "response-wrapping"
)

// MaxName is the maximum length of a policy's name, in bytes.
const MaxName = 128

// Root returns the policy that allows everything. It has no text, and no policy text is equivalent to it.
func Root() *Policy { return &Policy{Name: RootName, root: true} }

// NewDefault is the text of the default policy that a new cluster or namespace stores. A token may revoke itself with all of its
// leases, so it gains nothing by revoking one. The rule is exact: one for sys/leases/revoke/* would outrank an operator's path "*".
const NewDefault = Default + `
# It may give up its own leases.
path "sys/leases/revoke" {
    capabilities = ["update"]
    lease_scope  = "own"
}
`

// Default is the text of the default policy where none is stored. It never changes, since that would change the policy of existing
// clusters.
//
// It grants what Vault's default policy grants on the paths that exist here, with one exception: a lease can be used only by the token
// that owns it or by an ancestor of that token. So a leaked lease ID is useless to others.
const Default = `# A token may look at itself, renew itself and give itself up.
path "auth/token/lookup-self" {
    capabilities = ["read"]
}
path "auth/token/renew-self" {
    capabilities = ["update"]
}
path "auth/token/revoke-self" {
    capabilities = ["update"]
}

# It may ask what it is allowed to do.
path "sys/capabilities-self" {
    capabilities = ["update"]
}
path "sys/internal/ui/resultant-acl" {
    capabilities = ["read"]
}

# It may look up and renew its own leases, by the new path and the old one.
# Remove lease_scope to let it reach every lease whose ID it knows.
path "sys/leases/lookup" {
    capabilities = ["update"]
    lease_scope  = "own"
}
path "sys/leases/renew" {
    capabilities = ["update"]
    lease_scope  = "own"
}
path "sys/renew" {
    capabilities = ["update"]
    lease_scope  = "own"
}

# It may wrap values, and look at and open what was wrapped for it.
path "sys/wrapping/wrap" {
    capabilities = ["update"]
}
path "sys/wrapping/lookup" {
    capabilities = ["update"]
}
path "sys/wrapping/unwrap" {
    capabilities = ["update"]
}
`

// ResponseWrapping is the text of the policy of wrapping tokens. It is not stored and cannot be changed. It allows only unwrapping and
// looking up a wrapped response.
const ResponseWrapping = `# A wrapping token may open what it wraps, and look at when it was made.
path "sys/wrapping/unwrap" {
    capabilities = ["update"]
}
path "sys/wrapping/lookup" {
    capabilities = ["update"]
}
`
