package userpass_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestLoginEarnsTheTokenOfTheUser(t *testing.T) {
	w := newWorld(t)
	w.write("users/alice", `{"password": "p", "token_policies": "dev", "token_ttl": "1h", "token_max_ttl": "2h", "token_period": "3h",
		"token_explicit_max_ttl": "4h", "token_num_uses": 5, "token_no_default_policy": true, "token_bound_cidrs": "192.0.2.0/24"}`)

	got, err := w.b.Login(context.Background(), w.request(backend.Write, "login/alice", `{"password": "p", "username": "bob", "x": 1}`))
	want := &backend.LoginPlan{
		Role: "alice", DisplayName: "userpass-alice", Policies: []string{"dev"}, Meta: map[string]string{"username": "alice"},
		LoginLimits:     backend.LoginLimits{TTL: time.Hour, MaxTTL: 2 * time.Hour, Period: 3 * time.Hour},
		NoDefaultPolicy: true, ExplicitMaxTTL: 4 * time.Hour, NumUses: 5, BoundCIDRs: []string{"192.0.2.0/24"},
	}
	want.Alias = backend.Alias{Name: "alice"}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v, %v\nwant %+v", got, err, want)
	}

	w.mount.Path = "auth/team/people/"
	if got, err = w.login("alice", "p"); err != nil || got.DisplayName != "team-people-alice" {
		t.Errorf("mounted elsewhere: got %+v, %v; want the display name team-people-alice", got, err)
	}

	_, err = w.b.Login(context.Background(), w.request(backend.Write, "login/alice", `{"password": []}`))
	wantError(t, "a password that is a list", err, lease.Invalid, `Field validation failed: error converting input for field "password"`)
}

// TestFailuresAreAlike checks that all failures get the same response after the same work, even if one user of the mount has a hash
// with a higher cost than the others (T29, responses that reveal what exists).
func TestFailuresAreAlike(t *testing.T) {
	w := newWorld(t)
	w.mount.Options = map[string]string{"lockout_disable": "true"} // other tests cover the lock-out
	hash := func(password string, cost int) string {
		made, err := bcrypt.GenerateFromPassword([]byte(password), cost)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf(`{"password_hash": %q}`, made)
	}

	long := strings.Repeat("x", 72)
	w.write("users/alice", `{"password": "p"}`)
	w.write("users/long", `{"password": "`+long+`"}`)
	w.write("users/empty", hash("", 5))

	for _, highest := range []int{5, 7} {
		w.write("users/costly", hash("p", highest))
		rounds, _ := userpass.CountWork(w.b)
		for _, test := range []struct{ what, name, body, want string }{
			{"the right password", "alice", `{"password": "p"}`, in},
			{"the right password of a costly hash", "costly", `{"password": "p"}`, in},
			{"a wrong password", "alice", `{"password": "q"}`, invalid},
			{"a wrong password of a costly hash", "costly", `{"password": "q"}`, invalid},
			{"an unknown user", "nobody", `{"password": "p"}`, invalid},
			{"a name that nobody can have", "no body", `{"password": "p"}`, invalid},
			{"no password", "alice", `{}`, invalid},
			{"an empty password", "alice", `{"password": ""}`, invalid},
			{"null", "alice", `{"password": null}`, invalid},
			{"no password and no user", "nobody", `{}`, invalid},
			{"an empty password whose hash was imported", "empty", `{"password": ""}`, invalid},
			{"more than bcrypt looks at", "long", `{"password": "` + long + `x"}`, invalid},
			{"exactly what bcrypt looks at", "long", `{"password": "` + long + `"}`, in},
		} {
			rounds.Store(0)
			_, err := w.b.Login(context.Background(), w.request(backend.Write, "login/"+test.name, test.body))
			if got := outcome(err); got != test.want {
				t.Errorf("%s: got %q, want %q", test.what, got, test.want)
			}
			if want := int64(1) << highest; rounds.Load() != want {
				t.Errorf("%s, highest cost %d: %d rounds, want %d", test.what, highest, rounds.Load(), want)
			}
		}
	}
}

// TestDummies checks that a comparison with a dummy hash takes as much work as with a real one.
func TestDummies(t *testing.T) {
	for cost := userpass.Cost; cost <= userpass.MaxCost; cost++ {
		dummy := userpass.Dummy(cost)
		if got, err := bcrypt.Cost([]byte(dummy)); err != nil || got != cost {
			t.Errorf("bcrypt.Cost(%s) = %d, %v; want %d", dummy, got, err, cost)
		}
		if userpass.CostOf(dummy) != cost {
			t.Errorf("CostOf(%s) = %d, want %d", dummy, userpass.CostOf(dummy), cost)
		}
	}

	// Any other error would be returned before the work.
	if err := bcrypt.CompareHashAndPassword([]byte(userpass.Dummy(4)), nil); !errors.Is(err, bcrypt.ErrMismatchedHashAndPassword) {
		t.Errorf("comparing with a dummy: got %v", err)
	}
}

