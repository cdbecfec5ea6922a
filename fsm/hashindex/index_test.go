package hashindex

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

type item struct{ key string }

func (it *item) Key() string { return it.key }

func TestAnIndexIsLikeAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	x, want := New[*item](), make(map[string]*item)
	for _, percentSet := range []int{90, 50, 5, 70, 0} {
		for range 60_000 {
			key := strconv.Itoa(random.IntN(12_000))
			if got := x.Get(key); got != want[key] {
				t.Fatalf("%s: got %p, want %p", key, got, want[key])
			}
			if random.IntN(100) < percentSet {
				want[key] = &item{key}
				x.Set(want[key])
			} else {
				delete(want, key)
				x.Delete(key)
			}
		}

		got := maps.Collect(x.All())
		if !maps.Equal(got, want) {
			t.Fatalf("the index lists %d values, which are not the map's %d", len(got), len(want))
		}
		if x.Len() != len(want) {
			t.Fatalf("the index counts %d values, want %d", x.Len(), len(want))
		}
		for _, table := range x.tables {
			if len(table.hashes) > (table.count+minSlots)*4 {
				t.Fatalf("a table keeps %d slots for %d values", len(table.hashes), table.count)
			}
		}
	}
}

func TestKeysWithOneHashAtTheEndOfATable(t *testing.T) {
	const last = ^uint32(0)
	var one table[*item]
	one.resize()
	for _, key := range []string{"a", "b", "c"} {
		i, _ := one.find(last, key)
		one.hashes[i], one.values[i] = last, &item{key}
	}
	one.free(minSlots - 1)
	for key, want := range map[string]bool{"a": false, "b": true, "c": true} {
		switch i, found := one.find(last, key); {
		case found != want:
			t.Errorf("%s: found is %t in slot %d, want %t", key, found, i, want)
		case found && one.values[i].key != key:
			t.Errorf("%s: found in slot %d, which holds %s", key, i, one.values[i].key)
		}
	}
}

func TestCandidatesAreTheValuesOfTheKeys(t *testing.T) {
	for _, size := range []int{0, 10, 5000} { // with few values, most tables have no slots
		x := New[*item]()
		for i := range size {
			x.Set(&item{strconv.Itoa(2 * i)})
		}
		var keys []string
		var want []*item
		for i := range MaxCandidates {
			keys = append(keys, strconv.Itoa(i))
			if it := x.Get(keys[i]); it != nil {
				want = append(want, it)
			}
		}
		if got := x.Candidates(nil, keys); !slices.Equal(got, want) {
			t.Errorf("among %d values: got %d candidates, want the %d values in the keys' order", size, len(got), len(want))
		}
	}
}

func TestGrowDoesNotDependOnItsEstimate(t *testing.T) {
	var items []*item
	for i := range 3000 {
		items = append(items, &item{strconv.Itoa(i)})
	}

	for _, estimate := range []int{0, 300, 2000, 20_000} {
		x := New[*item]()
		for i, it := range items {
			if i%2000 == 0 {
				x.Grow(estimate)
			}
			x.Set(it)
		}

		for _, want := range items {
			got := x.Get(want.key)
			if got != want {
				t.Fatalf("estimate %d: got %v, want %v", estimate, got, want)
			}
			if x.Len() != len(items) {
				t.Fatalf("estimate %d: the index counts %d values, want %d", estimate, x.Len(), len(items))
			}
		}
	}
}
