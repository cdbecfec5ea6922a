// Package approle is the "approle" auth method: machines log in with a role_id, which identifies their role, and a secret_id,
// which proves that they may use it. A secret_id can be limited to a number of uses and to a time.
//
// The keys in a mount's store:
//
//	key                                 the HMAC key of all hashes below, made by the first write of a role
//	role/<name>                         a role: its limits, its role_id and its generation
//	role-id/<hash>                      the role that a role_id belongs to
//	secret-id/<generation>/<accessor>   a secret_id of a role: its limits and hash, never the secret_id itself
//	remains/<time>-<generation>         a deleted role whose secret_ids have yet to be removed
//
// Each new role gets a random generation. The deletion of a role therefore makes all its secret_ids useless at once, and a new
// role of the same name does not accept them. An accessor is a keyed hash of its secret_id. So a login and a lookup by accessor
// read the same entry directly, and the last use, which removes the entry, is a single log entry.
//
// What the package guarantees:
//   - Only keyed hashes of a secret_id are stored (T1, stolen tokens). An unknown role_id and a wrong secret_id get the same
//     response after the same steps (T2, guessed tokens; T29, responses that reveal what exists).
//   - A secret_id with n uses allows at most n logins, however many are concurrent: each use is a conditional write. A use whose
//     outcome is unknown counts as used.
//   - A secret_id with a time limit is removed from the store when it expires. Those of deleted roles are removed in bounded steps
//     by the deletion, by later writes of roles and secret_ids, and by tidy/secret-id.
package approle

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits. Texts are counted in bytes.
const (
	MaxRoleName = 128
	MaxID       = 4 << 10 // the longest role_id or secret_id
	MaxMetadata = 63      // the most entries of metadata, not counting the role's name, which is added
	MaxMetaText = 512     // the longest key or value of metadata
)

// MinSecretID is the least number of characters in a secret_id that the caller chooses.
const MinSecretID = 16

const (
	maxTries   = 8    // attempts at a conditional write
	maxWaiting = 4096 // requests that hold a lock or wait for one
)

// Backend is the auth method. It is safe for concurrent use.
type Backend struct {
	*backend.RouteTable
	locks  *backend.KeyedLock
	logged loggedRoles
}

// New makes the auth method.
func New() *Backend {
	b := &Backend{locks: backend.NewKeyedLock(maxWaiting)}
	b.RouteTable = backend.NewRouteTable(b.routes())
	return b
}

// Spec declares the auth method.
func (b *Backend) Spec() *backend.Spec {
	return &backend.Spec{
		Type: "approle", API: b, NormalizePath: b.LowerName, Exists: b.Exists,
		Auth: &backend.Auth{Login: b.Login, Renew: b.RenewLogin, Role: b.LoginRole},
	}
}

// request is a call to one of the paths.
type request struct {
	*backend.Request
	name string        // the name of the role in the path; "" if the path has none
	in   *field.Reader // reads the parameters
}

// serve returns a Handler that checks the name of the role in the path before it calls f.
func (b *Backend) serve(f func(context.Context, *request) (*backend.Response, error)) backend.Handler {
	return func(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
		if name != "" {
			if err := checkName(name); err != nil {
				return nil, err
			}
		}
		return f(ctx, &request{Request: req, name: name, in: b.Read(req)})
	}
}

// Exists reports whether the role of a write to role/<name> exists. For all other paths it returns true, so that writes to them need the
// capability "update", as in Vault.
func (b *Backend) Exists(_ context.Context, req *backend.Request) (bool, error) {
	route, name, err := b.Find(backend.Write, req.Path)
	if err != nil || route.Path != "role/{role_name}" {
		return true, nil
	}
	if checkName(name) != nil {
		return false, nil
	}

	r, err := roles.Get(req.Store, name)
	return r != nil, err
}

// checkName returns an error for an invalid role name. The name in a request is lowered before policies check its path. Lowering it only
// here would let a second spelling bypass a rule that denies the first (T4, access is checked for what is then used).
func checkName(name string) error {
	if len(name) > MaxRoleName {
		return lease.Errorf(lease.Invalid, "role_name: %d bytes long, at most %d are allowed: choose a shorter one", len(name), MaxRoleName)
	}
	if err := lease.CheckPath(name); err != nil {
		return lease.Errorf(lease.Invalid, "role_name: %s", err)
	}
	if lower := strings.ToLower(name); lower != name {
		return lease.Errorf(lease.Invalid, "role_name: %q has uppercase letters, but role names are lowercase: write %q", name, lower)
	}
	return nil
}

func noSuchRole(name string) error {
	return lease.Errorf(lease.NotFound, "role %q does not exist", name)
}
