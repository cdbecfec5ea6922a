package expiration_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
)

var (
	errUnreachable    = errors.New("connection refused")
	errAccountRefused = backend.Permanent(backend.Unusable(errors.New("password authentication failed")))
)

// servers is the target of a mount with several connections. The lease "a/x/000001" is at the connection "x".
type servers struct {
	*fake.Backend
	log *backend.CallLog

	mu    sync.Mutex // guards the fields below
	errs  map[string]error
	calls map[string]int
}

func (s *servers) Destroy(ctx context.Context, d *backend.Destruction) error {
	connection := strings.Split(d.LeaseID, "/")[1]
	backend.NoteContactAt(ctx, connection)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls[connection]++
	return s.errs[connection]
}

// set lets the revocations at a connection fail with err, or succeed if it is nil.
func (s *servers) set(connection string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.errs[connection] = err
}

func (s *servers) count(connections ...string) (calls int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range connections {
		calls += s.calls[c]
	}
	return calls
}

// respond makes the leader notice that a connection was down and responds again.
func (s *servers) respond(connection string) {
	for range 5 {
		noteCheck(s.log, connection, errUnreachable)
	}
	noteCheck(s.log, connection, nil)
}

// newServers returns servers at which 100 leases each are about to expire, and every revocation fails with err. Those of the last
// connection expire last.
func newServers(r *rig, err error, connections ...string) *servers {
	s := &servers{Backend: r.backend, errs: map[string]error{}, calls: map[string]int{},
		log: backend.NewCallLog(now, func(_, _ string) bool { return true })}
	for i, c := range connections {
		s.errs[c] = err
		for n := range 100 {
			r.target(id("a/"+c, n), time.Duration(i+1)*time.Second)
		}
	}
	return s
}

// lead starts a leader whose pauses are as long as they can be.
func (s *servers) lead(r *rig, term uint64) (stop func()) {
	return r.lead(term, func(c *expiration.Config) {
		c.Rand = func() float64 { return 0.999 }
		c.Backends = backend.NewRegistry(r.backend.With(s)).WithCalls(s.log)
	})
}

// TestProbesAreFewAndReachEveryServer: the servers of a mount fail in random ways, seem to recover, and get new leaders. None of that
// uses up the waiting leases. When one server works again, the others do not hide that.
func TestProbesAreFewAndReachEveryServer(t *testing.T) {
	connections := []string{"x", "y", "z"}
	failures := []error{errUnreachable, errAccountRefused, backend.RetryAfter(errors.New("429"), time.Minute)}
	rng := rand.New(rand.NewPCG(testseed.Get(t), 2))
	for round := range 6 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			bubble(t, func(r *rig) {
				s, term := newServers(r, errUnreachable, connections...), uint64(2)
				stop := s.lead(r, term)
				time.Sleep(6 * time.Minute)
				for range 12 {
					before, connection := s.count(connections...), connections[rng.IntN(len(connections))]
					s.set(connection, failures[rng.IntN(len(failures))])
					if rng.IntN(4) == 0 {
						stop()
						term++
						stop = s.lead(r, term)
					} else {
						s.respond(connection)
					}
					time.Sleep(5 * time.Second)
					if calls := s.count(connections...) - before; calls > 2 {
						r.t.Fatalf("%d calls in 5 s, want at most an early and a regular probe", calls)
					}
				}

				working := connections[rng.IntN(len(connections))]
				s.set(working, nil)
				before := s.count(working)
				for begun := time.Now(); s.count(working) == before; time.Sleep(10 * time.Second) {
					if time.Since(begun) > time.Duration(len(connections))*5*time.Minute {
						r.t.Fatalf("no probe has reached %s", working)
					}
				}
			})
		})
	}
}

// TestARecoveryWaitsForTheRequestedPause: a target that throttles revocations may respond to other calls.
func TestARecoveryWaitsForTheRequestedPause(t *testing.T) {
	bubble(t, func(r *rig) {
		s := newServers(r, errUnreachable, "x")
		s.lead(r, 2)
		time.Sleep(6 * time.Minute)
		s.set("x", backend.RetryAfter(errors.New("429"), time.Minute))
		for before := s.count("x"); s.count("x") == before; { // until a regular probe
			time.Sleep(time.Second)
		}

		before := s.count("x")
		s.set("x", nil)
		s.respond("x")
		time.Sleep(55 * time.Second)
		if calls := s.count("x") - before; calls != 0 {
			t.Errorf("%d revocations in the requested pause", calls)
		}
		r.waitEmpty("a", 10*time.Second)
	})
}
