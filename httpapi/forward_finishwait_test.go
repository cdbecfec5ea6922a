package httpapi_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// The election ends after 3 s, and the new leader's first entry is applied at 4.3 s. The majority responds all the time.
func TestTheWaitDoesNotShrinkOnceALeaderIsElected(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		f.election = 4300 * time.Millisecond
		f.loseResponse.Store(true)
		issue := func() reply { return f.ask("POST", "plain/a", "root", "") }
		first := later(issue)
		synctest.Wait()
		f.servers["n2"].Open(f.listen(), nil)
		time.AfterFunc(3*time.Second, func() {
			for _, n := range f.nodes {
				n.change(func(n *node) { n.leader, n.term = "n1", n.term+1 })
			}
		})
		begin := time.Now()
		second := issue()
		want(t, fmt.Sprint("the new call, after ", time.Since(begin)), second, 200)
		want(t, "the call in progress", <-first, 200)
		time.Sleep(f.election)
	})
}

// With fixed timeouts no leader is ever silent, and raft may keep a dead one for up to three heartbeat timeouts.
func TestTheLongerWaitAlsoHoldsIfTheLossIsNoticedLate(t *testing.T) {
	for _, noticed := range []time.Duration{time.Second, 1200 * time.Millisecond} {
		t.Run(noticed.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFailover(t, "n2", "n2")
				f.nodes["n2"].change(func(n *node) { n.peers = nil })
				f.election = 2*time.Second - noticed
				response := later(func() reply { return f.ask("POST", "plain/a", "root", "") })
				time.Sleep(noticed)
				f.depose()
				f.servers["n2"].Open(f.listen(), nil) // only now, because this node's LeaderChanged never fires
				want(t, "the call", <-response, 200)
				time.Sleep(f.election)
			})
		})
	}
}

// n2 has no leader, while n1 leads and serves. A Renewer has about a quarter of the TTL to get from the first node to the second.
func TestARenewerGetsPastANodeThatIsCutOffFromTheLeader(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		secret := &client.Secret{LeaseID: f.issue("plain/a", "root", `{"ttl":"10s"}`), LeaseDuration: 10, Renewable: true}
		f.nodes["n2"].change(func(n *node) { n.leader, n.alone = "", true })
		first := f.listen()
		f.servers["n2"].Open(first, nil)

		c, err := client.New(client.Config{
			Address: "http://" + first.Addr().String(), Addresses: []string{"http://" + f.serve(f.servers["n1"].Handler()).addr},
			Token: "root", Transport: f.transport(),
		})
		if err != nil {
			t.Fatal(err)
		}

		renewer, err := c.KeepRenewed(t.Context(), secret, client.RenewerConfig{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		renewer.Stop()

		if f.Lease(secret.LeaseID).Generation == 0 {
			t.Errorf("the lease was not renewed within its TTL: %v", renewer.Err())
		}
		time.Sleep(time.Minute)
	})
}
