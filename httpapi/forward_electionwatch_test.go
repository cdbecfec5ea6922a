package httpapi_test

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/httpapi"
)

const (
	shortHold     = httpapi.DefaultForwardHold
	longHold      = 3 * shortHold // while a majority could elect a leader
	holdMargin    = 200 * time.Millisecond
	balancerCheck = "sys/health?standbyok=true"
)

// outages are the ways in which n2 is left without a leader that serves, with the time for which it then holds calls.
var outages = map[string]struct {
	begin func(*node)
	hold  time.Duration
}{
	"an election":                {func(n *node) { n.leader, n.unconfirmed = "", true }, longHold},
	"it is cut off":              {func(n *node) { n.leader, n.alone = "", true }, shortHold},
	"it is elected, never ready": {func(n *node) { n.leader, n.alone = "n2", true }, shortHold},
}

// withFollower plays at n2, which has followed n1 for a moment.
func withFollower(t *testing.T, play func(t *testing.T, f *failover, n *node)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n2", "n1")
		n := f.nodes["n2"]
		n.changed = make(chan struct{})
		f.servers["n2"].Open(f.listen(), nil)
		synctest.Wait()
		play(t, f, n)
	})
}

func TestL14_WritesReadsAndTheBalancersCheckGiveUpTogether(t *testing.T) {
	for name, outage := range outages {
		t.Run(name, func(t *testing.T) {
			withFollower(t, func(t *testing.T, f *failover, n *node) {
				n.change(outage.begin)
				calls := map[string]<-chan reply{
					"a write":   later(func() reply { return f.ask("POST", "plain/a", "root", "") }),
					"a read":    later(func() reply { return f.ask("GET", "sys/mounts", "root", "") }),
					"a refusal": later(func() reply { return f.ask("GET", "sys/mounts", "unknown", "") }),
					"a stream":  later(func() reply { return f.ask("GET", "sys/leases/events", "root", "") }),
				}

				time.Sleep(outage.hold - holdMargin)
				wantShed(t, "the check during the hold", f.ask("GET", balancerCheck, "", ""), 200, false)
				for what, response := range calls {
					if len(response) > 0 {
						t.Errorf("%s has ended before the hold of %v", what, outage.hold)
					}
				}

				time.Sleep(2 * holdMargin)
				wantShed(t, "the check after the hold", f.ask("GET", balancerCheck, "", ""), 503, true)
				for what, response := range calls {
					if len(response) == 0 {
						t.Errorf("%s still waits after the hold of %v", what, outage.hold)
					}
					want(t, what, <-response, 503, "the cluster has no leader: nothing was done, try again")
				}
			})
		})
	}
}

// Raft can name a lost leader for all of the short hold, so a read alone must make the node ask the voters.
func TestAReadOutlastsASlowElection(t *testing.T) {
	for _, named := range []string{"", "n1"} {
		withFollower(t, func(t *testing.T, f *failover, n *node) {
			n.change(func(n *node) { n.leader, n.unconfirmed = named, true })
			time.AfterFunc(2*shortHold, func() { n.change(func(n *node) { n.unconfirmed = false }) })
			want(t, "with the leader "+named, f.ask("GET", "sys/mounts", "root", ""), 200)
		})
	}
}

func TestALeaderWaitsForItsConfirmationAsAReadDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n1", "n1")
		lookup := `{"operation":"lookup","lease_id":"` + f.issue("plain/a", "root", "") + `"}`
		loseRounds := func() {
			f.node.change(func(n *node) { n.unconfirmed = true })
			time.AfterFunc(shortHold/2, func() { f.node.change(func(n *node) { n.unconfirmed = false }) })
		}

		loseRounds()
		want(t, "a refusal", f.ask("DELETE", "sys/mounts/plain", "unknown", ""), 403)

		loseRounds()
		if got := f.results("root", lookup)[0]; got["errors"] != nil {
			t.Errorf("a lookup in a batch: got %v, want the lease", got)
		}
	})
}

func TestAHeldReadEnds(t *testing.T) {
	t.Run("when its client leaves", func(t *testing.T) {
		withFollower(t, func(t *testing.T, f *failover, n *node) {
			n.change(outages["an election"].begin)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()

			begin := time.Now()
			f.ask("GET", "sys/mounts", "root", "", func(r *http.Request) { *r = *r.WithContext(ctx) })
			if took := time.Since(begin); took != time.Second {
				t.Errorf("got an end after %v, want 1s", took)
			}
		})
	})

	t.Run("although each new leader begins its wait again", func(t *testing.T) {
		withFollower(t, func(t *testing.T, f *failover, n *node) {
			n.change(func(n *node) { n.unconfirmed = true })
			response := later(func() reply { return f.ask("GET", "sys/mounts", "root", "") })
			for range 60 {
				time.Sleep(time.Second)
				n.change(func(n *node) { n.term++ })
			}

			if len(response) == 0 {
				t.Error("it still waits after a minute")
			}
			want(t, "the read", <-response, 503)
		})
	})
}

func TestOnlyTheBalancersCheckPassesDuringAnElection(t *testing.T) {
	withFollower(t, func(t *testing.T, f *failover, n *node) {
		n.change(outages["an election"].begin)
		time.Sleep(time.Second)
		for query, status := range map[string]int{
			"":                                503,
			"?standbycode=200":                503,
			"?standbyok=false":                503,
			"?standbyok=true&voter=true":      503,
			"?standbyok=true":                 200,
			"?standbyok=true&activecode=299":  299,
			"?standbyok=true&standbycode=298": 200,
		} {
			want(t, "sys/health"+query, f.ask("GET", "sys/health"+query, "", ""), status)
		}

		n.change(func(n *node) { n.age = 11 * time.Second })
		want(t, "with a state that is too old", f.ask("GET", balancerCheck, "", ""), 503)

		n.change(func(n *node) { n.age = 0 })
		f.servers["n2"].Drain()
		want(t, "while it drains", f.ask("GET", balancerCheck, "", ""), 503)
	})
}

func TestANodeThatHasHadNoLeaderFailsTheBalancersCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n2", "n1")
		f.nodes["n2"].change(outages["an election"].begin)
		f.servers["n2"].Open(f.listen(), nil)
		synctest.Wait()
		want(t, "after the start", f.ask("GET", balancerCheck, "", ""), 503)
	})
}
