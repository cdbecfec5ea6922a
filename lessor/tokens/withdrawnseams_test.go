package tokens_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// comebacks are the ways in which a state is read from a snapshot.
var comebacks = map[string]func(*testing.T, *lessortest.World){
	"restart": restart,
	"restore": func(t *testing.T, w *lessortest.World) { w.RestoreElsewhere(t, false); restart(t, w) },
	"drill":   func(t *testing.T, w *lessortest.World) { w.RestoreElsewhere(t, true); restart(t, w) },
}

// restart leaves nothing but the snapshot.
func restart(t *testing.T, w *lessortest.World) {
	t.Helper()
	if err := w.Proposer.Reload(); err != nil {
		t.Fatal(err)
	}
	w.Core = w.NewCore(nil)
	w.Proposer.Elect()
}

func TestASnapshotChangesNoRenewalOfARolesTokens(t *testing.T) {
	for name, comeBack := range comebacks {
		t.Run(name, func(t *testing.T) {
			w := newAuthWorld(t, approle.New(), 0)

			// replaceRoles creates the role of the login and a token role again, and returns a token of each.
			replaceRoles := func() []*lease.Token {
				w.replace()
				if err := w.Roles.Delete(t.Context(), "", "r"); err != nil {
					t.Fatal(err)
				}
				putRole(t, w.World, "r", tokens.Role{Renewable: true, AllowedPolicies: []string{"a"}})
				return []*lease.Token{w.logIn(), w.NewToken(w.Root(), tokens.Request{Path: "auth/token/create/r", Role: "r"}).Token}
			}
			wantRenewals := func(held []*lease.Token, refusal string) {
				t.Helper()
				for _, token := range held {
					wantRenewal(t, w.World, token, refusal)
				}
			}

			first, second := replaceRoles(), replaceRoles()
			w.Clock.Advance(time.Minute)
			comeBack(t, w.World)
			wantRenewals(first, "was deleted and created again")
			wantRenewals(second, "")

			third := replaceRoles()
			wantRenewals(second, "was deleted and created again")
			wantRenewals(third, "")
		})
	}
}

func TestADeletedUsersTokenStaysEndedAfterASnapshot(t *testing.T) {
	for name, comeBack := range comebacks {
		t.Run(name, func(t *testing.T) {
			w := newAuthWorld(t, userpass.New(), 0)
			old := w.logIn()

			// The job of the deletion has not run yet, and must not take the token of the new user with it.
			w.replace()
			own := w.logIn()
			comeBack(t, w.World)
			if isAlive(w.World, old) {
				t.Error("the deleted user's token is valid again")
			}
			if name == "restart" { // after a restore, jobs wait for the end of the hold
				w.Settle()
			}
			wantRenewal(t, w.World, own, "")

			w.must(backend.Delete, w.role, nil)
			if isAlive(w.World, own) {
				t.Error("a deletion after the snapshot leaves the token valid")
			}
		})
	}
}

func TestDeletingAUserSparesNamesakesInOtherMounts(t *testing.T) {
	w := newAuthWorld(t, userpass.New(), 0)
	home, token := w.mount, w.logIn()
	if _, err := w.Namespaces.Put(t.Context(), "", "shop", nil); err != nil {
		t.Fatal(err)
	}

	var namesakes []*lease.Token
	for _, other := range []mounts.Request{{Path: "userpass2"}, {Path: "userpass", Namespace: w.NamespaceID("shop/")}} {
		other.Auth, other.Type = true, "userpass"
		var err error
		if w.mount, err = w.Mounts.Enable(t.Context(), other); err != nil {
			t.Fatal(err)
		}
		w.write(params{})
		namesakes = append(namesakes, w.logIn())
	}

	w.mount = home
	w.must(backend.Delete, w.role, nil)
	w.Settle()

	if isAlive(w.World, token) {
		t.Error("the user's token is still valid")
	}
	for _, namesake := range namesakes {
		wantRenewal(t, w.World, namesake, "")
	}
}
