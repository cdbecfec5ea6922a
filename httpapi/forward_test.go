package httpapi_test

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/multiplex"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// pair is a leader and a follower in one process, each with its own server and state. The follower's state is updated only
// by sync.
type pair struct {
	*rig
	follower *node
	second   *httpapi.Server
	replica  *fsm.State
}

func newPair(t *testing.T) *pair { return newPairOf(t, newRig(t)) }

func newPairOf(t *testing.T, leader *rig) *pair {
	p := &pair{rig: leader, replica: fsm.New()}
	for _, id := range []string{"n1", "n2", "n3"} {
		if _, err := p.Proposer.Propose(t.Context(), &command.PutNode{Id: id, FeatureLevel: feature.Current}); err != nil {
			t.Fatal(err)
		}
	}
	p.Enable("locks/", "lease", lease.MountConfig{})
	p.Enable("db/", "fake", lease.MountConfig{})
	p.follower = p.newFollower(p.replica, p.server.PeerHandler())
	p.follower.apiAddr = "http://n1:8200"
	p.follower.onReading = p.sync
	p.second = p.serverOf(p.follower, core.New(core.Config{
		State: p.replica, Proposer: p.Proposer, Now: p.Clock.Now, Wall: p.Clock.Wall, Backends: p.Backends, SealKey: p.SealKey,
	}))
	t.Cleanup(func() { p.second.Close(context.Background()) })
	p.sync()
	return p
}

// sync copies the leader's state to the follower, which is what ReadIndex waits for.
func (p *pair) sync() {
	var buf bytes.Buffer
	if err := p.State.Snapshot().Write(&buf); err != nil {
		p.t.Error(err)
		return
	}
	if err := p.replica.Restore(&buf); err != nil {
		p.t.Error(err)
	}
}

// via makes a request through the follower.
func (p *pair) via(method, path, token, body string, edit ...func(*http.Request)) reply {
	p.t.Helper()
	return ask(p.t, p.second.Handler(), method, path, token, body, edit...)
}

func TestANodeThatStandsAsideForwardsDespiteItsOldTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.follower.change(func(n *node) { n.term-- })
		want(t, "a follower that is behind", p.via("POST", "locks/a", "root", ""), 503)
		p.follower.change(func(n *node) { n.aside = true })
		want(t, "a former leader whose disk hangs", p.via("POST", "locks/a", "root", ""), 200)
	})
}

func TestForwardedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)

		issued := p.via("POST", "locks/build/42", "root", `{"ttl":"1h"}`)
		want(t, "issue", issued, 200)
		id := issued.str("lease_id")
		if p.Lease(id) == nil {
			t.Fatalf("the lease %q is not in the leader's state", id)
		}

		renewed := p.via("PUT", "sys/leases/renew", "root", `{"lease_id":"`+id+`","increment":600}`)
		want(t, "renew", renewed, 200)
		if d := fmt.Sprint(renewed.body["lease_duration"]); d != "600" {
			t.Errorf("renew: got a duration of %s, want 600", d)
		}

		looked := p.via("PUT", "sys/leases/lookup", "root", `{"lease_id":"`+id+`"}`)
		want(t, "lookup on the follower", looked, 200)
		if ttl := fmt.Sprint(looked.data()["ttl"]); ttl != "600" {
			t.Errorf("lookup: got a ttl of %s, want 600", ttl)
		}

		want(t, "a refusal comes back as it is", p.via("PUT", "sys/leases/renew", "root", `{"lease_id":"none"}`), 400, "lease not found")
		want(t, "a form", p.via("PUT", "sys/leases/renew", "root", "lease_id="+id, contentType(form)), 200)
		want(t, "an escaped path", p.via("PUT", "sys/leases/renew/"+strings.ReplaceAll(id, "/", "%2F"), "root", ""), 200)

		queued := p.via("PUT", "sys/leases/revoke-prefix/locks", "root", "")
		want(t, "revoke-prefix", queued, 202)
		if queued.header.Get("X-Leasehold-Job") == "" {
			t.Errorf("revoke-prefix: got the headers %v, want a job", queued.header)
		}
		if queued.text != "" {
			t.Errorf("revoke-prefix: got the body %q, want none", queued.text)
		}
		if got, wantIndex := queued.header.Get("X-Vault-Index"), strconv.FormatUint(p.State.Applied(), 10); got != wantIndex {
			t.Errorf("got X-Vault-Index %s, want the leader's %s", got, wantIndex)
		}

		want(t, "a GET that makes a lease", p.via("GET", "db/creds/r", "root", ""), 200)
		want(t, "no token", p.via("POST", "locks/x", "", ""), 403, "permission denied", "invalid token")
	})
}

