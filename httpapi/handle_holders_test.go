package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

var carol, teamsCarol = person{"", "corp", "carol"}, person{"team/", "corp", "carol"}

// withCarol runs a test in virtual time, with the token of carol's login.
func withCarol(t *testing.T, level uint32, test func(t *testing.T, r *rig, login string)) {
	synctest.Test(t, func(t *testing.T) {
		r := newHolderRig(t, level)
		r.enrol(carol)
		test(t, r, r.logInAs(carol))
	})
}

func (r *rig) isValid(token string) bool {
	return r.call("GET", "auth/token/lookup-self", token, "").status == 200
}

func TestALookupAndTheHistoryNameThePersonAndTheUserBehindAGrandchild(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		grandchild := r.createWith(r.createWith(login, "auth/token/create", "terraform"), "team/auth/token/create", "")
		id := r.issue("team/db/creds/app", grandchild, "")
		username := r.Lease(id).ExternalName()

		lookup := dataOf[client.LeaseLookup](t, r.root("PUT", "team/sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id)))
		if who := lookup.Requester; who.Holder != "corp-carol" || who.DisplayName != "token" || who.AuthNamespace != "root" {
			t.Errorf("the lookup has %+v", who)
		}

		check := func(when string) {
			t.Helper()
			past := dataOf[client.LeaseHistory](t, r.root("GET", "team/sys/leases/history/"+id, ""))
			if username == "" || past.Username != username || past.Requester.Holder != "corp-carol" {
				t.Errorf("%s: got the user %q of %+v, want %q of corp-carol", when, past.Username, past.Requester, username)
			}
			if got := past.Events[0].Requester.Holder; got != "corp-carol" {
				t.Errorf("%s: the first event has the holder %q", when, got)
			}
		}
		check("while it lives")

		// The history does not need the method to know that it ignores case.
		stop := r.Lead()
		want(t, "disabling the method", r.root("DELETE", "sys/auth/corp", ""), 204)
		stop()
		r.Settle()
		check("once it is gone")
		if got := r.gone("team/", "mount=db&display_name=corp-Carol"); !slices.Equal(got, []string{id}) {
			t.Errorf("by a name with a capital: got %q, want %s", got, id)
		}
	})
}

func TestARevocationByANameOfTwoPeopleIsRefused(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		r.enrol(teamsCarol)
		ofGuest, ofLocal := r.issue("team/db/creds/app", login, ""), r.issue("team/db/creds/app", r.logInAs(teamsCarol), "")

		for _, path := range []string{"team/sys/leases/preview", "team/sys/leases/revoke-search"} {
			got := r.root("POST", path, `{"display_name":"corp-carol"}`)
			if got.status != 400 || !strings.Contains(got.text, "root/auth/corp or team/auth/corp") {
				t.Errorf("%s: got %d %s, want a refusal that names both", path, got.status, got.text)
			}
		}
		const onlyLocal = `{"display_name":"corp-carol","prefix":"auth"}`
		want(t, "where only one has leases", r.root("POST", "team/sys/leases/preview", onlyLocal), 200)

		want(t, "the guest", r.root("POST", "team/sys/leases/revoke-search", `{"display_name":"corp-carol","auth":"root/auth/corp"}`), 202)
		if got := r.found("team/", "mount=db&status=active"); !slices.Equal(got, []string{ofLocal}) {
			t.Errorf("got %q, want only %s", got, ofLocal)
		}
		want(t, "the only one left", r.root("POST", "team/sys/leases/revoke-search", `{"display_name":"corp-carol"}`), 202)

		// The history tells them apart as a search does.
		r.Settle()
		for auth, wanted := range map[string]string{"corp": ofLocal, "team/auth/corp/Carol": ofLocal, "root/auth/corp": ofGuest} {
			if got := r.gone("team/", "mount=db&display_name=corp-carol&auth="+auth); !slices.Equal(got, []string{wanted}) {
				t.Errorf("the history of %s: got %q, want %s", auth, got, wanted)
			}
		}
	})
}

func TestT29_ALoginWithItsNamespaceRevealsNothingOfOthers(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		r.issue("team/db/creds/app", login, "")
		for auth, status := range map[string]int{
			"root/auth/corp": 200, "root/auth/absent": 200, "shop/auth/corp": 400, "nowhere/auth/corp": 400, "team/auth/corp": 400,
		} {
			want(t, auth, r.root("GET", "team/sys/leases/search?auth="+auth, ""), status)
		}
		want(t, "a misspelt method", r.root("GET", "sys/leases/search?auth=root/auth/crop"+withChildren, ""), 400)

		token := r.policyToken("auditor", `path "team/sys/leases/search" {
			capabilities      = ["read", "sudo"]
			denied_parameters = { "auth" = ["corp/carol"], "display_name" = ["corp-carol"] }
		}`)
		for _, query := range []string{"auth=root/auth/corp/Carol", "display_name=corp-CAROL"} {
			want(t, query, r.call("GET", "team/sys/leases/search?"+query, token, ""), 403)
		}
	})
}

