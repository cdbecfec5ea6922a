package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// holder renews a lease, or else its first token, together with all of its tokens.
type holder struct {
	*failover
	leaseID string
	tokens  []string // from the lease's own upward
}

func (h holder) lookUp() reply {
	if h.leaseID == "" {
		return h.ask("POST", "auth/token/lookup", "root", fmt.Sprintf(`{"token":%q}`, h.tokens[0]))
	}
	return h.ask("POST", "sys/leases/lookup", "root", fmt.Sprintf(`{"lease_id":%q}`, h.leaseID))
}

func (h holder) isAlive() bool {
	found := h.lookUp()
	return found.status == 200 && (h.leaseID == "" || found.data()["status"] == "active")
}

// renewUntilTheEnd renews every five minutes, and returns when the lease was first found ended; the zero time if it lasts for a day.
func (h holder) renewUntilTheEnd() time.Time {
	for range 24 * 12 {
		for _, token := range h.tokens {
			h.ask("POST", "auth/token/renew-self", token, "")
		}
		h.ask("POST", "sys/leases/renew", "root", fmt.Sprintf(`{"lease_id":%q}`, h.leaseID))

		// It must last until the very end of a step, so that the result is exact.
		h.Clock.Advance(5*time.Minute - time.Second)
		if !h.isAlive() {
			h.t.Fatal("it has ended between two steps")
		}
		h.Clock.Advance(time.Second)
		if !h.isAlive() {
			return h.Clock.Now().Std()
		}
	}
	return time.Time{}
}

func TestALookupSaysWhenRenewalsEnd(t *testing.T) {
	token := func(f *failover, parent, fields string) string {
		return f.tokenIn(f.ask("POST", "auth/token/create", parent, `{"policies":["root"],`+fields+`}`))
	}
	lease := func(f *failover, path, body string, tokens ...string) holder {
		return holder{f, f.issue(path, append(tokens, "root")[0], body), tokens}
	}
	login := func(f *failover, limits string) holder {
		f.must("POST", "sys/auth/people", `{"type":"userpass","config":{"max_lease_ttl":"6h"}}`)
		f.must("POST", "auth/people/users/ann", `{"password":"correct horse","token_ttl":"1h",`+limits+`}`)
		return holder{f, "", []string{f.tokenIn(f.must("POST", "auth/people/login/ann", `{"password":"correct horse"}`))}}
	}

	for _, c := range []struct {
		name, limit string
		start       func(f *failover) holder
	}{
		{"a lease under its mount", "mount", func(f *failover) holder {
			f.must("POST", "sys/mounts/plain/tune", `{"default_lease_ttl":"1h","max_lease_ttl":"3h"}`)
			return lease(f, "plain/a", `{"max_ttl":"9h"}`)
		}},
		{"a mount that is tuned later", "mount", func(f *failover) holder {
			h := lease(f, "plain/a", `{"ttl":"1h"}`)
			f.must("POST", "sys/mounts/plain/tune", `{"default_lease_ttl":"1h","max_lease_ttl":"2h"}`)
			return h
		}},
		{"a lease with its own maximum", "explicit_max_ttl", func(f *failover) holder {
			return lease(f, "plain/a", `{"ttl":"1h","max_ttl":"4h"}`)
		}},
		{"a lease that is not renewable", "not_renewable", func(f *failover) holder {
			return lease(f, "plain/a", `{"ttl":"1h","renewable":false}`)
		}},
		{"a lease below two tokens", "token", func(f *failover) holder {
			parent := token(f, "root", `"ttl":"1h","explicit_max_ttl":"5h"`)
			return lease(f, "plain/a", `{"ttl":"1h"}`, token(f, parent, `"ttl":"1h","explicit_max_ttl":"7h"`), parent)
		}},
		{"a login under its role", "role", func(f *failover) holder { return login(f, `"token_max_ttl":"2h"`) }},
		{"a login under its method", "mount", func(f *failover) holder { return login(f, `"token_max_ttl":"9h"`) }},
		{"a login with an explicit maximum", "explicit_max_ttl", func(f *failover) holder {
			return login(f, `"token_max_ttl":"4h","token_explicit_max_ttl":"3h"`)
		}},
		{"a role that has changed before a renewal", "role", func(f *failover) holder {
			h := login(f, `"token_max_ttl":"2h"`)
			f.must("POST", "auth/people/users/ann", `{"token_max_ttl":"4h"}`)
			want(f.t, "the renewal", f.ask("POST", "auth/token/renew-self", h.tokens[0], ""), 200)
			return h
		}},
		{"a periodic login", "", func(f *failover) holder { return login(f, `"token_period":"1h"`) }},
		{"a periodic token with an explicit maximum", "explicit_max_ttl", func(f *failover) holder {
			return holder{f, "", []string{token(f, "root", `"period":"1h","explicit_max_ttl":"8h"`)}}
		}},
		{"a lock", "", func(f *failover) holder {
			f.must("POST", "sys/mounts/mutex/tune", `{"max_lease_ttl":"10m"}`)
			return lease(f, "mutex/a", `{"ttl":"10m"}`)
		}},
		{"a lock of a token that ends", "token", func(f *failover) holder {
			f.must("POST", "sys/mounts/mutex/tune", `{"max_lease_ttl":"10m"}`)
			return lease(f, "mutex/a", `{"ttl":"10m"}`, token(f, "root", `"ttl":"1h","explicit_max_ttl":"3h"`))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := c.start(newFailover(t, "n2", "n2"))
				found := h.lookUp().data()
				limit, _ := found["limited_by"].(string)
				text, _ := found["max_expire_time"].(string)
				promised, _ := time.Parse(time.RFC3339Nano, text) // zero if there is none

				end := h.renewUntilTheEnd()
				if limit != c.limit {
					t.Errorf("limited_by = %q, want %q", limit, c.limit)
				}
				if !end.Equal(promised) {
					t.Errorf("max_expire_time = %q, want the real end, %v", text, end)
				}
			})
		})
	}
}

