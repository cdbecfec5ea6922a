package fair

import (
	"cmp"
	"iter"
	"slices"
)

// Queue is the work that one account has waiting, for a caller that plans the turns itself.
type Queue[T any] struct {
	Held  int // how much the account holds already
	Items []T // each takes one more unit
}

// InTurn yields the items of all queues in the order of their turns: the next comes from the queue that holds least, and equals take turns
// in the given order. It uses the queues up.
func InTurn[T any](queues []Queue[T]) iter.Seq[T] {
	isEmpty := func(q Queue[T]) bool { return len(q.Items) == 0 }
	byHeld := func(a, b Queue[T]) int { return cmp.Compare(a.Held, b.Held) }

	return func(yield func(T) bool) {
		for queues = slices.DeleteFunc(queues, isEmpty); len(queues) > 0; queues = slices.DeleteFunc(queues, isEmpty) {
			least := slices.MinFunc(queues, byHeld).Held
			for i, q := range queues {
				if q.Held > least {
					continue
				}

				queues[i] = Queue[T]{Held: q.Held + 1, Items: q.Items[1:]}
				if !yield(q.Items[0]) {
					return
				}
			}
		}
	}
}
