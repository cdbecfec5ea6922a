package fair_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/fair"
)

func TestTheNextTurnGoesToTheQueueThatHoldsLeast(t *testing.T) {
	queues := []fair.Queue[string]{
		{Held: 2, Items: []string{"a1", "a2", "a3"}},
		{Held: 0},
		{Held: 0, Items: []string{"b1", "b2", "b3"}},
		{Held: 0, Items: []string{"c1"}},
	}

	got := strings.Join(slices.Collect(fair.InTurn(queues)), " ")
	if want := "b1 c1 b2 a1 b3 a2 a3"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestUsageSaysWhatAnAccountCanStillTake(t *testing.T) {
	limit := fair.New(fair.Config{Size: 16})

	// The first tenant gets the size, and each further one half of what is left of the reserve.
	for i, want := range []int64{16, 2, 1, 1, 0} {
		owner := fair.BackgroundOf(strings.Repeat("x", i))
		if held, room := limit.Usage(owner.Account); held != 0 || room != want {
			t.Errorf("tenant %d holds %d and has room for %d, want 0 and %d", i, held, room, want)
		}

		for limit.TryAcquire(owner, 1) != nil {
		}
		if held, room := limit.Usage(owner.Account); held != want || room != 0 {
			t.Errorf("tenant %d has taken %d and has room for %d, want %d and 0", i, held, room, want)
		}
	}
}
