package httpapi_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// tinyNode is a memory limit that a few hundred calls fill.
const tinyNode = 24 << 20

// holdReads makes the reads that begin at the leader wait until release is called, as a slow network between the nodes does. Those that
// begin after pass was called do not wait.
func (w *teams) holdReads() (pass, release func()) {
	released := make(chan struct{})
	w.node.change(func(n *node) { n.onReading = func() { <-released } })
	return func() { w.node.change(func(n *node) { n.onReading = nil }) }, func() { close(released) }
}

func TestCallsThatAreHeldUpStayWithinTheMemory(t *testing.T) {
	for name, test := range map[string]struct {
		used uint64
		room int // for the calls, in bytes
	}{
		"an empty node": {0, tinyNode / 3},
		"a full node":   {tinyNode / 100 * 84, tinyNode / 8},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTeams(t, 0)
				node := w.leaderWith(tinyNode, test.used)
				want(t, "a mount", w.root("POST", "loud/sys/mounts/secret", `{"type":"kv"}`), 204)
				want(t, "a value", w.root("POST", "loud/secret/a", `{"a":"b"}`), 204)
				loudLease := w.issue("loud/locks/a", w.loud, "")

				pass, release := w.holdReads()
				var held []<-chan reply
				for range 400 {
					if done := w.start(node, "GET", "loud/secret/a", w.loud, ""); len(done) == 0 {
						held = append(held, done)
					} else if got := <-done; got.status != 503 || !strings.Contains(got.text, "memory_limit") {
						t.Errorf("a call beyond the limit got %d %s", got.status, got.text)
					}
				}
				pass()

				if fit := (test.room + httpapi.UncountedMemory) / httpapi.WaiterMemory; len(held) != fit {
					t.Errorf("%d calls are running, want %d", len(held), fit)
				}
				want(t, "the team's own renewal", w.atOnce(node, "POST", "loud/sys/leases/renew", w.loud, `{"lease_id":"`+loudLease+`"}`), 200)
				want(t, "a new lease of the quiet team", w.atOnce(node, "POST", "quiet/locks/b", w.quiet, ""), 200)
				want(t, "a health check", w.atOnce(node, "GET", "sys/health", "", ""), 200)

				release()
				for _, done := range held {
					want(t, "a call that was admitted", <-done, 200)
				}
				if left := httpapi.InFlight(node); left != 0 {
					t.Errorf("%d bytes were not returned", left)
				}
			})
		})
	}
}

// startMany starts n calls, and returns how many of them wait.
func (w *teams) startMany(n int, node *httpapi.Server, method, path, token, body string) (waiting int) {
	for range n {
		if len(w.start(node, method, path, token, body)) == 0 {
			waiting++
		}
	}
	return waiting
}

func TestSmallBatchesOfIssuancesLeaveRoomForRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 0)
		node := w.leaderWith(tinyNode, 0)
		id := w.issue("loud/locks/a", w.loud, "")

		defer w.background.Wait()
		defer w.Fake.Hang(fake.Create)()
		w.startMany(400, node, "POST", "loud/sys/leases/batch", w.loud, batchOf(1, issueAtTarget))

		want(t, "a renewal without a target", w.atOnce(node, "POST", "loud/sys/leases/renew", w.loud, `{"lease_id":"`+id+`"}`), 200)
		if got := w.atOnce(node, "POST", "loud/sys/leases/revoke", w.loud, `{"lease_id":"`+id+`"}`); got.status >= 300 {
			t.Errorf("a revocation without a target: got %d %s", got.status, got.text)
		}
	})
}

func TestSearchesLeaveRoomForRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 0)
		node := w.leaderWith(tinyNode, 0)
		id := w.issue("loud/locks/a", w.loud, "")

		// The searches wait for a turn to be built.
		defer w.background.Wait()
		defer httpapi.HoldBuilding(node, "loud/", httpapi.MaxBuilding(node))()
		w.startMany(400, node, "GET", "loud/sys/leases/search", w.loud, "")

		want(t, "a renewal", w.atOnce(node, "POST", "loud/sys/leases/renew", w.loud, `{"lease_id":"`+id+`"}`), 200)
	})
}

