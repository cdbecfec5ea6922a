package expiration_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testseed"
	"github.com/leasehold/leasehold/internal/testsize"
)

var errHangs = errors.New("the server hangs")

// fleet is a disabler with a server for each connection of the mount "a". The lease "a/x/000001" is at the connection "x".
type fleet struct {
	*disabler
	log    *backend.CallLog
	issued int

	mu   sync.Mutex // guards errs
	errs map[string]error
}

func newFleet(r *rig, conf lease.MountConfig) *fleet {
	f := &fleet{disabler: r.withDisabler(0, conf), errs: map[string]error{},
		log: backend.NewCallLog(now, func(_, _ string) bool { return true })}
	f.Target = fleetServers{r.backend, f}
	return f
}

type fleetServers struct {
	backend.Target
	fleet *fleet
}

func (s fleetServers) Destroy(ctx context.Context, d *backend.Destruction) error {
	backend.NoteContactAt(ctx, connectionOf(d))
	err := s.fleet.errAt(connectionOf(d))
	if err == errHangs {
		<-ctx.Done()
	}
	return err
}

// LockOut fails like Destroy.
func (f *fleet) LockOut(ctx context.Context, batch []*backend.Destruction) (int, error) {
	err := f.errAt(connectionOf(batch[0]))
	if err == nil {
		return f.disabler.LockOut(ctx, batch)
	}
	defer f.enter(batch...)()
	if err == errHangs {
		<-ctx.Done()
	}
	return 0, err
}

func connectionOf(d *backend.Destruction) string { return strings.Split(d.LeaseID, "/")[1] }

func (f *fleet) errAt(connection string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.errs[connection]
}

func (f *fleet) set(connection string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.errs[connection] = err
}

// expire issues n leases at a connection that end in a second.
func (f *fleet) expire(connection string, n int) (ids []string) {
	for range n {
		f.issued++
		intent := reserve(id("a/"+connection, f.issued), time.Second)
		intent.Grant.Connection = connection
		f.r.must(intent, &command.Activate{Id: intent.Grant.Id})
		ids = append(ids, intent.Grant.Id)
	}
	return ids
}

// lead starts a leader whose pauses are as long as they can be.
func (f *fleet) lead(term uint64) (stop func()) {
	return f.r.lead(term, func(c *expiration.Config) {
		c.Rand = func() float64 { return 0.999 }
		c.Backends = backend.NewRegistry(f.r.backend.With(f)).WithCalls(f.log)
	})
}

func (f *fleet) waiting(connection string) int {
	var t fsm.Tally
	f.r.state.Read(func(v *fsm.View) { t = v.EndpointCounts(lease.Endpoint{MountID: "a", Connection: connection}) })
	return t.Of(lease.Revoking) + t.Of(lease.Irrevocable)
}

func (f *fleet) down() (connections []string) {
	for _, outage := range f.r.mount("a").Outages {
		connections = append(connections, outage.Connection)
	}
	return connections
}

func (f *fleet) alive(ids []string) (n int) {
	f.locked(func() {
		for _, id := range ids {
			if f.dead[id].IsZero() {
				n++
			}
		}
	})
	return n
}

// TestL7_AServerThatFailsDelaysNoOther: the servers of a mount fail and recover in random ways, also two at once and under new
// leaders. Logins at those that work end on time, the breakers of the others stay open, and the mount keeps its limit.
func TestL7_AServerThatFailsDelaysNoOther(t *testing.T) {
	failures := []error{errUnreachable, errHangs, errHangs, backend.RetryAfter(errors.New("too many connections"), time.Minute)}
	connections := []string{"w", "x", "y", "z"}
	for round := range uint64(testsize.Pick(3, 12)) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(testseed.Get(t), round))
			bubble(t, func(r *rig) {
				limit := []int{6, 16, 64}[rng.IntN(3)]
				f := newFleet(r, lease.MountConfig{RevokeConcurrency: limit, RevokeTimeout: 10 * time.Second})
				stop, failing := f.lead(2), map[string]bool{}
				for _, c := range append(connections, "well") {
					f.keepInUse(c)
				}
				for step := range uint64(8) {
					settled, first := time.Now().Add(90*time.Second), rng.IntN(len(connections))
					changed := connections[first:min(first+1+rng.IntN(2), len(connections))]
					for _, c := range changed {
						if failing[c] = !failing[c]; failing[c] {
							f.set(c, failures[rng.IntN(len(failures))])
							f.expire(c, 20+rng.IntN(100))
							time.Sleep(time.Duration(rng.Int64N(int64(2 * time.Second))))
						} else {
							delete(failing, c)
							f.recover(c)
						}
					}
					f.expectOnTime("well", []int{1, 3, 1500}[rng.IntN(3)])
					time.Sleep(time.Until(settled))
					if rng.IntN(3) == 0 {
						stop()
						stop = f.lead(3 + step)
					}
					f.expectOnTime("well", []int{1, 200}[rng.IntN(2)])
					if got, want := f.down(), slices.Sorted(maps.Keys(failing)); !slices.Equal(got, want) {
						t.Fatalf("%v are down, want %v", got, want)
					}
				}
				if n := r.counts("a").Of(lease.Irrevocable); n > 0 || f.most > limit {
					t.Errorf("%d leases are irrevocable after up to %d calls at a time, want none and at most %d", n, f.most, limit)
				}
			})
		})
	}
}

