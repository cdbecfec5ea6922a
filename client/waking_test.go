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
			left := k.Remaining()
			if isClosed(k.Done()) {
				t.Errorf("after %v, the Keeper has ended, want it to go on", slept)
			}
			if left < 59*time.Minute {
				t.Errorf("after %v, the Keeper has %v left, want at least 59m", slept, left)
			}
		})

		synctest.Test(t, func(t *testing.T) {
			s := new(awakeServer)
			r := keepFor(t, newClient(t, client.Config{Transport: s}), "a/b", 3600, client.RenewerConfig{})
			s.sleep(slept, false)
			if isClosed(r.Done()) {
				t.Errorf("after %v, the Renewer has ended, want it to go on", slept)
			}
			if s.requests != 1 {
				t.Errorf("after %v, the Renewer has made %d requests, want 1", slept, s.requests)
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
			if !isClosed(k.Done()) {
				t.Errorf("without a network: %v: the Keeper goes on, want it ended", withoutNetwork)
			}
			if k.Remaining() != 0 {
				t.Errorf("without a network: %v: the Keeper has %v left, want 0", withoutNetwork, k.Remaining())
			}
			if s.requests == 0 {
				t.Errorf("without a network: %v: the Keeper has made no request, want at least one", withoutNetwork)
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
		if !errors.Is(k.Err(), client.ErrEnding) {
			t.Errorf("got %v, want ErrEnding", k.Err())
		}
		if left := k.Remaining(); left != 3*time.Minute-10*time.Second {
			t.Errorf("got %v left, want the rest of the hour, 2m50s", left)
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

		left := k.Remaining()
		if isClosed(k.Done()) {
			t.Fatal("the Keeper has ended, want it to go on")
		}
		if left < 59*time.Minute {
			t.Fatalf("the Keeper has %v left, want at least 59m", left)
		}
		switch {
		case len(notices) != 2:
			t.Errorf("got %d notices, want 2", len(notices))
		case <-notices != attended.NotRenewed:
			t.Error("the first notice is not NotRenewed, want a notice of the end")
		case <-notices != attended.None:
			t.Error("the second notice is not None, want one that withdraws the first")
		}

		// After a sleep beyond the end, it neither waits nor gives a notice.
		s.sleep(2*time.Hour, true)
		if !isClosed(k.Done()) {
			t.Error("after a sleep beyond the end the Keeper goes on, want it ended")
		}
		if k.Remaining() != 0 {
			t.Errorf("after a sleep beyond the end the Keeper has %v left, want 0", k.Remaining())
		}
		if len(notices) > 0 {
			t.Errorf("after a sleep beyond the end the Keeper has given %d notices, want none", len(notices))
		}
	})
}
