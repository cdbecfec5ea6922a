package httpapi_test

import (
	"encoding/csv"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// newSearchRig returns a rig with leases of different requesters, and their IDs by name: "ci" and "ci2" of logins of the role ci,
// "bot" of a token, "old" that has expired and is not processed yet, and "down" whose target fails.
func newSearchRig(t *testing.T) (*rig, map[string]string) {
	t.Helper()
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New()}})
	r.Enable("locks/", "lease", lease.MountConfig{})
	r.Enable("db/", "fake", lease.MountConfig{})
	if err := r.Policies.Put(t.Context(), "", "all", `path "*" { capabilities = ["create", "read", "update"] }`); err != nil {
		t.Fatal(err)
	}

	want(t, "enable", r.root("POST", "sys/auth/approle", `{"type":"approle"}`), 204)
	want(t, "role",
		r.root("POST", "auth/approle/role/ci", `{"bind_secret_id":false,"token_bound_cidrs":["0.0.0.0/0"],"token_policies":"all"}`), 204)
	roleID, _ := r.root("GET", "auth/approle/role/ci/role-id", "").data()["role_id"].(string)

	ids := map[string]string{}
	issue := func(name, path, token, body, address string) {
		t.Helper()
		a := r.call("POST", path, token, body, from(address+":9"))
		want(t, name, a, 200)
		ids[name] = a.str("lease_id")
		r.Clock.Advance(time.Minute)
	}

	for _, name := range []string{"ci", "ci2"} {
		login := r.call("POST", "auth/approle/login", "", `{"role_id":"`+roleID+`"}`, from("10.1.0.7:9"))
		want(t, "login", login, 200)
		auth, _ := login.body["auth"].(map[string]any)
		issue(name, "locks/"+name, auth["client_token"].(string), `{"ttl":"3h","labels":{"team":"core"}}`, "10.1.0.7")
	}

	bot := r.NewToken(r.Root(), tokens.Request{Policies: []string{"root"}, DisplayName: "bot", TTL: 100 * time.Hour})
	issue("old", "locks/old", bot.Bearer, `{"ttl":"2m"}`, "10.2.0.1")
	issue("bot", "locks/bot", bot.Bearer, `{"ttl":"30m","labels":{"team":"=cmd()","x":"1"}}`, "10.2.0.1")
	issue("down", "db/creds/deploy", bot.Bearer, `{}`, "10.2.0.2")
	want(t, "revoke", r.root("POST", "sys/leases/revoke/"+ids["down"], ""), 202)
	r.Clock.Advance(time.Minute)
	return r, ids
}

// names returns the names of the leases that a search finds, in order.
func names(t *testing.T, a reply, ids map[string]string) string {
	t.Helper()
	want(t, "search", a, 200)
	var found []string
	list, _ := a.data()["leases"].([]any)
	for _, l := range list {
		id, _ := l.(map[string]any)["id"].(string)
		for name, of := range ids {
			if of == id {
				found = append(found, name)
			}
		}
	}
	return strings.Join(found, " ")
}

func TestSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ids := newSearchRig(t)
		now := r.Clock.Now().Std()

		for query, expected := range map[string]string{
			"prefix=locks":                                              "bot ci ci2 old",
			"prefix=/locks/ci/":                                         "ci",
			"mount=db":                                                  "down",
			"role=deploy":                                               "down",
			"auth=approle&prefix=locks":                                 "ci ci2",
			"auth=auth/approle/ci&prefix=locks":                         "ci ci2",
			"auth=approle/other":                                        "",
			"display_name=token-bot&mount=locks/":                       "bot old",
			"address=10.2.0.0/16&mount=locks":                           "bot old",
			"address=10.2.0.2&mount=db":                                 "down",
			"label=team:core":                                           "ci ci2",
			"label=x=1":                                                 "bot",
			"status=revoking":                                           "down old",
			"status=active&mount=locks":                                 "bot ci ci2",
			"status=ended&sort=issue_time":                              "old down",
			"status=irrevocable":                                        "",
			"expires_before=%2B1h&expires_after=now":                    "bot",
			"expires_before=+1h&expires_after=now":                      "bot", // a "+" that was not escaped
			"sort=expire_time&mount=locks":                              "old bot ci ci2",
			"sort=-expire_time&mount=locks&limit=2":                     "ci2 ci",
			"sort=-issue_time&mount=locks&limit=1":                      "bot",
			"issued_after=-4m&prefix=locks":                             "bot",
			"issued_before=-4m&prefix=locks":                            "ci ci2",
			"issued_before=" + fmt.Sprint(now.Unix()-4*60):              "ci ci2",
			"issued_before=" + fmt.Sprint(now.Unix()) + "000&label=x:1": "bot",
			"issued_before=" + url.QueryEscape(now.Add(-4*time.Minute).Format(time.RFC3339)) + "&prefix=locks": "ci ci2",
		} {
			if got := names(t, r.root("GET", "sys/leases/search?"+query, ""), ids); got != expected {
				t.Errorf("%s: found %q, want %q", query, got, expected)
			}
		}

		for query, message := range map[string]string{
			"status=dead": `status: "dead" is unknown: ` +
				`use one of any, pending, active, revoking, irrevocable, ended`,
			"format=xml": `format: "xml" is unknown: use one of json, ndjson, csv`,
			"sort=ttl": `sort: "ttl" is unknown: ` +
				`use one of id, issue_time, expire_time, -id, -issue_time, -expire_time`,
			"expires_before=soon":                 `expires_before: "soon" is not a time`,
			"mount=none":                          `mount: no mount at "none"`,
			"auth=none/x":                         `auth: no auth method at "none/x"`,
			"address=here":                        `address: "here" is neither`,
			"label=team":                          `label: "team" has no value`,
			"limit=10001":                         "limit: 10001 is not between 1 and 10000",
			"fields=id,owner":                     `fields: "owner" is unknown: choose from id, mount, role`,
			"sort=issue_time&after=x":             `after: "x" is not the 'next'`,
			"sort=expire_time&status=irrevocable": "sort: leases that are irrevocable are not sorted",
		} {
			a := r.root("GET", "sys/leases/search?"+query, "")
			if a.status != 400 {
				t.Errorf("%s: got %d %s, want 400", query, a.status, a.text)
			} else if !strings.Contains(a.errors()[0], message) {
				t.Errorf("%s: got %s, want %q", query, a.text, message)
			}
		}

		weak := r.policyToken("weak", `path "sys/leases/search" { capabilities = ["read"] }`)
		want(t, "without sudo", r.call("GET", "sys/leases/search", weak, ""), 403)
	})
}

// TestSearchPages checks that pages in each order contain every lease once.
func TestSearchPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newSearchRig(t)
		for _, order := range []string{"id", "-id", "issue_time", "-issue_time", "expire_time", "-expire_time"} {
			all, paged, after := r.root("GET", "sys/leases/search?fields=id&sort="+order, "").data()["leases"], []any{}, ""
			for pages := 0; pages == 0 || (after != "" && pages < 20); pages++ {
				d := r.root("GET", "sys/leases/search?fields=id&limit=2&sort="+order+"&after="+url.QueryEscape(after), "").data()
				paged = append(paged, d["leases"].([]any)...)
				after, _ = d["next"].(string)
			}
			if len(paged) < 6 {
				t.Errorf("%s: the pages have %v, want six leases or more", order, paged)
			}
			if fmt.Sprint(paged) != fmt.Sprint(all) {
				t.Errorf("%s: the pages have %v, want %v", order, paged, all)
			}
		}
	})
}

func TestSearchFormats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ids := newSearchRig(t)
		a := r.root("GET", "sys/leases/search?mount=locks&format=csv&fields=id,display_name,labels,ttl&limit=3&sort=issue_time", "")
		rows, err := csv.NewReader(strings.NewReader(a.text)).ReadAll()
		switch {
		case err != nil:
			t.Errorf("csv: %v\n%s", err, a.text)
		case len(rows) != 4:
			t.Errorf("csv: got %d rows, want a header and three leases:\n%s", len(rows), a.text)
		case fmt.Sprint(rows[0]) != "[id display_name labels ttl]":
			t.Errorf("csv: header = %v, want id, display_name, labels and ttl", rows[0])
		case rows[1][0] != ids["ci"]:
			t.Errorf("csv: the first lease = %s, want %s", rows[1][0], ids["ci"])
		case rows[1][2] != "team:core":
			t.Errorf("csv: the first lease's labels = %q, want team:core", rows[1][2])
		}
		if !strings.HasPrefix(a.header.Get("Content-Type"), "text/csv") {
			t.Errorf("csv: got the headers %v, want the content type text/csv", a.header)
		}
		if a.header.Get(client.NextHeader) == "" {
			t.Errorf("csv: got the headers %v, want %s", a.header, client.NextHeader)
		}

		lines := strings.Split(
			strings.TrimSpace(r.root("GET", "sys/leases/search?label=x:1&format=ndjson&fields=id,accessor,status", "").text), "\n")
		want := fmt.Sprintf(`{"id":%q,"status":"active","requester":{"accessor":`, ids["bot"])
		if len(lines) != 1 || !strings.HasPrefix(lines[0], want) {
			t.Errorf("ndjson: got %q, want one line with %s", lines, want)
		}
	})
}

