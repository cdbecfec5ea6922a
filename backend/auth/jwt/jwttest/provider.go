package jwttest

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Provider is an identity provider at which people log in with a browser: an Issuer with /authorize, /token and /userinfo. It checks the
// client's secret and PKCE, that /token gets the same redirect address as /authorize, and that each code is used only once. It asks for no
// password: every visitor of /authorize is logged in as World.Person.
type Provider struct {
	*Issuer
	ClientID, ClientSecret string // the credentials of its only client

	mu    sync.Mutex // guards the fields below
	world World
	codes map[string]*code // the logins so far, by their authorization code
}

// World determines how a Provider behaves.
type World struct {
	Person   Claims // claims of the ID token in addition to those of the protocol
	Besides  Claims // claims that only /userinfo has
	InBody   bool   // the client's secret must be in the body, although the discovery document also offers the header
	Refusal  string // the error that /authorize returns in place of a code; empty for none
	Stranger string // the error that /token returns for a wrong client secret; empty for invalid_client
	NoPeople bool   // /userinfo fails
	Scoped   bool   // as at Dex, /userinfo has the claim groups only if the scope groups was requested
	Asks     bool   // /authorize shows a page with a link that the person has to follow
}

// code has the data of a login for which a code was issued.
type code struct {
	asked url.Values // the query of the request to /authorize
	used  bool       // the code was exchanged for tokens
}

// NewProvider starts a provider with one person.
func NewProvider(t testing.TB) *Provider {
	t.Helper()

	// The secret has characters that a client must escape.
	p := &Provider{ClientID: "leasehold", ClientSecret: "s3cret +%", codes: map[string]*code{}}
	p.world.Person = Claims{"sub": "248289761001", "email": "ann@example.com"}
	p.world.Besides = Claims{"groups": []string{"staff", "ops"}}

	p.Issuer = start(t, p)
	return p
}

// Config returns the settings with which people can log in to a mount.
func (p *Provider) Config() Claims {
	return Claims{"oidc_discovery_url": p.URL, "oidc_client_id": p.ClientID, "oidc_client_secret": p.ClientSecret}
}

// Change changes the behaviour of the provider from now on, by calling change with its World.
func (p *Provider) Change(change func(*World)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.world)
}

// Browse does what a browser does at the address of a login, and returns the address to which it is redirected.
func (p *Provider) Browse(t testing.TB, address string) *url.URL {
	t.Helper()

	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()

	back, err := resp.Location()
	if err != nil {
		t.Fatalf("%s answers %d and leads nowhere", address, resp.StatusCode)
	}
	return back
}

// describe adds the provider's endpoints to the discovery document.
func (p *Provider) describe(document Claims) {
	// The address of /authorize has a query of its own, and authorize checks that the client keeps it.
	maps.Copy(document, Claims{"authorization_endpoint": p.URL + "/authorize?tenant=1", "token_endpoint": p.URL + "/token",
		"userinfo_endpoint":                     p.URL + "/userinfo",
		"token_endpoint_auth_methods_supported": []string{"client_secret_basic", "client_secret_post"}})
}

// serve serves the paths that an Issuer does not have. The handlers run with p.mu held.
func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch r.URL.Path {
	case "/authorize":
		p.authorize(w, r)
	case "/token":
		p.token(w, r)
	case "/userinfo":
		p.userInfo(w, r)
	default:
		http.NotFound(w, r)
	}
}

