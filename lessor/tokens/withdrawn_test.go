package tokens_test

import (
	"context"
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/auth/jwt"
	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
)

type params = map[string]any

// authWorld has one auth method with one role or user.
type authWorld struct {
	*lessortest.World
	t     *testing.T
	mount *lease.Mount

	role, login string // their paths in the mount
	required    params // what each write of the role sends
	credentials params
}

// newAuthWorld enables an auth method, and writes a role with the policies a and b.
func newAuthWorld(t *testing.T, method backend.Backend, level uint32) *authWorld {
	kind := method.Spec().Type
	w := &authWorld{t: t, role: "role/r", login: "login"}
	w.World = lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{method}, FeatureLevel: level})

	var err error
	if w.mount, err = w.Mounts.Enable(t.Context(), mounts.Request{Path: kind, Auth: true, Type: kind}); err != nil {
		t.Fatal(err)
	}

	switch kind {
	case "userpass":
		w.role, w.login = "users/ann", "login/ann"
		w.required, w.credentials = params{"password": "secret"}, params{"password": "secret"}
	case "approle":
		w.required = params{"role_id": "id", "bind_secret_id": false, "token_bound_cidrs": "10.0.0.0/8"}
		w.credentials = params{"role_id": "id"}
	case "jwt":
		issuer := jwttest.New(t)
		w.must(backend.Write, "config", params{"oidc_discovery_url": issuer.URL})
		w.required = params{"user_claim": "sub", "bound_subject": "job"}
		w.credentials = params{"role": "r", "jwt": issuer.Token(t, jwttest.Claims{"sub": "job"})}
	}

	w.write(params{"token_policies": "a,b"})
	return w
}

func (w *authWorld) handle(op backend.Operation, path string, p params) error {
	w.Clock.Advance(time.Second)
	req := w.Request(w.mount, op, path)
	req.Params = p
	_, err := w.Router.Handle(w.t.Context(), req)
	return err
}

func (w *authWorld) must(op backend.Operation, path string, p params) {
	w.t.Helper()
	if err := w.handle(op, path, p); err != nil {
		w.t.Fatalf("%s: %v", path, err)
	}
}

// write creates or changes the role.
func (w *authWorld) write(fields params) {
	w.t.Helper()
	maps.Copy(fields, w.required)
	w.must(backend.Write, w.role, fields)
}

// replace deletes the role, and creates it as it was.
func (w *authWorld) replace() {
	w.t.Helper()
	w.must(backend.Delete, w.role, nil)
	w.write(params{"token_policies": "a,b"})
}

func (w *authWorld) tryLogin() (*tokens.Created, error) {
	req := w.Request(w.mount, backend.Write, w.login)
	req.Params, req.Token = w.credentials, nil
	return w.Tokens.Login(w.t.Context(), req)
}

func (w *authWorld) logIn() *lease.Token {
	w.t.Helper()
	made, err := w.tryLogin()
	if err != nil {
		w.t.Fatalf("login: %v", err)
	}
	return made.Token
}

func isAlive(w *lessortest.World, token *lease.Token) (alive bool) {
	w.State.Read(func(v *fsm.View) { alive = v.TokenAlive(v.Token(token.Hash), w.Clock.Now()) })
	return alive
}

// wantRenewal checks that a token is renewed or, if refusal is not "", that it is refused with that text and goes on working.
func wantRenewal(t *testing.T, w *lessortest.World, token *lease.Token, refusal string) {
	t.Helper()
	_, _, _, err := w.Tokens.Renew(t.Context(), replica.Progress{}, token, 0)
	if refusal == "" {
		if err != nil {
			t.Errorf("the renewal is refused: %v", err)
		}
		return
	}

	lessortest.WantError(t, err, lease.Invalid, refusal)
	if e, ok := errors.AsType[*lease.Error](err); ok && e.ErrorCode != lease.CodeLeaseNotRenewable {
		t.Errorf("the refusal has the code %q, want %q", e.ErrorCode, lease.CodeLeaseNotRenewable)
	}
	if !isAlive(w, token) {
		t.Error("the token has ended, want it to work until it expires")
	}
}

func TestALoginIsRenewedWhileItsRoleGrantsItsPolicies(t *testing.T) {
	for _, method := range []backend.Backend{approle.New(), userpass.New(), jwt.New(jwt.Options{Dialer: dialtest.New(t)})} {
		t.Run(method.Spec().Type, func(t *testing.T) {
			w := newAuthWorld(t, method, 0)
			token := w.logIn()

			w.write(params{"token_policies": "A,b,c"})
			wantRenewal(t, w.World, token, "")

			w.write(params{"token_policies": "a,c"})
			wantRenewal(t, w.World, token, "no longer grants b")

			w.write(params{"token_policies": "a,b", "token_no_default_policy": true})
			wantRenewal(t, w.World, token, "no longer grants default")
		})
	}
}

func TestARoleThatWasCreatedAgainRenewsOnlyItsOwnTokens(t *testing.T) {
	for _, method := range []backend.Backend{approle.New(), jwt.New(jwt.Options{Dialer: dialtest.New(t)})} {
		t.Run(method.Spec().Type, func(t *testing.T) {
			w := newAuthWorld(t, method, 0)
			old := w.logIn()

			w.must(backend.Delete, w.role, nil)
			wantRenewal(t, w.World, old, "does not exist any more")

			w.replace()
			own := w.logIn()
			wantRenewal(t, w.World, old, "was deleted and created again")
			wantRenewal(t, w.World, own, "")

			// The creation time comes along with the tokens.
			w.RestoreElsewhere(t, false)
			wantRenewal(t, w.World, old, "was deleted and created again")
			wantRenewal(t, w.World, own, "")
		})
	}
}