// TestACallerThatGoesAway checks that logs and metrics do not blame the leader if a caller disconnects.
func TestACallerThatGoesAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		for what, ask := range map[string]func(string, string, string, string, ...func(*http.Request)) reply{"at the leader": p.call,
			"at a follower": p.via} {
			ctx, cancel := context.WithCancel(t.Context())
			answered := make(chan struct{})
			p.node.change(func(n *node) {
				n.onReading = func() {
					cancel()
					if what == "at a follower" {
						<-answered
					}
				}
			})
			got := ask("PUT", "sys/leases/renew", "root", `{"lease_id":"none"}`, func(r *http.Request) { *r = *r.WithContext(ctx) })
			close(answered)
			want(t, what, got, 504, "the request took too long: it may have happened, check before you retry")
		}
	})
}

func TestForwardedRequestIDIsOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		var got string
		p.node.change(func(n *node) { n.apiAddr = "x" })
		a := p.via("POST", "locks/x", "root", "", header("X-Leasehold-Request-Id", "forged"))
		got = a.str("request_id")
		if got == "forged" {
			t.Errorf("got request ID %q, want one made by the server", got)
		} else if len(got) != 36 {
			t.Errorf("got request ID %q, want 36 characters", got)
		}
	})
}

// TestT6_InternalHeadersOfClientsAreIgnored checks that headers between nodes have no effect on a client's connection.
func TestT6_InternalHeadersOfClientsAreIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		forged := func(r *http.Request) {
			r.Header.Set("X-Leasehold-Client-Addr", "10.0.0.1:1")
			r.Header.Set("X-Leasehold-Request-Id", "forged")
			r.Header.Set("X-Leasehold-Not-Leader", "1")
			r.Header["X-Leasehold-Peer"] = []string{"1"}
		}

		for what, a := range map[string]reply{
			"at the leader": p.root("POST", "locks/x", "", forged), "through the follower": p.via("POST", "locks/x", "root", "", forged),
			"without a token": p.call("POST", "locks/x", "", "", forged),
		} {
			if strings.Contains(a.text, "forged") {
				t.Errorf("%s: got %s, want nothing of the forged headers", what, a.text)
			}
			if what == "without a token" && a.status != 403 {
				t.Errorf("%s: got %d %s, want 403", what, a.status, a.text)
			}
			if what != "without a token" && a.status != 200 {
				t.Errorf("%s: got %d %s, want 200", what, a.status, a.text)
			}
		}

		// On a connection from another node the request ID of the first node is kept.
		if a := ask(t, p.server.PeerHandler(), "POST", "locks/x", "root", "", forged); a.str("request_id") != "forged" {
			t.Errorf("peer connection: got request ID %q, want the one in the header", a.str("request_id"))
		}
	})
}

func TestOneHopOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		before := len(p.Proposer.Commands())
		for _, c := range [][2]string{{"POST", "locks/x"}, {"GET", "sys/mounts"}} {
			a := ask(t, p.second.PeerHandler(), c[0], c[1], "root", "")
			want(t, c[1]+" forwarded to a follower", a, 503)
			if a.header.Get("Retry-After") == "" {
				t.Errorf("%s: got %v, want Retry-After", c[1], a.header)
			}
			if a.header.Get("X-Leasehold-Not-Leader") == "" {
				t.Errorf("%s: got %v, want the note that nothing was done", c[1], a.header)
			}
		}
		if n := len(p.Proposer.Commands()); n != before {
			t.Errorf("%d commands came of it, want none", n-before)
		}
	})
}

func TestNoForwardingIsARedirect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		a := p.via("PUT", "sys/leases/renew/locks%2Fx?a=b", "root", "", header("X-Vault-No-Request-Forwarding", "1"))
		want(t, "write", a, 307)
		l := a.header.Get("Location")
		if l != "http://n1:8200/v1/sys/leases/renew/locks%2Fx?a=b" {
			t.Errorf("got location %q, want the leader's", l)
		}
		if a.text != "" {
			t.Errorf("got body %q, want none", a.text)
		}
		want(t, "a read needs no forwarding", p.via("GET", "sys/mounts", "root", "", header("X-Vault-No-Request-Forwarding", "1")), 200)
		p.follower.change(func(n *node) { n.leader = "" })
		want(t, "no leader", p.via("PUT", "sys/leases/renew/x", "root", "", header("X-Vault-No-Request-Forwarding", "1")), 503)
	})
}

