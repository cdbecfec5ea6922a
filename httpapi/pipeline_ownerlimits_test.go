package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// freshToken returns a token with the rights of a team's administrator, which the follower does not know yet.
func (w *teams) freshToken(team, admin string) string {
	w.t.Helper()
	created := w.call("POST", team+"/auth/token/create", admin, "")
	want(w.t, "a new token", created, 200)
	return created.object("auth")["client_token"].(string)
}

// A job in a loop logs in and leases at once, so its token is often newer than the state of the follower that it reaches.
func TestATeamsRateLimitCountsTokensThatTheFollowerDoesNotKnowYet(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		rule := `{"path":"loud/locks","rate":2,"interval":"1h","group_by":"none"}`
		want(t, "the rule", w.root("POST", "sys/quotas/rate-limit/loud", rule), 204)
		w.sync()

		issued := 0
		for range 10 {
			if ask(t, node.Handler(), "POST", "loud/locks/a", w.freshToken("loud", w.loud), "").status == 200 {
				issued++
			}
		}
		if issued != 2 {
			t.Errorf("%d of 10 issuances have passed a rate of 2", issued)
		}

		batch := batchOf(500, `{"operation":"issue","path":"locks/a"}`)
		got := ask(t, node.Handler(), "POST", "loud/sys/leases/batch", w.freshToken("loud", w.loud), batch)
		if statuses := itemStatuses(t, got); statuses != "map[429:500]" {
			t.Errorf("a batch beyond the rate: got the statuses %s, want all to be refused", statuses)
		}
	})
}

// The team's own rule replaces that of the cluster, so what others do to the latter must not reach it.
func TestAFreshTokenIsNotRefusedByARuleThatItsTeamIsExemptFrom(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		for name, rule := range map[string]string{"quiet": `"path":"quiet/","rate":1000`, "all": `"rate":5`} {
			want(t, name, w.root("POST", "sys/quotas/rate-limit/"+name, `{`+rule+`,"interval":"1h","group_by":"none"}`), 204)
		}
		w.sync()

		for range 5 {
			ask(t, node.Handler(), "POST", "loud/locks/a", "expired", "")
		}
		want(t, "the first call after a login", ask(t, node.Handler(), "POST", "quiet/locks/a", w.freshToken("quiet", w.quiet), ""), 200)
	})
}

func TestARateLimitRefusesStrangersAlikeWhetherOrNotTheNamespaceExists(t *testing.T) {
	for name, c := range map[string]struct{ rule, path string }{
		"a token in the path":     {`"path":""`, "auth/token/lookup/secret-token"},
		"an older name of a path": {`"path":"sys/leases/renew"`, "sys/renew"},
	} {
		t.Run(name, func(t *testing.T) {
			atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
				want(t, "the rule", w.root("POST", "sys/quotas/rate-limit/r", `{`+c.rule+`,"rate":1,"interval":"1h"}`), 204)
				w.sync()
				ask(t, node.Handler(), "POST", c.path, "", "")

				exists := ask(t, node.Handler(), "POST", c.path, "", "", header("X-Vault-Namespace", "quiet"))
				missing := ask(t, node.Handler(), "POST", c.path, "", "", header("X-Vault-Namespace", "nobody"))
				if exists.status != missing.status {
					t.Errorf("got status %d for a namespace, and %d for none", exists.status, missing.status)
				}
				if fmt.Sprint(exists.errors()) != fmt.Sprint(missing.errors()) {
					t.Errorf("got %s for a namespace, and %s for none", exists.text, missing.text)
				}
			})
		})
	}
}

// stalledClient accepts no byte of its response until reads is closed.
type stalledClient struct {
	*httptest.ResponseRecorder
	reads <-chan struct{}
}

func (c stalledClient) Write(b []byte) (int, error) {
	<-c.reads
	return c.ResponseRecorder.Write(b)
}

func TestRenewalsDoNotWaitForAnotherTeamToReadItsResponse(t *testing.T) {
	atBothNodes(t, 512<<20, func(t *testing.T, w *teams, node *httpapi.Server) {
		quietLease, loudLease := w.issue("quiet/locks/a", w.quiet, ""), w.issue("loud/locks/a", w.loud, "")
		w.sync()

		reads := make(chan struct{})
		defer close(reads)
		stall := func(body string) {
			req := httptest.NewRequest("POST", "/v1/loud/sys/leases/batch", strings.NewReader(body))
			req.Header.Set("X-Vault-Token", w.loud)
			w.background.Go(func() { w.server.Handler().ServeHTTP(stalledClient{httptest.NewRecorder(), reads}, req) })
			synctest.Wait()
		}
		stall(renewals(10_000, loudLease))

		got := w.atOnce(node, "POST", "quiet/sys/leases/batch", w.quiet, renewals(1000, quietLease))
		if statuses := itemStatuses(t, got); statuses != "map[200:1000]" {
			t.Errorf("got the statuses %s, want all to succeed", statuses)
		}
	})
}

