package jwt

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/dial"
)

// The types of roles, and of mounts.
const (
	typeJWT  = "jwt"  // for machines, which already have a token
	typeOIDC = "oidc" // for people, who get a token through a browser
)

// browserConfig is the part of a config for logins through a browser, in which this server is a client of the identity provider.
type browserConfig struct {
	ClientID         string   `json:"oidc_client_id,omitempty"`
	ClientSecret     string   `json:"oidc_client_secret,omitempty"`
	ResponseMode     string   `json:"oidc_response_mode,omitempty"`  // only "query" is supported
	ResponseTypes    []string `json:"oidc_response_types,omitempty"` // only "code" is supported
	NamespaceInState bool     `json:"namespace_in_state,omitempty"`  // stored and shown, but without effect
}

func readBrowserConfig(in *field.Reader) browserConfig {
	return browserConfig{ClientID: in.String("oidc_client_id"), ClientSecret: in.String("oidc_client_secret"),
		ResponseMode: in.String("oidc_response_mode"), ResponseTypes: in.Strings("oidc_response_types"),
		NamespaceInState: in.Bool("namespace_in_state", false)}
}

// check records an error in the reader if the settings are incomplete or not supported. discovery is the config's oidc_discovery_url.
func (c *browserConfig) check(in *field.Reader, discovery string) {
	checkTexts(in, "oidc_client_id", c.ClientID)
	checkTexts(in, "oidc_client_secret", c.ClientSecret)

	switch {
	case (c.ClientID == "") != (c.ClientSecret == ""):
		in.Failf("both 'oidc_client_id' and 'oidc_client_secret' must be set for OIDC")
	case c.ClientID != "" && discovery == "":
		in.Failf("'oidc_discovery_url' must be set for OIDC")
	case c.ResponseMode != "" && c.ResponseMode != "query":
		in.Failf("invalid response_mode: %q: only query is supported", field.CleanText(c.ResponseMode))
	case slices.ContainsFunc(c.ResponseTypes, func(t string) bool { return t != "code" }):
		in.Failf("invalid response_types %q: only code is supported", field.CleanText(strings.Join(c.ResponseTypes, ",")))
	}
}

// data returns the fields that responses show: all but the secret.
func (c *browserConfig) data() map[string]any {
	return map[string]any{"oidc_client_id": c.ClientID, "oidc_response_mode": c.ResponseMode,
		"oidc_response_types": append([]string{}, c.ResponseTypes...), "namespace_in_state": c.NamespaceInState}
}

// browserRole is the part of a role for logins through a browser.
type browserRole struct {
	RedirectURIs []string      `json:"allowed_redirect_uris,omitempty"` // where the provider may send the browser back to
	Scopes       []string      `json:"oidc_scopes,omitempty"`           // requested in addition to "openid"
	MaxAge       time.Duration `json:"max_age,omitempty"`               // the longest time since the person's login at the provider; 0: any
}

// readType sets the type of a role to the role_type that was sent. Without one, a request with a redirect address makes it oidc, since only
// that type needs any. Otherwise an existing role keeps its type, and a new one gets that of the mount.
func (r *role) readType(in *field.Reader) {
	// Every stored role has a user_claim, so only a new one lacks it.
	made := r.UserClaim != ""

	switch kind := in.String("role_type"); kind {
	case typeJWT:
		r.Type = ""
	case typeOIDC:
		r.Type = typeOIDC
	case "":
		if (!made && r.defaultType == typeOIDC) || len(in.Strings("allowed_redirect_uris")) > 0 {
			r.Type = typeOIDC
		}
	default:
		in.Failf("invalid 'role_type': %q: choose jwt or oidc", field.CleanText(kind))
	}
}

// read applies the fields that were sent, and checks the redirect addresses and the scopes.
func (r *browserRole) read(in *field.Reader) {
	for name, to := range map[string]*[]string{"allowed_redirect_uris": &r.RedirectURIs, "oidc_scopes": &r.Scopes} {
		if in.Has(name) {
			*to = in.Strings(name)
			checkTexts(in, name, *to...)
		}
	}
	field.Update(in, "max_age", &r.MaxAge)

	for _, uri := range r.RedirectURIs {
		if err := checkRedirect(uri); err != nil {
			in.Failf("allowed_redirect_uris: %q %s", field.CleanText(uri), err)
		}
	}
	if slices.ContainsFunc(r.Scopes, func(s string) bool { return strings.ContainsAny(s, " \t") }) {
		in.Failf("oidc_scopes: a scope has no spaces in it: send a list")
	}
}

// checkRedirect returns an error for an invalid redirect address. Its text continues a sentence that begins with the address.
func checkRedirect(uri string) error {
	u, err := url.Parse(uri)
	switch {
	case err != nil, u.Host == "", u.Scheme != "https" && u.Scheme != "http":
		return fmt.Errorf("is not a web address: write https://host/path")
	case u.Fragment != "" || strings.Contains(uri, "#"):
		return fmt.Errorf("has a part after a #, which identity providers reject: leave it out")
	}
	return nil
}

func (r *browserRole) data() map[string]any {
	return map[string]any{"allowed_redirect_uris": append([]string{}, r.RedirectURIs...),
		"oidc_scopes": append([]string{}, r.Scopes...), "max_age": int64(r.MaxAge / time.Second)}
}

// ofBrowser returns a warning if the role's settings for browsers have no effect, or if a redirect address is not encrypted.
func (r *role) ofBrowser() []string {
	if r.Type != typeOIDC && (len(r.RedirectURIs) > 0 || len(r.Scopes) > 0) {
		return []string{"allowed_redirect_uris and oidc_scopes are stored, but have no effect unless role_type is oidc"}
	}

	for _, uri := range r.RedirectURIs {
		if u, err := url.Parse(uri); err == nil && u.Scheme == "http" && !dial.IsLoopback(u.Hostname()) {
			return []string{"allowed_redirect_uris: " + uri + " is not encrypted, so the response can be read in transit: use https"}
		}
	}
	return nil
}

// returnsTo reports whether the role allows a redirect address. At localhost, 127.0.0.1 and ::1 the port does not matter (RFC 8252),
// because a command-line program may listen on any free port.
func (r *browserRole) returnsTo(uri string) bool {
	asked := portless(uri)
	return slices.ContainsFunc(r.RedirectURIs, func(allowed string) bool {
		return allowed == uri || (asked != "" && portless(allowed) == asked)
	})
}

// portless returns an address at localhost, 127.0.0.1 or ::1 without its port, and "" for any other address.
func portless(uri string) string {
	u, err := url.Parse(uri)
	if err != nil || !slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, u.Hostname()) {
		return ""
	}
	u.Host = u.Hostname()
	return u.String()
}
