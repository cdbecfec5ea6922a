package expiration_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

var errHangs = errors.New("the server hangs")

// fleet is a disabler with a server for each connection of the mount "a". The lease "a/x/000001" is at the connection "x".
type fleet struct {
	*disabler
	log    *backend.CallLog
	issued int

	mu    sync.Mutex // guards the fields below
	errs  map[string]error
	tried map[string]time.Time // when the last attempt at a connection began
}

func newFleet(r *rig, conf lease.MountConfig) *fleet {
	f := &fleet{disabler: r.withDisabler(0, conf), errs: map[string]error{}, tried: map[string]time.Time{},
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
	s.fleet.noteAttempt(connectionOf(d))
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

func (f *fleet) noteAttempt(connection string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tried[connection] = time.Now()
}

func (f *fleet) lastAttempt(connection string) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.tried[connection]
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

// working returns the connections that have ended leases, and whose servers work.
func (f *fleet) working() (connections []string) {
	f.r.state.Read(func(v *fsm.View) {
		for _, e := range v.AttemptEndpoints("a") {
			if f.errAt(e.Connection) == nil {
				connections = append(connections, e.Connection)
			}
		}
	})
	return connections
}
