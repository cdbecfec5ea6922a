//go:build system || faults

package credentials

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/test/harness"
)

// shortIntents is the shortest intent deadline that is allowed, so that a test does not wait two minutes for the intents of a dead
// leader.
const shortIntents = "LEASEHOLD_INTENT_DEADLINE=5s"

// ledger records the responses that clients on all nodes got while leaders were killed.
type ledger struct {
	*engine
	stop chan struct{}
	wg   sync.WaitGroup

	unknown atomic.Int64 // calls whose outcome is unknown: those at the node that was killed

	mu   sync.Mutex // guards the fields below
	held []*held
}

// held is a credential that a client received.
type held struct {
	credential
	revoking bool // a revocation was sent
}

// keep records a credential and logs in with it, because it must work as soon as it is acknowledged.
func (l *ledger) keep(c *credential) *held {
	h := &held{credential: *c}
	l.mu.Lock()
	l.held = append(l.held, h)
	l.mu.Unlock()
	in, err := l.canLogIn(context.Background(), c)
	switch {
	case err != nil:
		l.t.Errorf("log in as %s: %v", c.username, err)
	case !in && time.Now().Before(c.earliest()):
		l.t.Errorf("%s was acknowledged, and is not let in %s before its lease's end", c.username, time.Until(c.earliest()))
	}
	return h
}

func (l *ledger) issue(node int, role string, ttl time.Duration) *held {
	c, r := l.ask(context.Background(), node, role, ttl)
	switch {
	case c != nil:
		return l.keep(c)
	case !r.known():
		l.unknown.Add(1)
	default:
		l.t.Errorf("node %d: got %v", node, r)
	}
	return nil
}

func (l *ledger) revoke(node int, h *held) {
	l.mu.Lock()
	h.revoking = true
	l.mu.Unlock()
	if r := l.send(node, "POST", "sys/leases/revoke", `{"lease_id":"`+h.id+`"}`); !r.known() {
		l.unknown.Add(1)
	}
}

// client always calls the same node, like a client behind a load balancer. It asks for short and long leases, and revokes the
// long ones after a while.
func (l *ledger) client(node int, chance *rand.Rand) {
	var mine []*held
	for {
		select {
		case <-l.stop:
			return
		case <-time.After(time.Duration(chance.IntN(200)) * time.Millisecond):
		}

		if len(mine) > 5 && chance.IntN(3) > 0 {
			i := chance.IntN(len(mine))
			l.revoke(node, mine[i])
			mine = append(mine[:i], mine[i+1:]...)
			continue
		}

		role, ttl := "long", time.Duration(0)
		if chance.IntN(3) == 0 {
			role, ttl = "short", time.Duration(2+chance.IntN(3))*time.Second
		}
		if h := l.issue(node, role, ttl); h != nil && role == "long" {
			mine = append(mine, h)
		}
	}
}

// kill sends SIGKILL to the leader within 200 ms after the start of a client's call, and starts the node again.
func (l *ledger) kill(chance *rand.Rand) {
	lead, node := l.leader(), 1+chance.IntN(3)
	after := time.Duration(chance.IntN(200_000)) * time.Microsecond
	var call sync.WaitGroup
	call.Go(func() { l.issue(node, "long", 0) })
	time.Sleep(after)
	l.strike(lead)
	l.script("start", strconv.Itoa(lead))
	call.Wait()
	harness.Eventually(l.t, "a login is issued after the leader was killed", func() bool {
		return l.issue(lead%3+1, "long", 0) != nil
	})
}

