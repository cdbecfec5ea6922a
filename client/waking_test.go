package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/attended"
)

// These tests are not parallel, because a suspension is that of the whole process.

// awakeServer has a lease with a TTL of an hour, and a clock that goes on while its holder sleeps.
type awakeServer struct {
	mu       sync.Mutex
	slept    time.Duration
	expiry   time.Time
	silent   bool
	requests int
}

func (s *awakeServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	s.requests++
	if s.silent {
		s.mu.Unlock()
		return hangs(r)
	}
	defer s.mu.Unlock()

	now := time.Now().Add(s.slept)
	switch {
	case !s.expiry.IsZero() && !now.Before(s.expiry):
		return respond(400, `{"errors":["lease not found"]}`), nil
	case strings.HasSuffix(r.URL.Path, "/lookup"):
		return respond(200, fmt.Sprintf(`{"data":{"ttl":%d}}`, s.expiry.Sub(now)/time.Second)), nil
	}
	s.expiry = now.Add(time.Hour)
	return respond(200, `{"lease_id":"a/b","renewable":true,"lease_duration":3600}`), nil
}

// sleep suspends the holder's machine, and returns when it has been awake again for ten seconds.
func (s *awakeServer) sleep(d time.Duration, wakesWithoutNetwork bool) {
	synctest.Wait()
	s.mu.Lock()
	s.slept += d
	s.silent = wakesWithoutNetwork
	s.requests = 0
	s.mu.Unlock()

	client.Suspend(d)
	time.Sleep(10 * time.Second)
	synctest.Wait()
}

func (s *awakeServer) keep(t *testing.T) *client.Keeper { return s.keepWith(t.Context(), t) }

func (s *awakeServer) keepWith(ctx context.Context, t *testing.T) *client.Keeper {
	k, err := newClient(t, client.Config{Transport: s}).Keep(ctx, client.KeeperConfig{
		NoReplace: true,
		Fetch:     func(ctx context.Context, c *client.Client) (*client.Secret, error) { return c.Read(ctx, "a", nil) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = k.Stop() }) // the server may be silent
	return k
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

func TestAHolderRenewsWhenItWakes(t *testing.T) {
	for _, slept := range []time.Duration{40 * time.Minute, 57 * time.Minute, time.Hour - 5*time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := new(awakeServer)
			k := s.keep(t)
			s.sleep(slept, false)
			if left := k.Remaining(); isClosed(k.Done()) || left < 59*time.Minute {
				t.Errorf("after %v, a Keeper has ended or has only %v left", slept, left)
			}
		})

		synctest.Test(t, func(t *testing.T) {
			s := new(awakeServer)
			r := keepFor(t, newClient(t, client.Config{Transport: s}), "a/b", 3600, client.RenewerConfig{})
			s.sleep(slept, false)
			if isClosed(r.Done()) || s.requests != 1 {
				t.Errorf("after %v, a Renewer has ended, or has made %d requests", slept, s.requests)
			}
		})
	}
}

func TestAHolderThatWakesTooLateAsksAndEnds(t *testing.T) {
	for _, withoutNetwork := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := new(awakeServer)
			k := s.keep(t)
			s.sleep(2*time.Hour, withoutNetwork)
			if !isClosed(k.Done()) || k.Remaining() != 0 || s.requests == 0 {
				t.Errorf("without a network: %v: the Keeper goes on, has %v left, or has not asked", withoutNetwork, k.Remaining())
			}
		})
	}
}

func TestTheLastChanceLeavesTimeToStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(awakeServer)
		k := s.keep(t)
		s.sleep(57*time.Minute, true)
		if !isClosed(k.Done()) {
			t.Fatal("the Keeper still tries after ten seconds")
		}
		if left := k.Remaining(); !errors.Is(k.Err(), client.ErrEnding) || left != 3*time.Minute-10*time.Second {
			t.Errorf("got %v with %v left, want ErrEnding with the rest of the hour", k.Err(), left)
		}

		// The time that is left stays right after the Keeper's end.
		s.sleep(time.Hour, true)
		if left := k.Remaining(); left != 0 {
			t.Errorf("after another sleep, %v are left", left)
		}
	})
}

// causes is an Observer that passes on the cause of each notice.
type causes chan attended.Cause

func (c causes) Begin(attended.Ancestors)      {}
func (c causes) Notify(notice attended.Notice) { c <- notice.Cause }

func TestAPersonsKeeperWaitsForTheNetworkAfterASleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, notices := new(awakeServer), make(causes, 10)
		k := s.keepWith(attended.NewContext(t.Context(), notices), t)

		// The network returns five seconds before the end.
		s.sleep(57*time.Minute, true)
		time.Sleep(k.Remaining() - 5*time.Second)
		s.sleep(0, false)

		if left := k.Remaining(); isClosed(k.Done()) || left < 59*time.Minute {
			t.Fatalf("the Keeper has ended or has only %v left", left)
		}
		if len(notices) != 2 || <-notices != attended.NotRenewed || <-notices != attended.None {
			t.Error("want a notice of the end, and one that withdraws it")
		}

		// After a sleep beyond the end, it neither waits nor gives a notice.
		s.sleep(2*time.Hour, true)
		if !isClosed(k.Done()) || k.Remaining() != 0 || len(notices) > 0 {
			t.Errorf("the Keeper goes on, has %v left, or has given %d notices", k.Remaining(), len(notices))
		}
	})
}
