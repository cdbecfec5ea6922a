package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/health"
)

func TestTheEndOfTheTokenThatScrapesIsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		var problems health.Problems
		node := r.configured(func(cfg *httpapi.Config) { cfg.Problems = &problems })

		create := func(body string) string {
			return r.root("POST", "auth/token/create-orphan", body).body["auth"].(map[string]any)["client_token"].(string)
		}
		scrape := func(token string) {
			want(t, "a scrape", ask(t, node, "GET", "sys/metrics?format=prometheus", token, ""), 200)
		}
		wantProblem := func(when string, want bool) {
			t.Helper()
			if got := fmt.Sprint(problems.List()); strings.Contains(got, "token-prometheus") != want {
				t.Errorf("%s: got the problems %s, want that of the token: %v", when, got, want)
			} else if (got != "[]") != want {
				t.Errorf("%s: got the problems %s, want none", when, got)
			}
		}

		prometheus := create(`{"period":"720h","display_name":"prometheus"}`)
		r.Clock.Advance(22 * 24 * time.Hour)
		scrape(prometheus)
		wantProblem("with eight days left", false)

		person := create(`{"ttl":"25h"}`)
		r.Clock.Advance(24 * time.Hour)
		scrape(person)
		wantProblem("near the end of a short token", false)

		scrape(prometheus)
		scrape(person)
		wantProblem("with seven days left", true)
		r.Clock.Advance(2 * time.Minute)
		wantProblem("when it scrapes no more", false)

		scrape(prometheus)
		want(t, "a renewal", r.call("PUT", "auth/token/renew-self", prometheus, ""), 200)
		wantProblem("after a renewal", false)
	})
}
