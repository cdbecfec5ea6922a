package httpapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// scopePaths are the namespaces of a scopeWorld, in the order of results. "a-b/" sorts between "a/" and its parent.
var scopePaths = []string{"", "a-b/", "a/", "a/x/", "b/"}

const withChildren = "&include_child_namespaces=true"

// scopeWorld has namespaces whose mounts have the same paths, except that b/ lacks "two".
type scopeWorld struct {
	*rig
	living map[string]string // the namespace of each lease, by ID
}

func newScopeWorld(t testing.TB) *scopeWorld {
	w := &scopeWorld{rig: newRig(t), living: make(map[string]string)}
	for _, path := range []string{"sys/namespaces/a", "sys/namespaces/a-b", "a/sys/namespaces/x", "sys/namespaces/b"} {
		want(t, path, w.root("POST", path, ""), 200)
	}
	for _, ns := range scopePaths {
		want(t, "a mount", w.root("POST", ns+"sys/mounts/one", `{"type":"lease"}`), 204)
		if ns != "b/" {
			want(t, "a mount", w.root("POST", ns+"sys/mounts/two", `{"type":"fake"}`), 204)
		}
	}
	return w
}

// change issues or revokes a lease.
func (w *scopeWorld) change(t *rapid.T) {
	if ids := slices.Sorted(maps.Keys(w.living)); len(ids) > 0 && rapid.IntRange(0, 3).Draw(t, "revoke") == 0 {
		id := rapid.SampledFrom(ids).Draw(t, "lease")
		if a := w.root("PUT", w.living[id]+"sys/leases/revoke", `{"lease_id":"`+id+`"}`); a.status >= 300 {
			t.Fatalf("a revocation: %d %s", a.status, a.text)
		}
		delete(w.living, id)
		return
	}

	ns := rapid.SampledFrom(scopePaths).Draw(t, "namespace")
	if ns != "b/" && rapid.Bool().Draw(t, "at a target") {
		w.living[w.root("GET", ns+"two/creds/r", "").str("lease_id")] = ns
		return
	}
	ttl := rapid.IntRange(100, 103).Draw(t, "ttl")
	w.living[w.issue(ns+"one/n", lessortest.RootToken, fmt.Sprintf(`{"ttl":%d}`, ttl))] = ns
}

// drawToken returns a token that may read the lists in the root namespace, and in some of the others.
func (w *scopeWorld) drawToken(t *rapid.T) string {
	var policy strings.Builder
	for _, ns := range scopePaths {
		grants := []string{`["read","list","sudo"]`}
		if ns != "" {
			grants = append(grants, `["read"]`, `["deny"]`, "")
		}
		if grant := rapid.SampledFrom(grants).Draw(t, "rule for "+ns); grant != "" {
			fmt.Fprintf(&policy, "path %q { capabilities = %s }\n", ns+"sys/leases/*", grant)
		}
	}
	return w.policyToken("reader", policy.String())
}

// anyPage has the lists of all the routes that page.
type anyPage struct {
	client.Scope
	Leases                   []map[string]any
	Children, Groups, Mounts []map[string]any
	Total                    int
	Next                     string
}

// pages reads a list to its end, and calls between after each page. It returns false if the first page is refused.
func (w *scopeWorld) pages(path, token string, between func()) (all anyPage, ok bool) {
	for after := ""; ; {
		a := w.call("GET", path+"&after="+url.QueryEscape(after), token, "")
		if a.status != 200 && after == "" {
			return all, false
		}
		want(w.t, "a later page", a, 200)

		var page struct{ Data anyPage }
		if err := json.Unmarshal([]byte(a.text), &page); err != nil {
			w.t.Fatal(err)
		}
		page.Data.Leases, page.Data.Children = append(all.Leases, page.Data.Leases...), append(all.Children, page.Data.Children...)
		if all, after = page.Data, page.Data.Next; after == "" {
			return all, true
		}
		between()
	}
}

// entries returns the results of all lists as texts. Those that name no namespace get ns.
func (p anyPage) entries(ns string) (texts []string) {
	for _, entry := range slices.Concat(p.Leases, p.Children, p.Groups, p.Mounts) {
		if entry["namespace"] == nil && !p.ChildNamespaces {
			entry["namespace"] = lease.NamespaceName(ns)
		}
		texts = append(texts, fmt.Sprint(entry))
	}
	return texts
}

func TestAReadOfAllNamespacesIsTheUnionOfTheSingleOnes(t *testing.T) {
	reads := []string{
		"search?limit=2", "search?limit=3&sort=-id", "search?limit=2&sort=issue_time", "search?limit=1&sort=-expire_time",
		"search?limit=2&mount=two", "search?limit=2&mount=two&sort=-issue_time", "search?prefix=one&status=active",
		"stats?limit=1", "stats?prefix=two&limit=2", "stats?mounts=true", "stats?by=mount", "stats?by=role", "stats?by=auth",
		"stats?by=display_name", "stats?by=namespace", "history?limit=2", "history?mount=two",
	}

	rapid.Check(t, func(rt *rapid.T) {
		rapid.SyncTest(rt, func(rt *rapid.T) {
			w := newScopeWorld(rapidTB{t, rt})
			for range rapid.IntRange(0, 20).Draw(rt, "changes") {
				w.change(rt)
			}
			token := w.drawToken(rt)
			read := "sys/leases/" + rapid.SampledFrom(reads).Draw(rt, "read")

			var union []string
			total, leftOut := 0, false
			for _, ns := range scopePaths {
				single, _ := w.pages(ns+read, token, func() {})
				union = append(union, single.entries(ns)...)
				total += single.Total
				leftOut = leftOut || w.call("GET", ns+read, token, "").status == 403
			}

			all, ok := w.pages(read+withChildren, token, func() {})
			got := all.entries("")
			switch {
			case !ok:
				rt.Fatalf("the read of all namespaces has failed: got %+v", all)
			case !all.ChildNamespaces:
				rt.Fatalf("got %+v, want it marked as covering child namespaces", all)
			case all.NamespacesLeftOut != leftOut:
				rt.Fatalf("got %+v, want that namespaces are left out: %v", all, leftOut)
			case all.Total != total:
				rt.Fatalf("got %+v, want a total of %d", all, total)
			}

			// The default order of a search is that of the namespaces.
			if read != "sys/leases/search?limit=2" {
				slices.Sort(got)
				slices.Sort(union)
			}
			if !slices.Equal(got, union) {
				rt.Fatalf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(union, "\n"))
			}
		})
	})
}

