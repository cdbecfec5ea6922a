package jwt

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt/claims"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/backend/roles"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of a config, in bytes unless noted.
const (
	maxURL   = 2 << 10
	maxPEM   = 64 << 10
	maxKeys  = 128 // keys of an issuer
	maxRules = 64  // texts in one call of checkTexts, and values of one bound claim
	maxText  = 1 << 10
)

// configKey is the store key of the config.
const configKey = "config"

// config has the issuer whose tokens a mount accepts. Exactly one of the first three fields is set.
type config struct {
	DiscoveryURL string        `json:"oidc_discovery_url,omitempty"`
	KeysURL      string        `json:"jwks_url,omitempty"`
	PublicKeys   []string      `json:"jwt_validation_pubkeys,omitempty"`
	DiscoveryCA  string        `json:"oidc_discovery_ca_pem,omitempty"` // trusted CAs for DiscoveryURL; "": the system's
	KeysCA       string        `json:"jwks_ca_pem,omitempty"`           // trusted CAs for KeysURL; "": the system's
	BoundIssuer  string        `json:"bound_issuer,omitempty"`          // the required claim iss; "": see checkIssuer
	Algorithms   []string      `json:"jwt_supported_algs,omitempty"`    // the allowed algorithms; empty: all asymmetric ones
	DefaultRole  string        `json:"default_role,omitempty"`          // the role of logins that name none
	Written      field.Written `json:"written,omitempty"`               // texts as they were sent, for responses
	browserConfig
}

// asymmetric has the algorithms that prove who signed a token. Those with a shared secret and "none" are never accepted.
var asymmetric = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
	jose.ES256, jose.ES384, jose.ES512, jose.EdDSA}

// normalAlgorithm returns the name of an algorithm in the spelling of tokens.
func normalAlgorithm(name string) string {
	for _, a := range asymmetric {
		if strings.EqualFold(string(a), name) {
			return string(a)
		}
	}
	return name
}

// algorithms returns the signature algorithms that the config accepts.
func (c *config) algorithms() []jose.SignatureAlgorithm {
	if len(c.Algorithms) == 0 {
		return asymmetric
	}

	var list []jose.SignatureAlgorithm
	for _, name := range c.Algorithms {
		list = append(list, jose.SignatureAlgorithm(name))
	}
	return list
}

// checkIssuer returns an error unless the claim iss is bound_issuer or, without that, the discovered issuer. The signature does not prove
// it, because the tenants of some providers share their keys. A config with neither accepts any issuer.
func (c *config) checkIssuer(token claims.Claims) error {
	iss, _ := token["iss"].(string)
	switch {
	case c.BoundIssuer != "" && iss != c.BoundIssuer:
		return fmt.Errorf("it is %q, but bound_issuer is %q", iss, c.BoundIssuer)
	case c.BoundIssuer == "" && c.DiscoveryURL != "" && !c.discovers(iss):
		return fmt.Errorf("it is %q, but oidc_discovery_url is %q: to accept another issuer, name it in bound_issuer", iss, c.DiscoveryURL)
	}
	return nil
}

// discovers reports whether iss is the issuer at oidc_discovery_url. Old tokens of Google leave out the scheme.
func (c *config) discovers(iss string) bool {
	base := strings.TrimSuffix(c.DiscoveryURL, "/")
	return strings.TrimSuffix(iss, "/") == base || "https://"+iss == base
}

// loadConfig returns the config of a mount with its version; nil if none was written.
func loadConfig(store backend.Store) (*config, backend.Version, error) {
	return stored.Collection[config]{Prefix: configKey, Noun: "config"}.GetVersioned(store, "")
}

func readConfig(_ context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	c, _, err := loadConfig(req.Store)
	if c == nil || err != nil {
		return nil, err
	}

	list := func(l []string) []string { return append([]string{}, l...) }
	data := map[string]any{
		"oidc_discovery_url": c.DiscoveryURL, "oidc_discovery_ca_pem": c.DiscoveryCA,
		"jwks_url": c.KeysURL, "jwks_ca_pem": c.KeysCA, "jwt_validation_pubkeys": list(c.PublicKeys),
		"bound_issuer": c.BoundIssuer, "jwt_supported_algs": list(c.Algorithms), "default_role": c.DefaultRole,
	}
	maps.Copy(data, c.browserConfig.data())
	return &backend.Response{Data: c.Written.Show(data)}, nil
}

// writeConfig replaces the whole config, as in Vault. It first fetches the issuer's keys, and refuses the config if that fails, unless
// skip_jwks_validation is set.
func (b *Backend) writeConfig(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	in := b.reader(req)
	c := &config{
		DiscoveryURL: in.String("oidc_discovery_url"), DiscoveryCA: in.String("oidc_discovery_ca_pem"),
		KeysURL: in.String("jwks_url"), KeysCA: in.String("jwks_ca_pem"), PublicKeys: in.TextsOfFiles("jwt_validation_pubkeys"),
		BoundIssuer: in.String("bound_issuer"), Algorithms: in.Strings("jwt_supported_algs"), DefaultRole: in.String("default_role"),
		browserConfig: readBrowserConfig(in), Written: field.Written{}.Update(in),
	}
	skip := in.Bool("skip_jwks_validation", false)
	c.check(in)

	// A config that cannot be read restricts nothing, and must be replaceable.
	if old, _, _ := loadConfig(req.Store); old != nil {
		c.checkOmitted(in, old)
	}
	if err := in.Err(); err != nil {
		return nil, err
	}

	var warnings []string
	i, err := b.newIssuer(req, c)
	if err != nil {
		return nil, err
	}
	if _, err := i.current(ctx); err != nil {
		if !skip {
			return nil, c.unreachable(err)
		}
		warnings = append(warnings, "the issuer's keys could not be fetched, so nobody can log in until they are: "+reason(err))
	}

	// The key for logins through a browser is stored first, so that no config with a client is ever without it.
	if c.ClientID != "" {
		if err := makeStateKey(ctx, req); err != nil {
			return nil, err
		}
	}

	data, err := field.FormatJSON(c)
	if err != nil {
		return nil, fmt.Errorf("encode config: %w", err)
	}
	if err := req.Store.Put(ctx, configKey, data); err != nil {
		return nil, err
	}

	b.keep(req, i, data)
	return backend.Done(warnings), nil
}

