package httpapi_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// existedAt returns the request for the history at the present time.
func (w *scopeWorld) existedAt() string {
	w.Clock.Advance(time.Second)
	defer w.Clock.Advance(time.Second)
	return "sys/leases/history?existed_at=" + url.QueryEscape(w.Clock.Now().Std().Format(time.RFC3339Nano)) + withChildren
}

func TestTheHistoryAtATimeHasWhatExistedThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newScopeWorld(t)
		defer w.Lead()()
		issue := func(name string) string { return w.issue("a/one/"+name, lessortest.RootToken, "") }
		revoke := func(id string) { w.root("PUT", "a/sys/leases/revoke", `{"lease_id":"`+id+`"}`) }

		revoke(issue("before"))
		during := issue("during")
		dropped := w.root("GET", "a/two/creds/dropped", "").str("lease_id")
		waiting := w.root("GET", "a/two/creds/waiting", "").str("lease_id")
		heal := w.Fake.Inject(fake.Fault{Action: fake.Destroy})
		w.root("PUT", "a/sys/leases/revoke-force/two/creds/dropped", "")
		revoke(waiting)

		then := w.existedAt()
		revoke(issue("after"))
		revoke(during)
		heal()
		w.root("PUT", "a/sys/leases/revoke", `{"sync":true,"lease_id":"`+waiting+`"}`)

		page, _ := w.pages(then, lessortest.RootToken, func() {})
		var got []string
		for _, l := range page.Leases {
			got = append(got, fmt.Sprint(l["namespace"], " ", l["lease_id"], " ", l["type"]))
		}
		wanted := []string{"a/ " + waiting + " revoked", "a/ " + during + " revoked", "a/ " + dropped + " forgotten"}
		if !slices.Equal(got, wanted) {
			t.Errorf("got %q, want %q", got, wanted)
		}
	})
}

func TestTheHistoryAtATimeFailsIfItWouldBeIncomplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newScopeWorld(t)
		endOne := func() {
			w.root("PUT", "sys/leases/revoke", `{"lease_id":"`+w.issue("one/n", lessortest.RootToken, "")+`"}`)
		}
		early := w.existedAt()
		endOne()
		want(t, "before the first record, with none dropped", w.root("GET", early, ""), 200)

		w.Clock.Advance(8 * 24 * time.Hour)
		endOne()
		late := w.existedAt()

		if a := w.root("GET", early, ""); a.status != 400 {
			t.Errorf("before the oldest record that is left: got %d %s, want 400", a.status, a.text)
		} else if !strings.Contains(a.text, "has dropped its records") {
			t.Errorf("before the oldest record that is left: got %s, want to be told of the dropped records", a.text)
		}
		want(t, "after it", w.root("GET", late, ""), 200)
		want(t, "in the future", w.root("GET", "sys/leases/history?existed_at=%2B1h", ""), 400)

		ordinary := w.policyToken("ordinary", `path "one/*" { capabilities = ["update"] }`)
		want(t, "for a token that sees only its own leases", w.call("GET", late, ordinary, ""), 403)
	})
}

func TestTheHistoryAtATimeFailsIfPoliciesHideSomeOfIt(t *testing.T) {
	const search = `path "sys/leases/search" { capabilities = ["read", "sudo"] }` + "\n"
	const all = `path "sys/leases/lookup/*" { capabilities = ["list", "sudo"] }` + "\n"

	for policy, status := range map[string]int{
		search + all: 200,
		all:          403,
		all + `path "sys/leases/search" { capabilities = ["read"] }`:                     403,
		search + all + `path "sys/leases/lookup/one/admin*" { capabilities = ["deny"] }`: 403,
		search + `path "sys/leases/lookup/+" { capabilities = ["list", "sudo"] }`:        403,
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newScopeWorld(t)
			id := w.issue("one/admin", lessortest.RootToken, "")
			then := w.existedAt() + "&mount=one"
			w.root("PUT", "sys/leases/revoke", `{"lease_id":"`+id+`"}`)

			want(t, policy, w.call("GET", then, w.policyToken("auditor", policy), ""), status)
		})
	}
}

// A caller who cannot list the leases is refused even if none has ended, so the refusal does not show whether one has.
func TestTheHistoryAtATimeNeedsTheRightToListEvenIfItIsEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newScopeWorld(t)
		searcher := w.policyToken("searcher", `path "sys/leases/search" { capabilities = ["read", "sudo"] }`)

		got := w.call("GET", w.existedAt()+"&mount=one", searcher, "")

		want(t, "for a token that searches, but lists nothing", got, 403)
	})
}

func TestTheHistoryAtATimeSaysThatItHasLeftANamespaceOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newScopeWorld(t)
		var policy strings.Builder
		for _, ns := range scopePaths {
			fmt.Fprintf(&policy, "path %q { capabilities = [\"read\", \"list\", \"sudo\"] }\n", ns+"sys/leases/*")
		}
		everywhere := w.policyToken("everywhere", policy.String())
		partly := w.policyToken("partly", policy.String()+`path "b/sys/leases/search" { capabilities = ["deny"] }`)

		for token, leftOut := range map[string]bool{everywhere: false, partly: true} {
			if page, ok := w.pages(w.existedAt(), token, func() {}); !ok || page.NamespacesLeftOut != leftOut {
				t.Errorf("got %+v, want a page with namespaces_left_out=%t", page, leftOut)
			}
		}
	})
}
