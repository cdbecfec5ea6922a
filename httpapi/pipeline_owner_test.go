package httpapi_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/backend/engine/lock"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// teams is a leader and a follower with two tenants, loud and quiet. Each has a mount without a target at locks/, and one with a target at
// db/.
type teams struct {
	*pair
	loud, quiet string // the tokens of their administrators
	background  sync.WaitGroup
}

// newTeams must be called in virtual time.
func newTeams(t *testing.T, memoryLimit uint64) *teams {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{lock.New(), kv.New()}})
	r.memoryLimit = memoryLimit
	r.server = r.serverOf(r.node, r.Core)

	w := &teams{pair: newPairOf(t, r)}
	w.loud = w.addTeam("loud")
	w.quiet = w.addTeam("quiet")
	w.sync()
	return w
}

// atBothNodes runs a test in virtual time, once with the leader as the node that clients reach and once with the follower.
func atBothNodes(t *testing.T, memoryLimit uint64, test func(t *testing.T, w *teams, node *httpapi.Server)) {
	for _, name := range []string{"leader", "follower"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTeams(t, memoryLimit)
				node := w.server
				if name == "follower" {
					node = w.second
				}
				test(t, w, node)
				w.background.Wait()
			})
		})
	}
}

// addTeam creates a tenant, and returns the token of its administrator.
func (w *teams) addTeam(name string) string {
	want(w.t, "the namespace", w.root("POST", "sys/namespaces/"+name, ""), 200)
	want(w.t, "a mount", w.root("POST", name+"/sys/mounts/locks", `{"type":"lease"}`), 204)
	want(w.t, "a mount", w.root("POST", name+"/sys/mounts/db", `{"type":"fake"}`), 204)

	const all = `{"policy":"path \"*\" { capabilities = [\"create\", \"read\", \"update\", \"delete\", \"list\", \"sudo\"] }"}`
	want(w.t, "the policy", w.root("PUT", name+"/sys/policies/acl/admin", all), 204)
	created := w.root("POST", name+"/auth/token/create", `{"policies":["admin"]}`)
	want(w.t, "the token", created, 200)
	return created.body["auth"].(map[string]any)["client_token"].(string)
}

// start makes a request in the background, and returns once it has ended or waits.
func (w *teams) start(node *httpapi.Server, method, path, token, body string, edit ...func(*http.Request)) <-chan reply {
	done := make(chan reply, 1)
	w.background.Go(func() { done <- quickAsk(node.Handler(), method, path, token, body, edit...) })
	synctest.Wait()
	return done
}

// atOnce makes a request, and checks that it has taken no time.
func (w *teams) atOnce(node *httpapi.Server, method, path, token, body string) reply {
	w.t.Helper()
	begin := time.Now()
	a := ask(w.t, node.Handler(), method, path, token, body)
	if took := time.Since(begin); took != 0 {
		w.t.Errorf("%s %s has waited for %v", method, path, took)
	}
	return a
}

// renewals returns a batch with n renewals of a lease.
func renewals(n int, id string) string {
	return batchOf(n, `{"operation":"renew","lease_id":"`+id+`"}`)
}

// wantRenewed checks that a team's batch of 200 renewals of a lease succeeds without a wait.
func (w *teams) wantRenewed(t *testing.T, node *httpapi.Server, team, token, id string) {
	t.Helper()
	if got := itemStatuses(t, w.atOnce(node, "POST", team+"/sys/leases/batch", token, renewals(200, id))); got != "map[200:200]" {
		t.Errorf("the renewals of %s: got the statuses %s, want all to succeed", team, got)
	}
}

