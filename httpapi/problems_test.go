package httpapi_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/health"
)

// exhaustedListener fails like the listener of a process that has no file descriptor left, until it is closed.
type exhaustedListener struct{ closed atomic.Bool }

func (l *exhaustedListener) Accept() (net.Conn, error) {
	if l.closed.Load() {
		return nil, net.ErrClosed
	}
	return nil, &net.OpError{Op: "accept", Err: syscall.EMFILE}
}

func (l *exhaustedListener) Close() error {
	l.closed.Store(true)
	return nil
}

func (*exhaustedListener) Addr() net.Addr { return &net.TCPAddr{} }

func TestANodeThatCannotAcceptConnectionsSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var problems health.Problems
		s := newServer(newRig(t).node, func(cfg *httpapi.Config) { cfg.Problems = &problems })
		s.Open(new(exhaustedListener), nil)
		defer s.Close(context.Background())

		time.Sleep(5 * time.Minute)
		if got := fmt.Sprint(problems.List()); !strings.Contains(got, "no_connections") {
			t.Errorf("got the problems %s, want no_connections", got)
		} else if !strings.Contains(got, "too many open files") {
			t.Errorf("got the problems %s, want the cause, too many open files", got)
		}
	})
}

func TestOnlyAQuotaOfTheWholeClusterIsAProblemWhileItRefuses(t *testing.T) {
	for path, wantProblem := range map[string]bool{"": true, "names/": false} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			var problems health.Problems
			r.configured(func(cfg *httpapi.Config) { cfg.Problems = &problems })
			want(t, "a mount", r.root("POST", "sys/mounts/names", `{"type":"lease"}`), 204)
			token := r.policyToken("app", `path "names/*" { capabilities = ["update"] }`)
			r.issue("names/a", token, "")
			r.root("POST", "sys/quotas/lease-count/few", `{"max_leases":1,"path":"`+path+`"}`)

			want(t, "a lease beyond the quota", r.call("POST", "names/a", token, ""), 429)
			if got := fmt.Sprint(problems.List()); strings.Contains(got, "the quota few of 1 leases is full") != wantProblem {
				t.Errorf("a quota for %q: got the problems %s, want one: %v", path, got, wantProblem)
			}

			r.Clock.Advance(100 * time.Second)
			if got := problems.List(); len(got) > 0 {
				t.Errorf("a while after the last refusal: got the problems %v", got)
			}
		})
	}
}

func TestTheProblemOfAFullQuotaEndsWhenItIsRaised(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		var problems health.Problems
		r.configured(func(cfg *httpapi.Config) { cfg.Problems = &problems })
		want(t, "a mount", r.root("POST", "sys/mounts/names", `{"type":"lease"}`), 204)
		token := r.policyToken("app", `path "names/*" { capabilities = ["update"] }`)
		r.root("POST", "sys/quotas/lease-count/few", `{"max_leases":1}`)

		want(t, "a lease beyond the quota", r.call("POST", "names/a", token, ""), 429)
		if len(problems.List()) == 0 {
			t.Fatal("the full quota is no problem")
		}

		r.root("POST", "sys/quotas/lease-count/few", `{"max_leases":100}`)
		want(t, "a lease within the new quota", r.call("POST", "names/a", token, ""), 200)
		if got := problems.List(); len(got) > 0 {
			t.Errorf("after the quota was raised: got the problems %v", got)
		}
	})
}

func TestARuleByAddressIsAProblemOnlyIfItRefusesSeveralClients(t *testing.T) {
	for _, other := range []string{"another team", "another service of the team"} {
		t.Run(other, func(t *testing.T) {
			atBothNodes(t, 0, func(t *testing.T, w *teams, _ *httpapi.Server) {
				var problems health.Problems
				node := w.configured(func(cfg *httpapi.Config) { cfg.Problems = &problems })
				path, token := "quiet/sys/mounts", w.quiet
				if other != "another team" {
					path = "loud/sys/mounts"
					token = w.root("POST", "loud/auth/token/create", `{"policies":["default"]}`).object("auth")["client_token"].(string)
				}
				w.root("POST", "sys/quotas/rate-limit/all", `{"rate":1,"interval":"1h"}`)

				// All calls come from one address, as through a balancer.
				for range 5 {
					ask(t, node, "GET", "loud/sys/mounts", w.loud, "")
					want(t, "a stranger", ask(t, node, "GET", "sys/mounts", "", ""), 429)
				}
				if got := problems.List(); len(got) > 0 {
					t.Errorf("with one client and a stranger: got the problems %v", got)
				}

				want(t, other, ask(t, node, "GET", path, token, ""), 429)
				if got := fmt.Sprint(problems.List()); !strings.Contains(got, "the rate limit all is used up") {
					t.Errorf("with two clients: got the problems %s, want that of the rule", got)
				}
			})
		})
	}
}

func TestClientsThatUseUpTheirOwnCountsAreNoProblem(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, _ *httpapi.Server) {
		var problems health.Problems
		node := w.configured(func(cfg *httpapi.Config) { cfg.Problems = &problems })
		w.root("POST", "sys/quotas/rate-limit/all", `{"rate":1,"interval":"1h","group_by":"token"}`)

		for team, token := range map[string]string{"loud": w.loud, "quiet": w.quiet} {
			want(t, "the first call of "+team, ask(t, node, "GET", team+"/sys/mounts", token, ""), 200)
			want(t, "the second call of "+team, ask(t, node, "GET", team+"/sys/mounts", token, ""), 429)
		}

		if got := problems.List(); len(got) > 0 {
			t.Errorf("got the problems %v", got)
		}
	})
}