// TestS25_ARequestThatMayHaveArrivedIsNotSentAgain covers a leader that receives the request and closes the connection. It
// must get the request only once, for every method and also on a reused connection.
func TestS25_ARequestThatMayHaveArrivedIsNotSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		for _, c := range []struct{ method, path, key string }{
			// These share a connection.
			{"POST", "locks/x", ""}, {"POST", "locks/x", "idempotency-key"},
			// These wait for a target, and have a connection of their own.
			{"GET", "db/creds/r", ""}, {"POST", "db/creds/r", "idempotency-key"}, {"DELETE", "sys/mounts/x", ""},
		} {
			var mu sync.Mutex
			seen := 0
			handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				mu.Lock()
				defer mu.Unlock()
				if strings.HasSuffix(r.URL.Path, "/warm") {
					return
				}
				seen++
				panic(http.ErrAbortHandler)
			})

			shared := multiplex.NewServer(handler)
			l, server := p.listen(), &http.Server{Handler: shared}
			go server.Serve(l)
			p.follower.change(func(n *node) { n.leader, n.peers = "n3", map[string]string{"n3": l.Addr().String()} })

			// These leave an idle connection of each kind, which is used again.
			want(t, "warm up", p.via("POST", "locks/warm", "root", ""), 200)
			want(t, "warm up", p.via("GET", "db/creds/warm", "root", ""), 200)

			a := p.via(c.method, c.path, "root", "", func(r *http.Request) {
				if c.key != "" {
					r.Header.Set("Idempotency-Key", c.key)
				}
			})
			want(t, c.method+" "+c.path, a, 504)
			mu.Lock()
			if seen != 1 {
				t.Errorf("%s %s %s: the leader saw it %d times, want once", c.method, c.path, c.key, seen)
			}
			mu.Unlock()

			server.Close()
			if err := shared.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}

			// The follower must have noticed that its idle connections are closed, or the next case would use one of them.
			time.Sleep(time.Second)
		}
	})
}

// TestHoldThroughAnElection checks that a request without a leader waits, and is then served by the new one.
func TestHoldThroughAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		peers := p.follower.peers
		p.follower.change(func(n *node) { n.leader, n.peers = "", nil })
		answered := make(chan reply)
		go func() { answered <- p.via("POST", "locks/x", "root", "") }()
		time.Sleep(30 * time.Millisecond)                    // any time within the limit
		p.follower.change(func(n *node) { n.leader = "n1" }) // known, but not reachable yet
		time.Sleep(30 * time.Millisecond)
		p.follower.change(func(n *node) { n.peers = peers })
		want(t, "held", <-answered, 200)

		p.follower.change(func(n *node) { n.leader = "" })
		go func() { answered <- p.via("POST", "locks/x", "root", "") }()
		time.Sleep(30 * time.Millisecond)
		p.nextTerm()
		p.follower.change(func(n *node) { n.leader, n.ready = "n2", true })
		want(t, "held, and elected itself", <-answered, 200)
	})
}

func TestALeaderThatIsLostAtOnceRestartsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		peers := p.follower.peers
		p.follower.change(func(n *node) { n.leader, n.peers, n.alone = "", nil, true })
		response := later(func() reply { return p.via("POST", "locks/x", "root", "") })
		time.Sleep(time.Second)
		p.follower.change(func(n *node) { n.leader = "n3" })
		time.Sleep(time.Second)
		p.follower.change(func(n *node) { n.leader, n.peers = "n1", peers })
		want(t, "held through two elections", <-response, 200)
	})
}

// Raft still names the lost leader when the usual wait ends, as after two stalls in a row.
func TestL14_AnElectionIsAwaitedWhileALostLeaderIsStillNamed(t *testing.T) {
	for majority, status := range map[bool]int{true: 200, false: 503} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			p.follower.change(func(n *node) { n.leader, n.alone = "n3", true })
			p.second.Open(p.listen(), nil)
			response := later(func() reply { return p.via("POST", "locks/x", "root", "") })
			time.Sleep(time.Second)
			p.follower.change(func(n *node) { n.alone = !majority })
			time.Sleep(time.Second)
			p.follower.change(func(n *node) { n.leader = "n1" })
			want(t, "with a majority: "+strconv.FormatBool(majority), <-response, status)
		})
	}
}

