package jwt_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt"
	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

const (
	ofCommand = "http://localhost:8250/oidc/callback"
	ofPage    = "https://leasehold.example.com/ui/vault/auth/oidc/oidc/callback"
)

// people is a mount of the type oidc with a provider on this machine.
type people struct {
	rig
	provider *jwttest.Provider
	other    *jwt.Backend // the method on another node, which shares only the store
}

func newPeople(t testing.TB) *people {
	p := &people{provider: jwttest.NewProvider(t), other: jwt.New(jwt.Options{Dialer: dialtest.New(t), Type: "oidc"})}
	t.Cleanup(func() { p.other.Close() })
	p.rig = rig{backendtest.NewAuthMount(t, jwt.New(jwt.Options{Dialer: dialtest.New(t), Type: "oidc"})), p.provider.Issuer}
	p.Now = lease.At(time.Now())
	p.Must(backend.Write, "config", p.provider.Config())
	p.Must(backend.Write, "role/staff", params{"user_claim": "email", "bound_subject": "248289761001",
		"allowed_redirect_uris": []any{ofCommand, ofPage}, "token_policies": "staff", "token_ttl": "8h"})
	return p
}

// begin returns the address at which a login begins.
func (p *people) begin(role, redirect string) string {
	p.Helper()
	address, _ := p.Must(backend.Write, "oidc/auth_url", params{"role": role, "redirect_uri": redirect, "client_nonce": "n1"}).
		Data["auth_url"].(string)
	return address
}

// callbackParams returns the parameters that a client sends after a browser came back to an address.
func callbackParams(back *url.URL) params {
	q := back.Query()
	return params{"state": q.Get("state"), "code": q.Get("code"), "client_nonce": "n1", "id_token": ""}
}

// end completes the login on the other node.
func (p *people) end(in params) (*backend.LoginPlan, error) {
	return p.other.Login(context.Background(), p.Request(backend.Read, "oidc/callback", in))
}

func TestPeopleLogIn(t *testing.T) {
	for name, change := range map[string]func(*jwttest.World){
		"the secret in the header": func(*jwttest.World) {},
		"the secret in the body":   func(w *jwttest.World) { w.InBody = true },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPeople(t)
			p.provider.Change(change)
			p.Must(backend.Write, "role/staff",
				params{"bound_claims": params{"groups": "ops"}, "claim_mappings": "email=mail", "groups_claim": "groups"})

			for _, redirect := range []string{ofCommand, "http://localhost:50123/oidc/callback", ofPage} {
				address := p.begin(" Staff", redirect)
				back := p.provider.Browse(t, address)
				if got, _, _ := strings.Cut(back.String(), "?"); got != redirect {
					t.Errorf("the browser comes back to %s, want %s", got, redirect)
				}

				in := callbackParams(back)
				plan, err := p.end(in)
				if err != nil {
					t.Fatal(err)
				}

				want := map[string]string{"role": "staff", "mail": "ann@example.com"}
				if plan.DisplayName != "oidc-ann@example.com" {
					t.Errorf("%s: display name = %q, want oidc-ann@example.com", redirect, plan.DisplayName)
				}
				if plan.Role != "staff" {
					t.Errorf("%s: role = %q, want staff", redirect, plan.Role)
				}
				if plan.Alias != (backend.Alias{Name: "ann@example.com", HasMeta: true}) {
					t.Errorf("%s: alias = %+v, want ann@example.com with metadata", redirect, plan.Alias)
				}
				if !reflect.DeepEqual(plan.Meta, want) {
					t.Errorf("%s: meta = %v, want %v", redirect, plan.Meta, want)
				}
				if !reflect.DeepEqual(plan.Policies, []string{"staff"}) {
					t.Errorf("%s: policies = %q, want staff", redirect, plan.Policies)
				}
				if plan.TTL != 8*time.Hour {
					t.Errorf("%s: TTL = %v, want 8h", redirect, plan.TTL)
				}

				_, err = p.end(in)
				backendtest.Refused(t, err, lease.Invalid, "this login was already completed")
			}
		})
	}
}

