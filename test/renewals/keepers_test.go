package renewals

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// gap is a time in which a Keeper has no valid credential.
type gap struct {
	after    *lease // the one that has expired
	from, to time.Duration
}

// An outage outlasts the credentials of some Keepers. Each must have a new one soon after the outage.
func TestNoKeeperIsWithoutACredentialLongerThanNeeded(t *testing.T) {
	gaps := 0
	for seed := range uint64(testsize.Pick(24, 240)) {
		s := generateLongOutage(*firstSeed + seed)
		for _, g := range playKeepers(t, s) {
			gaps++
			if s.tooLong(g) {
				t.Errorf("seed %d: no credential from %v to %v: %+v", *firstSeed+seed, g.from, g.to, s)
			}
		}
	}

	if gaps == 0 {
		t.Error("no credential has expired: this test proves nothing")
	}
}

// generateLongOutage draws a fault that begins before the first renewal, and ends from a moment to some minutes after the expiry.
func generateLongOutage(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.Leases, g.Targets, g.Capacity = pick(g, 1, 3), 1, 256
	g.TTL = pick[time.Duration](g, 15, 40, 60, 300, 3600) * time.Second
	g.Network = pick[time.Duration](g, 1, 10, 80) * time.Millisecond
	g.Commit, g.Target = g.between(2*time.Millisecond, 30*time.Millisecond), g.between(5*time.Millisecond, 100*time.Millisecond)
	g.Balancer = pick(g, "", "http", "tcp")

	begin := g.TTL / 4
	end := g.TTL + g.between(0, pick(g, 5*time.Second, 30*time.Second, 5*time.Minute))
	g.add(pick(g, down, down, hung, leaderless), 0, begin, end-begin)
	g.Length = end + time.Minute

	return g.scenario
}

// playKeepers has a Keeper hold a credential for each lease of the scenario, and returns their gaps.
func playKeepers(t *testing.T, s scenario) (gaps []gap) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(s)
		c := newClient(t, w)

		var keepers sync.WaitGroup
		for range s.Leases {
			keepers.Go(func() {
				found := keepCredential(t, w, c)
				w.locked(func() { gaps = append(gaps, found...) })
			})
		}
		keepers.Wait()
	})
	return gaps
}

// keepCredential runs one Keeper until the end of the scenario.
func keepCredential(t *testing.T, w *world, c *client.Client) (gaps []gap) {
	k, err := c.Keep(t.Context(), client.KeeperConfig{Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
		return c.Read(ctx, credsPath, nil)
	}})
	if err != nil {
		t.Error(err)
		return nil
	}
	defer k.Stop()

	first, err := k.Secret(t.Context())
	if err != nil {
		t.Error(err)
		return nil
	}
	current := w.lease(first.LeaseID)

	noteGap := func() {
		if left := w.left(current); left < 0 {
			gaps = append(gaps, gap{after: current, from: w.now() + left, to: w.now()})
		}
	}
	for end := time.After(w.Length - w.now()); ; {
		select {
		case next, more := <-k.Changes():
			if !more {
				t.Errorf("the Keeper has ended: %v", k.Err())
				return gaps
			}
			noteGap()
			current = w.lease(next.LeaseID)
		case <-end:
			noteGap()
			return gaps
		}
	}
}