// killLeaders kills the leader again and again while clients issue and revoke, and then compares the leases with the server. A login
// should take some tens of milliseconds to create, or hardly any kill interrupts an issuance.
func killLeaders(t *testing.T, e *engine) {
	kills := envInt(t, "LEASEHOLD_KILLS", 20)
	seed := testseed.Get(t)
	l := &ledger{engine: e, stop: make(chan struct{})}
	l.role("long", time.Hour)
	l.role("short", 3*time.Second)

	for w := range 6 {
		l.wg.Go(func() { l.client(w%3+1, rand.New(rand.NewPCG(seed, uint64(w)))) })
	}

	chance := rand.New(rand.NewPCG(seed, 99))
	// Whether a kill interrupts an issuance is a matter of chance, so the kills go on until enough have.
	for n := 0; n < kills || !l.exercised(kills/4); n++ {
		if n == 20*max(kills, 10) {
			t.Fatalf("%d kills left %d outcomes unknown and %d intents to resolve", n, l.unknown.Load(), l.abandoned())
		}
		l.kill(chance)
		if t.Failed() {
			t.Fatalf("after %d kills", n+1)
		}
	}

	close(l.stop)
	l.wg.Wait()
	// The periodic comparison would destroy an orphan too, so audit checks that it has not.
	harness.Poll(func() bool { return len(l.leases(t, "short")) == 0 && l.allActive("long") && len(l.difference()) == 0 })
	l.audit()
}

// abandoned counts the intents that were resolved by their deadline or by their caller, or continued under a new name.
func (c *cluster) abandoned() int {
	return c.logged(`msg="lease revoked"`, "cause=abandoned") + c.logged(`msg="lease revoked"`, "cause=renamed")
}

// exercised reports whether n issuances were interrupted, and whether a login was issued that will expire.
func (l *ledger) exercised(n int) bool {
	l.mu.Lock()
	ends := slices.ContainsFunc(l.held, func(h *held) bool { return h.ttl < time.Minute })
	l.mu.Unlock()
	return ends && int(l.unknown.Load()) >= n && l.abandoned() >= n
}

// allActive reports whether no lease of a role is being revoked.
func (e *engine) allActive(role string) bool {
	for id := range e.leases(e.t, role) {
		r := e.repeat(1, "POST", "sys/leases/lookup", `{"lease_id":"`+e.path+"/creds/"+role+"/"+id+`"}`)
		if !strings.Contains(r.body, `"status":"active"`) {
			return false
		}
	}
	return true
}

// difference returns the logins without a lease and the leases without a login.
func (l *ledger) difference() []string {
	var out []string
	for _, role := range []string{"long", "short"} {
		leases, logins := l.leases(l.t, role), l.inventory(l.t, role)
		for r, name := range logins {
			if !leases[r] {
				out = append(out, name+" is an orphan")
			}
		}
		for r := range leases {
			if logins[r] == "" {
				out = append(out, "the login of the lease "+r+" is gone")
			}
		}
	}
	return out
}

// audit checks all acknowledged logins.
func (l *ledger) audit() {
	t := l.t
	if diff := l.difference(); len(diff) > 0 {
		t.Errorf("the server's logins are not those of the leases, in %d cases: %q", len(diff), diff[:min(5, len(diff))])
	}

	leases := l.leases(t, "long")
	for r := range l.leases(t, "short") {
		leases[r] = true
	}
	var living, ended atomic.Int64
	inParallel(t, 8, len(l.held), func(i int) error {
		h := l.held[i]
		in, err := l.canLogIn(context.Background(), &h.credential)
		switch leased := leases[randomPart(h.id)]; {
		case err != nil:
			return fmt.Errorf("log in as %s: %w", h.username, err)
		case in != leased:
			t.Errorf("%s is let in: %v; it has a lease: %v", h.username, in, leased)
		case !leased && !h.revoking && h.ttl > time.Minute:
			t.Errorf("the lease %s was acknowledged, and is gone an hour before its end", h.id)
		case leased && h.ttl < time.Minute:
			t.Errorf("the lease %s should have ended", h.id)
		case leased:
			living.Add(1)
		default:
			ended.Add(1)
		}
		return nil
	})

	abandoned, orphans := l.abandoned(), l.logged("an orphan was destroyed")
	t.Logf("%d logins acknowledged, of which %d live and %d have ended; %d calls with unknown outcome; "+
		"%d intents resolved by their deadline or their caller",
		len(l.held), living.Load(), ended.Load(), l.unknown.Load(), abandoned)
	if orphans > 0 {
		t.Errorf("%d logins were found in no lease and no intent", orphans)
	}
}
