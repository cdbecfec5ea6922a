package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// ownLeases returns the IDs of a token's own leases, from pages of two.
func (r *rig) ownLeases(namespace, token string) (ids []string) {
	r.t.Helper()
	for after := ""; ; {
		page := r.call("GET", namespace+"sys/leases/own?limit=2&after="+url.QueryEscape(after), token, "")
		want(r.t, "the list", page, 200)
		for _, l := range page.data()["leases"].([]any) {
			ids = append(ids, l.(map[string]any)["id"].(string))
		}
		if after, _ = page.data()["next"].(string); after == "" {
			return ids
		}
	}
}

func TestEveryoneListsTheirOwnLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		want(t, "the namespace", r.root("POST", "sys/namespaces/team", ""), 200)
		for _, namespace := range []string{"", "team/"} {
			want(t, "the mount", r.root("POST", namespace+"sys/mounts/jobs", `{"type":"lease"}`), 204)
		}
		rules := issueOnly + `path "team/jobs/*" { capabilities = ["update"] }`
		want(t, "the policy", r.root("PUT", "sys/policies/acl/own", policyBody(rules)), 204)
		request := tokens.Request{Policies: []string{"own"}, TTL: 2 * time.Hour}
		ann, bob := r.NewToken(r.Root(), request), r.NewToken(r.Root(), request)
		child := r.NewToken(ann.Token, request)
		grandchild := r.NewToken(child.Token, request)

		own := []string{child.Token.LeaseID, grandchild.Token.LeaseID}
		for _, token := range []string{ann.Bearer, ann.Bearer, ann.Bearer, child.Bearer, grandchild.Bearer} {
			own = append(own, r.issue("jobs/a", token, `{"ttl":"1h"}`))
			r.issue("jobs/a", bob.Bearer, `{"ttl":"1h"}`)
		}
		r.root("PUT", "sys/leases/revoke/"+r.issue("jobs/revoked", ann.Bearer, `{"ttl":"1h"}`), "")
		inTeam := r.issue("team/jobs/a", ann.Bearer, `{"ttl":"1h"}`)

		if got := r.ownLeases("", ann.Bearer); !slices.Equal(got, slices.Sorted(slices.Values(own))) {
			t.Errorf("got %q, want %q in order", got, own)
		}
		if got := r.ownLeases("team/", ann.Bearer); !slices.Equal(got, []string{inTeam}) {
			t.Errorf("in the namespace: got %q, want %s", got, inTeam)
		}
		if got := r.ownLeases("", grandchild.Bearer); !slices.Equal(got, own[len(own)-1:]) {
			t.Errorf("the grandchild: got %q", got)
		}

		brief := r.NewToken(bob.Token, tokens.Request{Policies: []string{"own"}, TTL: 5 * time.Minute})
		r.issue("jobs/a", brief.Bearer, `{"ttl":"1h"}`)
		if got := fmt.Sprint(r.call("GET", "sys/leases/own", brief.Bearer, "").data()["leases"]); !strings.Contains(got, "ttl:300") {
			t.Errorf("a lease whose token ends first: got %s", got)
		}

		want(t, "the child alone", r.root("POST", "auth/token/revoke-orphan", `{"token":"`+child.Bearer+`"}`), 204)
		if got := r.ownLeases("", ann.Bearer); len(got) != 3 {
			t.Errorf("after the grandchild has become an orphan: got %q, want only the token's own three", got)
		}

		want(t, "the list of all", r.call("LIST", "sys/leases/lookup/jobs", ann.Bearer, ""), 403)
		denied := r.policyToken("denied", `path "sys/leases/*" { capabilities = ["deny"] }`)
		want(t, "with a deny", r.call("GET", "sys/leases/own", denied, ""), 403)
	})
}

func TestT29_OnlyUsableCredentialsAreOffered(t *testing.T) {
	r := newRigWith(t, lessortest.Options{Backends: all.List(dialtest.New(t))})
	want(t, "the namespace", r.root("POST", "sys/namespaces/team", ""), 200)
	for mount, path := range map[string]string{"db": "sys/mounts/db", "other": "sys/mounts/other", "team/db": "team/sys/mounts/db"} {
		want(t, "the mount", r.root("POST", path, `{"type":"database"}`), 204)
		r.root("POST", mount+"/config/main", `{"plugin_name":"postgresql-database-plugin","verify_connection":false,
			"connection_url":"postgresql://a:b@db.example.com/app","allowed_roles":"admin,read,wrapped"}`)
		for _, role := range []string{"admin", "read", "retired", "wrapped"} {
			body := `{"db_name":"main","max_ttl":"1h","creation_statements":"CREATE ROLE \"{{name}}\" PASSWORD '{{password}}'"}`
			want(t, "the role", r.root("POST", mount+"/roles/"+role, body), 204)
		}
	}
	const rules = `path "db/creds/*" { capabilities = ["read"] }
		path "db/creds/admin" { capabilities = ["deny"] }
		path "team/db/creds/read" { capabilities = ["read"] }
		path "other/roles/*" { capabilities = ["read"] }
		path "db/creds/wrapped" { capabilities = ["read"] min_wrapping_ttl = "1m" }`

	for more, revocable := range map[string]bool{"": true, `path "sys/leases/revoke/db/*" { capabilities = ["deny"] }`: false} {
		token := r.defaultHolder("", rules+more)
		got := fmt.Sprint(r.call("GET", "sys/internal/ui/credentials", token, "").data()["credentials"])
		const offer = "[map[description: limited_by:role max_ttl:3600 path:db/creds/read revocable:%v ttl:3600 type:database]]"
		if want := fmt.Sprintf(offer, revocable); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		got = fmt.Sprint(r.call("GET", "sys/internal/ui/credentials?path=team/db/creds/read", token, "").data()["credentials"])
		if !strings.Contains(got, "path:team/db/creds/read revocable:false") {
			t.Errorf("in a child namespace: got %s", got)
		}
		for _, path := range []string{"db/creds/admin", "db/creds/absent", "team/db/creds/admin"} {
			if got := fmt.Sprint(r.call("GET", "sys/internal/ui/credentials?path="+path, token, "").data()); got != "map[credentials:[]]" {
				t.Errorf("%s: got %s", path, got)
			}
		}
	}
}

