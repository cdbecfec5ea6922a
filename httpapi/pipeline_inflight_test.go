package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/httpapi"
)

const issueAtTarget = `{"operation":"issue","path":"db/creds/r"}`

// smallNode is the lowest memory limit that the benchmark of neighbours tries.
const smallNode = 256 << 20

// leaderWith returns another server of the leader, with a memory limit of which so much is in use.
func (w *teams) leaderWith(limit, used uint64) *httpapi.Server {
	return newServer(w.node, func(cfg *httpapi.Config) {
		cfg.MemoryLimit = limit
		cfg.MemoryUsed = func() uint64 { return used }
	})
}

func TestRequestsInFlightFitBesideTheState(t *testing.T) {
	const limit = 64 << 20
	for _, percent := range []uint64{25, 60, 84} {
		t.Run(fmt.Sprint(percent), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, used := newTeams(t, 0), limit/100*percent
				node := w.leaderWith(limit, used)
				quietLease := w.issue("quiet/locks/a", w.quiet, "")
				loudLogin := w.call("GET", "loud/db/creds/r", w.loud, "").str("lease_id")

				// The loud team fills the limits for issuances, for renewals, for the queue and for calls to targets at once.
				defer w.background.Wait()
				defer w.Fake.Hang(fake.Create)()
				defer w.Fake.Hang(fake.Renew)()
				for range 40 {
					w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(200, issueAtTarget))
					w.start(node, "POST", "loud/sys/leases/batch", w.loud, renewals(200, loudLogin))
				}

				if held := uint64(httpapi.InFlight(node)); used+held > limit {
					t.Errorf("%d MiB are stored and %d in flight, want at most %d together", used>>20, held>>20, limit>>20)
				}
				w.wantRenewed(t, node, "quiet", w.quiet, quietLease)
				want(t, "a new lease of the quiet team", w.atOnce(node, "POST", "quiet/locks/b", w.quiet, ""), 200)
			})
		})
	}
}

func TestABatchWaitsForRoomUntilItsDeadline(t *testing.T) {
	atBothNodes(t, 16<<20, func(t *testing.T, w *teams, node *httpapi.Server) {
		// The first batch takes all the room, and keeps it.
		defer w.Fake.Hang(fake.Create)()
		w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(2500, issueAtTarget))

		begin := time.Now()
		got := <-w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(2500, issueAtTarget))
		want(t, "the second batch", got, 429, "too many batches at once: nothing was done, try again")
		if waited := time.Since(begin); waited != 30*time.Second {
			t.Errorf("it has waited for %v, want 30 s", waited)
		}
	})
}

// With their results and their leases, four such batches at once would fill the node, and it would refuse their last items.
func TestLargeIssuancesLeaveRoomForTheirOwnLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const workersPerBatch = 64
		w := newTeams(t, 0)
		node := w.leaderWith(smallNode, 0)

		// The target hangs until the batches have run out of time.
		defer w.Fake.Hang(fake.Create)()
		defer w.background.Wait()
		for range 4 {
			w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(10_000, issueAtTarget))
		}

		if batches := w.Fake.Running("") / workersPerBatch; batches != 2 {
			t.Errorf("%d batches have begun, want 2", batches)
		}
	})
}

func TestABatchIsRefusedAtOnceIfTheQueueIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 16<<20)
		heal := w.Fake.Hang(fake.Create)

		var waiting []<-chan reply
		for len(waiting) < 100 {
			done := w.start(w.server, "POST", "loud/sys/leases/batch", w.loud, batchOf(700, issueAtTarget))
			if len(done) > 0 {
				want(t, "the batch beyond the queue", <-done, 429)
				break
			}
			waiting = append(waiting, done)
		}
		if len(waiting) == 100 {
			t.Error("no batch was refused")
		}

		heal()
		for i, batch := range waiting {
			if issued := strings.Count((<-batch).text, `{"status":200,`); issued != 700 {
				t.Errorf("batch %d has issued %d leases, want all 700", i, issued)
			}
		}
		synctest.Wait()
		if left := httpapi.InFlight(w.server); left != 0 {
			t.Errorf("%d bytes were not returned", left)
		}
	})
}