// TestSearchCellsAreNoFormulas checks that a spreadsheet shows what users wrote, and runs none of it.
func TestSearchCellsAreNoFormulas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newSearchRig(t)
		for i, name := range []string{`=cmd()`, "+1", "@x", "-x"} {
			path := fmt.Sprintf("locks/f%d", i)
			want(t, "issue", r.root("POST", path, fmt.Sprintf(`{"labels":{%q:"v"}}`, name)), 200)
			a := r.root("GET", "sys/leases/search?format=csv&fields=labels,ttl&prefix="+path, "")
			if !strings.Contains(a.text, "'"+name+":v,") {
				t.Errorf("got %q, want the label %s as text", a.text, name)
			}
		}
	})
}

func TestRevokeSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ids := newSearchRig(t)

		for body, message := range map[string]string{
			``:                                      "no criteria are given",
			`{"prefix":""}`:                         "no criteria are given",
			`{"mount":"locks","status":"active"}`:   `"status" is not known here`,
			`{"mount":"locks","expires_before":""}`: "expires_before: a revocation cannot be limited by this parameter",
			`{"mount":"locks","lable":"team:core"}`: `did you mean "label"?`,
			`{"accessor":"gone"}`:                   `no token has the accessor "gone"`,
		} {
			a := r.root("POST", "sys/leases/revoke-search", body)
			if a.status != 400 {
				t.Errorf("%s: got %d %s, want 400", body, a.status, a.text)
			} else if !strings.Contains(a.errors()[0], message) {
				t.Errorf("%s: got %s, want %q", body, a.text, message)
			}
		}
		if got := names(t, r.root("GET", "sys/leases/search?mount=locks&status=active", ""), ids); got != "bot ci ci2" {
			t.Fatalf("after refusals, %q are active", got)
		}

		// The criterion in the query counts too: without it, everything of the mount would end.
		a := r.root("PUT", "sys/leases/revoke-search?label=team:core", `{"mount":"locks"}`)
		want(t, "revoke", a, 202)
		if got := names(t, r.root("GET", "sys/leases/search?mount=locks&status=active", ""), ids); got != "bot" {
			t.Errorf("after the revocation, %q are active, want bot", got)
		}
		if got := names(t, r.root("GET", "sys/leases/search?status=revoking", ""), ids); got != "down ci ci2 old" {
			t.Errorf("%q are being revoked, want down ci ci2 old", got)
		}

		job := r.root("GET", "sys/leases/jobs/"+a.header.Get(client.JobHeader), "").data()
		if job["selector"] != "search:mount=locks label=team:core" {
			t.Errorf("the job's selector = %v, want the mount and the label", job["selector"])
		}
		if job["cause"] != "revoke-search" {
			t.Errorf("the job's cause = %v, want revoke-search", job["cause"])
		}
	})
}

func TestCountsByGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newSearchRig(t)

		for by, expected := range map[string]string{
			"display_name": "[{approle 4} {token-bot 4}", "auth": "[{auth/token/ 5} {auth/approle/ci 4}]",
			"mount": "[{locks/ 4}", "role": "[{ci 2 auth/approle/} {deploy 1 db/}]",
			"label:team": "[{core 2} {=cmd() 1}]",
		} {
			var got []string
			for _, g := range statsOf(t, r.root("GET", "sys/leases/stats?by="+by, "")).Groups {
				got = append(got, strings.TrimRight(fmt.Sprintf("{%s %d %s", g.Key, g.Total, g.Mount), " ")+"}")
			}
			if text := fmt.Sprint(got); !strings.HasPrefix(text, expected) {
				t.Errorf("by %s: got %s, want %s", by, text, expected)
			}
		}

		s := statsOf(t, r.root("GET", "sys/leases/stats?by=mount&limit=1", ""))
		if len(s.Groups) != 1 {
			t.Errorf("with a limit: got the groups %+v, want one", s.Groups)
		}
		if s.GroupCount != 4 {
			t.Errorf("with a limit: group count = %d, want 4", s.GroupCount)
		}

		for _, query := range []string{"by=owner", "by=label:", "by=mount&prefix=locks", "by=mount&limit=10001"} {
			want(t, query, r.root("GET", "sys/leases/stats?"+query, ""), 400)
		}
	})
}