func TestALoginWithItsNamespaceIsNotMisdirectedIfItFindsNothing(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, _ string) {
		r.enrol(teamsCarol)
		const body = `{"auth":"team/auth/corp","display_name":"corp-carol"}`

		for what, got := range map[string]reply{
			"in its namespace": r.root("POST", "team/sys/leases/revoke-search", body),
			"below":            r.root("POST", "team/eu/sys/leases/revoke-search", body),
			"from above":       r.root("GET", "sys/leases/search?"+teamsCarol.query()+withChildren, ""),
		} {
			if got.status > 299 || got.header.Get(client.OtherNamespaceHeader) != "" {
				t.Errorf("%s: got %d %s with %v", what, got.status, got.text, got.header)
			}
		}

		// A revocation in the root namespace does not reach that login.
		got := r.root("POST", "sys/leases/revoke-search", body)
		if got.status != 400 || got.header.Get(client.OtherNamespaceHeader) != "team" {
			t.Errorf("in the root namespace: got %d %s with %v, want a refusal that names team", got.status, got.text, got.header)
		}
	})
}

func TestASearchAtATeamsEngineIsEmptyIfThePersonHasNothingThere(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, _ string) {
		want(t, "the engine", r.root("POST", "team/sys/mounts/orders", `{"type":"fake"}`), 204)
		if got := r.found("", "mount=orders&"+carol.query()+withChildren); got != nil {
			t.Errorf("got %q, want none", got)
		}
	})
}

func TestARevocationSaysIfItLeavesAPersonTheirLoginOrLeasesBelow(t *testing.T) {
	const ofLogin, ofLeases = "logs in above this namespace", "has leases in those below too"
	for _, tt := range []struct{ namespace, more, note string }{
		{"", `,"mount":"db"`, ofLeases},
		{"team/", "", ofLogin},
		{"team/", `,"auth":"root/auth/corp"`, ""},
		{"", "", ""},
	} {
		withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
			r.issue("db/creds/app", login, "")
			r.issue("team/db/creds/app", login, "")

			for _, path := range []string{"sys/leases/preview", "sys/leases/revoke-search"} {
				got := notCovered(r.root("POST", tt.namespace+path, `{"display_name":"corp-carol"`+tt.more+`}`))
				if !strings.Contains(got, tt.note) || (got == "") != (tt.note == "") {
					t.Errorf("%s%s with %q: got the note %q, want %q", tt.namespace, path, tt.more, got, tt.note)
				}
			}
		})
	}
}

func TestListsNameTheDatabaseUser(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		want(t, "one attempt", r.root("POST", "sys/mounts/db/tune", `{"revoke_attempts":1}`), 204)
		id := r.issue("db/creds/app", login, "")
		field := fmt.Sprintf(`"username":%q`, r.Lease(id).ExternalName())
		check := func(got reply) {
			t.Helper()
			if !strings.Contains(got.text, field) {
				t.Errorf("got %s, want %s", got.text, field)
			}
		}

		check(r.call("GET", "sys/leases/own", login, ""))
		check(r.root("LIST", "sys/leases/lookup/db/creds/app?details=true&limit=10", ""))

		r.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: 1})
		r.root("PUT", "sys/leases/revoke/"+id, "")
		r.Settle()
		check(r.root("GET", "sys/leases?type=irrevocable", ""))
	})
}

func TestOrphansBelowEndOnlyWhereTheCallerMayRevoke(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		orphan := r.createWith(login, "team/auth/token/create-orphan", "app")
		const body = `{"display_name":"corp-carol","include_orphans":true}`
		const here = `path "sys/leases/*" { capabilities = ["update", "sudo"] }` + "\n"
		limited := r.policyToken("limited", here)

		preview := r.call("POST", "sys/leases/preview", limited, `{"display_name":"corp-carol"}`)
		if preview.status != 200 || !strings.Contains(notCovered(preview), "has orphan tokens in namespaces below") {
			t.Errorf("the preview without them: got %d with %v, want a note", preview.status, preview.header)
		}

		want(t, "without a rule there", r.call("POST", "sys/leases/revoke-search", limited, body), 403)
		if !r.isValid(login) || !r.isValid(orphan) {
			t.Error("the refused call has revoked something")
		}

		allowed := r.policyToken("allowed", here+`path "+/sys/leases/*" { capabilities = ["update", "sudo"] }`)
		want(t, "with one", r.call("POST", "sys/leases/revoke-search", allowed, body), 202)
		if r.isValid(login) || r.isValid(orphan) {
			t.Error("a token is still valid")
		}
	})
}

func TestARevocationOfNothingButOrphansBelowIsNoMiss(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		id := r.issue("team/db/creds/app", r.createWith(login, "team/auth/token/create-orphan", "app"), "")
		want(t, "her logout", r.call("POST", "auth/token/revoke-self", login, ""), 204)
		r.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: 100})

		const body = `{"auth":"corp","display_name":"corp-carol","include_orphans":true}`
		got := r.root("POST", "sys/leases/revoke-search", body)
		if got.status != 202 || got.header.Get(client.RevokedHeader) == "0" {
			t.Errorf("got %d with %v, want a revocation", got.status, got.header)
		}

		// The orphan is gone, and its credential still names her.
		r.Settle()
		if got := dataOf[client.RevocationPreview](t, r.root("POST", "sys/leases/preview", body)); got.Leases != 0 || got.Undestroyed != 1 {
			t.Errorf("got %+v, want only %s as undestroyed", got, id)
		}
	})
}