// authorize begins a login, and redirects the browser back to the client with a code or an error.
func (p *Provider) authorize(w http.ResponseWriter, r *http.Request) {
	asked := r.URL.Query()
	back, err := url.Parse(asked.Get("redirect_uri"))
	if err != nil || asked.Get("client_id") != p.ClientID || asked.Get("response_type") != "code" ||
		asked.Get("code_challenge_method") != "S256" ||
		asked.Get("tenant") != "1" || !slices.Contains(strings.Fields(asked.Get("scope")), "openid") {
		http.Error(w, "this is no request for a login: "+r.URL.RawQuery, http.StatusBadRequest)
		return
	}

	// The page links to the same request with one more parameter, which then skips this step.
	if p.world.Asks && !asked.Has("pressed") {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = w.Write([]byte(`<!doctype html><title>Provider</title><link rel="icon" href="data:,"><a id="sign-in" href="` +
			strings.ReplaceAll(r.URL.RequestURI(), "&", "&amp;") + `&amp;pressed=1">Sign in as Ann</a>`))
		return
	}

	response := back.Query()
	response.Set("state", asked.Get("state"))
	if p.world.Refusal != "" {
		response.Set("error", p.world.Refusal)
	} else {
		name := rand.Text()
		p.codes[name] = &code{asked: asked}
		response.Set("code", name)
	}

	back.RawQuery = response.Encode()
	http.Redirect(w, r, back.String(), http.StatusFound)
}

// reply writes a response in JSON.
func reply(w http.ResponseWriter, status int, body Claims) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}

// isClient reports whether a call to /token has the client's secret in the form that the provider accepts.
func (p *Provider) isClient(r *http.Request) bool {
	id, secret, byHeader := r.BasicAuth()
	if byHeader {
		// OAuth 2.0 has the client URL-encode both parts before it puts them into the header.
		id, _ = url.QueryUnescape(id)
		secret, _ = url.QueryUnescape(secret)
	} else {
		id, secret = r.PostFormValue("client_id"), r.PostFormValue("client_secret")
	}

	// The secret must be in the header, or with InBody in the body.
	return byHeader != p.world.InBody && id == p.ClientID && secret == p.ClientSecret
}

// token exchanges an authorization code for an ID token and an access token.
func (p *Provider) token(w http.ResponseWriter, r *http.Request) {
	if !p.isClient(r) {
		reply(w, http.StatusUnauthorized, Claims{"error": cmp.Or(p.world.Stranger, "invalid_client")})
		return
	}

	// The code must be unused, and the request must fit the one for which it was issued. With PKCE, the challenge of that request is the
	// hash of the verifier in this one.
	c := p.codes[r.PostFormValue("code")]
	verifier := sha256.Sum256([]byte(r.PostFormValue("code_verifier")))
	if c == nil || c.used || r.PostFormValue("grant_type") != "authorization_code" ||
		r.PostFormValue("redirect_uri") != c.asked.Get("redirect_uri") ||
		base64.RawURLEncoding.EncodeToString(verifier[:]) != c.asked.Get("code_challenge") {
		reply(w, http.StatusBadRequest, Claims{"error": "invalid_grant"})
		return
	}
	c.used = true

	said := Claims{"aud": p.ClientID, "nonce": c.asked.Get("nonce"), "auth_time": time.Now().Unix()}
	maps.Copy(said, p.world.Person)

	p.Issuer.mu.Lock()
	key := p.keys[len(p.keys)-1]
	p.Issuer.mu.Unlock()

	id, err := sign(key, p.Fill(said))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}

	// The access token contains the code, by which userInfo finds the login.
	reply(w, http.StatusOK, Claims{
		"id_token": id, "access_token": "of " + r.PostFormValue("code"), "token_type": "Bearer", "expires_in": 300,
	})
}

// userInfo returns the person's subject and World.Besides to the holder of an access token.
func (p *Provider) userInfo(w http.ResponseWriter, r *http.Request) {
	name, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer of ")
	if c := p.codes[name]; c == nil || !c.used || p.world.NoPeople {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}

	said := Claims{"sub": p.world.Person["sub"]}
	maps.Copy(said, p.world.Besides)
	if p.world.Scoped && !slices.Contains(strings.Fields(p.codes[name].asked.Get("scope")), "groups") {
		delete(said, "groups")
	}
	reply(w, http.StatusOK, said)
}