func TestL14_NoLeaderIsToldSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.follower.change(func(n *node) { n.leader, n.alone, n.onReading = "", true, nil })
		for _, c := range [][2]string{{"POST", "locks/x"}, {"GET", "sys/mounts"}, {"GET", "db/creds/r"}} {
			begin := time.Now()
			a := p.via(c[0], c[1], "root", "")
			want(t, c[1], a, 503)
			if a.header.Get("Retry-After") != "1" {
				t.Errorf("%s: got Retry-After %q, want 1", c[1], a.header.Get("Retry-After"))
			}
			if time.Since(begin) > 2*time.Second {
				t.Errorf("%s: answered after %v, want two seconds at most", c[1], time.Since(begin))
			}
		}
		want(t, "health", p.via("GET", "sys/health", "", ""), 503)
	})
}

// TestS6_AuthenticationFollowsTheIndexWait checks that a follower that lags neither accepts a revoked token nor refuses a
// new one.
func TestS6_AuthenticationFollowsTheIndexWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		token := p.NewToken(p.Root(), tokens.Request{Policies: []string{"root"}, TTL: time.Hour}).Bearer
		want(t, "a new token", p.via("GET", "sys/mounts", token, ""), 200)
		want(t, "revoke", p.root("POST", "auth/token/revoke", `{"token":"`+token+`"}`), 204)
		want(t, "a stale read still takes it", p.via("GET", "sys/mounts?consistency=stale", token, ""), 200)
		want(t, "a read does not", p.via("GET", "sys/mounts", token, ""), 403)
		p.Enable("late/", "fake", lease.MountConfig{})
		want(t, "a mount that the follower has not seen yet", p.via("GET", "late/config", "root", ""), 404)
		p.Enable("later/", "fake", lease.MountConfig{})
		want(t, "its leases come from the leader", p.via("GET", "later/creds/r", "root", ""), 200)
	})
}

func TestStaleReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.follower.change(func(n *node) { n.alone = true })
		stale := header("X-Leasehold-Consistency", "stale")
		want(t, "the header", p.via("GET", "sys/mounts", "root", "", stale), 200)
		want(t, "another word", p.via("GET", "sys/mounts?consistency=strong", "root", ""), 400)
		want(t, "a POST that reads", p.via("POST", "sys/leases/lookup?consistency=stale", "root", `{"lease_id":"x"}`), 400, "invalid lease")
		p.follower.change(func(n *node) { n.age = 11 * time.Second })
		want(t, "a state that is too old", p.via("GET", "sys/mounts", "root", "", stale), 503)
		p.follower.change(func(n *node) { n.age = math.MaxInt64 })
		want(t, "after a start", p.via("GET", "sys/mounts", "root", "", stale), 503)
	})
}

func TestIndexHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.follower.change(func(n *node) { n.onReading = nil })
		p.issue("locks/x", "root", "")
		seen := header("X-Vault-Index", strconv.FormatUint(p.State.Applied(), 10))
		a := p.via("LIST", "sys/leases/lookup/locks?consistency=stale", "root", "", seen)
		want(t, "a follower that is behind asks the leader", a, 200)
		want(t, "from the future", p.via("GET", "sys/mounts", "root", "", header("X-Vault-Index", "999999")), 412)
		want(t, "a write from the future", p.root("POST", "locks/x", "", header("X-Vault-Index", "999999")), 412)
		want(t, "no number", p.via("GET", "sys/mounts", "root", "", header("X-Vault-Index", "x")), 400)
	})
}

func TestLimitedUseTokensAreCountedByTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		token := p.NewToken(p.Root(), tokens.Request{Policies: []string{"root"}, TTL: time.Hour, NumUses: 1}).Bearer
		want(t, "the use", p.via("GET", "sys/mounts", token, ""), 200)
		want(t, "one too many", p.via("GET", "sys/mounts", token, ""), 403)
		other := p.NewToken(p.Root(), tokens.Request{Policies: []string{"root"}, TTL: time.Hour, NumUses: 1}).Bearer
		want(t, "on a path of this very node", p.via("GET", "sys/internal/state-hash", other, ""), 403)
	})
}