func TestAnOrphanGetsNothingFromItsCreator(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		quota := `{"path":"auth/corp","role":"carol","include_secrets":true,"max_leases":1}`
		want(t, "the quota", r.root("POST", "sys/quotas/lease-count/carol", quota), 200)
		orphan := r.createWith(login, "auth/token/create-orphan", "app")
		id := r.issue("jobs/run", orphan, "")

		if token := r.Token(orphan); token.Identity != nil || token.Login != nil {
			t.Errorf("the orphan has the identity %v and the login %v", token.Identity, token.Login)
		}

		// It is still found, and ended, by its own names.
		for _, query := range []string{"display_name=token-app", "auth=token&display_name=token-app", carol.query()} {
			if got := r.found("", "mount=jobs&"+query); !slices.Equal(got, []string{id}) {
				t.Errorf("%s: got %q, want %s", query, got, id)
			}
		}
		want(t, "by its name", r.root("POST", "sys/leases/revoke-search", `{"display_name":"token-app"}`), 202)
		if r.isValid(orphan) || !r.isValid(login) {
			t.Errorf("valid: the orphan %t, the login %t", r.isValid(orphan), r.isValid(login))
		}
	})
}

func TestATokenWithoutALoginIsItsOwnHolder(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, _ string) {
		admin := r.createWith(lessortest.RootToken, "auth/token/create", "admin")
		ofChild := r.issue("jobs/run", r.createWith(admin, "auth/token/create", "child"), "")
		ofOrphan := r.issue("jobs/run", r.createWith(admin, "auth/token/create-orphan", "app"), "")

		for name, wanted := range map[string][]string{"root": nil, "token-child": {ofChild}, "token-admin": {ofOrphan}} {
			if got := r.found("", "mount=jobs&display_name="+name); !slices.Equal(got, wanted) {
				t.Errorf("%s: got %q, want %q", name, got, wanted)
			}
		}

		table := r.root("GET", "sys/leases/search?mount=jobs&display_name=token-app&format=csv&fields=holder,creator,creator_auth", "").text
		if !strings.HasSuffix(table, "token-app,token-admin,auth/token/\n") {
			t.Errorf("got %q", table)
		}

		byAccessor := fmt.Sprintf(`"accessor":%q`, r.Token(admin).Accessor)
		for _, body := range []string{`"mount":"jobs"`, byAccessor, `"display_name":"token-admin",` + byAccessor} {
			want(t, body, r.root("POST", "sys/leases/revoke-search", `{"include_orphans":true,`+body+`}`), 400)
		}
		want(t, "without criteria", r.root("POST", "sys/leases/revoke-search", `{"include_orphans":true}`), 400)
	})
}

// An older member knows no holders, so nothing may depend on them before the level rises. Then the tokens that exist get theirs.
func TestT30_HoldersWaitForTheirFeatureLevel(t *testing.T) {
	withCarol(t, feature.Holders-1, func(t *testing.T, r *rig, login string) {
		child := r.createWith(login, "auth/token/create", "")
		early, late := r.issue("db/creds/app", child, ""), r.issue("db/creds/app", r.createWith(child, "auth/token/create", ""), "")
		r.issue("db/creds/app", r.createWith(login, "auth/token/create-orphan", ""), "")

		const hers = `{"mount":"db","display_name":"corp-Carol"}`
		if got := dataOf[client.RevocationPreview](t, r.root("POST", "sys/leases/preview", hers)); got.Leases != 0 {
			t.Errorf("the preview has %d leases, which the revocation would not end", got.Leases)
		}
		want(t, "a revocation", r.root("POST", "sys/leases/revoke-search", hers), 202)
		for _, path := range []string{"sys/leases/preview", "sys/leases/revoke-search"} {
			want(t, "with orphans", r.root("POST", path, `{"display_name":"corp-carol","include_orphans":true}`), 503)
			want(t, "a login above", r.root("POST", "team/"+path, `{"auth":"root/auth/corp"}`), 503)
		}

		r.root("PUT", "sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q,"sync":false}`, early))
		r.Settle()
		if got := r.Proposer.HighestLevel(); got >= feature.Holders {
			t.Errorf("a command has needed the level %d", got)
		}

		if _, err := r.Proposer.Propose(t.Context(), &command.SetFeatureLevel{Level: feature.Holders}); err != nil {
			t.Fatal(err)
		}
		if got := r.found("", "mount=db&"+carol.query()); !slices.Equal(got, []string{late}) {
			t.Errorf("after the rise: got %q, want %s", got, late)
		}

		old := dataOf[client.LeaseHistory](t, r.root("GET", "sys/leases/history/"+early, ""))
		if old.Requester.Holder != "" || old.Username != "" || old.Requester.DisplayName != "token" {
			t.Errorf("the old record has the user %q of %+v, want only the token's name", old.Username, old.Requester)
		}
	})
}
