package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// newRigForAlex returns a rig with the namespace team and an engine at team/db.
func newRigForAlex(t *testing.T) *rig {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{userpass.New()}})
	want(t, "the namespace", r.root("POST", "sys/namespaces/team", ""), 200)
	want(t, "the engine", r.root("POST", "team/sys/mounts/db", `{"type":"fake"}`), 204)
	return r
}

// logInAlex creates the user alex in a namespace, and returns the token of a login.
func (r *rig) logInAlex(namespace string) string {
	rules := policyBody(`path "*" { capabilities = ["read", "update"] }`)
	want(r.t, "the policy", r.root("PUT", namespace+"sys/policies/acl/staff", rules), 204)
	want(r.t, "the method", r.root("POST", namespace+"sys/auth/userpass", `{"type":"userpass"}`), 204)
	want(r.t, "the user", r.root("POST", namespace+"auth/userpass/users/alex", `{"password":"secret","policies":"staff"}`), 204)

	login := r.call("POST", namespace+"auth/userpass/login/alex", "", `{"password":"secret"}`)
	want(r.t, "the login", login, 200)
	return login.body["auth"].(map[string]any)["client_token"].(string)
}

// homeInLookup returns the auth_namespace in the lookup of a lease of the namespace team.
func (r *rig) homeInLookup(id string) string {
	return homeIn(r.t, r.root("PUT", "team/sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id)))
}

// homeInHistory is homeInLookup for the history.
func (r *rig) homeInHistory(id string) string {
	return homeIn(r.t, r.root("GET", "team/sys/leases/history/"+id, ""))
}

func homeIn(t testing.TB, got reply) string {
	requester, ok := got.data()["requester"].(map[string]any)
	if !ok {
		t.Fatalf("got %d %s, want a requester", got.status, got.text)
	}

	name, _ := requester["auth_namespace"].(string)
	return name
}

func TestALeaseTellsPeopleOfOneNameApartAlsoOnceTheirTokensAreGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigForAlex(t)
		guest, local := r.logInAlex(""), r.logInAlex("team/")
		homes := map[string]string{r.issue("team/db/creds/app", guest, ""): "root", r.issue("team/db/creds/app", local, ""): "team/"}

		check := func(when string, homeOf func(id string) string) {
			t.Helper()
			for id, home := range homes {
				if got := homeOf(id); got != home {
					t.Errorf("%s, the login is in %q, want %q", when, got, home)
				}
			}
		}
		check("while they are active", r.homeInLookup)

		table := r.root("GET", "team/sys/leases/search?mount=db&format=csv&fields=id,auth_namespace", "").text
		for id, home := range homes {
			if row := id + "," + home + "\n"; !strings.Contains(table, row) {
				t.Errorf("the table lacks the row %q:\n%s", row, table)
			}
		}

		want(t, "the guest's logout", r.call("POST", "auth/token/revoke-self", guest, ""), 204)
		want(t, "the local logout", r.call("POST", "team/auth/token/revoke-self", local, ""), 204)
		if err := r.Proposer.Reload(); err != nil {
			t.Fatal(err)
		}
		check("after their end and a restart", r.homeInLookup)

		r.Settle()
		check("once they are gone", r.homeInHistory)
	})
}

// The history of a release before 0.9.0 has no namespace of a login. The token's other leases get it if they end after the upgrade.
func TestTheHistoryOfAnEarlierReleaseHasNoNamespaceOfALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{FeatureLevel: feature.LoginNamespaces - 1})
		m := r.EnableIn("team/", "db", "fake")
		early, late := r.Issue(m, "creds/app", r.Root(), nil).Lease.ID, r.Issue(m, "creds/app", r.Root(), nil).Lease.ID
		revoke := func(id string) {
			if _, err := r.RevokeLease(t.Context(), m.Namespace, id, false); err != nil {
				t.Fatal(err)
			}
		}

		revoke(early)
		if _, err := r.Proposer.Propose(t.Context(), &command.SetFeatureLevel{Level: feature.Current}); err != nil {
			t.Fatal(err)
		}
		revoke(late)
		r.Settle()

		if got := r.homeInHistory(early); got != "" {
			t.Errorf("the lease that ended before the rise has the login in %q, want none", got)
		}
		if got := r.homeInHistory(late); got != "root" {
			t.Errorf("the lease that ended after the rise has the login in %q, want root", got)
		}
	})
}