// TestBeginning checks that a login that is not allowed gets an empty address, as in Vault, and that only the log has the reason.
func TestBeginning(t *testing.T) {
	p := newPeople(t)
	p.Must(backend.Write, "role/ci", params{"role_type": "jwt", "user_claim": "sub", "bound_subject": "x"})

	for _, test := range []struct{ role, redirect, why string }{
		{"none", ofPage, `role "none" could not be found`},
		{"ci", ofPage, `of the type jwt`},
		{"staff", "https://elsewhere.example.com/", `is not among allowed_redirect_uris`},
		{"staff", ofPage + "/", `is not among allowed_redirect_uris`},
		{"staff", "http://localhost:8250/other", `is not among allowed_redirect_uris`},
		{"staff", "https://localhost:8250/oidc/callback", `is not among allowed_redirect_uris`},
		{"staff", "http://localhost.example.com:8250/oidc/callback", `is not among allowed_redirect_uris`},
	} {
		resp := p.Must(backend.Write, "oidc/auth_url", params{"role": test.role, "redirect_uri": test.redirect})
		if resp.Data["auth_url"] != "" {
			t.Errorf("%s to %s: auth_url = %v, want none", test.role, test.redirect, resp.Data["auth_url"])
		}
		if resp.Withheld == nil || !strings.Contains(resp.Withheld.Error(), test.why) {
			t.Errorf("%s to %s: withheld reason = %v, want %q in it", test.role, test.redirect, resp.Withheld, test.why)
		}
		if len(resp.Warnings) > 0 {
			t.Errorf("%s to %s: warnings = %q, want none", test.role, test.redirect, resp.Warnings)
		}

		data := p.Must(backend.Write, "explain", params{"role": test.role, "redirect_uri": test.redirect}).Data
		if data["accepted"] != false {
			t.Errorf("%s to %s: explained as accepted = %v, want false", test.role, test.redirect, data["accepted"])
		}
		if reason, _ := data["reason"].(string); !strings.Contains(reason, test.why) {
			t.Errorf("%s to %s: explained with the reason %q, want %q in it", test.role, test.redirect, reason, test.why)
		}
	}

	if data := p.Must(backend.Write, "explain", params{"role": "staff", "redirect_uri": ofPage}).Data; data["accepted"] != true {
		t.Errorf("a login that may begin is explained as %v", data)
	}

	for _, in := range []params{{"redirect_uri": ofPage}, {"role": "staff"}} {
		_, err := p.Handle(backend.Write, "oidc/auth_url", in)
		backendtest.Refused(t, err, lease.Invalid, "missing ")
	}
}

// TestForeignEnds checks that a callback succeeds only for a login that began at this mount, with the same caller and in time.
func TestForeignEnds(t *testing.T) {
	p := newPeople(t)
	fresh := func() params { return callbackParams(p.provider.Browse(t, p.begin("staff", ofPage))) }
	set := func(name, value string) func(params) { return func(in params) { in[name] = value } }

	for name, test := range map[string]struct {
		change func(params)
		want   string
	}{
		"no state":              {set("state", ""), "expired or missing OAuth state"},
		"another state":         {func(in params) { in["state"] = "A" + in["state"].(string)[1:] + "A" }, "expired or missing OAuth state"},
		"a state of any length": {set("state", strings.Repeat("A", 1<<20)), "expired or missing OAuth state"},
		"no code":               {set("code", ""), "no code was received"},
		"another code":          {set("code", "guessed"), "the identity provider rejected the authorization code"},
		"another client_nonce":  {set("client_nonce", "n2"), "invalid client_nonce"},
		"no client_nonce":       {set("client_nonce", ""), "invalid client_nonce"},
		"a refusal":             {set("error", "access_denied"), "the identity provider has refused: access_denied"},
		"the code of another": {func(in params) { in["code"] = fresh()["code"] },
			"the identity provider rejected the authorization code"},
	} {
		in := fresh()
		test.change(in)
		_, err := p.end(in)
		if got := backendtest.Refused(t, err, lease.Invalid, test.want); len(got) > 500 {
			t.Errorf("%s: the answer is %d bytes long", name, len(got))
		}
	}

	in := fresh()
	p.Mount.ID = "m2" // another mount with the same key
	_, err := p.end(in)
	backendtest.Refused(t, err, lease.Invalid, "expired or missing OAuth state")

	p.Mount.ID = "m1"
	p.Now = p.Now.Add(10*time.Minute - time.Second)
	if _, err := p.end(in); err != nil {
		t.Errorf("after almost ten minutes: %v", err)
	}

	in = fresh()
	p.Now = p.Now.Add(10 * time.Minute)
	_, err = p.end(in)
	backendtest.Refused(t, err, lease.Invalid, "expired or missing OAuth state")
}

