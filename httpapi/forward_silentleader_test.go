package httpapi_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/httpapi/multiplex"
)

// TestS25_NothingIsSentToASilentLeader: a request that is held has a certain outcome, and can go to the next leader.
func TestS25_NothingIsSentToASilentLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		var arrived atomic.Int32
		frozen := p.serve(multiplex.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { arrived.Add(1) })))
		p.follower.change(func(n *node) { n.leader, n.silent, n.peers["n3"] = "n3", "n3", frozen.addr })
		want(t, "nobody takes over", p.via("POST", "locks/x", "root", ""), 503)

		time.AfterFunc(30*time.Millisecond, func() { p.follower.change(func(n *node) { n.leader = "n1" }) })
		want(t, "another takes over", p.via("POST", "locks/x", "root", ""), 200)
		if n := arrived.Load(); n != 0 {
			t.Errorf("the silent leader got %d requests, want none", n)
		}
	})
}