func TestASearchShowsATokenThatEndsFirst(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		token := f.newToken(`"policies":["root"],"explicit_max_ttl":"2h"`)
		for ttl, endsEarly := range map[string]bool{"1h": false, "3h": true} {
			f.issue("plain/"+ttl, token, `{"ttl":"`+ttl+`"}`)
			if got := f.must("GET", "sys/leases/search?prefix=plain/"+ttl, ""); strings.Contains(got.text, `"limited_by":"token"`) != endsEarly {
				t.Errorf("a lease of %s: got %s", ttl, got.text)
			}
		}
	})
}

func TestAnEndedLeaseHasNoBound(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		h := holder{failover: f, leaseID: f.issue("db/creds/app", "root", `{"ttl":"1h"}`)}
		f.must("POST", "sys/mounts/db/freeze", `{"reason":"test"}`)
		f.must("POST", "sys/leases/revoke/"+h.leaseID, "")
		if found := h.lookUp(); found.status != 200 {
			t.Errorf("got %d %s, want 200", found.status, found.text)
		} else if strings.Contains(found.text, "max_expire_time") {
			t.Errorf("got %s, want no max_expire_time", found.text)
		}
	})
}

func TestARoleWhoseMaximumItsMountCutsGetsAdvice(t *testing.T) {
	r := newRigWith(t, lessortest.Options{Backends: all.List(dialtest.New(t))})
	want(t, "the namespace", r.root("POST", "sys/namespaces/team", ""), 200)
	for _, mount := range []string{"mounts/db database", "auth/people userpass", "auth/approle approle"} {
		path, kind, _ := strings.Cut(mount, " ")
		want(t, path, r.root("POST", "team/sys/"+path, `{"type":"`+kind+`"}`), 204)
	}
	r.root("POST", "team/db/config/main", `{"plugin_name":"postgresql-database-plugin","verify_connection":false,
		"connection_url":"postgresql://a:b@db.example.com/app","allowed_roles":"*"}`)

	const (
		ofDatabase = `{"db_name":"main","creation_statements":"CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'",`
		ofUser     = `{"password":"correct horse",`
		tune       = ` tune -namespace=team -max-lease-ttl=87600h `
	)

	for i, c := range []struct {
		path, body string
		status     int
		advice     string
	}{
		{"db/roles/", ofDatabase + `"max_ttl":"87600h"}`, 204, `after 768h: to allow more, run "leasehold secrets` + tune + `db"`},
		{"db/roles/", ofDatabase + `"max_ttl":"768h"}`, 204, ""},
		{"auth/people/users/", ofUser + `"token_max_ttl":"87600h"}`, 204, "leasehold auth" + tune + "people"},
		{"auth/people/users/", ofUser + `"token_max_ttl":"8h","token_explicit_max_ttl":"87600h"}`, 204, ""},
		{"auth/people/users/", ofUser + `"token_period":"1h","token_explicit_max_ttl":"87600h"}`, 204, ""},
		{"auth/token/roles/", `{"token_explicit_max_ttl":"87600h"}`, 204, "leasehold auth" + tune + "token"},
		{"auth/approle/role/", `{"token_max_ttl":"87600h"}`, 200, ""}, // it has its own warning in the body
	} {
		got := r.root("POST", fmt.Sprint("team/", c.path, "r", i), c.body)
		advice := strings.Join(got.header.Values(client.WarningHeader), " ")
		switch {
		case got.status != c.status:
			t.Errorf("%s %s: got %d %s, want %d", c.path, c.body, got.status, got.text, c.status)
		case !strings.Contains(advice, c.advice):
			t.Errorf("%s %s: got the advice %q, want %q in it", c.path, c.body, advice, c.advice)
		case (c.advice == "") != (advice == ""):
			t.Errorf("%s %s: got the advice %q, want none", c.path, c.body, advice)
		}
	}
}