// A neighbour leaves the quiet team fewer calls to its target than a batch has workers.
func TestTheItemsOfABatchWaitForPlacesAtTheirTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 64<<20)
		defer httpapi.HoldTargetCalls(w.server, "loud/")()

		heal := w.Fake.Hang(fake.Create)
		batch := w.start(w.server, "POST", "quiet/sys/leases/batch", w.quiet, batchOf(300, issueAtTarget))
		if running := w.Fake.Running(""); running == 0 || running >= 64 {
			t.Errorf("%d items have reached the target, want some, but fewer than the workers", running)
		}

		heal()
		if issued := strings.Count((<-batch).text, `{"status":200,`); issued != 300 {
			t.Errorf("%d items have succeeded, want all 300", issued)
		}
	})
}

func TestItemsThatWaitForAPlaceHoldUpNoneForAnotherTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 64<<20)
		login := w.call("GET", "quiet/db/creds/r", w.quiet, "").str("lease_id")
		defer httpapi.HoldTargetCalls(w.server, "loud/")()

		defer w.background.Wait()
		defer w.Fake.Hang(fake.Create)()
		items := strings.Repeat(issueAtTarget+",", 200) + `{"operation":"renew","lease_id":"` + login + `"}`
		w.start(w.server, "POST", "quiet/sys/leases/batch", w.quiet, batchOf(1, items))

		if renewals := len(w.Fake.Calls(fake.Renew)); renewals != 1 {
			t.Errorf("%d renewals have reached the target, want the last item", renewals)
		}
	})
}

func TestAnItemLargerThanARequestIsRefusedUndecoded(t *testing.T) {
	atBothNodes(t, 0, func(t *testing.T, w *teams, node *httpapi.Server) {
		large := `{"operation":"issue","path":"locks/a","data":{"rows":[` + strings.Repeat("{},", 400_000) + `{}]}}`
		got := ask(t, node.Handler(), "POST", "loud/sys/leases/batch", w.loud, batchOf(1, large, `{"operation":"issue","path":"locks/a"}`))

		if itemStatuses(t, got) != "map[200:1 413:1]" || !strings.Contains(got.text, "the item is larger than") {
			t.Errorf("got %.300s, want only the large item to be refused, for its size", got.text)
		}
	})
}

// Two teams renew at a database that hangs. The memory in use then rises by what their requests take, so the pool shrinks.
func TestTheReserveSurvivesAPoolThatShrinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var used atomic.Uint64
		used.Store(smallNode / 4)
		w := newTeams(t, 0)
		node := newServer(w.node, func(cfg *httpapi.Config) { cfg.MemoryLimit, cfg.MemoryUsed = smallNode, used.Load })

		second := w.addTeam("second")
		login := func(team, token string) string { return w.call("GET", team+"/db/creds/r", token, "").str("lease_id") }
		loudLogin, secondLogin, quietLogin := login("loud", w.loud), login("second", second), login("quiet", w.quiet)

		defer w.background.Wait()
		defer w.Fake.Hang(fake.Renew)()
		for range 32 {
			w.start(node, "POST", "loud/sys/leases/batch", w.loud, renewals(1000, loudLogin))
		}
		for range 4 {
			w.start(node, "POST", "second/sys/leases/batch", second, renewals(1000, secondLogin))
		}
		used.Add(uint64(httpapi.InFlight(node)))

		before := len(w.Fake.Calls(fake.Renew))
		w.start(node, "POST", "quiet/sys/leases/batch", w.quiet, renewals(10, quietLogin))
		if len(w.Fake.Calls(fake.Renew)) == before {
			t.Error("none of the quiet team's renewals has reached its target")
		}
	})
}

