package sim

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

const readiness = "sys/health?standbyok=true&voter=true"

func TestALeaderWithoutAuditHandsOver(t *testing.T) {
	onQuietCluster(t, options{nodes: 3}, func(t *testing.T, n *nemesis, leader *life, rest []*life) {
		defer startCollector(t, n.s)()
		auditEverywhere(t, leader)
		idle, working := rest[0], rest[1]
		cutFromCollector(leader, idle)
		wantStatus(t, 500, "POST", "auth/token/create", leader)
		time.Sleep(15 * time.Second)
		if n.s.leader() != working {
			t.Fatal("the only node that reaches the collector does not lead")
		}
		wantStatus(t, 200, "POST", "auth/token/create", n.s.up()...)
		wantStatus(t, 503, "GET", readiness, leader, idle)
		wantStatus(t, 200, "GET", readiness, working)

		n.s.net.Restore(leader.id, "collector")
		time.Sleep(10 * time.Second)
		wantStatus(t, 200, "GET", readiness, leader)
		for range 6 {
			term := working.node.Term()
			wantStatus(t, 204, "POST", "sys/step-down", working)
			time.Sleep(5 * time.Second)
			l := n.s.leader()
			if l == idle {
				t.Fatal("a step-down went to the node without audit")
			}
			if l.node.Term() != term+1 {
				t.Fatalf("the term after a step-down is %d, want %d: it may have gone to the node without audit first", l.node.Term(), term+1)
			}
		}
	})
}

func TestALeaderStaysWhileNoNodeHasAudit(t *testing.T) {
	onQuietCluster(t, options{nodes: 3}, func(t *testing.T, n *nemesis, leader *life, rest []*life) {
		stop := startCollector(t, n.s)
		auditEverywhere(t, leader)
		term := leader.node.Term()
		stop()
		time.Sleep(time.Second)
		cutFromCollector(leader)
		wantStatus(t, 500, "POST", "auth/token/create", leader)
		for range 30 {
			time.Sleep(time.Second)
			wantStatus(t, 200, "GET", readiness, leader)
		}
		wantStatus(t, 200, "GET", readiness, rest...)
		if got := leader.node.Term(); got != term {
			t.Fatalf("got the term %d, want still %d", got, term)
		}

		defer startCollector(t, n.s)() // only for the followers
		time.Sleep(15 * time.Second)
		wantStatus(t, 200, "POST", "auth/token/create", n.s.up()...)
	})
}

// Each attempt to connect to a collector whose machine is gone takes longer than a leader waits for a voter's test.
func TestAVoterTakesOverAlthoughOneOfItsDevicesHangs(t *testing.T) {
	onQuietCluster(t, options{nodes: 3}, func(t *testing.T, n *nemesis, leader *life, rest []*life) {
		defer startCollector(t, n.s)()
		defer startCollectorAt(t, n.s, "gone")()
		enableDevice(t, leader, "gone")
		auditEverywhere(t, leader)
		cutFrom("gone", n.s.up()...)
		cutFromCollector(leader)
		wantStatus(t, 500, "POST", "auth/token/create", leader)
		time.Sleep(20 * time.Second)
		if n.s.leader() == leader {
			t.Fatal("the only node without a working device still leads")
		}
		wantStatus(t, 200, "POST", "auth/token/create", rest...)
	})
}

func TestACollectorThatIsGoneDoesNotDelayEveryCall(t *testing.T) {
	onQuietCluster(t, options{nodes: 3}, func(t *testing.T, n *nemesis, leader *life, _ []*life) {
		defer startCollector(t, n.s)()
		defer startCollectorAt(t, n.s, "gone")()
		enableDevice(t, leader, "gone")
		auditEverywhere(t, leader)
		cutFrom("gone", leader)
		wantStatus(t, 200, "POST", "auth/token/create", leader)
		for range 10 {
			time.Sleep(700 * time.Millisecond)
			begin := time.Now()
			wantStatus(t, 200, "POST", "auth/token/create", leader)
			if took := time.Since(begin); took > 500*time.Millisecond {
				t.Fatalf("a call took %v although the other device works", took)
			}
		}
	})
}

func startCollector(t *testing.T, s *sim) (stop func()) { return startCollectorAt(t, s, "collector") }

func startCollectorAt(t *testing.T, s *sim, name string) (stop func()) {
	t.Helper()
	host := s.net.Host(name)
	listener, err := host.Listen(name + ":9000")
	if err != nil {
		t.Fatal(err)
	}
	c := &collector{listener: listener}
	c.readers.Go(c.accept)
	return func() {
		host.Kill()
		c.readers.Wait()
	}
}

// auditEverywhere enables a device for the collector, and has every node connect to it.
func auditEverywhere(t *testing.T, leader *life) {
	t.Helper()
	enableDevice(t, leader, "collector")
	wantStatus(t, 200, "GET", "sys/mounts", leader.sim.up()...)
}

func enableDevice(t *testing.T, leader *life, host string) {
	t.Helper()
	if got := leader.statusOf("PUT", "sys/audit/"+host, `{"type":"socket","options":{"address":"`+host+`:9000"}}`); got != 204 {
		t.Fatalf("enable the device: got %d, want 204", got)
	}
}

func cutFromCollector(nodes ...*life) { cutFrom("collector", nodes...) }

func cutFrom(host string, nodes ...*life) {
	for _, l := range nodes {
		l.sim.net.Reset(l.id, host)
		l.sim.net.Cut(l.id, host)
	}
}

func wantStatus(t *testing.T, want int, method, path string, nodes ...*life) {
	t.Helper()
	for _, l := range nodes {
		if got := l.statusOf(method, path, ""); got != want {
			t.Fatalf("%s %s at %s: got %d, want %d", method, path, l.id, got, want)
		}
	}
}

func (l *life) statusOf(method, path, body string) int {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, "/v1/"+path, strings.NewReader(body))
	r.Header = http.Header{"X-Vault-Token": {rootToken}}
	l.api.ServeHTTP(w, r)
	return w.Code
}
