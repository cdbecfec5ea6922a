package tokens_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/tokens"
)

func manyNames(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("p", i))
	}
	return names
}

// logInWith logs in at a method that returns plan, whatever it is.
func logInWith(t *testing.T, plan backend.LoginPlan) (*tokens.Created, error) {
	method := &backend.Spec{
		Type: "careless", API: backend.NewRouteTable([]backend.Route{{Path: "login", Operation: backend.Write, Class: backend.Login}}),
		Auth: &backend.Auth{
			Login: func(context.Context, *backend.Request) (*backend.LoginPlan, error) { return &plan, nil },
			Renew: func(context.Context, *backend.LoginRenewal) (*backend.CurrentRole, error) {
				return nil, nil
			},
			Role: func(context.Context, *backend.Request) (string, error) { return "", nil },
		},
	}
	w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{method}})
	mount, err := w.Mounts.Enable(t.Context(), mounts.Request{Path: "careless", Auth: true, Type: "careless"})
	if err != nil {
		t.Fatal(err)
	}
	return w.Tokens.Login(t.Context(), w.Request(mount, backend.Write, "login"))
}

func TestALoginIsCheckedWhateverItsMethodAllows(t *testing.T) {
	for want, plan := range map[string]backend.LoginPlan{
		"auth methods cannot create root tokens": {Policies: []string{"app", " Root"}},
		"the login would carry":                  {Policies: manyNames(5000)},
		"meta":                                   {Meta: map[string]string{"key": strings.Repeat("x", 1<<20)}},
	} {
		if _, err := logInWith(t, plan); lease.CodeOf(err) != lease.Invalid {
			t.Errorf("%s: got %.200v, want it refused as invalid", want, err)
		} else if !strings.Contains(err.Error(), want) {
			t.Errorf("got %.200v, want %q", err, want)
		}
	}

	// A name that cannot be stored gives templates no value.
	for name, kept := range map[string]bool{"ann": true, "\xff": false, strings.Repeat("x", lease.MaxIdentityName+1): false} {
		made, err := logInWith(t, backend.LoginPlan{Alias: backend.Alias{Name: name}})
		if err != nil {
			t.Errorf("login with the name %.20q: %v", name, err)
		} else if (made.Token.Identity.Name() != "") != kept {
			t.Errorf("login with the name %.20q: the token has %.20q; want it kept: %t", name, made.Token.Identity.Name(), kept)
		}
	}
}

func TestLimitsOfANewToken(t *testing.T) {
	w := lessortest.New(t)
	for want, req := range map[string]tokens.Request{
		"policies given":                {Policies: manyNames(5000)},
		"is too long or cannot be":      {Policies: []string{strings.Repeat("x", 129)}},
		"custom token ID is 5000 bytes": {ID: strings.Repeat("x", 5000)},
		"printable ASCII":               {ID: "clé"},
	} {
		req.Path = "auth/token/create"
		if _, err := w.Tokens.Create(t.Context(), w.Root(), req); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %.200v, want %q", err, want)
		}
	}

	if made := w.NewToken(w.Root(), tokens.Request{Period: time.Hour}); made.Lease.ExpireTime == 0 {
		t.Error("a periodic root token never expires")
	}

	if err := w.Policies.Put(t.Context(), "", "app", `path "a" { capabilities = ["read"] }`); err != nil {
		t.Fatal(err)
	}
	if made := w.NewToken(w.Root(), tokens.Request{Policies: []string{"app"}, TTL: time.Hour}); len(made.Warnings) > 0 {
		t.Errorf("a policy that exists gets the warnings %q", made.Warnings)
	}
}

// If the leader dies before it revokes a token that is used up, the token must expire by itself.
func TestT20_ASpentTokenExpiresEvenIfItHadNoTTL(t *testing.T) {
	w := lessortest.New(t)
	made := w.NewToken(w.Root(), tokens.Request{NumUses: 1})
	if _, err := w.Tokens.Use(t.Context(), made.Token); err != nil {
		t.Fatal(err)
	}

	if made.Lease.ExpireTime != 0 {
		t.Errorf("before its use it expired at %v, want no end", made.Lease.ExpireTime)
	}
	if w.Lease(made.Lease.ID).ExpireTime == 0 {
		t.Error("after its last use it has no end, want one")
	}
}

// The state machine does not rely on the leader for a token's names.
func TestATokenNeedsNamesOfItsOwn(t *testing.T) {
	w := lessortest.New(t)
	other := w.NewToken(w.Root(), tokens.Request{TTL: time.Hour}).Token
	create := func(change func(*lease.Token)) error {
		token := &lease.Token{Hash: "new", Accessor: "new", LeaseID: "auth/token/create/new", Path: "auth/token/create"}
		change(token)
		_, err := w.Proposer.Propose(t.Context(), &command.CreateToken{Token: fsm.TokenRecord(token), Ttl: int64(time.Hour)})
		return err
	}

	for what, change := range map[string]func(*lease.Token){
		"no hash":            func(t *lease.Token) { t.Hash = "" },
		"no accessor":        func(t *lease.Token) { t.Accessor = "" },
		"no lease":           func(t *lease.Token) { t.LeaseID = "" },
		"negative uses":      func(t *lease.Token) { t.NumUses = -1 },
		"another's accessor": func(t *lease.Token) { t.Accessor = other.Accessor },
		"another's lease":    func(t *lease.Token) { t.LeaseID = other.LeaseID },
	} {
		if err := create(change); lease.CodeOf(err) != lease.Invalid {
			t.Errorf("%s: got %v, want a refusal", what, err)
		}
	}

	// Only a login brings values for templates, and only those of its own mount.
	err := create(func(t *lease.Token) { t.Identity = lease.NewIdentity("", "admin", nil, "") })
	if err != nil {
		t.Fatalf("a token that claims an identity: %v", err)
	}
	w.State.Read(func(v *fsm.View) {
		if v.Token("new").Identity != nil {
			t.Errorf("the token has the identity %v that it claimed, want none", v.Token("new").Identity)
		}
	})
}