func TestRenewalsWaitForNoIssuanceThatAwaitsItsTarget(t *testing.T) {
	atBothNodes(t, 16<<20, func(t *testing.T, w *teams, node *httpapi.Server) {
		quietLease := w.issue("quiet/locks/a", w.quiet, "")
		loudLease := w.issue("loud/locks/a", w.loud, "")
		loudLogin := w.call("GET", "loud/db/creds/r", w.loud, "").str("lease_id")
		w.sync()

		// Each of these batches needs more than the whole budget for work. Only a few of them may begin, and the others are queued.
		heal := w.Fake.Hang(fake.Create)
		issuances := batchOf(700, `{"operation":"issue","path":"db/creds/r"}`)
		var batches []<-chan reply
		for range 8 {
			batches = append(batches, w.start(node, "POST", "loud/sys/leases/batch", w.loud, issuances))
		}

		w.wantRenewed(t, node, "quiet", w.quiet, quietLease)
		w.wantRenewed(t, node, "loud", w.loud, loudLease)
		w.wantRenewed(t, node, "loud", w.loud, loudLogin)

		// The bound on waiting items refuses only the issuances of a mixed batch, and only those of this tenant.
		mixed := batchOf(350, `{"operation":"issue","path":"db/creds/r"}`, `{"operation":"renew","lease_id":"`+loudLogin+`"}`)
		if got := itemStatuses(t, w.atOnce(node, "POST", "loud/sys/leases/batch", w.loud, mixed)); got != "map[200:350 429:350]" {
			t.Errorf("a mixed batch beyond the bound: got the statuses %s, want its renewals done and its issuances refused", got)
		}
		few := w.start(node, "POST", "quiet/sys/leases/batch", w.quiet, batchOf(20, `{"operation":"issue","path":"db/creds/r"}`))

		heal()
		if got := itemStatuses(t, <-few); got != "map[200:20]" {
			t.Errorf("the issuances of another tenant: got the statuses %s, want all to succeed", got)
		}
		for i, batch := range batches {
			if issued := strings.Count((<-batch).text, `{"status":200,`); issued != 700 {
				t.Errorf("batch %d has issued %d leases, want all 700", i, issued)
			}
		}

		synctest.Wait()
		if left := httpapi.BodyBudget(node) + httpapi.ResponseBudget(node); left != 0 {
			t.Errorf("%d bytes were not returned", left)
		}
	})
}

func TestTheBudgetCountsAtLeastTheSizeOfAnItem(t *testing.T) {
	if httpapi.ItemSize > httpapi.ItemMemory {
		t.Errorf("an item has %d bytes, and the budget counts %d: raise itemMemory", httpapi.ItemSize, httpapi.ItemMemory)
	}
}

func TestALargeIssuanceEndsItsTurnBeforeItWaits(t *testing.T) {
	atBothNodes(t, 64<<20, func(t *testing.T, w *teams, node *httpapi.Server) {
		id := w.issue("loud/locks/a", w.loud, "")
		w.sync()

		heal := w.Fake.Hang(fake.Create)
		defer heal()
		padded := `{"padding":"` + strings.Repeat(" ", 512<<10) + `"}`
		for range 3 {
			w.start(node, "POST", "loud/db/creds/r", w.loud, padded)
		}

		if running := w.Fake.Running(""); running != 3 {
			t.Errorf("%d issuances have reached the target, want all 3", running)
		}
		w.wantRenewed(t, node, "loud", w.loud, id)
	})
}

// TestUnfinishedBodiesAreBoundedAndLeaveRoomForOthers sends nearly all of many large bodies, with and without a valid token.
func TestUnfinishedBodiesAreBoundedAndLeaveRoomForOthers(t *testing.T) {
	const memoryLimit = 24 << 20
	for _, sender := range []string{"the loud team", "a stranger"} {
		t.Run(sender, func(t *testing.T) {
			atBothNodes(t, memoryLimit, func(t *testing.T, w *teams, node *httpapi.Server) {
				id := w.issue("quiet/locks/a", w.quiet, "")
				w.sync()

				// The stranger names the quiet team's namespace, which must not be charged for that.
				path, token := "loud/locks/a", w.loud
				if sender == "a stranger" {
					path, token = "quiet/locks/a", "guessed"
				}

				rest, end := io.Pipe()
				defer end.Close()
				refused := 0
				for range 20 {
					done := w.start(node, "POST", path, token, "", func(r *http.Request) {
						r.Body = io.NopCloser(io.MultiReader(strings.NewReader(strings.Repeat(" ", 1<<20-1)), rest))
						r.ContentLength = 1 << 20
					})
					if len(done) > 0 {
						want(t, "a body beyond the budget", <-done, 503)
						refused++
					}
				}

				if refused != 12 {
					t.Errorf("%d of 20 bodies were refused, want 12", refused)
				}
				if held := httpapi.BodyBudget(node); held > memoryLimit/3 {
					t.Errorf("%d bytes are held, want a third of the memory at most", held)
				}
				if got := itemStatuses(t, w.atOnce(node, "POST", "quiet/sys/leases/batch", w.quiet, renewals(1000, id))); got != "map[200:1000]" {
					t.Errorf("a large batch of the quiet team: got the statuses %s, want all to succeed", got)
				}
			})
		})
	}
}

