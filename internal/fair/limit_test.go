package fair_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/internal/fair"
)

func tenant(name string) fair.Owner {
	return fair.Owner{Account: fair.Account{Kind: fair.Calls, Tenant: name + "/"}}
}

// takeAll takes single units until the limit refuses one.
func takeAll(l *fair.Limit, owner fair.Owner) (shares []*fair.Share) {
	for s := l.TryAcquire(owner, 1); s != nil; s = l.TryAcquire(owner, 1) {
		shares = append(shares, s)
	}
	return shares
}

func TestAnAccountGetsWhatIsIdleAndOthersShareTheReserve(t *testing.T) {
	l := fair.New(fair.Config{Size: 1000})

	var got []int
	for i := range 10 {
		got = append(got, len(takeAll(l, tenant(fmt.Sprint(i)))))
	}

	if want := []int{1000, 125, 63, 31, 16, 8, 4, 2, 1, 0}; !slices.Equal(got, want) {
		t.Errorf("ten accounts got %v, want %v", got, want)
	}
	if l.Used() != l.Most() {
		t.Errorf("%d are used, want all %d", l.Used(), l.Most())
	}
}

func TestMorePartsGainNothing(t *testing.T) {
	l := fair.New(fair.Config{Size: 1000, PartMayGrow: fair.ProtectTargets})

	for i := range 2000 {
		takeAll(l, tenant("loud").In(fmt.Sprint(i)))
	}
	if l.Used() != 1000 {
		t.Errorf("an account with 2,000 parts has %d, want 1000", l.Used())
	}

	// The others' parts are protected from each other within what is left to their account.
	first, second := len(takeAll(l, tenant("quiet").In("a"))), len(takeAll(l, tenant("quiet").In("b")))
	if first != 48 {
		t.Errorf("the first part of another account got %d, want 48", first)
	}
	if second != 24 {
		t.Errorf("the second part of another account got %d, want 24", second)
	}
}

func TestATargetThatHangsLeavesRoomForTheOthers(t *testing.T) {
	l := fair.New(fair.Config{Size: 4096, PartMayGrow: fair.ProtectTargets})

	var got []int
	for _, target := range []string{"a", "b", "c"} {
		got = append(got, len(takeAll(l, tenant("shop").In(target))))
	}

	if want := []int{1565, 764, 434}; !slices.Equal(got, want) {
		t.Errorf("three targets got %v, want %v", got, want)
	}
}

func TestIssuancesLeaveRoomForTheirTenantsOtherCalls(t *testing.T) {
	l := fair.New(fair.Config{Size: 8})
	takeAll(l, tenant("shop").Issuing())

	if l.TryAcquire(tenant("shop"), 1) == nil {
		t.Error("a call was refused while only issuances of its tenant held the limit")
	}
}

// queue starts requests that wait, and records the order in which they are served.
type queue struct {
	t      *testing.T
	limit  *fair.Limit
	served []string
	shares []*fair.Share // those that were granted and not released, oldest first
	mu     sync.Mutex    // orders requests that are served at the same time
}

func (q *queue) add(name string, owner fair.Owner, amount int64) {
	go func() {
		if s, err := q.limit.Acquire(q.t.Context(), owner, amount); err == nil {
			q.mu.Lock()
			defer q.mu.Unlock()
			q.served = append(q.served, name)
			q.shares = append(q.shares, s)
		}
	}()
	synctest.Wait()
}

func (q *queue) releaseOldest() {
	s := q.shares[0]
	q.shares = q.shares[1:]
	s.Release()
	synctest.Wait()
}

func (q *queue) want(names ...string) {
	q.t.Helper()
	if !slices.Equal(q.served, names) {
		q.t.Fatalf("served %v, want %v", q.served, names)
	}
}

func TestTheNextTurnGoesToTheAccountThatHoldsLeast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &queue{t: t, limit: fair.New(fair.Config{Size: 8})}
		for _, name := range []string{"loud1", "loud2", "loud3", "loud4"} {
			q.add(name, tenant("loud"), 4)
		}

		// This is too much for the reserve.
		q.add("quiet", tenant("quiet"), 4)
		q.want("loud1", "loud2")

		q.releaseOldest()
		q.want("loud1", "loud2", "quiet")
		q.releaseOldest()
		q.want("loud1", "loud2", "quiet", "loud3")
	})
}

func TestEqualsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Each request takes the whole limit, so nobody holds anything when the next turn is given.
		q := &queue{t: t, limit: fair.New(fair.Config{Size: 8})}
		q.add("first", tenant("loud"), 8)
		q.add("a1", tenant("loud").In("a"), 8)
		q.add("a2", tenant("loud").In("a"), 8)
		q.add("b1", tenant("loud").In("b"), 8)
		q.add("quiet1", tenant("quiet"), 8)
		q.add("quiet2", tenant("quiet"), 8)

		for range 5 {
			q.releaseOldest()
		}
		q.want("first", "a1", "quiet1", "b1", "quiet2", "a2")
	})
}

func TestASmallRequestOfAnotherAccountDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &queue{t: t, limit: fair.New(fair.Config{Size: 8})}
		q.add("loud1", tenant("loud"), 8)
		q.add("loud2", tenant("loud"), 1)

		q.add("quiet", tenant("quiet"), 1)
		q.want("loud1", "quiet")
	})
}

func TestSmallRequestsDoNotStarveALargeOneOfAnotherAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &queue{t: t, limit: fair.New(fair.Config{Size: 8})}
		q.add("loud1", tenant("loud"), 4)
		q.add("quiet", tenant("quiet"), 100)

		// Half of the limit is idle, but it is kept for the request that waits.
		q.add("loud2", tenant("loud"), 1)
		if q.limit.TryAcquire(tenant("loud"), 1) != nil {
			t.Error("a request that cannot wait has passed one of an account that holds less")
		}
		q.want("loud1")

		// The large request exceeds the size. Others go on with the reserve.
		s := q.shares[0]
		s.Adjust(-4)
		synctest.Wait()
		if !slices.Contains(q.served, "quiet") {
			t.Errorf("served %v, want the large request among them", q.served)
		}
	})
}

func TestARequestThatGivesUpLetsTheNextOneIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &queue{t: t, limit: fair.New(fair.Config{Size: 8})}
		q.add("first", tenant("shop"), 4)

		ctx, cancel := context.WithCancel(t.Context())
		failed := make(chan error)
		go func() {
			_, err := q.limit.Acquire(ctx, tenant("shop"), 8)
			failed <- err
		}()
		synctest.Wait()
		q.add("last", tenant("shop"), 4)
		q.want("first")

		cancel()
		if err := <-failed; !errors.Is(err, context.Canceled) {
			t.Errorf("the request that gave up got %v, want context.Canceled", err)
		}
		synctest.Wait()
		q.want("first", "last")
	})
}

func TestAShareIsGivenBackOnce(t *testing.T) {
	l := fair.New(fair.Config{Size: 8})
	other := l.TryAcquire(tenant("shop"), 3)
	s := l.Empty(tenant("shop"))

	switch {
	case !s.TryGrow(5):
		t.Errorf("the share holds %d, want it to grow to 5", s.Held())
	case s.TryGrow(1):
		t.Errorf("the share has grown to %d, want it to stop at 5", s.Held())
	}
	s.Adjust(10)
	if l.Used() != 18 {
		t.Errorf("%d are used after an adjustment, want 18", l.Used())
	}

	s.Release()
	s.Release()
	s.Adjust(1)
	if s.TryGrow(1) {
		t.Error("the share has grown after its release")
	}
	if l.Used() != other.Held() {
		t.Errorf("%d are used after the release, want only the %d of the other share", l.Used(), other.Held())
	}
}

func TestAContextCarriesItsOwner(t *testing.T) {
	if got := fair.OwnerOf(t.Context()); got.Kind != fair.Background {
		t.Errorf("a context without an owner is charged to %v, want Background", got)
	}

	ctx, cancel := context.WithCancel(fair.NewContext(t.Context(), tenant("shop")))
	defer cancel()
	if got := fair.OwnerOf(ctx); got != tenant("shop") {
		t.Errorf("the context is charged to %v, want %v", got, tenant("shop"))
	}
}