func TestT30_AnUpgradeWithdrawsNoRenewal(t *testing.T) {
	w := newAuthWorld(t, approle.New(), feature.RoleCreation-1)
	putRole(t, w.World, "r", tokens.Role{Renewable: true})
	ofLogin := w.logIn()
	ofRole := w.NewToken(w.Root(), tokens.Request{Path: "auth/token/create/r", Role: "r", Policies: []string{"a"}}).Token

	// Below the level, no creation time is stored.
	w.replace()
	if role, err := w.Roles.Get("", "r"); err != nil || role.Created != 0 {
		t.Errorf("got the token role %+v, %v; want it without a creation time", role, err)
	}

	// Afterwards, no update sets one.
	if _, err := w.Proposer.Propose(t.Context(), &command.SetFeatureLevel{Level: feature.RoleCreation}); err != nil {
		t.Fatal(err)
	}
	w.write(params{"token_ttl": "1h"})
	putRole(t, w.World, "r", tokens.Role{Renewable: true, Orphan: true})

	wantRenewal(t, w.World, ofLogin, "")
	wantRenewal(t, w.World, ofRole, "")
}

func TestWhatATokenRoleWithdraws(t *testing.T) {
	type role = tokens.Role
	w := lessortest.New(t)
	putRole(t, w, "r", role{Renewable: true, AllowedPolicies: []string{"app"}})
	token := w.NewToken(w.Root(), tokens.Request{Path: "auth/token/create/r", Role: "r"}).Token

	all := []string{"*"}
	for _, c := range []struct {
		role    role
		refusal string
	}{
		{role{}, ""},
		{role{AllowedPoliciesGlob: []string{"a*"}}, ""},
		{role{AllowedPolicies: []string{"app"}, Params: tokenparams.Params{NoDefaultPolicy: true}}, ""},
		{role{AllowedPolicies: []string{"other"}}, "no longer grants app"},
		{role{AllowedPoliciesGlob: all, DisallowedPoliciesGlob: []string{"a*"}}, "no longer grants app"},
		{role{AllowedPoliciesGlob: all, DisallowedPolicies: []string{"default"}}, "no longer grants default"},
	} {
		w.Clock.Advance(time.Second)
		putRole(t, w, "r", c.role)
		wantRenewal(t, w, token, c.refusal)
	}

	if err := w.Roles.Delete(t.Context(), "", "r"); err != nil {
		t.Fatal(err)
	}
	wantRenewal(t, w, token, "does not exist any more")

	putRole(t, w, "r", role{AllowedPolicies: []string{"app"}})
	wantRenewal(t, w, token, "was deleted and created again")
}

func TestDeletingAUserEndsWhatTheyHold(t *testing.T) {
	w := newAuthWorld(t, userpass.New(), 0)
	token := w.logIn()
	child := w.NewToken(token, tokens.Request{}).Token
	held := w.Issue(w.Enable("jobs", "lease", lease.MountConfig{}), "nightly", child, nil).Lease

	w.role, w.login = "users/anna", "login/anna"
	w.write(params{})
	namesake := w.logIn()

	w.must(backend.Delete, "users/ann", nil)

	if isAlive(w.World, token) || isAlive(w.World, child) {
		t.Error("the user's token or its child is still valid")
	}
	w.State.Read(func(v *fsm.View) {
		if v.EffectiveStatus(v.Lease(held.ID), w.Clock.Now()) == lease.Active {
			t.Error("the child's lease is still active")
		}
	})
	if !isAlive(w.World, namesake) {
		t.Error("the token of a user whose name begins the same has ended")
	}
}

func TestNoInterruptedDeletionLeavesTokensWithoutTheirUser(t *testing.T) {
	const steps = 3
	w := newAuthWorld(t, userpass.New(), 0)
	for committed := range steps {
		w.write(params{})
		token := w.logIn()

		left := committed
		w.Proposer.Fault(func(fsm.Command) lessortest.Outcome {
			if left--; left < 0 {
				return lessortest.LoseBefore
			}
			return lessortest.Commit
		})
		if err := w.handle(backend.Delete, w.role, nil); err == nil {
			t.Errorf("after %d steps: the deletion reports success", committed)
		}
		w.Proposer.Elect()

		if user, _ := w.Router.Handle(t.Context(), w.Request(w.mount, backend.Read, w.role)); user == nil {
			t.Errorf("after %d steps: the user is gone, so nobody would repeat the deletion", committed)
		}
		w.must(backend.Delete, w.role, nil)
		if isAlive(w.World, token) {
			t.Errorf("after %d steps: the token has survived the second deletion", committed)
		}
	}
}

func TestALoginThatRacesWithTheDeletionOfItsUserGetsNoToken(t *testing.T) {
	for name, interfere := range map[string]func(*authWorld){
		"deleted":  func(w *authWorld) { w.must(backend.Delete, w.role, nil) },
		"replaced": (*authWorld).replace,
	} {
		// The deletion comes after the password was checked, and before the token is created.
		var w *authWorld
		method := userpass.New().Spec()
		login := method.Auth.Login
		method.Auth.Login = func(ctx context.Context, req *backend.Request) (*backend.LoginPlan, error) {
			defer interfere(w)
			return login(ctx, req)
		}
		w = newAuthWorld(t, method, 0)

		_, err := w.tryLogin()

		lessortest.WantError(t, err, lease.Invalid, "during the login")
		w.State.Read(func(v *fsm.View) {
			if v.TokenCount() != 1 {
				t.Errorf("%s: there are %d tokens, want only the root token", name, v.TokenCount())
			}
		})
	}
}
