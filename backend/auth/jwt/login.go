package jwt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt/claims"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxToken is the maximum length of a token, in bytes.
const maxToken = 64 << 10

// metaRole is the entry of a token's metadata with the name of the role.
const metaRole = "role"

// unsigned returns the error for a token that no key of the issuer has signed; the text is Vault's.
func unsigned(token *jose.JSONWebSignature) error {
	return &lease.Error{Code: lease.Invalid,
		Message: "error validating token: error verifying token signature: failed to verify id token signature",
		Err:     fmt.Errorf("it is not signed by any key of the issuer; it names the key %q", token.Signatures[0].Header.KeyID)}
}

// refused returns the error for a valid token whose role does not exist or does not accept its claims. Anybody may have a token of the
// issuer, so the error does not reveal which it is, nor what the role requires; cause is for the log.
func refused(cause error) error {
	return &lease.Error{Code: lease.Invalid, Err: cause,
		Message: "error validating claims: there is no such role, or the token does not meet its rules: " +
			"the server's log has the reason under this request's ID"}
}

// login is a request to log in, or to explain a login.
type login struct {
	role  string // the name of the role
	token string // the JSON Web Token to check

	// These are set only for a login through a browser.
	grant    *grant
	provider *provider
}

// roleName returns the name of the role in a login, which may not exist; "" if neither the login nor the config has one.
func (b *Backend) roleName(req *backend.Request) (string, error) {
	in := b.reader(req)

	if req.Path == callbackPath {
		s, err := resume(req, in.String("state"), in.String("client_nonce"))
		if err != nil {
			return "", err
		}
		return s.Role, nil
	}

	name := in.String("role")
	if err := in.Err(); name != "" || err != nil {
		return name, err
	}

	c, _, err := loadConfig(req.Store)
	if c == nil || err != nil {
		return "", err
	}
	return c.DefaultRole, nil
}

// readLogin reads the role and the token of a login that does not go through a browser.
func (b *Backend) readLogin(req *backend.Request) (*login, error) {
	name, err := b.roleName(req)
	if err != nil {
		return nil, err
	}

	l := &login{role: name, token: b.reader(req).String("jwt")}
	switch {
	case l.role == "":
		return nil, lease.Errorf(lease.Invalid, "missing role")
	case l.token == "":
		return nil, lease.Errorf(lease.Invalid, "missing token")
	case len(l.token) > maxToken:
		return nil, lease.Errorf(lease.Invalid, "error validating token: it is %d bytes long, at most %d are allowed",
			len(l.token), maxToken)
	}
	return l, nil
}

// Login checks a JSON Web Token, or completes a login through a browser, and returns the token to issue for the role.
func (b *Backend) Login(ctx context.Context, req *backend.Request) (*backend.LoginPlan, error) {
	if req.Path == callbackPath {
		return b.loginPerson(ctx, req)
	}

	i, err := b.issuer(req)
	if err != nil {
		return nil, err
	}
	l, err := b.readLogin(req)
	if err != nil {
		return nil, err
	}

	plan, _, err := b.check(ctx, req, i, l)
	if err != nil {
		return nil, err
	}
	return plan, nil
}

// check verifies the token of a login, checks it against the role, and returns the plan. It returns the claims also with an error, for
// explain, but only if the issuer has signed the token.
func (b *Backend) check(ctx context.Context, req *backend.Request, i *issuer, l *login) (*backend.LoginPlan, claims.Claims, error) {
	r, err := b.Load(req.Store, l.role)
	if err != nil {
		return nil, nil, err
	}

	// An unknown role is refused only after the checks of the signature, the issuer and the times, so that their errors do not reveal
	// whether it exists. Its times are checked with the default leeways.
	known := r != nil
	if !known {
		r = new(role)
	}

	c, err := i.open(ctx, l.token)
	if err != nil {
		return nil, nil, err
	}
	if err := i.checkIssuer(c); err != nil {
		return nil, c, &lease.Error{Code: lease.Invalid, Message: "error validating token: invalid issuer (iss) claim", Err: err}
	}
	if err := c.CheckTimes(b.now(), r.leeways()); err != nil {
		return nil, c, lease.Errorf(lease.Invalid, "error validating token: %s", err)
	}

	// A failure of the userinfo endpoint fails no login by itself. Its error, lacking, is only added to the reason for a refusal.
	var lacking error
	if l.grant != nil {
		if c, lacking, err = i.checkPerson(ctx, l, r, b.now(), c); err != nil {
			return nil, c, err
		}
	}

	if !known {
		return nil, c, refused(fmt.Errorf("role %q could not be found", l.role))
	}

	// A role of the type oidc needs a login through a browser, and other roles refuse that. Only explain checks a plain token against a
	// role of either type.
	if (r.Type == typeOIDC && req.Path == "login") || (r.Type != typeOIDC && l.grant != nil) {
		return nil, c, refused(fmt.Errorf("role %q has the type %s, which does not match this login", l.role, cmp.Or(r.Type, typeJWT)))
	}

	plan, err := r.admit(c, i.ClientID)
	if err != nil && lacking != nil {
		err = fmt.Errorf("%w; the identity provider's additional claims are unavailable: %w", err, lacking)
	}
	if err != nil {
		return nil, c, refused(fmt.Errorf("role %q: %w", l.role, err))
	}

	if !tokenparams.Permits(r.BoundCIDRs, req.ClientAddr) {
		return nil, c, &lease.Error{Code: lease.Denied, Message: lease.ErrDenied.Message,
			Err: fmt.Errorf("role %q: token_bound_cidrs does not include the client's address %s", l.role, req.ClientAddr)}
	}

	plan.Role = l.role
	plan.DisplayName = lease.MethodName(req.Mount.Path) + "-" + plan.DisplayName
	plan.Meta[metaRole] = l.role
	return plan, c, nil
}

