package expiry

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestHistogram: the counts are compared with a map, while the tree grows to several levels and shrinks until it is empty.
func TestHistogram(t *testing.T) {
	for seed := range uint64(6) {
		chance := rand.New(rand.NewPCG(seed, 7))
		spread := []int64{3, 700, 20_000, 1 << 33}[seed%4]
		var got Histogram
		want, total := map[int64]int{}, 0

		for step := range 40_000 {
			second := chance.Int64N(spread)
			if chance.IntN(20_000) < step { // the share of removals grows
				if second = anyKey(want, chance); second < 0 {
					continue
				}
				got.Add(second, -1)
				if want[second]--; want[second] == 0 {
					delete(want, second)
				}
				total--
			} else {
				got.Add(second, 1)
				want[second]++
				total++
			}
			if step%997 == 0 {
				compare(t, &got, want, chance.Int64N(spread))
				if n := got.UpTo(spread); n != total {
					t.Fatalf("seed %d, step %d: got %d in all, want %d", seed, step, n, total)
				}
			}
		}

		for second, n := range want {
			got.Add(second, -n)
		}
		if got.root != nil {
			t.Fatalf("seed %d: all are gone, %d are left", seed, got.root.total)
		}
	}
}

// anyKey returns a random key of a map, -1 if it is empty.
func anyKey(m map[int64]int, chance *rand.Rand) int64 {
	skip := chance.IntN(8)
	for key := range m {
		if skip--; skip < 0 {
			return key
		}
	}
	return -1
}

func compare(t *testing.T, got *Histogram, want map[int64]int, at int64) {
	t.Helper()
	seconds := slices.Sorted(maps.Keys(want))
	last := int64(-1)
	if len(seconds) > 0 {
		last = seconds[len(seconds)-1]
	}

	for _, second := range []int64{-1, at, last, last + 1} {
		before, next := 0, int64(-1)
		for _, s := range seconds {
			if s <= second {
				before += want[s]
			} else if next < 0 {
				next = s
			}
		}
		if got.UpTo(second) != before {
			t.Fatalf("%d seconds: UpTo(%d) = %d, want %d", len(seconds), second, got.UpTo(second), before)
		}
		if got.After(second) != next {
			t.Fatalf("%d seconds: After(%d) = %d, want %d", len(seconds), second, got.After(second), next)
		}
	}

	if got.Last() != last {
		t.Fatalf("last: got %d, want %d", got.Last(), last)
	}
	if got.root != nil {
		checkNode(t, got.root)
	}
}

// checkNode returns the sum below a node, and checks that the node is neither too large nor holds anything empty.
func checkNode(t *testing.T, n *node) (sum int) {
	t.Helper()
	if len(n.buckets) > 0 && len(n.children) > 0 {
		t.Fatalf("a node has %d buckets and %d children, want only one kind", len(n.buckets), len(n.children))
	}
	if n.size() == 0 || n.size() > maxWidth {
		t.Fatalf("a node has the size %d, want 1 to %d", n.size(), maxWidth)
	}
	for _, m := range n.buckets {
		sum += m.count()
	}
	for _, k := range n.children {
		sum += checkNode(t, k.node)
	}
	if sum != n.total {
		t.Fatalf("a node of %d says %d", sum, n.total)
	}
	return sum
}

// TestASecondIsFoundAfterItsNodeWasJoined: once the first leaf of an inner node is gone, the next leaf takes seconds before its own bound.
// They must still be found when that node is joined with the one before it.
func TestASecondIsFoundAfterItsNodeWasJoined(t *testing.T) {
	const seconds = 4000
	var got Histogram
	want := map[int64]int{}
	add := func(from, to int64, delta int) {
		for second := from; second < to; second++ {
			got.Add(second, delta)
			if want[second] += delta; want[second] == 0 {
				delete(want, second)
			}
		}
	}

	add(0, seconds, 1)
	bound := got.root.children[1].from
	add(bound, bound+maxWidth/2, -1)
	add(bound, bound+1, 1)

	// The inner node before the bound shrinks until the two are joined.
	add(0, bound-1, -1)
	compare(t, &got, want, bound)

	add(bound, bound+1, -1)
	compare(t, &got, want, bound)
}