func TestAHangingAuthMethodLeavesRoomForOtherLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := &slowMethod{Backend: userpass.New(), release: make(chan struct{})}
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{userpass.New(), slow}})
		w := &teams{pair: &pair{rig: r}}
		node := w.leaderWith(tinyNode, 0)
		for _, method := range []string{"slow", "userpass"} {
			want(t, "enable "+method, r.root("POST", "sys/auth/"+method, `{"type":"`+method+`"}`), 204)
			want(t, "a user", r.root("POST", "auth/"+method+"/users/ann", `{"password":"correct horse","token_ttl":"1h"}`), 204)
		}

		defer w.background.Wait()
		defer close(slow.release)
		w.startMany(400, node, "POST", "auth/slow/login/ann", "", `{"password":"correct horse"}`)

		want(t, "a login elsewhere", w.atOnce(node, "POST", "auth/userpass/login/ann", "", `{"password":"correct horse"}`), 200)
	})
}

// Vault's clients send their token with every call, also to the routes that need none.
func TestABusyNodeAnswersItsOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 0)
		node := w.leaderWith(tinyNode, 0)

		pass, release := w.holdReads()
		defer w.background.Wait()
		defer release()
		w.startMany(400, node, "GET", "auth/token/lookup-self", "root", "")
		pass()

		want(t, "a health check without a token", w.atOnce(node, "GET", "sys/health", "", ""), 200)
		for _, path := range []string{"sys/health", "sys/seal-status", "sys/leader", "sys/metrics"} {
			want(t, path+" with a token", quickAsk(node.Handler(), "GET", path, "root", ""), 200)
		}
	})
}

func TestCallsWithAnUnknownTokenStayWithinTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 0)
		node := w.leaderWith(tinyNode, 0)

		_, release := w.holdReads()
		defer w.background.Wait()
		defer release()
		held := w.startMany(1000, node, "GET", "auth/token/lookup-self", "expired", "")
		if held*httpapi.WaiterMemory > tinyNode {
			t.Errorf("%d calls are held, which is %d MiB of %d; the budget counts %d bytes",
				held, held*httpapi.WaiterMemory>>20, tinyNode>>20, httpapi.InFlight(node))
		}
	})
}

func TestOneTeamsCallsDoNotFailABurstOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 0)
		node := w.leaderWith(smallNode, 0)

		// The loud team's database hangs. The quiet team's calls take as long as a read does, which is not refused on an idle node.
		defer w.background.Wait()
		defer w.Fake.Hang(fake.Create)()
		w.startMany(3000, node, "POST", "loud/sys/leases/batch", w.loud, batchOf(1, issueAtTarget))

		_, release := w.holdReads()
		defer release()
		if admitted := w.startMany(200, node, "GET", "quiet/auth/token/lookup-self", w.quiet, ""); admitted != 200 {
			t.Errorf("%d of 200 calls of the quiet team were admitted", admitted)
		}
	})
}

func TestTheLimitForRunningCallsRevealsNoMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 0)
		node := w.leaderWith(tinyNode, 0)
		want(t, "a mount", w.root("POST", "loud/sys/mounts/secret", `{"type":"kv"}`), 204)
		want(t, "a mount", w.root("POST", "loud/sys/mounts/hidden", `{"type":"kv"}`), 204)
		created := w.root("POST", "loud/auth/token/create", `{"policies":["default"]}`)
		weak := created.body["auth"].(map[string]any)["client_token"].(string)

		pass, release := w.holdReads()
		defer w.background.Wait()
		defer release()
		w.startMany(400, node, "GET", "loud/secret/a", weak, "")
		pass()

		exists, missing := w.atOnce(node, "GET", "loud/hidden/a", weak, ""), w.atOnce(node, "GET", "loud/absent/a", weak, "")
		if exists.status != missing.status {
			t.Errorf("a token without rights gets %d at a mount, and %d where there is none", exists.status, missing.status)
		}
	})
}