// Counts by login put both people into one row, so whoever follows it to a search must learn that a part of the row is left out.
func TestASearchByLoginTellsOfANamesakeAboveAlsoIfItFindsSomething(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigForAlex(t)
		guest, local := r.logInAlex(""), r.logInAlex("team/")
		r.issue("team/db/creds/app", local, "")
		note := func() string {
			return r.root("GET", "team/sys/leases/search?auth=userpass/alex", "").header.Get(client.NotCoveredHeader)
		}

		ofGuest := r.issue("team/db/creds/app", guest, "")
		if got := note(); !strings.Contains(got, "a login with the same name in a namespace above") {
			t.Errorf("with a lease of the namesake, the note is %q", got)
		}

		r.root("PUT", "team/sys/leases/revoke/"+ofGuest, "")
		if got := note(); got != "" {
			t.Errorf("after the end of that lease, the note is %q, want none", got)
		}
	})
}

// searchAcrossByLogin is a search that includes the namespaces below, and returns a table of IDs. It lacks the value of auth.
const searchAcrossByLogin = "sys/leases/search?include_child_namespaces=true&format=csv&fields=id&auth="

func TestASearchByLoginAcrossNamespacesFindsWhatItHoldsBelow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigForAlex(t)
		want(t, "the namespace", r.root("POST", "team/sys/namespaces/eu", ""), 200)
		want(t, "the engine", r.root("POST", "team/eu/sys/mounts/db", `{"type":"fake"}`), 204)
		guest, local := r.logInAlex(""), r.logInAlex("team/")

		// The namespace team/eu has no auth method, and the root namespace has no engine db.
		inTeam := []string{r.issue("team/db/creds/app", guest, ""), r.issue("team/db/creds/app", local, "")}
		inEU := []string{r.issue("team/eu/db/creds/app", guest, ""), r.issue("team/eu/db/creds/app", local, "")}
		all := slices.Concat(inTeam, inEU)
		r.issue("team/eu/db/creds/app", lessortest.RootToken, "")

		for from, wanted := range map[string][]string{"": all, "team/": all, "team/eu/": inEU} {
			for _, order := range []string{"id", "-issue_time", "expire_time"} {
				got := r.root("GET", from+searchAcrossByLogin+"userpass/Alex&mount=db&sort="+order, "")

				ids := slices.Sorted(slices.Values(strings.Fields(got.text)[1:]))
				if !slices.Equal(ids, slices.Sorted(slices.Values(wanted))) {
					t.Errorf("from %q by %s: got %q, want %q", from, order, ids, wanted)
				}
				if note := got.header.Get(client.NotCoveredHeader); note != "" {
					t.Errorf("from %q by %s: the note is %q, want none", from, order, note)
				}
			}
		}

		want(t, "a misspelt method", r.root("GET", searchAcrossByLogin+"userpas/alex", ""), 400)
	})
}

func TestAMethodWithAShorterPathHidesNoLoginAbove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigForAlex(t)
		r.logInAlex("")
		want(t, "the team's method", r.root("POST", "team/sys/auth/corp", `{"type":"userpass"}`), 204)
		want(t, "the method above", r.root("POST", "sys/auth/corp/prod", `{"type":"userpass"}`), 204)
		want(t, "the user", r.root("POST", "auth/corp/prod/users/alex", `{"password":"secret","policies":"staff"}`), 204)
		login := r.call("POST", "auth/corp/prod/login/alex", "", `{"password":"secret"}`)
		want(t, "the login", login, 200)
		id := r.issue("team/db/creds/app", login.body["auth"].(map[string]any)["client_token"].(string), "")

		for _, auth := range []string{"corp/prod", "auth/corp/prod/alex/"} {
			if got := r.root("GET", searchAcrossByLogin+auth, ""); !strings.Contains(got.text, id) {
				t.Errorf("%s: got %s, want it with %s", auth, got.text, id)
			}
		}
	})
}