// offersRig has the mount db with the roles a and b, in the root namespace and in team.
func offersRig(t *testing.T) *rig {
	r := newRigWith(t, lessortest.Options{Backends: all.List(dialtest.New(t))})
	want(t, "the namespace", r.root("POST", "sys/namespaces/team", ""), 200)
	for _, ns := range []string{"", "team/"} {
		want(t, "the mount", r.root("POST", ns+"sys/mounts/db", `{"type":"database"}`), 204)
		r.root("POST", ns+"db/config/main", `{"plugin_name":"postgresql-database-plugin","verify_connection":false,
			"connection_url":"postgresql://a:b@db.example.com/app","allowed_roles":"*"}`)
		for _, role := range []string{"a", "b"} {
			body := `{"db_name":"main","max_ttl":"1h","creation_statements":"CREATE ROLE \"{{name}}\" PASSWORD '{{password}}'"}`
			want(t, "the role", r.root("POST", ns+"db/roles/"+role, body), 204)
		}
	}
	return r
}

func TestOffersInAChildNamespaceFollowTheRulesForItsPaths(t *testing.T) {
	r := offersRig(t)
	token := r.defaultHolder("", `path "db/creds/a" { capabilities = ["read"] }
		path "team/db/creds/b" { capabilities = ["read"] }`)

	got := fmt.Sprint(r.call("GET", "team/sys/internal/ui/credentials", token, "").data()["credentials"])
	if !strings.Contains(got, "path:db/creds/b") {
		t.Errorf("got %s, want the role b", got)
	}
	if strings.Contains(got, "path:db/creds/a") {
		t.Errorf("got %s, want it without the role a", got)
	}
}

func TestATokenAsksForOffersFromAboveItsNamespace(t *testing.T) {
	r := offersRig(t)
	token := r.defaultHolder("team/", `path "db/creds/a" { capabilities = ["read"] }`)

	for query, found := range map[string]bool{"": true, "?path=team/db/creds/a": true, "?path=db/creds/a": false, "?path=team/": false} {
		got := r.call("GET", "sys/internal/ui/credentials"+query, token, "")
		list, _ := got.data()["credentials"].([]any)
		switch {
		case got.status != 200:
			t.Errorf("%q: got %d %s, want 200", query, got.status, got.text)
		case strings.Contains(got.text, `"team/db/creds/a"`) != found:
			t.Errorf("%q: got %s, want the team's role: %v", query, got.text, found)
		case (len(list) == 1) != found:
			t.Errorf("%q: got the offers %v, want exactly one: %v", query, list, found)
		}
	}
}

func TestAnOfferHasItsFirstTTLAndTheRulesThatAreMissing(t *testing.T) {
	r := offersRig(t)
	want(t, "the role", r.root("POST", "team/db/roles/a", `{"default_ttl":"10m"}`), 204)
	want(t, "the long role", r.root("POST", "team/db/roles/b", `{"default_ttl":"5h","max_ttl":"9h"}`), 204)
	token := r.defaultHolder("", `path "team/db/creds/*" { capabilities = ["read"] }
		path "team/sys/leases/lookup" { capabilities = ["update"] }`)

	// The token expires in two hours, and can be renewed for longer than either role allows.
	const missing = "missing_rules:[team/sys/leases/renew team/sys/leases/revoke]"
	for path, parts := range map[string][]string{
		"sys/internal/ui/credentials?path=team/db/creds/a": {missing, " ttl:600 ", "max_ttl:3600", "limited_by:role"},
		"team/sys/internal/ui/credentials?path=db/creds/b": {missing, " ttl:7200 ", "max_ttl:32400"},
	} {
		got := fmt.Sprint(r.call("GET", path, token, "").data())
		for _, part := range parts {
			if !strings.Contains(got, part) {
				t.Errorf("%s: got %s, want %s", path, got, part)
			}
		}
	}
}

