//go:build !race

// These tests end tens of thousands of leases, which takes too long with the race detector. Smaller tests run the same code with it.

package expiration_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestL12_MassExpiryIsBounded: a hundred thousand leases end in the same second. Batches are limited, one is under way at a time,
// and all leases are gone in about the second that the log needs for them.
func TestL12_MassExpiryIsBounded(t *testing.T) {
	bubble(t, func(r *rig) {
		const n = 100_000
		batch := make([]fsm.Command, 0, 1000)
		for i := range n {
			batch = append(batch, &command.Issue{Grant: grant(id("locks/x", i), time.Minute+time.Duration(i)*10*time.Microsecond)})
			if len(batch) == cap(batch) {
				r.must(batch...)
				batch = batch[:0]
			}
		}

		r.latency = 4 * time.Millisecond
		r.lead(2, nil)
		time.Sleep(time.Minute)
		begun := time.Now()
		for r.leases() > 0 && time.Since(begun) < 10*time.Second {
			time.Sleep(10 * time.Millisecond)
		}
		if took := time.Since(begun); took > 2*time.Second {
			t.Errorf("gone after %s, want at most 2s at 4ms an entry", took)
		}

		at, cmds := proposed[*command.Expire](r)
		for i, cmd := range cmds {
			if len(cmd.Leases) > expiration.MaxExpire {
				t.Fatalf("a batch of %d, want at most %d", len(cmd.Leases), expiration.MaxExpire)
			}
			if i > 0 && at[i].Sub(at[i-1]) < r.latency {
				t.Fatalf("batches %s apart, want one outstanding at %s each", at[i].Sub(at[i-1]), r.latency)
			}
		}
	})
}

// TestL5_AnOutageOfHalfAnHour: the target is down for half an hour, in which ten thousand leases end. The jitter is always the
// longest, a call takes 300 ms and a log entry 5 ms. Few attempts are made during the outage, no lease becomes irrevocable, and
// all are destroyed at most ten minutes after the repair: the next probe is at most five minutes away, and then 16 parallel calls
// take 10,000 x 300 ms / 16 = 188 s, plus the time of the log.
func TestL5_AnOutageOfHalfAnHour(t *testing.T) {
	bubble(t, func(r *rig) {
		const n = 10_000
		r.issueMany(n, time.Second, 20*time.Minute)
		r.latency = 5 * time.Millisecond
		repair := r.down()
		r.lead(2, func(c *expiration.Config) {
			c.Rand = func() float64 { return 0.999 }
			c.Backends = backend.NewRegistry(r.backend.With(slow{r.backend, 300 * time.Millisecond}))
		})

		time.Sleep(time.Minute)
		since := r.mount("a").Down
		switch {
		case since == nil:
			t.Fatal("after a minute the target is not known to be down")
		case !strings.Contains(since.Error, "connection refused"):
			t.Fatalf("the target is down with %q, want \"connection refused\" in it", since.Error)
		case since.Since > t0InBubble().Add(15*time.Second):
			t.Fatalf("the target is down since %s, want within 15 s of the start", since.Since)
		}

		time.Sleep(30*time.Minute - time.Minute)
		c := r.counts("a")
		if got := len(r.destroyed()); got > 60 {
			t.Errorf("in half an hour: %d calls, want at most 60", got)
		}
		if c.Of(lease.Irrevocable) > 0 {
			t.Errorf("after half an hour: %d irrevocable, want none", c.Of(lease.Irrevocable))
		}
		if c.Of(lease.Revoking) != n {
			t.Errorf("after half an hour: %d revoking, want all %d", c.Of(lease.Revoking), n)
		}
		if d := r.mount("a").Down; d == nil || d.Since != since.Since {
			t.Errorf("down %+v, want since %s", d, since.Since)
		}

		repair()
		took := r.waitEmpty("a", 10*time.Minute)
		t.Logf("all gone %s after the repair", took)
		if living := r.backend.Living(); len(living) != 0 {
			t.Errorf("%d things live on at the target", len(living))
		}

		time.Sleep(time.Second)
		if reports, _ := proposed[*command.SetMountHealth](r); len(reports) != 2 {
			t.Errorf("%d reports, want two, one of each change", len(reports))
		}
		if r.mount("a").Down != nil {
			t.Errorf("after the repair: down = %+v, want nil", r.mount("a").Down)
		}

		for _, want := range []string{`level=WARN msg="a target does not respond: its revocations are paused" ` +
			`mount=a/ namespace="" failures=5 err="connection refused" next_probe=`,
			`level=INFO msg="a target responds again: its revocations resume" mount=a/ namespace=""`} {
			if !strings.Contains(r.logs(), want) {
				t.Errorf("the log lacks %q", want)
			}
		}
	})
}
