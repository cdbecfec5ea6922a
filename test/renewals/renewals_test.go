package renewals

import (
	"context"
	"flag"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

var (
	firstSeed = flag.Uint64("first", 0, "the first seed")
	scenarios = flag.Int("scenarios", 0, "report on so many scenarios, instead of judging the usual number")
	useVault  = flag.Bool("vault", false, "run Vault's LifetimeWatcher instead of package client")
)

type tally struct {
	avoidable          int // scenarios with an avoidable loss
	lost, unwarned     int // leases; the holder of an unwarned one was not told before it expired
	requests, renewals int
	uses               int     // how many uses were spent of tokens whose uses are limited
	terms              float64 // how many TTLs the leases were to be kept for
}

func (t *tally) add(other tally) {
	t.avoidable += other.avoidable
	t.lost += other.lost
	t.unwarned += other.unwarned
	t.requests += other.requests
	t.renewals += other.renewals
	t.uses += other.uses
	t.terms += other.terms
}

func TestNoLeaseIsLostThatCouldBeKept(t *testing.T) {
	count, newHolder := testsize.Pick(32, 320), ourHolder
	if *scenarios > 0 {
		count = *scenarios
	}
	if *useVault {
		newHolder = vaultsHolder
	}

	var all, calm tally
	byFamily := make([]tally, len(families))
	for seed := *firstSeed; seed < *firstSeed+uint64(count); seed++ {
		family, s := generate(seed)
		got := play(t, s, newHolder)
		if got.avoidable > 0 {
			t.Logf("seed %d, %s: lost %d: %+v", seed, family.name, got.lost, s)
		}
		all.add(got)
		byFamily[seed%uint64(len(families))].add(got)
		if family.calm {
			calm.add(got)
		}
	}

	for i, sum := range byFamily {
		t.Logf("%-20s %+v", families[i].name, sum)
	}
	if *scenarios > 0 {
		fmt.Printf("| %d | %d | %d | %d | %d |\n", all.avoidable, calm.renewals, all.renewals-calm.renewals, all.requests, all.uses)
		return
	}

	// The limits leave room for the jitter, which is not seeded.
	if all.avoidable > 2+count/100 {
		t.Errorf("got %d avoidable losses, want at most %d: %+v", all.avoidable, 2+count/100, all)
	}
	if all.unwarned > 0 {
		t.Errorf("got %d losses without a warning, want none: %+v", all.unwarned, all)
	}
	if calm.lost > 0 {
		t.Errorf("got %d lost leases without faults, want none", calm.lost)
	}
	if float64(calm.renewals) > 2.2*calm.terms {
		t.Errorf("without faults: got %d renewals in %.0f terms, want at most 2.2 a term", calm.renewals, calm.terms)
	}
	if float64(all.renewals) > 4*all.terms {
		t.Errorf("in all: got %d renewals in %.0f terms, want at most 4 a term", all.renewals, all.terms)
	}
}

func TestAHolderThatDoesNothingIsFoundOut(t *testing.T) {
	_, s := generate(0)
	got := play(t, s, func(*testing.T, *world) holder {
		return func(ctx context.Context, _ *lease, _ func()) { <-ctx.Done() }
	})
	if got.avoidable != 1 {
		t.Errorf("got %d avoidable losses, want 1: %+v", got.avoidable, got)
	}
	if got.unwarned != s.Leases {
		t.Errorf("got %d leases lost without a warning, want %d: %+v", got.unwarned, s.Leases, got)
	}
}

func play(t *testing.T, s scenario, newHolder func(*testing.T, *world) holder) (result tally) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		w := newWorld(s)
		hold := newHolder(t, w)
		for _, l := range w.leases {
			time.AfterFunc(l.issued, func() {
				hold(ctx, l, func() { w.locked(func() { l.known = l.renewed }) })
				w.locked(func() { l.givenUp = w.now() })
			})
		}
		time.Sleep(s.Length)
		w.locked(func() { result = w.judge() })
		cancel()
		time.Sleep(10 * time.Minute) // Vault's client finishes its retries
	})
	return result
}

func (w *world) judge() tally {
	result, token := w.tally, w.leases[""]
	for _, l := range w.leases {
		result.terms += float64(w.Length-l.issued) / float64(l.ttl)
		end := l.renewed + l.ttl
		withToken := token != nil && l != token && token.renewed+token.ttl <= l.givenUp // the token's loss is judged instead
		if withToken || (l.givenUp == 0 && end > w.Length) {
			continue
		}
		result.lost++
		if l.givenUp == 0 || l.givenUp > end {
			result.unwarned++
		}
		if w.scenario.avoidable(l) {
			result.avoidable = 1
		}
	}
	return result
}