// TestADeposedLeaderRefusesNothing checks that a deposed leader neither refuses a request nor reports that there is nothing
// to do, because that may not be true for its successor.
func TestADeposedLeaderRefusesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.node.change(func(n *node) { n.alone = true })
		want(t, "an unknown lease", p.root("PUT", "sys/leases/renew", `{"lease_id":"none"}`), 504)
		want(t, "an unknown token", p.call("PUT", "sys/leases/renew", "new", `{"lease_id":"none"}`), 503)
		want(t, "a mount that is not there", p.root("DELETE", "sys/mounts/none", ""), 503)
		want(t, "a token that is not there", p.root("PUT", "auth/token/revoke", `{"token":"none"}`), 503)
		p.node.change(func(n *node) { n.alone = false; n.onReading = func() { n.change(func(n *node) { n.term++ }) } })
		want(t, "deposed and elected again meanwhile", p.root("PUT", "sys/leases/jobs/1", `{"rate":1}`), 504)
	})
}

// TestS6_ALeaderConfirmsWhatItOnlyReads checks that the leader confirms its leadership with a majority for every read,
// forwarded or not. After a pause it would otherwise show revoked leases as active and accept revoked tokens.
func TestS6_ALeaderConfirmsWhatItOnlyReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		id := p.issue("locks/x", "root", `{"ttl":"1h"}`)
		active, wrapped := header("X-Vault-Forward", "active-node"), header("X-Vault-Wrap-TTL", "60")
		lookup := `{"lease_id":"` + id + `"}`
		reads := map[string]func() reply{
			"as any node does":          func() reply { return p.root("POST", "sys/leases/lookup", lookup) },
			"sent to the active node":   func() reply { return p.root("POST", "sys/leases/lookup", lookup, active) },
			"forwarded by a follower":   func() reply { return p.via("POST", "sys/leases/lookup", "root", lookup, active) },
			"wrapped":                   func() reply { return p.root("GET", "sys/mounts", "", wrapped) },
			"wrapped, and forwarded":    func() reply { return p.via("GET", "sys/mounts", "root", "", wrapped) },
			"of a mount":                func() reply { return p.root("GET", "db/config", "", active) },
			"of what only leaders know": func() reply { return p.root("GET", "sys/storage/raft/autopilot/state", "") },
		}

		for what, ask := range reads {
			if got := ask(); got.status >= 500 {
				t.Errorf("%s: got %d %s", what, got.status, got.text)
			}
		}

		p.node.change(func(n *node) { n.alone = true })
		for what, ask := range reads {
			want(t, what+", without a majority", ask(), 503)
		}

		want(t, "a state that may be old, if asked for", p.root("GET", "sys/mounts?consistency=stale", "", active), 200)
	})
}

// TestAHangingLeaderIsGivenUp covers a leader that received a request and does not respond. Once there is another leader,
// or none for as long as requests wait for one, the caller gets an error that the request may have been carried out (L14).
func TestAHangingLeaderIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.second.Open(p.listen(), nil)
		release, arrived := make(chan struct{}), make(chan struct{})
		defer close(release)
		p.follower.peers["n3"] = p.serve(multiplex.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			arrived <- struct{}{}
			<-release
		}))).addr

		for what, next := range map[string]string{"another leads": "n1", "nobody does": ""} {
			p.follower.change(func(n *node) { n.leader = "n3" })
			answered := make(chan reply, 1)
			go func() { answered <- p.via("POST", "locks/x", "root", "") }()
			<-arrived

			p.follower.change(func(n *node) { n.leader = next })
			if next != "" {
				p.nextTerm()
				p.sync() // by a snapshot, so it cannot continue the call
			}

			select {
			case got := <-answered:
				want(t, what, got, 504, "the leader was lost while it served the request: it may have happened, check before you retry")
			case <-time.After(2 * time.Second):
				t.Fatalf("%s: no answer after 2 s", what)
			}
		}

		p.follower.change(func(n *node) { n.leader = "n1" })
		want(t, "the next one", p.via("POST", "locks/x", "root", ""), 200)
	})
}

func TestAResponseSaysThatAUseWasSpent(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		for token, want := range map[string]string{"root": "", f.newToken(`"num_uses":3`): "true"} {
			if got := f.ask("POST", "plain/a", token, "").header.Get(client.UseSpentHeader); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}
