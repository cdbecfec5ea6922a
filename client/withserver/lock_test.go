package withserver_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

func TestLockIsHandedOverInOrderAfterLongWaits(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		held := mustHold(t, c.link().lock().Acquire)
		var waiters []<-chan *client.HeldLock
		for range 4 {
			waiters = append(waiters, queue(t, c.link().lock().Acquire))
			time.Sleep(7 * time.Second)
		}

		time.Sleep(3 * time.Minute) // many times the TTL, the mount's maximum and the wait of one call
		time.Sleep(time.Second / 2) // calls end on whole seconds, and a waiter is passed over between two
		for i, waiter := range waiters {
			if err := held.Err(); err != nil {
				t.Fatalf("before the turn of waiter %d the holder has lost the lock: %v", i, err)
			}
			if len(waiter) > 0 {
				t.Fatalf("waiter %d has the lock before its turn", i)
			}

			begin, last := time.Now(), held.FencingToken()
			if err := held.Release(); err != nil {
				t.Fatalf("Release before waiter %d: %v", i, err)
			}
			if !errors.Is(context.Cause(held.Context()), client.ErrLockReleased) {
				t.Fatalf("after Release the context ends with %v, want ErrLockReleased", context.Cause(held.Context()))
			}

			held = <-waiter
			if held.FencingToken() <= last {
				t.Errorf("waiter %d got the token %d, want more than %d", i, held.FencingToken(), last)
			}
			if time.Since(begin) > 0 {
				t.Errorf("waiter %d got the lock after %v, want it at once", i, time.Since(begin))
			}
		}
	})
}

// A semaphore of another library admitted too many on its non-blocking path (python-zk/kazoo#214).
func TestTryAcquireAdmitsNoMoreThanTheLimit(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		semaphore := c.link().Semaphore(lockName, 3, client.LockConfig{})
		var slots [3]atomic.Int32
		var all sync.WaitGroup

		for range 20 {
			all.Go(func() {
				if held, err := semaphore.TryAcquire(t.Context()); err == nil {
					slots[held.Slot()].Add(1)
					t.Cleanup(func() { _ = held.Release() })
				} else if !errors.Is(err, client.ErrLockHeld) {
					t.Error(err)
				}
			})
		}
		all.Wait()

		for i := range slots {
			if n := slots[i].Load(); n != 1 {
				t.Errorf("slot %d has %d holders, want 1", i, n)
			}
		}

		if _, err := c.link().lock().Acquire(t.Context()); client.CodeOf(err) != client.Invalid {
			t.Errorf("another limit: got %v, want a refusal", err)
		}
	})
}

func TestALostResponseMakesNobodyWaitBehindItself(t *testing.T) {
	for name, lose := range map[string]func(*testing.T, *link, *client.Lock){
		"within one call": func(_ *testing.T, l *link, _ *client.Lock) { l.once(losingResponses) },
		"in a call that was given up": func(t *testing.T, l *link, lock *client.Lock) {
			l.set(losingResponses)
			if _, err := lock.TryAcquire(t.Context()); client.CodeOf(err) != client.Uncertain {
				t.Fatalf("got %v, want an uncertain outcome", err)
			}
			l.set(nil)
		},
		"after a release that failed": func(t *testing.T, l *link, lock *client.Lock) {
			held := mustHold(t, lock.Acquire)
			l.set(refusing)
			if held.Release() == nil {
				t.Fatal("Release reports no error")
			}
			l.set(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLocks(t, func(t *testing.T, c *cluster) {
				l := c.link()
				lock := l.Lock(lockName, client.LockConfig{TTL: time.Minute})
				lose(t, l, lock)

				begin := time.Now()
				held := mustHold(t, lock.Acquire)
				took, left := time.Since(begin), time.Until(held.Deadline())
				if took > time.Second/2 {
					t.Errorf("got the lock after %v, want it at once", took)
				}
				if left < 55*time.Second {
					t.Errorf("got the lock for %v, want it for its TTL, at least 55s", left)
				}
			})
		})
	}
}

func TestAGrantThatEndedUnseenIsAskedForAgain(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		l := c.link()
		l.once(func(r *http.Request, pass http.RoundTripper) (*http.Response, error) {
			defer time.Sleep(2 * lockTTL)
			return losingResponses(r, pass)
		})
		if held := mustHold(t, l.lock().Acquire); c.lockState().Holders[0].FencingToken != held.FencingToken() {
			t.Error("the holder has another token than the server")
		}
	})
}

func TestGivingUpLeavesNothingBehind(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		l := c.link()
		l.once(func(r *http.Request, pass http.RoundTripper) (*http.Response, error) {
			_, _ = pass.RoundTrip(r)
			return silent(r, pass)
		})
		try := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := l.lock().Acquire(ctx)
			return err
		}

		if err := try(); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("a grant without a response: got %v, want a timeout", err)
		}
		if len(c.lockState().Holders) > 0 {
			t.Fatalf("after giving up the state is %+v, want no holder", c.lockState())
		}

		held := mustHold(t, c.link().lock().Acquire)
		err := try()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a held lock: got %v, want a timeout", err)
		}
		if !errors.Is(err, client.ErrLockHeld) {
			t.Errorf("a held lock: got %v, want ErrLockHeld in it", err)
		}

		if err := held.Release(); err != nil {
			t.Errorf("Release: %v", err)
		}
		if len(c.lockState().Holders) > 0 {
			t.Errorf("after Release the state is %+v, want no holder", c.lockState())
		}
	})
}

