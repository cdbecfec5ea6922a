package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/lessor/tokens"
)

func TestTokenTTLComesWithItsWarning(t *testing.T) {
	for limit, wantTTL := range map[time.Duration]string{3 * time.Minute: "120", 9 * time.Hour: "<nil>"} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			token := p.NewToken(p.Root(), tokens.Request{TTL: limit, ExplicitMaxTTL: limit}).Bearer
			p.Clock.Advance(time.Minute)

			check := func(what string, body map[string]any) {
				t.Helper()
				ttl, present := body["token_ttl"]
				warned := strings.Contains(fmt.Sprint(body["warnings"]), `cannot live longer than "2m"`)
				if fmt.Sprint(ttl) != wantTTL {
					t.Errorf("%s with a token of %v: got %v, want token_ttl %s", what, limit, body, wantTTL)
				}
				if present != warned {
					t.Errorf("%s with a token of %v: got %v, want token_ttl and its warning only together", what, limit, body)
				}
				if body["errors"] != nil {
					t.Errorf("%s with a token of %v: got the errors %v, want none", what, limit, body["errors"])
				}
			}
			post := func(path, token, params string) reply {
				t.Helper()
				got := p.via("POST", path, token, "{"+params+"}")
				check(path, got.body)
				return got
			}

			const hour = `"ttl":"1h"`
			for _, path := range []string{"locks/a", "db/creds/app"} {
				id := `"lease_id":"` + post(path, token, hour).str("lease_id") + `"`
				post("sys/leases/renew", token, id)
				post("sys/leases/lookup", token, id)
				post("sys/wrapping/unwrap", p.wrapped("POST", path, token, "{"+hour+"}"), "")
				for _, item := range []string{`"issue","path":"` + path + `",` + hour, `"renew",` + id, `"lookup",` + id} {
					check(item, p.results(token, `{"operation":`+item+`}`)[0])
				}
			}

			child, _ := post("auth/token/create", token, hour).object("auth")["client_token"].(string)
			post("auth/token/renew-self", child, "")
		})
	}
}

func TestALookupShowsTheLatestEndOfATokenThatOutlivesTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		made := p.NewToken(p.Root(), tokens.Request{TTL: time.Hour, ExplicitMaxTTL: 9 * time.Hour})
		id := p.via("POST", "db/creds/app", made.Bearer, `{"ttl":"1m"}`).str("lease_id")

		got := p.via("POST", "sys/leases/lookup", made.Bearer, `{"lease_id":"`+id+`"}`).str("token_max_expire_time")
		if want := made.Lease.IssueTime.Add(9 * time.Hour).Std().Format(time.RFC3339Nano); got != want {
			t.Errorf("got token_max_expire_time %q, want %q", got, want)
		}
	})
}

func TestALeaseSaysThatItsRenewableTokenIsAboutToExpire(t *testing.T) {
	for _, c := range []struct {
		token, lease time.Duration
		warned       bool
	}{
		{20 * time.Second, time.Hour, true},
		{20 * time.Second, 30 * time.Second, false},
		{10 * time.Minute, time.Hour, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			token := p.NewToken(p.Root(), tokens.Request{TTL: c.token}).Bearer

			got := p.via("POST", "locks/a", token, fmt.Sprintf(`{"ttl":%q}`, c.lease))
			want(t, "the lease", got, 200)
			if strings.Contains(got.text, "expires in 20s: the lease ends then, unless that token is renewed") != c.warned {
				t.Errorf("%+v: got %s", c, got.text)
			}

			if (fmt.Sprint(got.body["token_expires_in"]) == "20") != c.warned {
				t.Errorf("%+v: got %s, want token_expires_in 20 together with the warning", c, got.text)
			}

			// Keepers would take either of these for the final end.
			if got.body["token_ttl"] != nil {
				t.Errorf("%+v: got %s, want no token_ttl", c, got.text)
			}
			if strings.Contains(got.text, "cannot live longer") {
				t.Errorf("%+v: got %s, want no warning of a final end", c, got.text)
			}
		})
	}
}