func TestCallsToTargetsAreSharedByTenant(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		login := w.call("GET", "loud/db/creds/r", w.loud, "").str("lease_id")
		want(t, "a child namespace", w.call("POST", "loud/sys/namespaces/child", w.loud, ""), 200)
		want(t, "its mount", w.call("POST", "loud/child/sys/mounts/db", w.loud, `{"type":"fake"}`), 204)
		w.sync()
		httpapi.FillTargetCalls(node, "loud/")

		want(t, "an issuance of the tenant", w.atOnce(node, "GET", "loud/db/creds/r", w.loud, ""), 503)
		want(t, "one in a child namespace", w.atOnce(node, "GET", "loud/child/db/creds/r", w.loud, ""), 503)
		want(t, "one for it with the root token", w.atOnce(node, "GET", "loud/db/creds/r", "root", ""), 503)
		want(t, "its renewal", w.atOnce(node, "PUT", "loud/sys/leases/renew", w.loud, `{"lease_id":"`+login+`"}`), 200)
		want(t, "an issuance of another tenant", w.atOnce(node, "GET", "quiet/db/creds/r", w.quiet, ""), 200)
		want(t, "one in the root namespace", w.atOnce(node, "GET", "db/creds/r", "root", ""), 200)
	})
}

func TestNoLimitRevealsWhetherANamespaceExists(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		httpapi.FillTargetCalls(node, "loud/")
		httpapi.FillTargetCalls(node, "quiet/")
		httpapi.FillWaitsForLocks(node, "loud/")

		for who, token := range map[string]string{"no token": "", "a guessed token": "guessed", "another tenant's token": w.loud} {
			for _, path := range []string{"db/creds/r", "sys/internal/ui/mounts"} {
				exists := ask(t, node.Handler(), "GET", path, token, "", header("X-Vault-Namespace", "quiet"))
				missing := ask(t, node.Handler(), "GET", path, token, "", header("X-Vault-Namespace", "nobody"))
				if exists.status != missing.status {
					t.Errorf("%s at %s: got status %d for a namespace, and %d for none", who, path, exists.status, missing.status)
				}
				if fmt.Sprint(exists.errors(), exists.data()) != fmt.Sprint(missing.errors(), missing.data()) {
					t.Errorf("%s at %s: got %s for a namespace, and %s for none", who, path, exists.text, missing.text)
				}
			}
		}
	})
}

// TestATokenThatTheFollowerDoesNotKnowYetIsChargedAtTheLeader also shows that such a call is served.
func TestATokenThatTheFollowerDoesNotKnowYetIsChargedAtTheLeader(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		fresh := w.call("POST", "loud/auth/token/create", w.loud, "").body["auth"].(map[string]any)["client_token"].(string)
		want(t, "an issuance", w.atOnce(node, "GET", "loud/db/creds/r", fresh, ""), 200)

		httpapi.FillTargetCalls(w.server, "loud/")
		want(t, "one beyond the leader's limit", w.atOnce(node, "GET", "loud/db/creds/r", fresh, ""), 503)
	})
}

