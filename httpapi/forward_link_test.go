package httpapi_test

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/health"
)

const cannotConnect = "this node cannot connect to the leader (from n2 to the cluster port of n1): nothing was done, try another node"

// linkRig is a follower whose server runs its background work, and keeps a list of problems.
type linkRig struct {
	*pair
	problems *health.Problems
	peers    map[string]string // the addresses at which the follower reaches the others
	paused   atomic.Int64      // for how long the follower's process has been paused, in nanoseconds
}

func withLink(t *testing.T, play func(t *testing.T, r *linkRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &linkRig{pair: newPair(t), problems: new(health.Problems)}
		r.peers = maps.Clone(r.follower.peers)

		// The clock's tick is so long that no wait of a test is taken for a pause.
		clock := awake.NewClock(func() time.Time { return time.Now().Add(time.Duration(r.paused.Load())) }, 10*time.Minute)

		r.second.Close(t.Context())
		r.second = newServer(r.follower, func(cfg *httpapi.Config) { cfg.Problems, cfg.Awake = r.problems, clock })
		api, err := r.follower.host.Listen(":8200")
		if err != nil {
			t.Fatal(err)
		}
		r.second.Open(api, nil)
		defer r.second.Close(context.Background())

		play(t, r)
	})
}

// refuseConnections makes new connections to the leader fail, and leaves the established ones alone.
func (r *linkRig) refuseConnections() { r.follower.change(func(n *node) { n.peers = nil }) }

func (r *linkRig) write() reply { return r.via(http.MethodPost, "locks/a", "root", "") }

func (r *linkRig) wantCut(when string, wanted bool) {
	r.t.Helper()
	got := slices.ContainsFunc(r.problems.List(), func(p health.Problem) bool { return p.Kind == health.LeaderUnreachable })
	if got != wanted {
		r.t.Errorf("%s: the node reports a cut: %v, want %v", when, got, wanted)
	}
}

func TestAFollowerThatCannotConnectSaysSoAndRecoversByItself(t *testing.T) {
	withLink(t, func(t *testing.T, r *linkRig) {
		r.refuseConnections()
		began := time.Now()
		want(t, "a write", r.write(), 503, cannotConnect)

		time.Sleep(time.Until(began.Add(9 * time.Second)))
		r.wantCut("after 9 s", false)
		time.Sleep(3 * time.Second)
		r.wantCut("after 12 s", true)

		// No request arrives, as behind a load balancer.
		r.follower.change(func(n *node) { n.peers = r.peers })
		time.Sleep(2 * time.Second)
		r.wantCut("after the repair", false)
		want(t, "a write after the repair", r.write(), 200)
	})
}

func TestL16_APauseDoesNotCountTowardsACut(t *testing.T) {
	withLink(t, func(t *testing.T, r *linkRig) {
		r.refuseConnections()
		began := time.Now()
		r.write()

		r.paused.Add(int64(time.Hour))
		time.Sleep(time.Until(began.Add(9 * time.Second)))
		r.wantCut("after the pause", false)

		time.Sleep(time.Minute)
		r.wantCut("a minute later", true)
	})
}

func TestACutCountsOnlyWhileItsLeaderIsHeard(t *testing.T) {
	for name, change := range map[string]func(*node){
		"the leader is silent":    func(n *node) { n.silent = "n1" },
		"there is no leader":      func(n *node) { n.leader = "" },
		"another node leads":      func(n *node) { n.leader = "n3" },
		"it is elected once more": func(n *node) { n.term++ },
	} {
		t.Run(name, func(t *testing.T) {
			withLink(t, func(t *testing.T, r *linkRig) {
				r.refuseConnections()
				r.write()
				time.Sleep(time.Minute)
				r.wantCut("before", true)

				r.follower.change(change)
				r.wantCut("at once", false)
				time.Sleep(time.Minute)
				r.wantCut("a minute later", false)
			})
		})
	}
}

// If the leader accepts no more connections, the followers' established ones are the only way to it.
func TestAFollowerThatStillForwardsIsNotCut(t *testing.T) {
	withLink(t, func(t *testing.T, r *linkRig) {
		want(t, "the first write", r.write(), 200)
		r.refuseConnections()

		large := `{"ttl":"1h"` + strings.Repeat(" ", 64<<10) + `}`
		for range 10 {
			want(t, "a write that needs its own connection", r.via("POST", "locks/b", "root", large), 503, cannotConnect)
			time.Sleep(2 * time.Second)
			r.wantCut("between the writes", false)
			want(t, "a write on the shared connection", r.write(), 200)
		}
	})
}

func TestAReadSaysThatTheLeaderIsUnreachable(t *testing.T) {
	withLink(t, func(t *testing.T, r *linkRig) {
		r.follower.change(func(n *node) { n.unreachable = true })
		want(t, "with a leader", r.via("GET", "sys/mounts", "root", ""), 503, cannotConnect)

		r.follower.change(func(n *node) { n.silent = "n1" })
		want(t, "with a silent one", r.via("GET", "sys/mounts", "root", ""), 503, "the cluster has no leader: nothing was done, try again")
	})
}

func TestAFollowerWhoseReadsCannotConnectFailsItsCheck(t *testing.T) {
	withLink(t, func(t *testing.T, r *linkRig) {
		r.refuseConnections()
		r.follower.change(func(n *node) { n.unreachable = true })
		for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(time.Second) {
			want(t, "a read", r.via("GET", "sys/mounts", "root", ""), 503, cannotConnect)
		}
		r.wantCut("after a minute of failed reads", true)
	})
}
