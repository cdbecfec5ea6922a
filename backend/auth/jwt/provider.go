package jwt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/auth/jwt/claims"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/internal/lease"
)

// provider has the settings for logins through a browser from an issuer's document.
type provider struct {
	Authorization string `json:"authorization_endpoint"` // where a browser begins a login
	Token         string `json:"token_endpoint"`         // where a code is exchanged for tokens
	UserInfo      string `json:"userinfo_endpoint"`      // where further claims are read; may be ""
	// Proofs are the ways in which a client can authenticate at Token. Empty means client_secret_basic.
	Proofs []string `json:"token_endpoint_auth_methods_supported"`
}

const (
	exchangeTimeout = 10 * time.Second // the time limit for redeeming a code
	userInfoTimeout = 5 * time.Second  // the time limit for the userinfo endpoint
	maxCode         = 8 << 10          // the longest authorization code, in bytes
)

// address returns the address at which a browser begins a login.
func (p *provider) address(c *config, r *role, s *loginState, state string) (string, error) {
	u, err := outgoing.Parse(p.Authorization)
	if err != nil || p.Token == "" {
		return "", &lease.Error{Code: lease.Invalid, Err: err,
			Message: "the identity provider's document names no authorization_endpoint and token_endpoint that can be used: " +
				"is oidc_discovery_url that of a provider where people log in?"}
	}

	// The scope "openid" comes first, and only once.
	scopes := append([]string{"openid"}, slices.DeleteFunc(slices.Clone(r.Scopes), func(s string) bool { return s == "openid" })...)

	query := u.Query()
	for name, value := range map[string]string{"response_type": "code", "client_id": c.ClientID, "redirect_uri": s.Return,
		"scope": strings.Join(scopes, " "), "state": state, "nonce": s.nonce(), "code_challenge": s.challenge(),
		"code_challenge_method": "S256"} {
		query.Set(name, value)
	}
	if r.MaxAge > 0 {
		query.Set("max_age", strconv.FormatInt(int64(r.MaxAge/time.Second), 10))
	}

	u.RawQuery = query.Encode()
	return u.String(), nil
}

// grant has the tokens for which a code was redeemed.
type grant struct {
	ID     string `json:"id_token"`
	Access string `json:"access_token"`

	loginState *loginState // the login to which the code belongs
}

// redeem exchanges a code for tokens at the identity provider.
func (i *issuer) redeem(ctx context.Context, p *provider, s *loginState, code string) (*grant, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()

	byHeader := len(p.Proofs) == 0 || slices.Contains(p.Proofs, "client_secret_basic")
	resp, err := i.exchange(ctx, p, s, code, byHeader)
	if err == nil && resp.refusesClient() {
		// Some providers do not accept the way that their document lists, so the other one is tried. They check the client before the code,
		// so the code is still valid.
		resp, err = i.exchange(ctx, p, s, code, !byHeader)
	}

	switch {
	case err != nil, resp.Status/100 == 5, resp.Status == http.StatusTooManyRequests:
		if err == nil {
			err = fmt.Errorf("its token_endpoint responds with %d", resp.Status)
		}
		return nil, &lease.Error{Code: lease.Unavailable, Err: err, Message: "the identity provider does not answer this server at " +
			"the moment: try again"}

	case resp.refusesClient() || resp.refusal() == "unauthorized_client":
		return nil, &lease.Error{Code: lease.Invalid, Err: resp.err(),
			Message: "the identity provider rejected this server's client credentials: " +
				"an operator must check oidc_client_id and oidc_client_secret"}

	case resp.Status != http.StatusOK:
		return nil, &lease.Error{
			Code: lease.Invalid, Err: resp.err(), Message: "the identity provider rejected the authorization code: start again",
		}
	}

	g := &grant{loginState: s}
	if err := json.Unmarshal(resp.Body, g); err != nil || g.ID == "" {
		return nil, &lease.Error{
			Code: lease.Invalid, Err: err,
			Message: "the identity provider returned no ID token: it does not support OpenID Connect, " +
				"or the client lacks the scope openid",
		}
	}
	return g, nil
}

// exchange makes one call to the token_endpoint. It sends the client's secret in the header if byHeader is set, otherwise in the body.
func (i *issuer) exchange(ctx context.Context, p *provider, s *loginState, code string, byHeader bool) (*tokenResponse, error) {
	form := url.Values{"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {s.Return}, "code_verifier": {s.verifier()}}
	if !byHeader {
		form.Set("client_id", i.ClientID)
		form.Set("client_secret", i.ClientSecret)
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, p.Token, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, errors.New("its token_endpoint is not a URL")
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")

	// RFC 6749, 2.3.1 requires that both parts are URL-encoded first.
	if byHeader {
		req.SetBasicAuth(url.QueryEscape(i.ClientID), url.QueryEscape(i.ClientSecret))
	}

	resp, err := i.client.Do(req, maxResponse)
	if err != nil {
		return nil, err
	}
	return &tokenResponse{resp}, nil
}

// tokenResponse is the response of a token_endpoint.
type tokenResponse struct{ *outgoing.Response }

// refusal returns the OAuth error code of a response, such as "invalid_client"; "" if it has none.
func (resp *tokenResponse) refusal() string {
	var body struct {
		Error string `json:"error"`
	}
	if resp.Status == http.StatusOK || json.Unmarshal(resp.Body, &body) != nil {
		return ""
	}
	return body.Error
}

// refusesClient reports whether the provider has not accepted the client's ID and secret. Auth0 says so with 401 and "access_denied".
func (resp *tokenResponse) refusesClient() bool {
	code := resp.refusal()
	return code == "invalid_client" || (resp.Status == http.StatusUnauthorized && code != "invalid_grant")
}

// err returns an error response for the server's log.
func (resp *tokenResponse) err() error {
	return fmt.Errorf("its token_endpoint responds with %d: %s", resp.Status, field.CleanText(cut(string(resp.Body))))
}

// signedClaims are the claims that are only taken from the signed token.
var signedClaims = []string{"iss", "sub", "aud", "azp", "exp", "iat", "nbf", "nonce", "auth_time"}

// withUserInfo returns the claims together with those of the userinfo endpoint, which usually has more than the token. After an error, it
// returns c as it is.
func (i *issuer) withUserInfo(ctx context.Context, p *provider, g *grant, c claims.Claims) (claims.Claims, error) {
	if p.UserInfo == "" || g.Access == "" {
		return c, nil
	}

	ctx, cancel := context.WithTimeout(ctx, userInfoTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.UserInfo, nil)
	if err != nil {
		return c, errors.New("its userinfo_endpoint is not a URL")
	}
	req.Header.Set("Authorization", "Bearer "+g.Access)

	resp, err := i.client.Do(req, maxResponse)
	if err != nil {
		return c, err
	}
	if resp.Status != http.StatusOK {
		return c, fmt.Errorf("its userinfo_endpoint responds with %d", resp.Status)
	}

	more, err := claims.Parse(resp.Body)
	switch {
	case err != nil:
		return c, fmt.Errorf("the response of its userinfo_endpoint is not a JSON object: %w", err)
	case more["sub"] != c["sub"]:
		return c, errors.New("its userinfo_endpoint returned a different subject")
	}

	// Where both have a claim, the endpoint's value is used, except for signedClaims.
	for _, name := range signedClaims {
		delete(more, name)
	}
	for name, value := range c {
		if _, found := more[name]; !found {
			more[name] = value
		}
	}
	return more, nil
}