func TestWaitsForLocksAreSharedByTenant(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		for _, team := range []string{"loud", "quiet"} {
			want(t, "a mount", w.root("POST", team+"/sys/mounts/mutex", `{"type":"lock"}`), 204)
		}
		w.sync()
		httpapi.FillWaitsForLocks(node, "loud/")

		want(t, "the tenant that has all", w.atOnce(node, "POST", "loud/mutex/job", w.loud, `{"wait":"10s"}`), 429)
		want(t, "another tenant", w.atOnce(node, "POST", "quiet/mutex/job", w.quiet, `{"wait":"10s"}`), 200)
	})
}

func TestWaitsForLocksStayWithinTheMemoryOfEachNode(t *testing.T) {
	const memoryLimit, callers = 6 << 20, 100

	atBothNodes(t, memoryLimit, func(t *testing.T, w *teams, node *httpapi.Server) {
		for _, team := range []string{"loud", "quiet"} {
			want(t, "a mount", w.root("POST", team+"/sys/mounts/mutex", `{"type":"lock"}`), 204)
		}
		want(t, "the holder", w.root("POST", "loud/mutex/job", `{"ttl":"1h"}`), 200)
		w.sync()

		// The leader has the waiters of all nodes.
		waiting := 0
		for i := range callers {
			entry := []*httpapi.Server{w.server, w.second}[i%2]
			if done := w.start(entry, "POST", "loud/mutex/job", w.loud, `{"wait":"10s"}`); len(done) == 0 {
				waiting++
			} else {
				want(t, "a waiter beyond the limit", <-done, 429)
			}
		}

		if fit := memoryLimit / 3 / httpapi.WaiterMemory; waiting != fit {
			t.Errorf("%d calls wait, want %d", waiting, fit)
		}
		want(t, "another tenant", w.atOnce(node, "POST", "quiet/mutex/job", w.quiet, `{"wait":"10s"}`), 200)

		w.background.Wait()
		synctest.Wait()
		if left := httpapi.InFlight(node); left != 0 {
			t.Errorf("the waiters have left, and %d bytes were not returned", left)
		}
	})
}

// Whoever has a stolen token must not use up the share of its team from outside.
func TestATokenFromAForbiddenAddressIsNotChargedToItsTeam(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		bound := func(network string) string {
			rule := `{"allowed_policies":["admin"],"token_bound_cidrs":["` + network + `"]}`
			want(t, "the role", w.root("POST", "loud/auth/token/roles/bound", rule), 204)
			return w.root("POST", "loud/auth/token/create/bound", `{"policies":["admin"]}`).object("auth")["client_token"].(string)
		}
		inside, outside := bound("192.0.2.0/24"), bound("198.51.100.0/24")
		w.sync()
		httpapi.FillTargetCalls(node, "loud/")

		want(t, "from its network, at the team's limit", w.atOnce(node, "GET", "loud/db/creds/r", inside, ""), 503)
		want(t, "from elsewhere", w.atOnce(node, "GET", "loud/db/creds/r", outside, ""), 403)
	})
}

func TestForwardingIsSharedByTenant(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, _ *httpapi.Server) {
		quietLease, loudLease := w.issue("quiet/locks/a", w.quiet, ""), w.issue("loud/locks/a", w.loud, "")
		w.sync()
		free := httpapi.FillForwarding(w.second, "loud/")

		single := w.start(w.second, "PUT", "loud/sys/leases/renew", w.loud, `{"lease_id":"`+loudLease+`"}`)
		batch := w.start(w.second, "POST", "loud/sys/leases/batch", w.loud, renewals(2, loudLease))
		if len(single)+len(batch) > 0 {
			t.Error("a call of the tenant that has all slots was forwarded")
		}
		want(t, "another tenant", w.atOnce(w.second, "PUT", "quiet/sys/leases/renew", w.quiet, `{"lease_id":"`+quietLease+`"}`), 200)
		w.wantRenewed(t, w.second, "quiet", w.quiet, quietLease)

		free()
		want(t, "the single call that has waited", <-single, 200)
		want(t, "the batch that has waited", <-batch, 200)
	})
}

