package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestAuditedLookupsStayWithinTheResponseBudget(t *testing.T) {
	for _, audited := range []bool{false, true} {
		t.Run(fmt.Sprint("audited=", audited), func(t *testing.T) {
			atBothNodes(t, 128<<20, func(t *testing.T, w *teams, node *httpapi.Server) {
				id := w.issue("loud/locks/a", w.loud, `{"keep_data":true,"data":{"a":"`+strings.Repeat("<", 65_000)+`"}}`)
				if audited {
					w.enableCollector(`"socket_type":"tcp"`)
				}
				w.sync()
				defer httpapi.FillResponseBudget(w.server, "loud/")()

				lookups := batchOf(64, `{"operation":"lookup","lease_id":"`+id+`"}`)
				a := quickAsk(node.Handler(), "POST", "loud/sys/leases/batch", w.loud, lookups)
				if served := strings.Count(a.text, `{"status":200,`); served > 1 {
					t.Errorf("the tenant's budget is used up, but %d lookups were served: %d bytes for a request of %d",
						served, len(a.text), len(lookups))
				}
			})
		})
	}
}

// A team that is alone sends 40 batches of 64 renewals at once. The collector takes about 500 KB a second.
func TestATeamsBatchesDoNotTimeOutAtASlowCollector(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		id := w.issue("quiet/locks/a", w.quiet, "")
		w.enableCollector(`"socket_type":"tcp"`)
		w.sync()
		w.collector.slowDown(500_000)

		const batches, items = 40, 64
		var replies []<-chan reply
		for range batches {
			replies = append(replies, w.start(node, "POST", "quiet/sys/leases/batch", w.quiet, renewals(items, id)))
		}

		time.Sleep(500 * time.Millisecond)
		single := quickAsk(node.Handler(), "PUT", "quiet/sys/leases/renew", w.quiet, `{"lease_id":"`+id+`"}`)

		renewed := 0
		for _, done := range replies {
			renewed += strings.Count((<-done).text, `{"status":200,`)
		}
		if renewed != batches*items {
			t.Errorf("%d items were renewed, want all %d", renewed, batches*items)
		}
		if single.status != 200 {
			t.Errorf("a single renewal: got %d %s, want 200", single.status, single.text)
		}

		// The collector must be done with its last read when the test ends.
		time.Sleep(time.Minute)
	})
}

// The loud team fills an audit device's queue with its token, and the reserve for callers without a token by leaving its token out.
func TestOneTeamCannotFailAnothersLogins(t *testing.T) {
	for _, withoutToken := range []int{0, 8} {
		t.Run(fmt.Sprint(withoutToken, " without a token"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &teams{pair: newPairOf(t, newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New()}}))}
				w.loud, w.quiet = w.addTeam("loud"), w.addTeam("quiet")
				want(t, "the method", w.root("POST", "quiet/sys/auth/approle", `{"type":"approle"}`), 204)
				w.root("POST", "quiet/auth/approle/role/app", `{"token_policies":"default"}`)
				role := w.root("GET", "quiet/auth/approle/role/app/role-id", "").data()["role_id"]
				secret := w.root("POST", "quiet/auth/approle/role/app/secret-id", "").data()["secret_id"]
				login := fmt.Sprintf(`{"role_id":%q,"secret_id":%q}`, role, secret)
				w.enableCollector(`"socket_type":"tcp"`)
				w.collector.slowDown(30_000_000)

				send := func(token string, count, size int) {
					for range count {
						w.start(w.server, "PUT", "loud/sys/leases/lookup", token, `{"`+strings.Repeat("x", size)+`":1}`)
					}
				}
				send(w.loud, 2800, 12<<10)
				send(w.loud, 8, 1)
				send("", withoutToken*25, 12<<10)
				send("", withoutToken, 1)

				begin := time.Now()
				if a := quickAsk(w.server.Handler(), "POST", "quiet/auth/approle/login", "", login); a.status != 200 {
					t.Errorf("the other team's login got %d after %v: %s", a.status, time.Since(begin), a.text)
				}
				w.background.Wait()
				time.Sleep(time.Minute)
			})
		})
	}
}

// The collector reads 32 MiB a second, and the loud team has 15 MiB of records queued.
func TestABatchDoesNotWaitForAnotherTeamsAuditRecords(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		id := w.issue("quiet/locks/a", w.quiet, "")
		w.enableCollector(`"socket_type":"tcp"`)
		w.sync()
		w.collector.slowDown(32 << 20)

		large := `{"` + strings.Repeat("x", 12<<10) + `":1}`
		for range 1200 {
			w.background.Go(func() { quickAsk(w.server.Handler(), "PUT", "loud/sys/leases/lookup", w.loud, large) })
		}
		synctest.Wait()

		begin := time.Now()
		batch := ask(t, node.Handler(), "POST", "quiet/sys/leases/batch", w.quiet, renewals(200, id))
		if renewed := strings.Count(batch.text, `"status":200`); renewed != 200 {
			t.Errorf("%d of 200 items have succeeded: %.200s", renewed, batch.text)
		}
		if took := time.Since(begin); took > 200*time.Millisecond {
			t.Errorf("the batch has taken %v", took)
		}

		// The collector must be done with its last read when the test ends.
		w.background.Wait()
		time.Sleep(time.Second)
	})
}