func TestAPolicyDeniesEverySpellingOfALoginAbove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigForAlex(t)
		id := r.issue("team/db/creds/app", r.logInAlex(""), "")
		token := r.policyToken("auditor", `
			path "sys/leases/search" { capabilities = ["read", "sudo"] }
			path "team/sys/leases/search" {
				capabilities      = ["read", "sudo"]
				denied_parameters = { "auth" = ["userpass/Al*"] }
			}`)

		want(t, "in the team", r.call("GET", "team/"+searchAcrossByLogin+"userpass/aLEX", token, ""), 403)

		got := r.call("GET", searchAcrossByLogin+"userpass/ALEX", token, "")
		want(t, "from above", got, 200)
		if strings.Contains(got.text, id) {
			t.Errorf("from above: got %s, want it without the team's lease", got.text)
		}
	})
}

func TestT29_IrrevocableLeasesAreListedAndCountedOnlyWhereTheTokenMayAsk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigForAlex(t)
		want(t, "one attempt", r.root("POST", "team/sys/mounts/db/tune", `{"revoke_attempts":1}`), 204)
		id := r.issue("team/db/creds/app", r.logInAlex("team/"), "")
		r.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: 1})
		r.root("PUT", "team/sys/leases/revoke/"+id, "")
		r.Settle()

		const here = `path "sys/leases*" { capabilities = ["read", "sudo"] }` + "\n"
		const below = here + `path "+/sys/leases*" { capabilities = ["read", "sudo"] }` + "\n"
		for name, tt := range map[string]struct {
			rules  string
			covers bool
		}{
			"allowed": {below, true},
			"no-rule": {here, false},
			"denied":  {below + `path "team/*" { capabilities = ["deny"] }`, false},
		} {
			token := r.policyToken(name, tt.rules)
			for _, path := range []string{"sys/leases", "sys/leases/count"} {
				got := r.call("GET", path+"?type=irrevocable"+withChildren, token, "")
				want(t, name+": "+path, got, 200)

				if counted := fmt.Sprint(got.data()["total_count"]) == "1"; counted != tt.covers {
					t.Errorf("%s: %s: got %s, want the lease to be counted: %t", name, path, got.text, tt.covers)
				}
				if told := got.data()["namespaces_left_out"] == true && strings.Contains(got.text, client.SomeLeftOut); told == tt.covers {
					t.Errorf("%s: %s: got %s, want a field and a warning only if the namespace is left out", name, path, got.text)
				}

				isListed := tt.covers && path == "sys/leases"
				for _, text := range []string{id, `"namespace":"team/"`, `"auth_namespace":"team/"`} {
					if strings.Contains(got.text, text) != isListed {
						t.Errorf("%s: %s: got %s, want it with %s: %t", name, path, got.text, text, isListed)
					}
				}
			}
		}
	})
}

func TestTheFieldRequesterHasTheNamespaceOfTheLoginExceptInATable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigForAlex(t)
		r.issue("team/db/creds/app", r.logInAlex(""), "")

		for format, wanted := range map[string]bool{"json": true, "ndjson": true, "csv": false} {
			got := r.root("GET", "team/sys/leases/search?mount=db&fields=id,requester&format="+format, "")
			if has := strings.Contains(got.text, "auth_namespace"); has != wanted {
				t.Errorf("%s: got %s, want auth_namespace: %t", format, got.text, wanted)
			}
		}
	})
}