// TestFloodsOfLoginsLeaveRoomForATeamsRenewals leaves bodies unfinished at the logins of several tenants, which needs no token.
func TestFloodsOfLoginsLeaveRoomForATeamsRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New()}})
		r.memoryLimit = 512 << 20
		r.server = r.serverOf(r.node, r.Core)
		w := &teams{pair: newPairOf(t, r)}
		w.quiet = w.addTeam("quiet")
		id := w.call("GET", "quiet/db/creds/r", w.quiet, "").str("lease_id")
		w.wantRenewed(t, w.server, "quiet", w.quiet, id)

		rest, end := io.Pipe()
		defer w.background.Wait()
		defer end.Close()
		spaces := strings.Repeat(" ", 1<<20)
		fill := func(path string) {
			for size := 1 << 20; size >= 32<<10; {
				done := w.start(w.server, "POST", path, "", "", func(r *http.Request) {
					r.Body = io.NopCloser(io.MultiReader(strings.NewReader(spaces[:size-1]), rest))
					r.ContentLength = int64(size)
				})
				if len(done) > 0 {
					size /= 2
				}
			}
		}

		for i := range 7 {
			team := fmt.Sprint("team", i)
			want(t, "the namespace", w.root("POST", "sys/namespaces/"+team, ""), 200)
			want(t, "its auth method", w.root("POST", team+"/sys/auth/approle", `{"type":"approle"}`), 204)
			fill(team + "/auth/approle/login")
		}

		w.wantRenewed(t, w.server, "quiet", w.quiet, id)
	})
}

func TestATeamThatIsAloneLosesNoRenewalsAtAHealthyTarget(t *testing.T) {
	atBothNodes(t, 128<<20, func(t *testing.T, w *teams, node *httpapi.Server) {
		var ids []string
		for range 100 {
			id := w.call("GET", "quiet/db/creds/r", w.quiet, "").str("lease_id")
			ids = append(ids, `{"operation":"renew","lease_id":"`+id+`"}`)
		}
		w.sync()

		// The target needs a moment, so the batches overlap.
		time.AfterFunc(10*time.Millisecond, w.Fake.Hang(fake.Renew))
		var batches []<-chan reply
		for range 5 {
			batches = append(batches, w.start(node, "POST", "quiet/sys/leases/batch", w.quiet, batchOf(50, ids...)))
		}
		for i, batch := range batches {
			got := (<-batch).text
			if renewed := strings.Count(got, `{"status":200,`); renewed != 5000 {
				t.Errorf("batch %d has renewed %d of 5000: %.200s", i, renewed, got)
			}
		}
	})
}

// verboseTarget adds 100 KiB to each credential.
type verboseTarget struct{ *fake.Backend }

func (v verboseTarget) Create(ctx context.Context, in *backend.Intent) (*backend.Created, error) {
	created, err := v.Backend.Create(ctx, in)
	if err == nil {
		created.Data["certificate"] = strings.Repeat("x", 100<<10)
	}
	return created, err
}

// TestLargeResultsOfTargetsCannotFillANode starts all items before any has a result, so that the budget admits them by its estimate.
func TestLargeResultsOfTargetsCannotFillANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := fake.New()
		engine := target.With(verboseTarget{target})
		engine.Type = "verbose"
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{engine}})
		r.memoryLimit = 8 << 20
		r.server = r.serverOf(r.node, r.Core)
		r.Enable("db/", "verbose", lease.MountConfig{})

		time.AfterFunc(time.Second, target.Hang(fake.Create))
		got := quickAsk(r.server.Handler(), "POST", "sys/leases/batch", "root", batchOf(64, `{"operation":"issue","path":"db/creds/r"}`))
		r.Settle()

		// Twice the budget holds about 20 results. Items that end at the same time may each take the last place.
		delivered, refused := strings.Count(got.text, `{"status":200,`), strings.Count(got.text, `{"status":429,`)
		if delivered < 20 {
			t.Errorf("%d results were delivered, want at least 20", delivered)
		}
		if refused == 0 {
			t.Error("no item was refused, want those beyond the budget")
		}
		if delivered+refused != 64 {
			t.Errorf("%d results were delivered and %d refused, want 64 together", delivered, refused)
		}
		if living := len(target.Living()); living != delivered {
			t.Errorf("%d credentials exist, want the %d that were delivered", living, delivered)
		}
	})
}

func TestAHangingTargetDoesNotRefuseTheTeamsLocks(t *testing.T) {
	atBothNodes(t, 16<<20, func(t *testing.T, w *teams, node *httpapi.Server) {
		want(t, "a mount", w.root("POST", "loud/sys/mounts/mutex", `{"type":"lock"}`), 204)
		w.sync()

		heal := w.Fake.Hang(fake.Create)
		defer heal()
		for _, items := range []int{700, 700, 700, 700, 100, 100, 100, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10} {
			w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(items, `{"operation":"issue","path":"db/creds/r"}`))
		}

		if a := w.atOnce(node, "POST", "loud/mutex/free", w.loud, `{"wait":"10s"}`); a.status != 200 {
			t.Errorf("a lock that nobody holds: got %d %s", a.status, a.text)
		}
	})
}

func TestWaitersForALockDoNotRefuseTheTeamsIssuances(t *testing.T) {
	atBothNodes(t, 6<<20, func(t *testing.T, w *teams, node *httpapi.Server) {
		want(t, "a mount", w.root("POST", "loud/sys/mounts/mutex", `{"type":"lock"}`), 204)
		want(t, "the holder", w.root("POST", "loud/mutex/job", `{"ttl":"1h"}`), 200)
		w.sync()

		for range 100 {
			w.start(node, "POST", "loud/mutex/job", w.loud, `{"wait":"10s"}`)
		}

		a := w.atOnce(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(2, `{"operation":"issue","path":"db/creds/r"}`))
		if got := itemStatuses(t, a); got != "map[200:2]" {
			t.Errorf("two issuances at a healthy target: got %s", got)
		}
	})
}
