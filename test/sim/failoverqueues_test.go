package sim

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// queueWait outlasts a holder that has died, and the deadline of its intent.
const queueWait = "50s"

func (s *session) queueForLock() {
	path := locksPath + "/" + s.slug()
	s.queue(path, func(c *session) (release func()) {
		secret := c.take(path, map[string]any{"wait": queueWait, "ttl": "8s"})
		if secret == nil {
			return nil
		}
		return func() { c.revokeLease(secret.LeaseID, true) }
	})
}

func (s *session) queueForCredential() {
	if !s.run.mount.holders {
		return
	}
	s.queue(credsPath(soloRole), func(c *session) (release func()) {
		credential := c.getCredential(soloRole, "?wait="+queueWait)
		if credential == nil {
			return nil
		}
		return func() { c.revokeCredential(credential) }
	})
}

// queue lets sessions at several nodes line up behind this one, each when the one before it is in the queue, and checks that they
// are served in that order. acquire returns nil if it fails.
func (s *session) queue(path string, acquire func(c *session) (release func())) {
	if !s.getToken(0) {
		return
	}
	release := acquire(s)
	if release == nil {
		return
	}

	var served []int // guarded by world.mu
	var waiters sync.WaitGroup
	for place := range 3 {
		c := s.run.newSession(s.actor, fmt.Sprint("waiter ", place))
		s.children, s.related = append(s.children, c), append(s.related, c.name)
		if !c.getToken(0) {
			continue
		}

		var ended atomic.Bool
		waiters.Go(func() {
			asked := c.since()
			release := acquire(c)
			ended.Store(true)
			if release == nil {
				return
			}
			if !c.run.mayBeLate(c.entry.id, asked, c.since()) {
				c.count("waiters whose order was checked")
				c.record(func(*judge.History) { served = append(served, place) })
			}
			c.wait(0, 5*time.Millisecond)
			release()
			c.checkHoldings()
		})

		for pause := time.Millisecond; !ended.Load() && !c.waitsFor(path); pause = min(2*pause, time.Second) {
			time.Sleep(pause)
		}
	}

	s.wait(0, 10*time.Millisecond)
	release()
	waiters.Wait()

	if !slices.IsSorted(served) {
		s.violate(ruleOrder, "the waiters for %s were served in the order %v", path, served)
	}
}

func (s *session) waitsFor(path string) (waits bool) {
	s.run.inspect(func(v *fsm.View, now lease.Time) {
		queue := v.Lock(s.run.namespaceID(v), path, now, 100).Queue
		waits = slices.ContainsFunc(queue, func(w fsm.LockWaiter) bool { return w.DisplayName == "token-"+s.slug() })
	})
	return waits
}
