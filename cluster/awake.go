package cluster

import (
	"context"
	"sync"
	"time"
)

// awakeClock is monotonic time without the pauses of the process, as by SIGSTOP or a migration of its machine. A disk, a peer or a
// target is blamed only for time on this clock. Leases, log time and the age of the state must not use it: a pause counts for them.
//
// The clock is read at every tick, so a much longer gap between two readings means that the process did not run.
type awakeClock struct {
	mono func() time.Time
	tick time.Duration

	mu     sync.Mutex // guards the fields below
	read   time.Time  // the last reading of mono
	paused time.Duration
}

func newAwakeClock(mono func() time.Time, tick time.Duration) *awakeClock {
	return &awakeClock{mono: mono, tick: max(tick, time.Millisecond), read: mono()}
}

// Now returns a time that is only useful for comparison with other results of Now.
func (c *awakeClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.mono()
	if gap := now.Sub(c.read); gap > 2*c.tick {
		c.paused += gap
	}
	c.read = now
	return now.Add(-c.paused)
}

// run reads the clock at every tick, and then calls watch, which must not block.
func (c *awakeClock) run(ctx context.Context, watch func()) {
	tick := time.NewTicker(c.tick)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		c.Now()
		watch()
	}
}