// checkOmitted records an error in the reader if the write would drop a restriction of the old config by not mentioning it. Terraform sends
// a field that it removes with an empty value.
func (c *config) checkOmitted(in *field.Reader, old *config) {
	// Discovery binds an issuer too. That replaces bound_issuer if it is the same one, or if the write chooses a new one.
	issuerDiscovered := c.DiscoveryURL != "" && (c.discovers(old.BoundIssuer) || !c.discovers(old.DiscoveryURL))

	for _, setting := range []struct {
		name, empty string
		restricts   bool
	}{
		{"bound_issuer", `""`, old.BoundIssuer != "" && !issuerDiscovered},
		{"jwt_supported_algs", "[]", len(old.Algorithms) > 0},
		{"oidc_discovery_ca_pem", `""`, old.DiscoveryCA != "" && c.DiscoveryURL != ""},
		{"jwks_ca_pem", `""`, old.KeysCA != "" && c.KeysURL != ""},
	} {
		if setting.restricts && !in.Has(setting.name) {
			in.Failf("%s is set, and would be dropped because a write replaces the whole config: send it again, or send %s to remove it",
				setting.name, setting.empty)
		}
	}
}

// unreachable returns the error for a config whose issuer does not provide its keys. It begins with Vault's text.
func (c *config) unreachable(err error) error {
	what, caField := "error checking jwks URL", "jwks_ca_pem"
	if c.DiscoveryURL != "" {
		what, caField = "error checking oidc discovery URL", "oidc_discovery_ca_pem"
	}

	e := &lease.Error{Code: lease.Invalid, Message: what + ": " + reason(err)}
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		e.Hint = "send the CA of the issuer's certificate as " + caField
	case errors.As(err, new(*net.OpError)):
		e.Hint = "check the URL: the nodes must reach it, and use a proxy only if their issuer_proxy lists the host"
	}
	return e
}

// check records an error in the reader if the config cannot be stored as it is. It contacts nothing.
func (c *config) check(in *field.Reader) {
	sources := 0
	for _, configured := range []bool{c.DiscoveryURL != "", c.KeysURL != "", len(c.PublicKeys) > 0} {
		if configured {
			sources++
		}
	}
	if sources != 1 {
		in.Failf("exactly one of 'jwt_validation_pubkeys', 'jwks_url' or 'oidc_discovery_url' must be set")
	}

	for _, u := range []struct{ name, url, caName, ca string }{
		{"oidc_discovery_url", c.DiscoveryURL, "oidc_discovery_ca_pem", c.DiscoveryCA}, {"jwks_url", c.KeysURL, "jwks_ca_pem", c.KeysCA},
	} {
		if len(u.url) > maxURL {
			in.Failf("%s: at most %d bytes are allowed", u.name, maxURL)
		}
		if len(u.ca) > maxPEM {
			in.Failf("%s: %d bytes long, at most %d are allowed: send only the issuer's CA, or nothing to trust the system's roots",
				u.caName, len(u.ca), maxPEM)
		}

		if u.url == "" {
			continue
		}
		if _, err := outgoing.Parse(u.url); err != nil {
			in.Failf("%s: %s", u.name, err)
		}
		if _, err := outgoing.Roots(u.ca); err != nil {
			in.Failf("the certificates of %s: %s", u.name, err)
		}
	}

	c.browserConfig.check(in, c.DiscoveryURL)
	if _, err := readPublicKeys(c.PublicKeys); err != nil {
		in.Failf("error parsing public key: %s", err)
	}
	for _, name := range c.Algorithms {
		if !slices.Contains(asymmetric, jose.SignatureAlgorithm(name)) {
			in.Failf("invalid jwt_supported_algs: unsupported signing algorithm: %s: choose among %v", field.CleanText(name), asymmetric)
		}
	}

	checkTexts(in, "bound_issuer", c.BoundIssuer)
	if c.DefaultRole != "" {
		if err := roles.CheckName(c.DefaultRole); err != nil {
			in.Failf("default_role: %s", err)
		}
	}
}

// checkTexts records an error in the reader if a field has too many texts, or one that is too long or is not plain text.
func checkTexts(in *field.Reader, name string, texts ...string) {
	if len(texts) > maxRules {
		in.Failf("%s: %d entries, at most %d are allowed: remove some", name, len(texts), maxRules)
	}
	for _, text := range texts {
		if len(text) > maxText {
			in.Failf("%s: a string of %d bytes, at most %d are allowed: shorten it", name, len(text), maxText)
		}
		if err := field.CheckText(text); err != nil {
			in.Failf("%s: %q %s: use plain text", name, field.CleanText(text), err)
		}
	}
}
