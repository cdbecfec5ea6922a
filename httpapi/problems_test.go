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
		if got := fmt.Sprint(problems.List()); !strings.Contains(got, "no_connections") || !strings.Contains(got, "too many open files") {
			t.Errorf("got the problems %s, want no_connections with its cause", got)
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

func TestARuleByAddressIsAProblemOnlyIfItRefusesSeveralTeams(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, _ *httpapi.Server) {
		var problems health.Problems
		node := w.configured(func(cfg *httpapi.Config) { cfg.Problems = &problems })
		w.root("POST", "sys/quotas/rate-limit/all", `{"rate":1,"interval":"1h"}`)

		// All calls come from one address, as through a balancer.
		for range 5 {
			ask(t, node, "GET", "loud/sys/mounts", w.loud, "")
			want(t, "a stranger", ask(t, node, "GET", "sys/mounts", "", ""), 429)
		}
		if got := problems.List(); len(got) > 0 {
			t.Errorf("with one team and a stranger: got the problems %v", got)
		}

		want(t, "another team", ask(t, node, "GET", "quiet/sys/mounts", w.quiet, ""), 429)
		if got := fmt.Sprint(problems.List()); !strings.Contains(got, "the rate limit all is used up") {
			t.Errorf("with two teams: got the problems %s, want that of the rule", got)
		}
	})
}