func TestARoleThatCannotBeReadHidesNoOtherOffer(t *testing.T) {
	r := offersRig(t)
	var mountID string
	r.State.Read(func(v *fsm.View) { mountID = v.MountOf("", "db/").ID })
	if err := r.Barrier.Store(mountID).Put(t.Context(), "roles/a", []byte("damaged")); err != nil {
		t.Fatal(err)
	}

	response := r.root("GET", "sys/internal/ui/credentials", "")
	want(t, "the offers", response, 500)
	if got := fmt.Sprint(response.data()["credentials"]); !strings.Contains(got, "path:db/creds/b") {
		t.Errorf("got %s, want the role b", got)
	}
}

func TestGroupPoliciesNeedFreeTokenPolicies(t *testing.T) {
	r := newRigWith(t, lessortest.Options{Backends: all.List(dialtest.New(t))})
	want(t, "the method", r.root("POST", "sys/auth/jwt", `{"type":"jwt"}`), 204)
	r.root("POST", "auth/jwt/role/staff", `{"user_claim":"sub","bound_subject":"a","groups_claim":"groups","token_ttl":"1h"}`)

	for restriction, status := range map[string]int{
		``:                                       204,
		`denied_parameters = {"token_ttl" = []}`: 204,
		`allowed_parameters = {"group_policies" = [], "token_policies" = []}`:       204,
		`allowed_parameters = {"group_policies" = [], "token_policies" = ["read"]}`: 403,
		`allowed_parameters = {"*" = [], "policies" = ["read"]}`:                    403,
		`allowed_parameters = {"group_policies" = []}`:                              403,
		`allowed_parameters = {"token_policies" = []}`:                              403,
		`denied_parameters = {"token_policies" = ["admin"]}`:                        403,
		`denied_parameters = {"group_policies" = ["admin"]}`:                        403,
		`denied_parameters = {"policies" = []}`:                                     403,
	} {
		token := r.policyToken("writer", `path "auth/jwt/role/*" { capabilities = ["update"] `+restriction+` }`)
		want(t, restriction, r.call("POST", "auth/jwt/role/staff", token, `{"group_policies":{"ops":["admin"]}}`), status)
	}
}

func TestAPreviewSuggestsTheNearestNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		want(t, "the namespace", r.root("POST", "sys/namespaces/team", ""), 200)
		for path, name := range map[string]string{"auth/token/create": "carol", "auth/token/create-orphan": "dave", "team/auth/token/create": "carola"} {
			want(t, name, r.root("POST", path, `{"ttl":"1h","policies":["default"],"display_name":"`+name+`"}`), 200)
		}

		for sought, nearest := range map[string]string{
			"carol": "[token-carol]", "token-Carol": "[token-carol]", "carlo": "[token-carol]", "token-carol": "<nil>", "somebody": "<nil>",
		} {
			if got := fmt.Sprint(r.root("GET", "sys/leases/preview?display_name="+sought, "").data()["nearest_names"]); got != nearest {
				t.Errorf("%s: got %s, want %s", sought, got, nearest)
			}
		}
		if got := r.root("GET", "sys/leases/preview?display_name=carol&prefix=auth/token/create-orphan", "").data()["nearest_names"]; got != nil {
			t.Errorf("a name from outside the prefix: got %v", got)
		}
		limited := r.policyToken("limited", `path "sys/leases/preview" {
			capabilities = ["read", "sudo"]
			denied_parameters = {"display_name" = ["token-carol"]}
		}`)
		if got := r.call("GET", "sys/leases/preview?display_name=carol", limited, ""); got.status != 200 {
			t.Errorf("a name that the caller may not ask for: got %d %s, want 200", got.status, got.text)
		} else if got.data()["nearest_names"] != nil {
			t.Errorf("a name that the caller may not ask for: got %s, want no nearest_names", got.text)
		}
	})
}

func TestAPreviewCountsAPersonsUndestroyedCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		want(t, "the mount", r.root("POST", "sys/mounts/db", `{"type":"fake"}`), 204)
		want(t, "the policy", r.root("PUT", "sys/policies/acl/db", policyBody(`path "db/creds/*" { capabilities = ["update"] }`)), 204)
		carol := r.NewToken(r.Root(), tokens.Request{Policies: []string{"db"}, TTL: 2 * time.Hour, DisplayName: "carol"})
		r.issue("db/creds/app", carol.Bearer, `{"ttl":"1h"}`)

		r.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: 100})
		r.root("POST", "sys/leases/revoke-search", `{"display_name":"token-carol"}`)
		r.Settle()
		got := r.root("GET", "sys/leases/preview?display_name=token-carol", "").data()
		if got["leases"] != json.Number("0") {
			t.Errorf("leases = %v, want 0", got["leases"])
		}
		if got["undestroyed"] != json.Number("1") {
			t.Errorf("undestroyed = %v, want 1", got["undestroyed"])
		}
	})
}