func TestPagesOfAllNamespacesHaveEachLeaseOnceWhileOthersComeAndGo(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		rapid.SyncTest(rt, func(rt *rapid.T) {
			w := newScopeWorld(rapidTB{t, rt})
			for range rapid.IntRange(1, 20).Draw(rt, "changes") {
				w.change(rt)
			}
			before := slices.Collect(maps.Keys(w.living))
			order := rapid.SampledFrom([]string{"id", "-id", "issue_time", "-issue_time"}).Draw(rt, "order")

			all, _ := w.pages("sys/leases/search?limit=2&sort="+order+withChildren, lessortest.RootToken, func() { w.change(rt) })

			seen := make(map[any]int)
			for _, l := range all.Leases {
				if seen[l["id"]]++; seen[l["id"]] > 1 {
					rt.Errorf("%s is listed twice", l["id"])
				}
			}
			for _, id := range before {
				if _, stayed := w.living[id]; stayed && seen[id] == 0 {
					rt.Errorf("%s is missing", id)
				}
			}
		})
	})
}

// rapidTB lets a rig fail and clean up within one run of a property.
type rapidTB struct {
	testing.TB
	run *rapid.T
}

func (t rapidTB) Cleanup(do func())                 { t.run.Cleanup(do) }
func (t rapidTB) Errorf(format string, args ...any) { t.run.Errorf(format, args...) }
func (t rapidTB) Fatalf(format string, args ...any) { t.run.Fatalf(format, args...) }
func (t rapidTB) Fatal(args ...any)                 { t.run.Fatal(args...) }

func TestLeftOutNamespacesAreNamedOnlyToThoseWhoMaySeeThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newScopeWorld(t)
		token := w.policyToken("reader", `path "sys/leases/search" { capabilities = ["read", "sudo"] }
			path "b/one/*" { capabilities = ["update"] }`)

		a := w.call("GET", "sys/leases/search?format=csv"+withChildren, token, "")

		const note = "some namespaces were left out, such as b: the token may not make this call there"
		if got := a.header.Values(client.NotCoveredHeader); !slices.Equal(got, []string{note}) {
			t.Errorf("got the notes %q, want %q", got, note)
		}
		if got := a.header.Get(client.ChildNamespacesHeader); got != "true" {
			t.Errorf("the parameter is confirmed with %q", got)
		}
	})
}

func TestARevocationBySearchStaysInItsNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newScopeWorld(t)
		id := w.issue("a/one/n", lessortest.RootToken, "")

		want(t, "the revocation", w.root("POST", "sys/leases/revoke-search", `{"mount":"one","include_child_namespaces":true}`), 400)
		want(t, "the lease below", w.root("PUT", "a/sys/leases/lookup", `{"lease_id":"`+id+`"}`), 200)
	})
}

func TestALeaseShowsThatItEndsWithATokenThatNobodyRenews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newScopeWorld(t)
		token := w.root("POST", "auth/token/create", `{"ttl":"20s"}`).body["auth"].(map[string]any)["client_token"].(string)
		id := w.issue("a/one/n", token, `{"ttl":"1h"}`)
		end := w.Clock.Now().Add(20 * time.Second).Std().Format(time.RFC3339)

		lookup := w.root("PUT", "a/sys/leases/lookup", `{"lease_id":"`+id+`"}`)
		table := w.root("GET", "sys/leases/search?mount=one&format=csv&fields=namespace,engine,end_time"+withChildren, "")

		if got := fmt.Sprint(lookup.data()["end_time"]); !strings.HasPrefix(got, strings.TrimSuffix(end, "Z")) {
			t.Errorf("the lookup has the end %s, want %s", got, end)
		}
		if wanted := "namespace,engine,end_time\na/,lease," + end + "\n"; table.text != wanted {
			t.Errorf("got %q, want %q", table.text, wanted)
		}
	})
}

// The command line shows the hint of a refusal, but not its notes.
func TestARefusalForAnUnknownMountSaysThatNamespacesWereLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newScopeWorld(t)
		want(t, "a mount", w.root("POST", "a/sys/mounts/only", `{"type":"lease"}`), 204)
		token := w.policyToken("reader", `path "sys/leases/search" { capabilities = ["read", "sudo"] }`)

		a := w.call("GET", "sys/leases/search?mount=only"+withChildren, token, "")

		want(t, "the search", a, 400)
		if hint := a.header.Get(client.HintHeader); !strings.HasPrefix(hint, client.SomeLeftOut) {
			t.Errorf("got the hint %q", hint)
		}
	})
}
