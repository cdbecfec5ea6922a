package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/engine/lock"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/multiplex"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

const electionTime = 200 * time.Millisecond

// failover is two nodes with one state, whose leader n1 is lost at a point that the test chooses.
type failover struct {
	*rig
	nodes    map[string]*node
	cores    map[string]*core.Core
	servers  map[string]*httpapi.Server
	entry    string // the node that clients reach
	next     string // the leader after n1
	election time.Duration

	struck       atomic.Bool
	loseResponse atomic.Bool // the response to the next forwarded request is lost
	afterwards   func()      // runs during the election; may be nil
}

func newFailover(t *testing.T, entry, next string, more ...backend.Backend) *failover {
	r := newRigWith(t, lessortest.Options{Backends: append(more, lock.New(), approle.New(), userpass.New())})
	f := &failover{rig: r, entry: entry, next: next, election: electionTime}
	second := &node{id: "n2", world: r.World, state: r.State, leader: "n1", term: 1}
	f.nodes = map[string]*node{"n1": r.node, "n2": second}
	f.cores = map[string]*core.Core{"n1": r.Core, "n2": r.NewCore(nil)}
	f.servers = map[string]*httpapi.Server{"n1": r.server, "n2": r.serverOf(second, f.cores["n2"])}
	peers := map[string]string{}
	for id, n := range f.nodes {
		// The shared connections end in front of losing, which would otherwise not see the single requests on them.
		peers[id] = r.serve(multiplex.NewServer(f.losing(f.servers[id].PeerHandler()))).addr
		n.host, n.peers = r.network.Host(id), peers
		t.Cleanup(func() { f.servers[id].Close(context.Background()) })
	}
	r.Enable("plain/", "lease", lease.MountConfig{})
	r.Enable("db/", "fake", lease.MountConfig{})
	r.Enable("mutex/", "lock", lease.MountConfig{})
	r.Fake.IgnoreFences()
	return f
}

// losing returns a handler that serves a request and then dies before its response, once loseResponse is set.
func (f *failover) losing(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !f.loseResponse.CompareAndSwap(true, false) {
			h.ServeHTTP(w, r)
			return
		}
		h.ServeHTTP(httptest.NewRecorder(), r)
		f.depose()
		panic(http.ErrAbortHandler)
	})
}

// loseAt loses the leader at its n-th command from now on, which has an outcome.
func (f *failover) loseAt(n int, outcome lessortest.Outcome) {
	f.Proposer.Fault(func(fsm.Command) lessortest.Outcome {
		switch n--; {
		case n >= 0:
			return lessortest.Commit
		case n == -1:
			f.depose()
			return outcome
		}
		return lessortest.Refuse
	})
}

// depose ends the leadership, and begins the next one after an election.
func (f *failover) depose() {
	f.struck.Store(true)
	for _, n := range f.nodes {
		n.change(func(n *node) { n.leader, n.ready = "", false })
	}
	time.AfterFunc(f.election, func() {
		f.Proposer.Elect()
		if do := f.afterwards; do != nil {
			f.afterwards = nil
			do()
		}
		term := f.Proposer.Term()
		for _, n := range f.nodes {
			n.change(func(n *node) { n.leader, n.ready, n.term = f.next, n.id == f.next, term })
		}
	})
}

// ask makes a request at the entry node.
func (f *failover) ask(method, path, token, body string, edit ...func(*http.Request)) reply {
	f.t.Helper()
	return ask(f.t, f.servers[f.entry].Handler(), method, path, token, body, edit...)
}

// must is ask for a request of root that must succeed.
func (f *failover) must(method, path, body string) reply {
	f.t.Helper()
	got := f.ask(method, path, "root", body)
	if got.status >= 300 {
		f.t.Fatalf("%s %s: got %d %s", method, path, got.status, got.text)
	}
	return got
}

func (f *failover) newToken(fields string) string {
	f.t.Helper()
	return f.tokenIn(f.must("POST", "auth/token/create", fmt.Sprintf(`{"ttl":"1h",%s}`, fields)))
}

// count returns the number of living leases, open intents included, below a prefix.
func (f *failover) count(prefix string) (n int) {
	f.State.Read(func(v *fsm.View) {
		v.Ascend("", prefix, func(l *lease.Lease) bool {
			below := len(l.ID) > len(prefix) && l.ID[:len(prefix)] == prefix
			if below && v.EffectiveStatus(l, f.Clock.Now()) <= lease.Active {
				n++
			}
			return below
		})
	})
	return n
}

func (f *failover) wantCount(prefix string, n int) {
	f.t.Helper()
	if got := f.count(prefix); got != n {
		f.t.Errorf("%d leases live below %s, want %d", got, prefix, n)
	}
}
