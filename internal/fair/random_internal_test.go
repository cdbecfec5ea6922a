package fair

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/testseed"
)

// TestRandomUseEndsAndLeavesNothingBehind is internal, because it checks that the limit remembers no account. A request that was never
// woken would make it fail as a deadlock.
func TestRandomUseEndsAndLeavesNothingBehind(t *testing.T) {
	seed := testseed.Get(t)
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{Size: 100})
		var users sync.WaitGroup
		for user := range uint64(60) {
			random := rand.New(rand.NewPCG(seed, user))
			account := Account{Kind: Kind(random.IntN(5)), Tenant: fmt.Sprint(random.IntN(3))}
			users.Go(func() {
				for range 100 {
					useAtRandom(t, l, Owner{account, fmt.Sprint(random.IntN(3))}, random)
				}
			})
		}
		users.Wait()

		if l.used != 0 {
			t.Errorf("left behind: %d used", l.used)
		}
		if l.reserved != 0 {
			t.Errorf("left behind: %d reserved", l.reserved)
		}
		if l.reservedWithoutToken != 0 {
			t.Errorf("left behind: %d reserved without a token", l.reservedWithoutToken)
		}
		if len(l.accounts) > 0 {
			t.Errorf("left behind: %d accounts", len(l.accounts))
		}
		if len(l.waiting) > 0 {
			t.Errorf("left behind: %d accounts that wait", len(l.waiting))
		}
	})
}

// useAtRandom takes a share in one of the three ways, changes it, and gives it back.
func useAtRandom(t *testing.T, l *Limit, owner Owner, random *rand.Rand) {
	amount := 1 + random.Int64N(40)
	impatient, cancel := context.WithTimeout(t.Context(), time.Duration(random.IntN(50))*time.Millisecond)
	defer cancel()

	var s *Share
	switch random.IntN(3) {
	case 0:
		s = l.TryAcquire(owner, amount)
	case 1:
		s, _ = l.Acquire(impatient, owner, amount)
	default:
		s, _ = l.Acquire(t.Context(), owner, amount)
	}
	if s == nil {
		return
	}
	defer s.Release()

	s.TryGrow(random.Int64N(5))
	s.Adjust(-random.Int64N(5))
	time.Sleep(time.Duration(random.IntN(10)) * time.Millisecond)

	// Nothing was added by force, so the limit holds.
	if used := l.Used(); used > l.Most() {
		t.Errorf("%d are used, want at most %d", used, l.Most())
	}
}