func TestResponsesAreSharedByTenant(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		large := `{"keep_data":true,"data":{"a":"` + strings.Repeat("<", 65_000) + `"}}`
		lookup := `{"lease_id":"` + w.issue("quiet/locks/a", w.quiet, large) + `"}`
		w.sync()
		defer httpapi.FillResponseBudget(node, "loud/")()
		free := httpapi.HoldBuilding(node, "loud/", httpapi.MaxBuilding(node))

		// Each of these grows with what the tenant stores.
		waiting := make(map[string]<-chan reply)
		for _, path := range []string{"leases/search", "leases/jobs", "mounts", "auth", "policy", "internal/ui/mounts"} {
			waiting[path] = w.start(node, "GET", "loud/sys/"+path, w.loud, "")
			if len(waiting[path]) > 0 {
				t.Errorf("sys/%s did not wait, although its tenant has all turns", path)
			}
		}

		want(t, "another tenant's search", w.atOnce(node, "GET", "quiet/sys/leases/search", w.quiet, ""), 200)
		want(t, "its large response", w.atOnce(node, "PUT", "quiet/sys/leases/lookup", w.quiet, lookup), 200)

		free()
		for path, done := range waiting {
			want(t, "sys/"+path+" after its wait", <-done, 200)
		}
	})
}

func TestATenantWithManyUnreadResponsesBuildsOneAtATime(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		finishBuilding := httpapi.HoldBuilding(node, "loud/", httpapi.MaxBuilding(node)-1)
		want(t, "a search that takes the last turn", w.atOnce(node, "GET", "loud/sys/leases/search", w.loud, ""), 200)

		defer httpapi.FillResponseBudget(node, "loud/")()
		waits := w.start(node, "GET", "loud/sys/leases/search", w.loud, "")
		if len(waits) > 0 {
			t.Error("a search was built beside others, although the tenant's responses fill the budget")
		}
		want(t, "another tenant's search", w.atOnce(node, "GET", "quiet/sys/leases/search", w.quiet, ""), 200)

		finishBuilding()
		want(t, "the search that has waited", <-waits, 200)
	})
}

func TestStreamsAreSharedByTenant(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		for i := range httpapi.MaxStreams {
			if err := httpapi.HoldStreams(node, "loud/", fmt.Sprint(i), 1); err != nil {
				t.Fatalf("stream %d of a tenant that is alone: %v", i, err)
			}
		}

		want(t, "the tenant that has all", quickAsk(node.Handler(), "GET", "loud/sys/leases/events", w.loud, ""), 429)
		want(t, "another tenant", quickAsk(node.Handler(), "GET", "quiet/sys/leases/events", w.quiet, ""), 200)
	})
}

func TestOnlyAValidTokenUsesUpATeamsRate(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		rule := `{"path":"quiet/","rate":2,"interval":"1h","group_by":"none"}`
		want(t, "the rule", w.root("POST", "sys/quotas/rate-limit/quiet", rule), 204)
		w.sync()

		for _, token := range []string{"", "guessed", w.loud} {
			for range 3 {
				want(t, "a stranger", ask(t, node.Handler(), "POST", "quiet/locks/a", token, ""), 403)
			}
		}

		for _, status := range []int{200, 200, 429} {
			want(t, "the team", ask(t, node.Handler(), "POST", "quiet/locks/a", w.quiet, ""), status)
		}
		want(t, "a stranger, once the rate is used up", ask(t, node.Handler(), "POST", "quiet/locks/a", "", ""), 403)
	})
}

func TestAFollowerThatIsBehindARestoreAcceptsTheRestoredTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)

		// The follower still has the state of another cluster with the same seal key. Its keyring gives tokens other hashes.
		before := lessortest.NewWith(t, lessortest.Options{SealKey: p.SealKey})
		var snapshot bytes.Buffer
		if err := errors.Join(before.State.Snapshot().Write(&snapshot), p.replica.Restore(&snapshot)); err != nil {
			t.Fatal(err)
		}

		want(t, "the first read after the restore", p.via("GET", "sys/mounts", "root", ""), 200)
	})
}
