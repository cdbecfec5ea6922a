package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/go-jose/go-jose/v4"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt/claims"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxToken is the maximum length of a token, in bytes.
const maxToken = 64 << 10

// signedBy has the signature algorithms of service account tokens.
var signedBy = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.ES256, jose.ES384, jose.ES512}

// denied returns an error that refuses a login without telling the caller why. reason is only for the log.
func denied(reason error) error {
	return &lease.Error{Code: lease.Denied, Message: lease.ErrDenied.Message, Err: reason}
}

// account is the service account of a token.
type account struct{ name, namespace, uid, secret string }

// username returns the API server's name for an account.
func (a account) username() string { return "system:serviceaccount:" + a.namespace + ":" + a.name }

// LoginRole returns the name of the role in a login, which may not exist.
func (*Backend) LoginRole(_ context.Context, req *backend.Request) (string, error) {
	in := loginFields.Read(req.Params)
	return in.String("role"), in.Err()
}

// Login has the API server verify a service account token, and returns the plan of the token to issue for the role.
func (b *Backend) Login(ctx context.Context, req *backend.Request) (*backend.LoginPlan, error) {
	name, err := b.LoginRole(ctx, req)
	if err != nil {
		return nil, err
	}

	in := loginFields.Read(req.Params)
	token := in.String("jwt")
	switch {
	case in.Err() != nil:
		return nil, in.Err()
	case name == "":
		return nil, lease.Errorf(lease.Invalid, "missing role")
	case token == "":
		return nil, lease.Errorf(lease.Invalid, "missing jwt")
	}

	c, err := loadConfig(req.Store)
	if err != nil {
		return nil, err
	}
	if c == nil {
		return nil, lease.Errorf(lease.Invalid, "could not load backend configuration")
	}

	r, err := b.Load(req.Store, name)
	if err != nil {
		return nil, err
	}

	// The times are the only fault of a token that is explained to the caller. They do not depend on the role.
	claimed, err := parse(token)
	if err != nil {
		return nil, denied(err)
	}
	if err := checkTimes(claimed, b); err != nil {
		return nil, err
	}

	// An unknown role is refused only now, so that the error for an expired token does not reveal whether the role exists.
	if r == nil {
		return nil, denied(fmt.Errorf("invalid role name %q", name))
	}

	who, err := r.admit(claimed)
	if err == nil && !tokenparams.Permits(r.BoundCIDRs, req.ClientAddr) {
		err = fmt.Errorf("token_bound_cidrs does not include the client's address %s", req.ClientAddr)
	}
	if err != nil {
		return nil, denied(fmt.Errorf("role %q: %w", name, err))
	}

	// The claims are still unverified. The API server is asked last, so that a login which fails anyway causes no call.
	if err := b.review(ctx, c, r, token, who); err != nil {
		return nil, err
	}

	plan := r.Plan()
	plan.Role, plan.DisplayName = name, lease.MethodName(req.Mount.Path)+"-"+who.namespace+"-"+who.name
	plan.Meta = map[string]string{"role": name, "service_account_name": who.name, "service_account_namespace": who.namespace,
		"service_account_uid": who.uid, "service_account_secret_name": who.secret}

	// Templates in policies see the account's UID or its name, as the role says, and the metadata without the role.
	plan.Alias = backend.Alias{Name: who.uid, HasMeta: true, Except: "role"}
	if r.Source == sourceName {
		plan.Alias.Name = who.namespace + "/" + who.name
	}

	return &plan, nil
}

// parse reads the claims of a token without verifying them.
func parse(text string) (claims.Claims, error) {
	if len(text) > maxToken {
		return nil, fmt.Errorf("the token is %d bytes long, at most %d are allowed", len(text), maxToken)
	}

	token, err := jose.ParseSignedCompact(text, signedBy)
	if err != nil {
		return nil, errors.New("it is not a service account token")
	}
	return claims.Parse(token.UnsafePayloadWithoutVerification())
}

// checkTimes returns an error, with a message for the caller, if a token has expired or is not valid yet. A token without an expiry passes,
// because the older kind, which Kubernetes stores in a Secret, has none.
func checkTimes(c claims.Claims, b *Backend) error {
	if c["exp"] == nil {
		return nil
	}
	if err := c.CheckTimes(b.now(), claims.Leeways{}); err != nil {
		return &lease.Error{Code: lease.Denied, Message: err.Error()}
	}
	return nil
}

// admit returns the service account that the claims name, and an error if the role does not accept it or the token's audience.
func (r *role) admit(c claims.Claims) (account, error) {
	// find returns the first of the claims that is a text.
	find := func(names ...string) string {
		for _, name := range names {
			if text, err := c.Text(name); err == nil {
				return text
			}
		}
		return ""
	}

	// Projected tokens have nested claims, which are named by a JSON pointer. The older kind has flat claims with this prefix.
	const old = "kubernetes.io/serviceaccount/"
	who := account{
		name:      find("/kubernetes.io/serviceaccount/name", old+"service-account.name"),
		namespace: find("/kubernetes.io/namespace", old+"namespace"),
		uid:       find("/kubernetes.io/serviceaccount/uid", old+"service-account.uid"),
		secret:    find(old + "secret.name"),
	}

	// A claim that is missing does not even match "*".
	match := func(patterns []string, text string) bool {
		return text != "" && slices.ContainsFunc(patterns, func(p string) bool { return claims.Glob(p, text) })
	}
	switch {
	case !match(r.Names, who.name):
		return who, fmt.Errorf("service account name not authorized: it is %q, and the role requires %q", who.name, r.Names)
	case !match(r.Namespaces, who.namespace):
		return who, fmt.Errorf("namespace not authorized: it is %q, and the role requires %q", who.namespace, r.Namespaces)
	case r.Audience != "":
		return who, c.CheckAudience([]string{r.Audience})
	}
	return who, nil
}