// TestBegunLoginsLeaveNothing checks that only successful logins write to the store, and only entries that expire.
func TestBegunLoginsLeaveNothing(t *testing.T) {
	p := newPeople(t)
	keys := func() int {
		list, err := p.Store.List("oidc/")
		if err != nil {
			t.Fatal(err)
		}
		return len(list)
	}

	before := keys()
	for range 50 {
		in := callbackParams(p.provider.Browse(t, p.begin("staff", ofPage)))
		in["code"] = "guessed"
		_, err := p.end(in)
		backendtest.Refused(t, err, lease.Invalid, "the identity provider rejected the authorization code")
	}

	if got := keys(); got != before {
		t.Errorf("fifty logins that nobody finished left %d keys", got-before)
	}
}

// TestRulesForPeople checks that a person whom the role refuses gets no information about its rules.
func TestRulesForPeople(t *testing.T) {
	const response = "error validating claims: there is no such role, or the token does not meet its rules"
	for name, test := range map[string]struct {
		role  params
		world func(*jwttest.World)
		why   string
	}{
		"a group":             {params{"bound_claims": params{"groups": "board"}}, nil, `claim "groups" does not match`},
		"the subject":         {params{"bound_subject": "1"}, nil, "invalid subject (sub) claim"},
		"an audience besides": {params{"bound_audiences": "x"}, nil, "invalid audience (aud) claim"},
		"another client":      {params{}, func(w *jwttest.World) { w.Person["aud"] = "other" }, "invalid audience (aud) claim"},
		"an old proof": {params{"max_age": "1h"}, func(w *jwttest.World) {
			w.Person["auth_time"] = time.Now().Add(-2 * time.Hour).Unix()
		}, "the person logged in to the identity provider 2h"},
		"no proof": {params{"max_age": "1h"}, func(w *jwttest.World) { w.Person["auth_time"] = nil }, "the token has no auth_time"},
		"claims that are away": {params{"bound_claims": params{"groups": "ops"}}, func(w *jwttest.World) { w.NoPeople = true },
			"its userinfo_endpoint responds with 401"},
		"claims of another": {params{"bound_claims": params{"groups": "ops"}}, func(w *jwttest.World) { w.Besides["sub"] = "2" },
			"returned a different subject"},
		"the role became jwt": {params{"role_type": "jwt", "bound_audiences": "leasehold"}, nil, "has the type jwt"},
		"userinfo as the token": {params{"bound_claims": params{"aud": "x"}}, func(w *jwttest.World) { w.Besides["aud"] = "x" },
			`claim "aud" does not match`},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPeople(t)
			in := callbackParams(p.provider.Browse(t, p.begin("staff", ofPage)))
			p.Must(backend.Write, "role/staff", test.role)
			if test.world != nil {
				p.provider.Change(test.world)
			}

			_, err := p.end(in)
			if why := backendtest.Refused(t, err, lease.Invalid, response); !strings.Contains(why, test.why) {
				t.Errorf("the log has %s, want %s", why, test.why)
			}
		})
	}

	p := newPeople(t)
	in := callbackParams(p.provider.Browse(t, p.begin("staff", ofPage)))
	data := p.Must(backend.Write, "explain", in).Data
	c, _ := data["claims"].(map[string]any)
	if data["accepted"] != true {
		t.Errorf("explained as %v, want it accepted", data)
	}
	if c["email"] != "ann@example.com" {
		t.Errorf("explained with the email %v, want ann@example.com", c["email"])
	}
	if fmt.Sprint(c["groups"]) != "[staff ops]" {
		t.Errorf("explained with the groups %v, want [staff ops]", c["groups"])
	}
}

// TestIDTokenIsNoLogin checks that machines cannot log in with a person's token.
func TestIDTokenIsNoLogin(t *testing.T) {
	p := newPeople(t)
	token := p.issuer.Token(t, jwttest.Claims{"aud": p.provider.ClientID, "sub": "248289761001", "email": "ann@example.com"})
	_, err := p.login("staff", token)
	if why := backendtest.Refused(t, err, lease.Invalid, "error validating claims"); !strings.Contains(why, "has the type oidc") {
		t.Error(why)
	}
	if data := p.Must(backend.Write, "explain", params{"role": "staff", "jwt": token}).Data; data["accepted"] != true {
		t.Errorf("explained as %v", data)
	}
}