// A holder that was restarted wants its lock back (etcd-io/etcd#7166).
func TestResumeAfterARestart(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		before := c.link()
		saved := mustHold(t, before.lock().Acquire).Lease()
		waiter := queue(t, c.link().lock().Acquire)
		before.set(refusing)
		time.Sleep(lockTTL / 2)

		resume := func(ctx context.Context) (*client.HeldLock, error) { return c.link().lock().Resume(ctx, saved) }
		held := mustHold(t, resume)
		time.Sleep(3 * lockTTL)
		if held.Err() != nil {
			t.Fatalf("after Resume: got %v, want the lock held", held.Err())
		}
		if held.FencingToken() != saved.FencingToken {
			t.Fatalf("after Resume: got the token %d, want %d", held.FencingToken(), saved.FencingToken)
		}
		if len(waiter) > 0 {
			t.Fatal("after Resume: the waiter has the lock, want it to wait")
		}

		if _, err := c.link().Lock("locks/b", client.LockConfig{}).Resume(t.Context(), saved); err == nil {
			t.Error("the lease of one name was resumed as the lock of another")
		}

		if err := held.Release(); err != nil {
			t.Fatal(err)
		}
		<-waiter
		if _, err := resume(t.Context()); !errors.Is(err, client.ErrLockLost) {
			t.Errorf("Resume after the lock has changed hands: got %v, want ErrLockLost", err)
		}
	})
}

func TestDo(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		l := c.link()
		ctx, cancel := context.WithCancel(t.Context())
		err := l.lock().Do(ctx, func(ctx context.Context, held *client.HeldLock) error {
			cancel()
			<-ctx.Done()
			time.Sleep(2 * lockTTL) // work that is slow to stop is still protected
			return held.Err()
		})
		if err != nil {
			t.Errorf("canceled work: got %v, want the lock held until the work returns", err)
		}
		if len(c.lockState().Holders) > 0 {
			t.Errorf("canceled work: the state is %+v, want the lock released", c.lockState())
		}

		err = l.lock().Do(t.Context(), func(ctx context.Context, _ *client.HeldLock) error {
			if _, err := l.RevokePrefix(ctx, "locks", client.Waiting); err != nil {
				t.Error(err)
			}
			<-ctx.Done()
			return nil
		})
		state := c.lockState()
		if !errors.Is(err, client.ErrLockLost) {
			t.Errorf("work that ignores the loss: got %v and %+v, want ErrLockLost", err, state)
		}
	})
}

func TestALockInANamespace(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		c.must("sys/namespaces/team", nil)
		c.must("team/sys/namespaces/shop", nil)
		c.must("team/shop/sys/mounts/locks", map[string]any{"type": "lock"})
		for namespace, path := range map[string]string{"": "team/shop/locks/a", "team": "shop/locks/a", "team/shop/": "locks/a"} {
			held := mustHold(t, c.link().WithNamespace(namespace).Lock(path, client.LockConfig{}).TryAcquire)
			time.Sleep(2 * lockTTL)
			if err := errors.Join(held.Err(), held.Release()); err != nil {
				t.Errorf("%s in the namespace %q: %v", path, namespace, err)
			}
		}
	})
}

func TestALockInAnotherMountIsRefused(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		c.must("sys/mounts/plain", map[string]any{"type": "lease"})
		if _, err := c.link().Lock("plain/a", client.LockConfig{}).Acquire(t.Context()); !errors.Is(err, client.ErrNotALock) {
			t.Errorf("got %v, want ErrNotALock", err)
		}
		if left, err := c.link().ListLeases(t.Context(), "plain/a", client.Page{}); client.CodeOf(err) != client.NotFound {
			t.Errorf("got %+v and %v, want no lease left", left, err)
		}
	})
}

func TestBreakingEveryPlaceIsNotRepeated(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		mustHold(t, c.link().lock().Acquire)
		waiter, l := queue(t, c.link().lock().Acquire), c.link()
		l.once(losingResponses)
		if _, err := l.BreakLock(t.Context(), lockName, 0); client.CodeOf(err) != client.Uncertain {
			t.Errorf("got %v, want an uncertain outcome", err)
		}
		if next, holders := <-waiter, c.lockState().Holders; len(holders) != 1 || holders[0].FencingToken != next.FencingToken() {
			t.Errorf("the holders are %+v, want the waiter", holders)
		}
	})
}

func TestElectionIsObservedThroughAnOutage(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		candidate := func(address string) *client.Election {
			return c.link().Election(lockName, client.LockConfig{Data: map[string]any{"address": address}})
		}
		observer := c.link()
		election := observer.Election(lockName, client.LockConfig{})

		if _, err := election.Leader(t.Context()); !errors.Is(err, client.ErrNoLeader) {
			t.Errorf("got %v, want ErrNoLeader", err)
		}

		ctx, cancel := context.WithCancel(t.Context())
		result := make(chan string)
		go func() {
			var seen []string
			for leader, err := range election.Observe(ctx) {
				switch {
				case err != nil:
					seen = append(seen, "end")
				case leader == nil:
					seen = append(seen, "none")
				default:
					seen = append(seen, leader.Data["address"].(string))
				}
			}
			result <- strings.Join(seen, " ")
		}()
		synctest.Wait()

		first, second := mustHold(t, candidate("one").Campaign), queue(t, candidate("two").Campaign)
		observer.set(refusing)
		time.Sleep(time.Minute)
		_ = first.Release()
		observer.set(nil)
		time.Sleep(2 * time.Second)
		_ = (<-second).Release()
		synctest.Wait()
		cancel()

		if got, want := <-result, "none one two none end"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