func TestTheProductsCost(t *testing.T) {
	w := newWorld(t)
	w.b = userpass.New()
	w.write("users/alice", `{"password": "p"}`)

	value, _, err := w.store.Get("user/alice")
	if err != nil || !strings.Contains(string(value), "$2a$10$") {
		t.Errorf("stored as %s, %v; want a hash of cost 10", value, err)
	}
	w.want("right", "alice", "p", in, 1)
	w.want("wrong", "alice", "q", invalid, 1)

	for cost, want := range map[int]string{
		9: "password_hash: not a bcrypt hash with a cost from 10 to 14", 10: "", 14: "", 15: "password_hash: ",
	} {
		_, err := w.handle(backend.Write, "users/bob", fmt.Sprintf(`{"password_hash": %q}`, userpass.Dummy(cost)))
		if want != "" {
			wantError(t, fmt.Sprint("cost ", cost), err, lease.Invalid, want)
		} else if err != nil {
			t.Errorf("cost %d: %v", cost, err)
		}
	}
}

func TestBoundCIDRs(t *testing.T) {
	w := newWorld(t)
	w.write("users/alice", `{"password": "p", "token_bound_cidrs": ["192.0.2.0/24", "2001:db8::/32"]}`)
	for addr, want := range map[string]string{
		"192.0.2.200": in, "::ffff:192.0.2.1": in, "2001:db8::7": in, "198.51.100.1": denied, "": denied,
	} {
		w.addr = netip.Addr{}
		if addr != "" {
			w.addr = netip.MustParseAddr(addr)
		}
		w.want("from "+addr, "alice", "p", want, 1)
		w.want("with a wrong password from "+addr, "alice", "q", invalid, 1)
	}

	// The right password from an address that is not allowed does not clear the failures either.
	w.addr = netip.MustParseAddr("192.0.2.1")
	w.want("clearing", "alice", "p", in, 1)
	w.want("failing", "alice", "q", invalid, 4)

	w.addr = netip.MustParseAddr("198.51.100.1")
	w.want("from elsewhere", "alice", "p", denied, 1)
	w.want("the fifth failure", "alice", "q", invalid, 1)

	w.addr = netip.MustParseAddr("192.0.2.1")
	w.want("locked", "alice", "p", denied, 1)
}

// TestAnOldPasswordIsWorthNothing checks that after the acknowledgement of a new password, logins with the old one fail even if
// they had already begun.
func TestAnOldPasswordIsWorthNothing(t *testing.T) {
	for what, change := range map[string]func(w *world){
		"another password": func(w *world) { w.write("users/alice/password", `{"password": "new"}`) },
		"a delete": func(w *world) {
			if _, err := w.handle(backend.Delete, "users/alice", ""); err != nil {
				t.Fatal(err)
			}
		},
	} {
		w := newWorld(t)
		w.write("users/alice", `{"password": "old"}`)
		userpass.BeforeFirstCompare(w.b, func() { change(w) })
		_, err := w.login("alice", "old")
		wantError(t, what, err, lease.Unavailable, "the user was changed during the login")
		w.want(what, "alice", "old", invalid, 1)
	}
}

func TestRenewLogin(t *testing.T) {
	w := newWorld(t)
	renew := func() (*backend.CurrentRole, error) {
		return w.b.RenewLogin(t.Context(), &backend.LoginRenewal{Mount: w.mount, Store: w.store, Token: &lease.Token{Role: "alice"}})
	}

	w.write("users/alice", `{"password": "p", "token_policies": "dev,ops", "token_ttl": 60}`)
	w.write("users/alice", `{"token_ttl": 120, "token_max_ttl": 600, "token_period": 30}`)
	want := backend.LoginLimits{TTL: 2 * time.Minute, MaxTTL: 10 * time.Minute, Period: 30 * time.Second}
	if got, err := renew(); err != nil || got.LoginLimits != want {
		t.Errorf("got %+v, %v; want the limits of now, %+v", got, err, want)
	}

	if _, err := w.handle(backend.Delete, "users/alice", ""); err != nil {
		t.Fatal(err)
	}
	if got, err := renew(); got != nil || err != nil {
		t.Errorf("got %+v, %v; want no user", got, err)
	}
}

func TestTheLineEndOfAPasswordIsDropped(t *testing.T) {
	w := newWorld(t)
	longest := strings.Repeat("x", userpass.MaxPassword)
	w.write("users/alice", `{"password": "secret\n"}`)
	w.write("users/bob", `{"password": "`+longest+`\r\n"}`)

	for _, password := range []string{`secret`, `secret\n`, `secret\r\n`} {
		w.want("with or without a line end", "alice", password, in, 1)
	}
	w.want("with a space", "alice", `secret `, invalid, 1)
	w.want("the longest password", "bob", longest+`\n`, in, 1)

	_, err := w.handle(backend.Write, "users/alice/password", `{"password": "\n"}`)
	wantError(t, "only a line end", err, lease.Invalid, "missing password")
}

func TestAHashWithALineEndStillMatches(t *testing.T) {
	w := newWorld(t)
	hash, err := bcrypt.GenerateFromPassword([]byte("secret\n"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	w.write("users/alice", `{"password_hash": "`+string(hash)+`"}`)

	// These are more logins than would lock the name if the first comparison counted as a failure.
	w.want("as it was stored", "alice", `secret\n`, in, 6)
}

func TestANewPasswordStopsTheDeletionOfItsUser(t *testing.T) {
	w := newWorld(t)
	w.write("users/alice", `{"password": "old"}`)

	req := w.request(backend.Delete, "users/alice", "")
	req.RevokeLogins = func(context.Context, string) error {
		w.want("during the revocation", "alice", "old", invalid, 1)
		w.write("users/alice/password", `{"password": "new"}`)
		return nil
	}
	_, err := w.b.Handle(t.Context(), req)

	wantError(t, "the deletion", err, lease.Conflict, "the user got a new password")
}