func TestTypesOfRoles(t *testing.T) {
	write := func(method *jwt.Backend, store *backendtest.Store, in params) (params, error) {
		req := &backend.Request{Mount: &lease.Mount{ID: "m"}, Operation: backend.Write, Path: "role/one", Params: in, Store: store, Now: 1}
		if _, err := method.Handle(t.Context(), req); err != nil {
			return nil, err
		}
		req.Operation, req.Params = backend.Read, nil
		resp, err := method.Handle(t.Context(), req)
		return resp.Data, err
	}

	const uris = "allowed_redirect_uris"
	machine, person := params{"user_claim": "sub", "bound_subject": "job"}, params{"user_claim": "sub", "bound_subject": "ann", uris: ofPage}

	for _, test := range []struct {
		mount  string
		writes []params
		want   string // the type, or the error
	}{
		{"jwt", []params{machine}, "jwt"},
		{"jwt", []params{person}, "oidc"},
		{"oidc", []params{person}, "oidc"},
		{"oidc", []params{machine}, "'allowed_redirect_uris' must be set if 'role_type' is 'oidc' or unspecified."},
		{"oidc", []params{machine, {"role_type": "jwt"}}, "'allowed_redirect_uris' must be set"},
		{"oidc", []params{{"role_type": "jwt", "user_claim": "sub", "bound_subject": "job"}, {"token_ttl": "1h"}}, "jwt"},
		{"oidc", []params{person, {"token_ttl": "1h"}}, "oidc"},
		{"jwt", []params{person, {"role_type": "jwt"}}, "jwt"},
		{"jwt", []params{{"role_type": "saml", "user_claim": "sub"}}, "invalid 'role_type'"},
		{"jwt", []params{{"user_claim": "sub", uris: "javascript:alert(1)"}}, "allowed_redirect_uris: "},
		{"jwt", []params{{"user_claim": "sub", uris: "https://a.test/#/x"}}, "allowed_redirect_uris: "},
	} {
		method, store := jwt.New(jwt.Options{Dialer: dialtest.New(t), Type: test.mount}), backendtest.NewStore()
		var role params
		var err error
		for _, in := range test.writes {
			if role, err = write(method, store, in); err != nil {
				break
			}
		}

		if err != nil {
			backendtest.Refused(t, err, lease.Invalid, test.want)
		} else if role["role_type"] != test.want {
			t.Errorf("%s: %v make a role of the type %v, want %s", test.mount, test.writes, role["role_type"], test.want)
		}
	}
}

// TestClientSecret checks that the secret is stored and never shown.
func TestClientSecret(t *testing.T) {
	p := newPeople(t)
	shown, err := json.Marshal(p.Must(backend.Read, "config", nil).Data)
	if err != nil {
		t.Errorf("encoding the config: %v", err)
	}
	if strings.Contains(string(shown), "s3cret") {
		t.Errorf("the config shows the client secret: %s", shown)
	}
	if !strings.Contains(string(shown), `"oidc_client_id":"leasehold"`) {
		t.Errorf("the config is shown as %s, want the oidc_client_id leasehold in it", shown)
	}

	for want, change := range map[string]params{
		"both 'oidc_client_id' and 'oidc_client_secret' must be set": {"oidc_client_secret": ""},
		"'oidc_discovery_url' must be set for OIDC":                  {"oidc_discovery_url": "", "jwks_url": p.issuer.URL + "/keys"},
		"invalid response_mode":                                      {"oidc_response_mode": "form_post"},
		"invalid response_types":                                     {"oidc_response_types": "id_token"},
	} {
		config := p.provider.Config()
		for name, value := range change {
			config[name] = value
		}
		_, err := p.Handle(backend.Write, "config", config)
		backendtest.Refused(t, err, lease.Invalid, want)
	}

	p.provider.ClientSecret = "another"
	_, err = p.end(callbackParams(p.provider.Browse(t, p.begin("staff", ofPage))))
	backendtest.Refused(t, err, lease.Invalid, "the identity provider rejected this server's client credentials")

	// Auth0 has another code for that.
	p.provider.Change(func(w *jwttest.World) { w.Stranger = "access_denied" })
	_, err = p.end(callbackParams(p.provider.Browse(t, p.begin("staff", ofPage))))
	backendtest.Refused(t, err, lease.Invalid, "the identity provider rejected this server's client credentials")

	p.provider.Stop()
	_, err = p.end(callbackParams(&url.URL{RawQuery: "state=" + url.QueryEscape(state(t, p.begin("staff", ofPage))) + "&code=x"}))
	backendtest.Refused(t, err, lease.Unavailable, "the identity provider does not answer")
}

func state(t testing.TB, address string) string {
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	return u.Query().Get("state")
}
