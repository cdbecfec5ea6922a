package client_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// oneFault is trouble at a single address that a holder can survive: either by waiting, or on another connection. It cannot tell which.
type oneFault struct {
	holder  string
	h2      bool
	from    int32         // the first request that it affects
	delay   time.Duration // how long the responses to that request and all later ones take; 0: its connection hangs
	noDials bool          // with a delay: no connection can be opened, as when DNS is down
}

// So a holder must give up nothing that may still work, and must try another connection meanwhile.
func TestHoldersSurviveWhatWaitingOrAnotherConnectionWould(t *testing.T) {
	seed := testseed.Get(t)
	holders := []string{"renewer", "lock", "lock with limited uses", "keeper", "keeper with login", "keeper with token"}
	for run := range uint64(testsize.Pick(60, 400)) {
		rng := rand.New(rand.NewPCG(seed, run))
		s := oneFault{holder: holders[int(run)%len(holders)], h2: rng.IntN(2) == 0, from: 3 + rng.Int32N(3)}
		if rng.IntN(2) == 0 {
			s.delay = time.Duration(1+rng.IntN(1400)) * time.Millisecond
			s.noDials = rng.IntN(2) == 0 && (s.h2 || !strings.HasPrefix(s.holder, "keeper")) // a Keeper makes calls side by side
		}
		if s.holder == "keeper with token" { // its second request is the look-up of the token
			s.from--
		}
		if s.holder == "keeper with login" { // two calls share the time
			s.delay /= 3
		}

		synctest.Test(t, func(t *testing.T) {
			if err := s.hold(t, newClient(t, s.start(t).config())); err != nil {
				t.Errorf("%+v: %v", s, err)
			}
		})
	}
}

func (s oneFault) start(t *testing.T) *front {
	var requests atomic.Int32
	var hanging sync.Map
	f := newFront(t, s.h2, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		n := requests.Add(1)
		if n == s.from && s.delay == 0 {
			hanging.Store(r.RemoteAddr, true)
		}
		if _, hangs := hanging.Load(r.RemoteAddr); hangs {
			<-r.Context().Done()
		} else if n >= s.from {
			linger(r, s.delay)
		}

		if s.holder == "lock with limited uses" {
			w.Header().Set(client.UseSpentHeader, "true")
		}
		switch r.URL.Path {
		case "/v1/auth/approle/login":
			fmt.Fprintf(w, `{"auth":{"client_token":"t%d","accessor":"a","lease_duration":15}}`, n)
		case "/v1/fixed":
			fmt.Fprintf(w, `{"lease_id":"fixed/%d","lease_duration":15}`, n)
		default:
			grant(w, body)
		}
	})

	dialWith(t, func(ctx context.Context, network, address string) (net.Conn, error) {
		if s.noDials && requests.Load() >= s.from {
			return nil, &net.DNSError{Err: "no answer"}
		}
		return f.dial(ctx, network, address)
	})
	return f
}

func (s oneFault) hold(t *testing.T, c *client.Client) error {
	switch s.holder {
	case "renewer":
		r := keepLease(t, c, 0)
		time.Sleep(80 * time.Second)
		r.Stop()
		return r.Err()
	case "keeper with token":
		return s.keep(t, c.WithToken("t"))
	case "keeper", "keeper with login":
		return s.keep(t, c)
	}
	held, err := c.Lock("locks/a", client.LockConfig{}).Acquire(t.Context())
	if err != nil {
		return err
	}
	defer held.Release()
	time.Sleep(time.Minute)
	return held.Err()
}

// keep has a Keeper replace credentials that cannot be renewed, or whose tokens cannot.
func (s oneFault) keep(t *testing.T, c *client.Client) error {
	config, path := client.KeeperConfig{CheckInterval: time.Hour}, "fixed"
	if s.holder == "keeper with login" {
		path = "renewable"
		config.Login = func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			return c.Write(ctx, "auth/approle/login", nil)
		}
	}
	config.Fetch = func(ctx context.Context, c *client.Client) (*client.Secret, error) { return c.Read(ctx, path, nil) }

	ends := time.Now().Add(15 * time.Second)
	keeper, err := c.Keep(t.Context(), config)
	if err != nil {
		return err
	}
	defer keeper.Stop()

	for i := range 4 {
		select {
		case <-keeper.Changes():
		case <-time.After(time.Until(ends)):
		}
		if !time.Now().Before(ends) {
			return fmt.Errorf("credential %d has ended without a replacement", i+1)
		}
		ends = time.Now().Add(15 * time.Second)
	}
	return nil
}
