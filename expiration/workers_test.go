package expiration_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/internal/lease"
)

// late is the longest time after a lease's end at which its first call may begin (L3).
const late = time.Second

// hanging enables a mount and issues 20 of its leases, which end after ttl. The calls for every nth lease hang.
func (r *rig) hanging(name string, ttl time.Duration, nth int) {
	r.t.Helper()
	r.must(mount(name, name+"/", "fake"))
	for i := range 20 {
		r.target(id(name+"/creds", i), ttl)
		if i%nth == 0 {
			r.backend.Inject(fake.Fault{Action: fake.Destroy, Name: "x:" + id(name+"/creds", i), Until: make(chan struct{})})
		}
	}
}

// healthy issues a lease at a working target every 250 ms for the given time, and fails unless every lease is revoked in time.
func (r *rig) healthy(lasts time.Duration) {
	r.t.Helper()
	const every = 250 * time.Millisecond
	begun := time.Now()
	for i := range int(lasts / every) {
		r.target(id("b/creds", i), time.Second+time.Duration(i)*every)
	}
	for i := range int(lasts / every) {
		r.waitGone(id("b/creds", i), time.Hour)
		if took, end := time.Since(begun), time.Second+time.Duration(i)*every; took < end || took > end+late {
			r.t.Fatalf("lease %d of the healthy mount went after %s, want %s to %s", i, took, end, end+late)
		}
	}
}

// TestL7_ManyHangingMountsDelayNoOther: however many mounts hang, and in whatever way, the leases of another mount are revoked in
// time.
func TestL7_ManyHangingMountsDelayNoOther(t *testing.T) {
	for _, c := range []struct {
		name string
		hang func(*rig)
	}{
		{"eight at once", func(r *rig) {
			for m := range 8 {
				r.hanging(fmt.Sprintf("h%d", m), time.Second, 1)
			}
		}},
		{"a hundred at once", func(r *rig) {
			for m := range 100 {
				r.hanging(fmt.Sprintf("h%d", m), time.Second, 1)
			}
		}},
		{"three hundred at once", func(r *rig) {
			for m := range 300 {
				r.hanging(fmt.Sprintf("h%d", m), time.Second, 1)
			}
		}},
		{"a hundred, one after the other", func(r *rig) {
			for m := range 100 {
				r.hanging(fmt.Sprintf("h%d", m), time.Second+time.Duration(m)*200*time.Millisecond, 1)
			}
		}},
		{"a hundred that answer every other call", func(r *rig) {
			for m := range 100 {
				r.hanging(fmt.Sprintf("h%d", m), time.Second, 2)
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				c.hang(r)
				r.lead(2, nil)

				r.healthy(35 * time.Second)
				if got := r.backend.Peak(""); got > expiration.DefaultWorkers+expiration.MaxSlow {
					t.Errorf("%d calls at once, want at most %d", got, expiration.DefaultWorkers+expiration.MaxSlow)
				}
			})
		})
	}
}

// TestS24_HangingCallsEndWithTheLeadership: the workers of hanging calls end with the leadership, however many there are.
func TestS24_HangingCallsEndWithTheLeadership(t *testing.T) {
	bubble(t, func(r *rig) {
		for m := range 100 {
			r.hanging(fmt.Sprintf("h%d", m), time.Second, 1)
		}
		stop := r.lead(2, nil)
		time.Sleep(20 * time.Second)
		if n := r.backend.Running(""); n < expiration.DefaultWorkers+100 {
			t.Fatalf("%d calls hang, want more than there are workers", n)
		}

		begun := time.Now()
		stop()
		if took := time.Since(begun); took > 0 {
			t.Errorf("the stop took %s, want no time", took)
		}
		if n := r.backend.Running(""); n > 0 {
			t.Errorf("%d calls still run after the stop, want none", n)
		}
	})
}

// TestWorkersAreBoundedInAll: the total number of calls that return soon is limited, whatever the mounts allow, and mounts
// get fair shares. Slow calls make room for others, up to the limits of their mounts.
func TestWorkersAreBoundedInAll(t *testing.T) {
	bubble(t, func(r *rig) {
		release := r.backend.Hang(fake.Destroy)
		for i := range 20 {
			r.target(id("a/creds", i), time.Second)
			r.target(id("b/creds", i), time.Second)
		}

		r.lead(2, func(c *expiration.Config) { c.Workers = 10 })
		time.Sleep(1200 * time.Millisecond)
		if all := r.backend.Running(""); all != 10 {
			t.Errorf("%d calls run, want 10", all)
		}
		if a := r.backend.Running("a/"); a != 5 {
			t.Errorf("%d calls run at a/, want 5", a)
		}
		if b := r.backend.Running("b/"); b != 5 {
			t.Errorf("%d calls run at b/, want 5", b)
		}

		time.Sleep(time.Second)
		a, b := r.backend.Running("a/"), r.backend.Running("b/")
		if a != lease.DefaultRevokeConcurrency {
			t.Errorf("%d calls hang at a/, want %d", a, lease.DefaultRevokeConcurrency)
		}
		if b != a {
			t.Errorf("%d calls hang at b/, want %d as at a/", b, a)
		}

		release()
		r.waitIdle()
		if n := r.leases(); n != 0 {
			t.Errorf("%d leases left after the release, want 0", n)
		}
	})
}
