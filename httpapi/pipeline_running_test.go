package httpapi_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/httpapi"
)

// holdReads makes the reads that begin at the leader wait until release is called, as a slow network between the nodes does. Those that
// begin after pass was called do not wait.
func (w *teams) holdReads() (pass, release func()) {
	released := make(chan struct{})
	w.node.change(func(n *node) { n.onReading = func() { <-released } })
	return func() { w.node.change(func(n *node) { n.onReading = nil }) }, func() { close(released) }
}

func TestCallsThatAreHeldUpStayWithinTheMemory(t *testing.T) {
	const limit = 24 << 20

	for name, test := range map[string]struct {
		used uint64
		room int // for the calls, in bytes
	}{
		"an empty node": {0, limit / 3},
		"a full node":   {limit / 100 * 84, limit / 8},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTeams(t, 0)
				node := w.leaderWith(limit, test.used)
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
