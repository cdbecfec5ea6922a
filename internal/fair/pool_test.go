package fair_test

import (
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/internal/fair"
)

func TestLimitsShareAPoolAndEachKeepsAReserve(t *testing.T) {
	size := int64(800)
	pool := fair.NewPool(func() int64 { return size })
	var limits []*fair.Limit
	for range 3 {
		limits = append(limits, fair.New(fair.Config{Size: 600, Pool: pool}))
	}

	first := takeAll(limits[0], tenant("loud"))
	for i, want := range []int{200, 100} {
		if got := len(takeAll(limits[i+1], tenant("loud"))); got != want {
			t.Errorf("the loud tenant got %d of limit %d, want %d", got, i+1, want)
		}
	}
	if got := len(takeAll(limits[2], tenant("quiet"))); got != 50 {
		t.Errorf("the quiet tenant got %d, want half of an eighth of the pool", got)
	}

	// What is given back can be had again, as far as the pool still has it.
	for _, s := range first {
		s.Release()
	}
	size = 480
	if got := len(takeAll(limits[0], tenant("loud"))); got != 130 {
		t.Errorf("got %d of the smaller pool, want the 130 that the other limits leave", got)
	}
}

func TestALimitKeepsWhatItIsPromisedInAnEmptyPool(t *testing.T) {
	limit := fair.New(fair.Config{Size: 600, Keeps: 200, Pool: fair.NewPool(func() int64 { return 8 })})

	if got := len(takeAll(limit, tenant("loud"))); got != 200 {
		t.Errorf("the loud tenant got %d, want 200", got)
	}
	if got := len(takeAll(limit, tenant("quiet"))); got != 75 {
		t.Errorf("the quiet tenant got %d, want half of the whole reserve of 150", got)
	}
}

func TestAPartThatMayNotGrowWaitsAndHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &queue{t: t, limit: fair.New(fair.Config{Size: 100, PartMayGrow: fair.ProtectTargets})}
		hanging := tenant("shop").In("hanging")
		q.shares = takeAll(q.limit, hanging)

		q.add("hanging", hanging, 1)
		q.add("healthy", tenant("shop").In("healthy"), 1)
		q.add("neighbour", tenant("other"), 1)
		q.want("healthy", "neighbour")

		for range 4 {
			q.releaseOldest()
		}
		q.want("healthy", "neighbour", "hanging")
	})
}