// open returns the claims of a token that the issuer has signed.
func (i *issuer) open(ctx context.Context, text string) (claims.Claims, error) {
	// White space, such as line breaks, is removed from the token. Parsing refuses any algorithm that the config does not allow.
	token, err := jose.ParseSignedCompact(strings.Join(strings.Fields(text), ""), i.algorithms)
	var other *jose.ErrUnexpectedSignatureAlgorithm
	switch {
	case errors.As(err, &other):
		return nil, &lease.Error{Code: lease.Invalid, Err: err,
			Message: "error validating token: invalid algorithm (alg) header parameter: token signed with unexpected algorithm"}
	case err != nil:
		return nil, lease.Errorf(lease.Invalid,
			"error validating token: it is not a JSON Web Token: send the three parts with dots between them")
	}

	payload, err := i.verify(ctx, token)
	if err != nil {
		return nil, err
	}

	c, err := claims.Parse(payload)
	if err != nil {
		return nil, lease.Errorf(lease.Invalid, "error validating token: %s", err)
	}
	return c, nil
}

// checkAudience checks that a token is for one of bound_audiences, if the role has any. For a role of the type oidc it must also be for
// this server. Any other role without bound_audiences refuses a token that has an audience.
func (r *role) checkAudience(c claims.Claims, clientID string) error {
	if r.Type == typeOIDC {
		if err := c.CheckAudience([]string{clientID}); err != nil || len(r.BoundAudiences) == 0 {
			return err
		}
	}
	return c.CheckAudience(r.BoundAudiences)
}

// admit checks the claims of a valid token against the role. The plan's DisplayName is only the user's part of the name.
func (r *role) admit(c claims.Claims, clientID string) (*backend.LoginPlan, error) {
	if r.BoundSubject != "" && c["sub"] != r.BoundSubject {
		return nil, fmt.Errorf("invalid subject (sub) claim: it is %q, but bound_subject is %q", fmt.Sprint(c["sub"]), r.BoundSubject)
	}
	if err := r.checkAudience(c, clientID); err != nil {
		return nil, err
	}

	user, err := c.Text(r.UserClaim)
	if err != nil {
		return nil, err
	}

	plan := r.Plan()
	plan.DisplayName, plan.Meta = user, make(map[string]string, len(r.ClaimMappings)+1)
	plan.Alias = backend.Alias{Name: user, HasMeta: true}

	// A mapped claim may be absent, but one that is present must be a text.
	for _, name := range slices.Sorted(maps.Keys(r.ClaimMappings)) {
		value, found := c.Find(name)
		if !found {
			continue
		}
		text, isText := value.(string)
		if !isText {
			return nil, fmt.Errorf("error converting claim '%s' to string", name)
		}
		plan.Meta[r.ClaimMappings[name]] = text
	}

	if err := r.grantByGroups(c, &plan); err != nil {
		return nil, err
	}
	if err := r.BoundClaims.Check(c, r.BoundClaimsType == claimsGlob); err != nil {
		return nil, err
	}
	if err := r.checkEmail(c); err != nil {
		return nil, err
	}
	return &plan, nil
}

// emailVerifiedClaim says whether the issuer has made sure that the claim email is the user's own address.
const emailVerifiedClaim = "email_verified"

// checkEmail refuses an address that the issuer has not verified, if the role admits by address and has no rule of its own about that.
func (r *role) checkEmail(c claims.Claims) error {
	binds := func(claim string) bool { return r.BoundClaims[claim] != nil || r.BoundClaims["/"+claim] != nil }

	// Some issuers send the value as a text. Others never send it, because their administrators set the addresses.
	unverified := c[emailVerifiedClaim] == false || c[emailVerifiedClaim] == "false"
	if unverified && binds("email") && !binds(emailVerifiedClaim) {
		return errors.New(`the role binds the claim "email", but email_verified is false: ` +
			"have the address verified, or bind email_verified too")
	}
	return nil
}
