package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// rotationsOfAll reads the rotations in and below a namespace to their end. It returns the namespace and path of each, and the last page.
func (r *rig) rotationsOfAll(t *testing.T, ns, token, query string) (accounts []string, last client.RotationList) {
	t.Helper()
	for more := true; more; more = last.Next != "" {
		last = rotationsIn(t, r.call("GET", ns+"sys/rotations?"+query+withChildren+"&after="+url.QueryEscape(last.Next), token, ""))
		if !last.ChildNamespaces {
			t.Fatalf("a page does not confirm the parameter: %+v", last)
		}
		for _, a := range last.Accounts {
			accounts = append(accounts, a.Namespace+" "+a.Path)
		}
	}
	return accounts, last
}

func TestRotationsOfAllNamespacesAreThoseThatTheCallerMayListEachOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRotatingRig(t, "p", "q")
		for _, path := range []string{"sys/namespaces/a", "sys/namespaces/a-b", "a/sys/namespaces/x", "sys/namespaces/b"} {
			want(t, path, r.root("POST", path, ""), 200)
		}
		r.storeAccounts("", "app", "p", "q")
		for _, ns := range scopePaths[1:] {
			r.storeAccounts(r.NamespaceID(ns), "app", "p", "q")
		}

		const lists = ` { capabilities = ["read", "sudo"] }` + "\n"
		above := r.policyToken("above", `path "sys/rotations"`+lists+`path "a/x/sys/rotations"`+lists+
			`path "b/sys/rotations" { capabilities = ["read"] }`)
		below := r.defaultHolder("a/", `path "sys/rotations"`+lists+`path "+/sys/rotations"`+lists)

		for _, c := range []struct {
			name, ns, token string
			covered         []string
			leftOut         bool
		}{
			{"the root token", "", lessortest.RootToken, []string{"root", "a-b/", "a/", "a/x/", "b/"}, false},
			{"the root token further down", "a/", lessortest.RootToken, []string{"a/", "a/x/"}, false},
			{"a token with rules for some", "", above, []string{"root", "a/x/"}, true},
			{"that token further down", "a/x/", above, []string{"a/x/"}, false},
			{"a team's token", "a/", below, []string{"a/", "a/x/"}, false},
		} {
			var wanted []string
			for _, ns := range c.covered {
				wanted = append(wanted, ns+" rot/p", ns+" rot/q")
			}

			for _, limit := range []int{1, 2, 3, 100} {
				got, last := r.rotationsOfAll(t, c.ns, c.token, fmt.Sprint("limit=", limit))
				if !slices.Equal(got, wanted) {
					t.Errorf("%s, %d at a time: got %q, want %q", c.name, limit, got, wanted)
				}
				if last.Total != len(wanted) {
					t.Errorf("%s, %d at a time: total = %d, want %d", c.name, limit, last.Total, len(wanted))
				}
				if last.NamespacesLeftOut != c.leftOut {
					t.Errorf("%s, %d at a time: namespaces are left out: %v, want %v", c.name, limit, last.NamespacesLeftOut, c.leftOut)
				}
			}
		}

		if got, _ := r.rotationsOfAll(t, "", above, "limit=1&contains=q"); !slices.Equal(got, []string{"root rot/q", "a/x/ rot/q"}) {
			t.Errorf("with a filter: got %q", got)
		}

		notes := r.call("GET", "sys/rotations?limit=1"+withChildren, above, "").header.Values(client.NotCoveredHeader)
		switch {
		case len(notes) != 1:
			t.Errorf("got the notes %q, want one", notes)
		case !strings.HasPrefix(notes[0], client.SomeLeftOut):
			t.Errorf("got the note %q, want one about the left-out namespaces", notes[0])
		case strings.Contains(notes[0], "a-b"):
			t.Errorf("got the note %q, want it without a-b", notes[0])
		}

		want(t, "a team's token above its namespace", r.call("GET", "sys/rotations?limit=1"+withChildren, below, ""), 403)
		want(t, "a token without a rule for the first namespace", r.call("GET", "a/sys/rotations?limit=1"+withChildren, above, ""), 403)
		want(t, "a position of one namespace", r.root("GET", "sys/rotations?after=rot/p"+withChildren, ""), 400)
	})
}

// Offers have no pages: a list that is too long only says so.
func TestOffersOfAllNamespacesAreThoseThatTheCallerMayLease(t *testing.T) {
	r := offersRig(t)
	want(t, "a namespace without offers", r.root("POST", "sys/namespaces/hidden", ""), 200)

	const both = `path "db/creds/a" { capabilities = ["read"] }
		path "team/db/creds/b" { capabilities = ["read"] }` + "\n"
	const denial = `path "%s/sys/internal/ui/credentials" { capabilities = ["deny"] }`
	const team = `path "db/creds/a" { capabilities = ["read"] }`

	for _, c := range []struct {
		name, home, rules, ns string
		offers                []string
		leftOut               bool
	}{
		{"a token from above", "", both, "", []string{"root db/creds/a", "team/ db/creds/b"}, false},
		{"that token further down", "", both, "team/", []string{"team/ db/creds/b"}, false},
		{"a token that is denied the team", "", both + fmt.Sprintf(denial, "team"), "", []string{"root db/creds/a"}, true},
		{"a token that is denied a namespace it cannot see", "", both + fmt.Sprintf(denial, "hidden"), "",
			[]string{"root db/creds/a", "team/ db/creds/b"}, true},
		{"a team's token", "team/", team, "team/", []string{"team/ db/creds/a"}, false},
		{"a team's token that asks above", "team/", team, "", []string{"team/ db/creds/a"}, false},
	} {
		a := r.call("GET", c.ns+"sys/internal/ui/credentials?"+withChildren[1:], r.defaultHolder(c.home, c.rules), "")
		want(t, c.name, a, 200)

		var body struct{ Data client.Offers }
		if err := json.Unmarshal([]byte(a.text), &body); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, offer := range body.Data.Credentials {
			got = append(got, offer.Namespace+" "+offer.Path)
		}

		if !slices.Equal(got, c.offers) {
			t.Errorf("%s: got the offers %q, want %q", c.name, got, c.offers)
		}
		if body.Data.Scope != (client.Scope{ChildNamespaces: true, NamespacesLeftOut: c.leftOut}) {
			t.Errorf("%s: got the scope %+v, want child namespaces, and that some are left out: %v", c.name, body.Data.Scope, c.leftOut)
		}
		if all := fmt.Sprint(a.header, a.text); strings.Contains(all, "hidden") {
			t.Errorf("%s: a namespace that it may not see is named: %s", c.name, all)
		}
	}

	want(t, "with a path", r.root("GET", "sys/internal/ui/credentials?path=db/creds/a"+withChildren, ""), 400)
}