// The batches take all that the pool has, and their results must still fit.
func TestBatchesThatHaveWaitedDeliverAllTheirResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 64 << 20
		w := newTeams(t, 0)
		node := w.leaderWith(limit, limit/100*70)
		heal := w.Fake.Hang(fake.Create)

		var batches []<-chan reply
		for range 4 {
			batches = append(batches, w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(1200, issueAtTarget)))
		}
		heal()

		for i, batch := range batches {
			if issued := strings.Count((<-batch).text, `{"status":200,`); issued != 1200 {
				t.Errorf("batch %d has issued %d leases, want all 1,200", i, issued)
			}
		}
	})
}

func TestAHangingTargetLeavesRoomForItsTeamsOtherTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var used atomic.Uint64
		used.Store(smallNode / 4)
		w := newTeams(t, 0)
		node := newServer(w.node, func(cfg *httpapi.Config) { cfg.MemoryLimit, cfg.MemoryUsed = smallNode, used.Load })

		want(t, "a mount", w.root("POST", "loud/sys/mounts/healthy", `{"type":"fake"}`), 204)
		sick := w.call("GET", "loud/db/creds/r", w.loud, "").str("lease_id")
		healthy := w.call("GET", "loud/healthy/creds/r", w.loud, "").str("lease_id")

		defer w.background.Wait()
		defer w.Fake.Hang(fake.Renew)()
		for range 32 {
			w.start(node, "POST", "loud/sys/leases/batch", w.loud, renewals(1000, sick))
		}
		used.Add(uint64(httpapi.InFlight(node)) / 2)

		// The fake hangs for all mounts, so any response is a refusal.
		if done := w.start(node, "PUT", "loud/sys/leases/renew", w.loud, `{"lease_id":"`+healthy+`"}`); len(done) > 0 {
			t.Errorf("a renewal at the other target: got %s", (<-done).text)
		}
	})
}

func TestABulkIssuanceLeavesRoomForSingleCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 0)
		node := w.leaderWith(smallNode, smallNode/2)

		defer w.background.Wait()
		defer w.Fake.Hang(fake.Create)()
		for range 12 {
			w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(1000, issueAtTarget))
		}

		if done := w.start(node, "GET", "loud/db/creds/r", w.loud, ""); len(done) > 0 {
			t.Errorf("with %d calls at the target, a single one gets %s", w.Fake.Running(""), (<-done).text)
		}
	})
}

// Renewals hold the pool for a second. No issuance ends meanwhile, whose release would serve the queue.
func TestAQueuedBatchBeginsWhenThePoolIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 0)
		node := w.leaderWith(smallNode, smallNode/100*60)
		login := w.call("GET", "loud/db/creds/r", w.loud, "").str("lease_id")

		defer w.background.Wait()
		defer w.Fake.Hang(fake.Create)()
		heal := w.Fake.Hang(fake.Renew)
		for range 16 {
			w.start(node, "POST", "loud/sys/leases/batch", w.loud, renewals(1000, login))
		}
		for range 2 {
			w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(1000, issueAtTarget))
		}
		w.start(node, "POST", "quiet/sys/leases/batch", w.quiet, batchOf(2000, `{"operation":"issue","path":"db/creds/quiet"}`))

		time.Sleep(time.Second)
		heal()
		time.Sleep(5 * time.Second)

		isQuiet := func(c fake.Call) bool { return strings.Contains(c.LeaseID, "creds/quiet") }
		if !slices.ContainsFunc(w.Fake.Calls(fake.Create), isQuiet) {
			t.Errorf("no item of the quiet team has reached its target, with %d MiB in flight", httpapi.InFlight(node)>>20)
		}
	})
}

func TestAFewStrayItemsDoNotCostABatchItsIssuances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 0)
		node := w.leaderWith(64<<20, 40<<20)
		heal := w.Fake.Hang(fake.Create)

		items := `{"operation":"issue","path":"locks/a"},{"operation":"issue","path":"none/a"}` + strings.Repeat(","+issueAtTarget, 499)
		var batches []<-chan reply
		for range 12 {
			batches = append(batches, w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(1, items)))
		}
		heal()

		for i, batch := range batches {
			if issued := strings.Count((<-batch).text, `{"status":200,`); issued != 500 {
				t.Errorf("batch %d has issued %d leases, want 500", i, issued)
			}
		}
	})
}
