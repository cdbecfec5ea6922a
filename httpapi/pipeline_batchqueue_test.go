package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// queuedItems is the size of a batch that finds no room beside another such batch, on a node with queueMemory.
const queuedItems, queueMemory = 300, 4 << 20

// reachedTarget reports whether the target has had a call about a lease with this text in its ID.
func (w *teams) reachedTarget(action fake.Action, text string) bool {
	return slices.ContainsFunc(w.Fake.Calls(action), func(c fake.Call) bool { return strings.Contains(c.LeaseID, text) })
}

// loseMajority makes the leader a node that knows no leader, and commits nothing.
func (w *teams) loseMajority() {
	w.Proposer.Fault(func(fsm.Command) lessortest.Outcome { return lessortest.Refuse })
	w.node.change(func(n *node) { n.leader, n.ready, n.alone = "", false, true })
}

func TestAQueuedBatchGoesByTheStateAtTheEndOfItsWait(t *testing.T) {
	const item = `{"operation":"issue","path":"db/creds/queued"}`
	for name, tt := range map[string]struct {
		meanwhile func(w *teams, token string, leave func())
		served    bool
	}{
		"nothing changes":       {func(*teams, string, func()) {}, true},
		"the token is revoked":  {func(w *teams, token string, _ func()) { w.call("POST", "auth/token/revoke-self", token, "") }, false},
		"the token expires":     {func(w *teams, _ string, _ func()) { w.Clock.Advance(20 * time.Second) }, false},
		"the policy is deleted": {func(w *teams, _ string, _ func()) { w.root("DELETE", "loud/sys/policies/acl/admin", "") }, false},
		"the leader is deposed": {func(w *teams, _ string, _ func()) { w.loseMajority() }, false},
		"the client leaves":     {func(_ *teams, _ string, leave func()) { leave() }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTeams(t, queueMemory)
				token := w.tokenIn(w.root("POST", "loud/auth/token/create", `{"policies":["admin"],"ttl":"10s"}`))
				ctx, leave := context.WithCancel(t.Context())
				defer leave()

				heal := w.Fake.Hang(fake.Create)
				w.start(w.server, "POST", "loud/sys/leases/batch", w.loud, batchOf(queuedItems, issueAtTarget))
				queued := w.start(w.server, "POST", "loud/sys/leases/batch", token, batchOf(queuedItems, item),
					func(r *http.Request) { *r = *r.WithContext(ctx) })
				if len(queued) > 0 || w.reachedTarget(fake.Create, "queued") {
					t.Error("the batch was not queued")
				}

				tt.meanwhile(w, token, leave)
				synctest.Wait()
				heal()
				w.background.Wait()

				if got := w.reachedTarget(fake.Create, "queued"); got != tt.served {
					t.Errorf("the batch has reached the target: %t, want %t: %.200s", got, tt.served, (<-queued).text)
				}
				if left := httpapi.InFlight(w.server); left != 0 {
					t.Errorf("%d bytes were not returned", left)
				}
			})
		})
	}
}

// The state machine refuses an issuance for a token that has expired, but does not know who asks for a renewal.
func TestAQueuedBatchRenewsNothingForATokenThatHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, queueMemory)
		token := w.tokenIn(w.root("POST", "loud/auth/token/create", `{"policies":["admin"],"ttl":"10s"}`))
		first := w.call("GET", "loud/db/creds/first", w.loud, "").str("lease_id")
		second := w.call("GET", "loud/db/creds/queued", w.loud, "").str("lease_id")

		heal := w.Fake.Hang(fake.Renew)
		w.start(w.server, "POST", "loud/sys/leases/batch", w.loud, renewals(queuedItems, first))
		queued := w.start(w.server, "POST", "loud/sys/leases/batch", token, renewals(queuedItems, second))
		if len(queued) > 0 || w.reachedTarget(fake.Renew, "queued") {
			t.Error("the batch was not queued")
		}

		w.Clock.Advance(20 * time.Second)
		heal()
		w.background.Wait()

		if got := <-queued; strings.Contains(got.text, `{"status":200,`) {
			t.Errorf("got %.200s, want all items to be refused", got.text)
		}
	})
}

// The items of a queued batch are looked at before its wait, and admitted after it.
func TestARateLimitCountsTheItemsOfAQueuedBatchOnce(t *testing.T) {
	atBothNodes(t, queueMemory, func(t *testing.T, w *teams, node *httpapi.Server) {
		const spare = 5
		rule := fmt.Sprintf(`{"path":"loud/db","rate":%d,"interval":"1h"}`, 2*queuedItems+spare)
		want(t, "the rate limit", w.root("POST", "sys/quotas/rate-limit/db", rule), 204)
		w.sync()

		heal := w.Fake.Hang(fake.Create)
		w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(queuedItems, issueAtTarget))
		queued := w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(queuedItems, `{"operation":"issue","path":"db/creds/queued"}`))
		if len(queued) > 0 || w.reachedTarget(fake.Create, "queued") {
			t.Error("the batch was not queued")
		}
		heal()
		w.background.Wait()

		if served := strings.Count((<-queued).text, `{"status":200,`); served != queuedItems {
			t.Errorf("%d items of the queued batch were served, want %d", served, queuedItems)
		}
		next := ask(t, node.Handler(), "POST", "loud/sys/leases/batch", w.loud, batchOf(spare+1, issueAtTarget))
		if got, want := itemStatuses(t, next), fmt.Sprintf("map[200:%d 429:1]", spare); got != want {
			t.Errorf("the next batch has the statuses %s, want %s", got, want)
		}
	})
}
