package httpapi_test

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// TestHealthOfARestartedNode checks that a node that has not replayed its log does not report the cluster as uninitialized,
// because someone might then initialize it again.
func TestHealthOfARestartedNode(t *testing.T) {
	const unknown = math.MaxInt64
	for _, tt := range []struct {
		name         string
		term         uint64
		age          time.Duration
		leader       string
		ready        bool
		health, init int
	}{
		{"never in a cluster", 0, unknown, "", false, 501, 200},
		{"restarted, no leader heard", 3, unknown, "", false, 503, 503},
		{"restarted, log not replayed", 3, unknown, "n2", false, 503, 503},
		{"has stored nothing for a while", 3, time.Minute, "n2", false, 503, 503},
		{"follows, nothing there", 3, time.Second, "n2", false, 501, 200},
		{"leads, log not replayed", 3, unknown, "n1", false, 503, 503},
		{"leads, nothing there", 3, 0, "n1", true, 501, 200},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := lessortest.New(t)
			n := &node{id: "n1", world: w, state: fsm.New(), term: tt.term, leader: tt.leader, ready: tt.ready, age: tt.age}
			server := newServer(n)

			if got := ask(t, server.Handler(), "GET", "sys/health", "", ""); got.status != tt.health {
				t.Errorf("sys/health: got %d, want %d", got.status, tt.health)
			}
			if got := ask(t, server.Handler(), "GET", "sys/init", "", ""); got.status != tt.init {
				t.Errorf("sys/init: got %d %s, want %d", got.status, got.text, tt.init)
			}
		})
	}
}

// TestVersionIsThatOfTheAPI checks the reported version. Terraform's provider panics if it cannot parse the version;
// Terraform and Nomad disable features for old servers. The version of the build, for example a commit, is in a separate
// field.
func TestVersionIsThatOfTheAPI(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, path := range []string{"sys/seal-status", "sys/health"} {
			got := r.call("GET", path, "", "")
			if api := got.str("version"); api != "1.18.0" {
				t.Errorf("%s: version = %q, want 1.18.0", path, api)
			}
			if own := got.str("leasehold_version"); own != "1.2.3" {
				t.Errorf("%s: leasehold_version = %q, want 1.2.3", path, own)
			}
		}
	})
}

// TestWhoIsMissing checks that someone who initializes a cluster before all of its nodes run sees how many do.
func TestWhoIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.node.change(func(n *node) { n.leader, n.ready, n.waiting = "", false, "1 of 3 nodes were found" })
		want(t, "init", r.call("PUT", "sys/init", "", "{}"), 503,
			"no cluster has been formed yet, 1 of 3 nodes were found: nothing was done")
		r.node.change(func(n *node) { n.waiting = "" })
		want(t, "without a leader", r.call("PUT", "sys/init", "", "{}"), 503, "the cluster has no leader: nothing was done, try again")
	})
}

// TestHealthAndReadiness: a node that serves stays behind a load balancer, but is ready only if the majority can rely on it.
func TestHealthAndReadiness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, tt := range []struct {
			name                  string
			leads, healthy, votes bool
			age                   time.Duration
			plain, ready          int
		}{
			{"a healthy voter", false, true, true, 10 * time.Second, 200, 200},
			{"a follower that is behind", false, true, true, 11 * time.Second, 503, 503},
			{"a leader that wakes from a long pause", true, true, true, time.Minute, 503, 503},
			{"a non-voter", false, true, false, 0, 200, 503},
			{"a follower with a full disk", false, false, true, 0, 503, 503},
			{"a leader with a full disk", true, false, true, 0, 200, 503},
		} {
			w := lessortest.New(t)
			n := &node{id: "n1", world: w, state: w.State, term: 3, leader: "n2", age: tt.age}
			if tt.leads {
				n.leader, n.ready = "n1", true
			}
			server := newServer(n, func(cfg *httpapi.Config) {
				cfg.Health = func() *client.NodeHealth { return &client.NodeHealth{Healthy: tt.healthy, Votes: tt.votes} }
			})

			for query, want := range map[string]int{"": tt.plain, "&voter=true&uninitcode=200": tt.ready, "&voter=perhaps": 400} {
				if got := ask(t, server.Handler(), "GET", "sys/health?standbyok=true"+query, "", ""); got.status != want {
					t.Errorf("%s, %q: got %d, want %d", tt.name, query, got.status, want)
				}
			}
		}
	})
}
