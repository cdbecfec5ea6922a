package withserver_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

const (
	lockName = "locks/a"
	lockTTL  = 15 * time.Second
)

// withLocks runs a test in a bubble, with a real server that has a mount of type lock at locks/.
func withLocks(t *testing.T, test func(t *testing.T, c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		c.must("sys/mounts/locks", map[string]any{"type": "lock"})
		test(t, c)
	})
}

// fault stands between one client and the cluster; pass sends the request on.
type fault func(r *http.Request, pass http.RoundTripper) (*http.Response, error)

// link is the network of one client.
type link struct {
	*client.Client
	c     *cluster
	fault atomic.Pointer[fault]
}

func (c *cluster) link() *link {
	l := &link{c: c}
	l.set(nil)
	l.Client = newClient(c.t, client.Config{Transport: l, Token: lessortest.RootToken})
	return l
}

// RoundTrip implements http.RoundTripper.
func (l *link) RoundTrip(r *http.Request) (*http.Response, error) {
	if f := *l.fault.Load(); f != nil {
		return f(r, l.c)
	}
	return l.c.RoundTrip(r)
}

func (l *link) set(f fault) { l.fault.Store(&f) }

func (l *link) lock() *client.Lock { return l.Lock(lockName, client.LockConfig{}) }

func refusing(*http.Request, http.RoundTripper) (*http.Response, error) {
	return nil, errors.New("connection refused")
}

func silent(r *http.Request, _ http.RoundTripper) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func losingResponses(r *http.Request, pass http.RoundTripper) (*http.Response, error) {
	_, _ = pass.RoundTrip(r)
	return nil, errors.New("connection reset by peer")
}

func responding(status int, body string) fault {
	return func(*http.Request, http.RoundTripper) (*http.Response, error) {
		return &http.Response{StatusCode: status, Header: http.Header{"Retry-After": {"1"}},
			Body: io.NopCloser(strings.NewReader(body))}, nil
	}
}

// once applies a fault to the next request only.
func (l *link) once(f fault) {
	l.set(func(r *http.Request, pass http.RoundTripper) (*http.Response, error) {
		l.set(nil)
		return f(r, pass)
	})
}

// mustHold calls acquire, and releases the lock at the end of the test.
func mustHold(t *testing.T, acquire func(context.Context) (*client.HeldLock, error)) *client.HeldLock {
	t.Helper()
	held, err := acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = held.Release() }) // the test may have cut it off
	return held
}

// queue starts to wait for a lock, and returns when the request is in the queue.
func queue(t *testing.T, acquire func(context.Context) (*client.HeldLock, error)) <-chan *client.HeldLock {
	got := make(chan *client.HeldLock, 1)
	go func() {
		if held, err := acquire(t.Context()); err == nil {
			t.Cleanup(func() { _ = held.Release() }) // the test may have cut it off
			got <- held
		} else if t.Context().Err() == nil {
			t.Error(err)
			close(got)
		}
	}()
	synctest.Wait()
	return got
}

func (c *cluster) lockState() *client.LockState {
	c.t.Helper()
	state, err := c.link().lock().State(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	return state
}