// keepInUse gives a connection a lease that outlasts the test.
func (f *fleet) keepInUse(connection string) {
	intent := reserve("a/"+connection+"/lasting", 24*time.Hour)
	intent.Grant.Connection = connection
	f.r.must(intent, &command.Activate{Id: intent.Grant.Id})
}

// expectOnTime lets n leases expire, and waits until they are gone.
func (f *fleet) expectOnTime(connection string, n int) {
	f.r.t.Helper()
	ids := f.expire(connection, n)
	time.Sleep(time.Second + 10*callTime)
	if alive := f.alive(ids); alive > 0 {
		f.r.t.Fatalf("%d of %d logins at %s outlive their leases, while %v are down", alive, n, connection, f.down())
	}
	for _, id := range ids {
		f.r.waitGone(id, time.Duration(n+1)*callTime)
	}
}

// recover repairs a server, lets the leader notice that, and waits for the server's leases.
func (f *fleet) recover(connection string) {
	f.r.t.Helper()
	f.set(connection, nil)
	noteCheck(f.log, connection, nil)
	for begun := time.Now(); f.waiting(connection) > 0; time.Sleep(time.Second) {
		if time.Since(begun) > 80*time.Second { // a requested pause, and a call that hangs
			f.r.t.Fatalf("%d leases are left at %s", f.waiting(connection), connection)
		}
	}
}

// TestALargeBacklogHidesNoOtherServer: a plan looks only at the ends of a queue.
func TestALargeBacklogHidesNoOtherServer(t *testing.T) {
	bubble(t, func(r *rig) {
		f := newFleet(r, lease.MountConfig{})
		f.set("x", errUnreachable)
		f.set("y", errUnreachable)
		f.lead(2)
		for _, connection := range []string{"x", "y", "x"} {
			f.expire(connection, 2100)
			time.Sleep(time.Minute)
		}
		f.recover("y")
		if got := f.down(); !slices.Equal(got, []string{"x"}) {
			t.Errorf("%v are down, want x", got)
		}
	})
}

// TestABacklogOverManyConnectionsIsLockedOut: none of them has enough leases for a batch of its own.
func TestABacklogOverManyConnectionsIsLockedOut(t *testing.T) {
	bubble(t, func(r *rig) {
		f := newFleet(r, lease.MountConfig{})
		var ids []string
		for i := range 60 {
			ids = append(ids, f.expire(fmt.Sprint("c", i), 40)...)
		}
		f.lead(2)
		time.Sleep(time.Second + 10*callTime)
		if alive := f.alive(ids); alive > 0 {
			t.Errorf("%d of %d logins still work", alive, len(ids))
		}
	})
}

// TestTheRateIsThatOfTheMount: connections may lead to one server, which the rate is to protect.
func TestTheRateIsThatOfTheMount(t *testing.T) {
	bubble(t, func(r *rig) {
		const rate = 30
		f := newFleet(r, lease.MountConfig{RevokeRate: rate})
		ids := slices.Concat(f.expire("x", 200), f.expire("y", 50), f.expire("z", 200))
		f.lead(2)
		time.Sleep(time.Second)
		for second := 1; second <= len(ids)/rate; second++ {
			time.Sleep(time.Second - time.Millisecond)
			if dead := len(ids) - f.alive(ids); dead > second*rate {
				t.Fatalf("%d logins have ended after %d s", dead, second)
			}
		}
		r.waitEmpty("a", 5*time.Second)
	})
}

// TestABatchThatFailsPausesOnlyItsConnection: a refused account opens no breaker. At a rate, its failed batch costs a minute.
func TestABatchThatFailsPausesOnlyItsConnection(t *testing.T) {
	bubble(t, func(r *rig) {
		f := newFleet(r, lease.MountConfig{RevokeRate: 2000})
		f.set("x", errAccountRefused)
		f.lead(2)
		f.expire("x", 100)
		time.Sleep(time.Millisecond)
		ids := f.expire("y", 3000)
		time.Sleep(4 * time.Second)
		if alive := f.alive(ids); alive > 0 {
			t.Errorf("%d of %d logins still work", alive, len(ids))
		}
	})
}

// TestARequestIsTriedAtEachConnectionThatIsDown: one retry of a mount finds whichever server is back.
func TestARequestIsTriedAtEachConnectionThatIsDown(t *testing.T) {
	bubble(t, func(r *rig) {
		f := newFleet(r, lease.MountConfig{})
		f.set("x", errUnreachable)
		f.set("y", errUnreachable)
		ids := slices.Concat(f.expire("x", 30), f.expire("y", 30))
		f.lead(2)
		time.Sleep(6 * time.Minute)
		f.set("y", nil)
		r.must(&command.RetryRevocations{Ids: ids})
		time.Sleep(time.Second)
		if x, y := f.waiting("x"), f.waiting("y"); x != 30 || y != 0 {
			t.Errorf("%d leases are left at x and %d at y, want 30 and none", x, y)
		}
	})
}
