package withserver_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// holdBackReleases makes releases time out, and applies other to all other requests. The function that it returns delivers the
// releases.
func (l *link) holdBackReleases(other fault) (deliver func()) {
	var mu sync.Mutex
	var held []*http.Request
	l.set(func(r *http.Request, pass http.RoundTripper) (*http.Response, error) {
		if !strings.Contains(r.URL.Path, "sys/leases/revoke") {
			return other(r, pass)
		}
		mu.Lock()
		held = append(held, r.Clone(context.Background()))
		mu.Unlock()
		return silent(r, pass)
	})

	return func() {
		if len(held) == 0 {
			l.c.t.Fatal("no release was sent")
		}
		for _, r := range held {
			if _, err := l.c.RoundTrip(r); err != nil {
				l.c.t.Fatal(err)
			}
		}
		synctest.Wait()
	}
}

func passing(r *http.Request, pass http.RoundTripper) (*http.Response, error) {
	return pass.RoundTrip(r)
}

func TestADelayedReleaseDoesNotFreeTheNextAcquisition(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		l := c.link()
		lock := l.lock()
		first := true
		deliver := l.holdBackReleases(func(r *http.Request, pass http.RoundTripper) (*http.Response, error) {
			if !first {
				return pass.RoundTrip(r)
			}
			first = false
			_, _ = pass.RoundTrip(r)
			return silent(r, pass)
		})
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := lock.Acquire(short); err == nil {
			t.Fatal("got the lock without a response")
		}

		l.set(nil)
		begin := time.Now()
		held := mustHold(t, lock.Acquire)
		if took := time.Since(begin); took > time.Second {
			t.Errorf("waited for %v behind its own lease", took)
		}
		deliver()
		if holders := c.lockState().Holders; len(holders) != 1 || holders[0].FencingToken != held.FencingToken() {
			t.Errorf("the server has the holders %+v, want the token %d", holders, held.FencingToken())
		}
	})
}

func TestALeaseWhoseReleaseWasSentIsNotResumed(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		l := c.link()
		lock := l.Lock(lockName, client.LockConfig{TTL: time.Hour})
		held := mustHold(t, lock.Acquire)
		l.holdBackReleases(passing)
		refused := func(when string) {
			if resumed, err := lock.Resume(t.Context(), held.Lease()); !errors.Is(err, client.ErrLockLost) {
				t.Errorf("%s: got %v, want ErrLockLost", when, err)
				t.Cleanup(func() { _ = resumed.Release() })
			}
		}

		released := make(chan error)
		go func() { released <- held.Release() }()
		synctest.Wait()
		refused("during the release")

		if <-released == nil {
			t.Fatal("Release reports no error")
		}
		refused("after the release timed out")
	})
}

// With one address, such as a balancer's, the client cannot move on to another node.
func TestAReleaseThatReachesAHungNodeIsRepeated(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		l := c.link()
		held := mustHold(t, l.lock().Acquire)
		l.once(silent)
		begin := time.Now()
		err, took := held.Release(), time.Since(begin)
		if err != nil {
			t.Errorf("Release: %v", err)
		}
		if took > lockTTL/3 {
			t.Errorf("Release took %v, want at most %v", took, lockTTL/3)
		}
		if len(c.lockState().Holders) > 0 {
			t.Errorf("the state is %+v, want no holder", c.lockState())
		}
	})
}

// A node answers health checks, but its writes hang. AttemptTimeout is the setting for that.
func TestAReleaseMovesOnAfterAttemptTimeout(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		l := c.link()
		cl, err := client.New(client.Config{
			Address: "http://n1:1,http://n2:2", Transport: l, Token: lessortest.RootToken, AttemptTimeout: 6 * time.Second,
		})
		if err != nil {
			t.Fatal(err)
		}

		held := mustHold(t, cl.Lock(lockName, client.LockConfig{}).Acquire)
		time.Sleep(4 * time.Second)
		l.set(func(r *http.Request, pass http.RoundTripper) (*http.Response, error) {
			if strings.Contains(r.URL.Path, "sys/health") {
				return responding(200, "{}")(r, pass)
			}
			if strings.Contains(r.URL.Path, "revoke") && r.URL.Port() == "1" {
				return silent(r, pass)
			}
			return pass.RoundTrip(r)
		})

		if err := held.Release(); err != nil {
			t.Error(err)
		}
	})
}

func TestAReleaseWaitsForASlowResponse(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		l := c.link()
		held := mustHold(t, l.lock().Acquire)
		time.Sleep(4 * time.Second)
		l.set(func(r *http.Request, pass http.RoundTripper) (*http.Response, error) {
			resp, err := pass.RoundTrip(r)
			select {
			case <-time.After(6 * time.Second):
				return resp, err
			case <-r.Context().Done():
				return nil, r.Context().Err()
			}
		})
		if err := held.Release(); err != nil {
			t.Error(err)
		}
	})
}

func TestAKeeperRepeatsARevocationAtAHungNode(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		l := c.link()
		k, err := l.Keep(t.Context(), client.KeeperConfig{Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			return c.Write(ctx, lockName, map[string]any{"ttl": "5m"})
		}})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		l.once(silent)
		if err := k.Stop(); err != nil {
			t.Errorf("Stop: %v", err)
		}
		if len(c.lockState().Holders) > 0 {
			t.Errorf("got %d holders after Stop, want none", len(c.lockState().Holders))
		}
	})
}
