// Package userpass is the "userpass" auth method: people log in with a name and a password, and get a token with the policies of
// their user.
//
//	POST users/alice {"password": "…", "token_policies": ["dev"], "token_ttl": "8h", "token_max_ttl": "8h"}
//	POST login/alice {"password": "…"}
//
// Paths and fields are Vault's, except for users/NAME/unlock. docs/auth/userpass.md is the page for operators.
//
// What the package guarantees:
//   - Only a bcrypt hash of a password is stored, encrypted like all data of a mount, and no response contains it.
//   - A wrong password, a missing one and an unknown user get the same response after the same work, and count alike towards a
//     lock-out (T29, responses that reveal what exists). So a failed guess does not show whether the user exists.
//   - After the configured number of failures a name is locked for a time. The number is exact, however many logins are
//     concurrent and on whichever node: the caller learns the result of a comparison only if the name was not locked by then.
//   - Once a user is gone, so are their tokens, even if the deletion was interrupted or a login was in progress (delete.go).
//   - The number of concurrent password comparisons is limited, and so is that of waiting requests.
//
// Names are in lower case. Paths may contain capitals, but authorization, audit log and handler all use the result of
// NormalizePath: otherwise a rule that denies users/alice would not apply to users/ALICE, and a revocation below login/alice
// would leave out login/Alice. Paths that were not normalized are refused.
package userpass

import (
	"context"
	"runtime"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// Backend is the auth method. It has no state but the queues of comparisons, and is safe for concurrent use.
type Backend struct {
	*backend.RouteTable
	gate, costlyGate *fair.Limit // see gateFor

	cost    int                               // the bcrypt cost of new hashes
	compare func(hash, password []byte) error // compares a password with a hash, as bcrypt does
}

// New makes the auth method. It uses half of the processors for passwords, but at least one.
func New() *Backend {
	return newBackend(Cost, max(1, runtime.GOMAXPROCS(0)/2))
}

// Spec declares the auth method.
func (b *Backend) Spec() *backend.Spec {
	return &backend.Spec{
		Type: "userpass", CheckOptions: b.CheckMount, OptionsLevel: optionsLevel, API: b, NormalizePath: b.NormalizePath, Exists: b.Exists,
		Auth: &backend.Auth{
			Login: b.Login, Renew: b.RenewLogin, Role: b.LoginRole, RevokesOnDelete: true, FoldsDisplayNames: true, LocksOut: true,
		},
	}
}

// loginPath is what precedes the user's name in the path of a login.
const loginPath = "login/"

// routes returns the paths of the auth method.
func (b *Backend) routes() []backend.Route {
	return []backend.Route{
		{Path: "users", Operation: backend.List, Input: field.Paging, Serve: users.ServeList, Help: "Lists the users: after, limit."},
		{Path: "users/{username}", Operation: backend.Read, Input: onlyName, Output: userFields, Serve: b.named(readUser),
			Help: "Reads a user, without the password."},
		{Path: "users/{username}", Operation: backend.Write, Input: userFields, TTLs: tokenparams.TTLs, Serve: b.named(b.writeUser),
			Help: "Creates or changes a user: password, password_hash, token_policies, token_ttl and the other fields of tokens."},
		{Path: "users/{username}", Operation: backend.Delete, Input: onlyName, Serve: b.named(deleteUser),
			Help: "Deletes a user, and revokes their tokens with all children and leases."},
		{Path: "users/{username}/password", Operation: backend.Write, Input: passwordFields, Serve: b.named(b.writePassword),
			Help: "Changes only the password of a user: password, password_hash."},
		{Path: "users/{username}/policies", Operation: backend.Write, Input: policiesFields, Serve: b.named(writePolicies),
			Help: "Changes only the policies of a user: token_policies."},
		{Path: "users/{username}/unlock", Operation: backend.Write, Input: onlyName, Serve: b.named(unlockUser),
			Help: "Unlocks a user who was locked out after wrong passwords."},
		{Path: "login/{username}", Operation: backend.Write, Class: backend.Login, Input: loginFields, Help: "Logs a user in: password."},
	}
}

// The fields of the requests and responses.
var (
	nameField = field.Field{Name: "username", Kind: field.Text, InPath: true, Help: "The name of the user."}
	password  = field.Field{Name: "password", Kind: field.Text, WriteOnly: true, Help: "The password."}
	hash      = field.Field{Name: "password_hash", Kind: field.Text, WriteOnly: true,
		Help: "The bcrypt hash of the password, instead of the password."}

	onlyName       = field.NewTable(nameField)
	loginFields    = field.NewTable(nameField, password).Named("UserpassLogin")
	passwordFields = field.NewTable(nameField, password, hash).Named("Password")
	policiesFields = field.NewTable(nameField, tokenparams.Policies("policies")).Named("Policies")
	// userFields are the fields of a user. Some are also accepted under their deprecated names.
	userFields = passwordFields.With(tokenparams.Fields("policies", "ttl", "max_ttl", "bound_cidrs")...).
			Harmless(tokenparams.Harmless...).Named("UserpassUser")
)

// NormalizePath returns the path with the name of the user in lower case.
func (b *Backend) NormalizePath(path string) string { return b.LowerName(path) }

// checkLowerCase returns an error if the path was not normalized. name is the user's name in it.
func (b *Backend) checkLowerCase(path, name string) error {
	if b.NormalizePath(path) == path {
		return nil
	}
	return lease.Errorf(lease.Invalid, "username: %q has uppercase letters: write it in lower case", name)
}

// named returns a Handler that checks the user's name before it calls serve.
func (b *Backend) named(serve backend.Handler) backend.Handler {
	return func(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
		if err := b.checkLowerCase(req.Path, name); err != nil {
			return nil, err
		}

		// No user can be created under an invalid name, so a read or a deletion simply finds nothing.
		if err := checkName(req.Mount, name); err != nil {
			if req.Operation == backend.Write {
				return nil, err
			}
			return nil, nil
		}
		return serve(ctx, req, name)
	}
}

// Exists reports whether the user that a write names exists, so that policies can tell its creation from an update. Writes to all other
// paths count as updates.
func (b *Backend) Exists(_ context.Context, req *backend.Request) (bool, error) {
	r, name, err := b.Find(backend.Write, req.Path)
	if err != nil || r.Path != "users/{username}" {
		return true, nil
	}

	// An invalid name is no error here, because Handle reports it.
	if checkName(req.Mount, name) != nil {
		return false, nil
	}

	u, err := users.Get(req.Store, name)
	return u != nil, err
}
