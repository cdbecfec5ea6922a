//go:build manual

package neighbours

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"
)

// gauge counts what is in progress. It is safe for concurrent use.
type gauge struct {
	mu        sync.Mutex // guards the fields below
	now, most int
}

// enter counts one more, until leave is called.
func (g *gauge) enter() (leave func()) {
	g.add(1)
	return func() { g.add(-1) }
}

func (g *gauge) add(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.now += n
	g.most = max(g.most, g.now)
}

func (g *gauge) current() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.now
}

func (g *gauge) peak() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.most
}

// tally counts by name, and keeps the first message of each name. It is safe for concurrent use.
type tally struct {
	mu       sync.Mutex // guards the fields below
	counts   map[string]int
	messages map[string]string
}

func newTally() *tally { return &tally{counts: map[string]int{}, messages: map[string]string{}} }

func (t *tally) add(name, message string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.counts[name]++
	t.messages[name] = cmp.Or(t.messages[name], message)
}

func (t *tally) count(name string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts[name]
}

func (t *tally) sum() (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, count := range t.counts {
		n += count
	}
	return n
}

func (t *tally) log(b *testing.B, title string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, name := range slices.Sorted(maps.Keys(t.counts)) {
		b.Logf("%s, %s: %d %.300s", title, name, t.counts[name], t.messages[name])
	}
}

// timings keeps the durations of calls, by their kind. It is safe for concurrent use.
type timings struct {
	mu     sync.Mutex // guards byKind
	byKind map[string][]time.Duration
}

func newTimings() *timings { return &timings{byKind: map[string][]time.Duration{}} }

func (t *timings) add(kind string, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.byKind[kind] = append(t.byKind[kind], took)
}

// reset forgets the calls so far.
func (t *timings) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.byKind)
}

// percentile returns the duration that so many percent of a kind's calls have not exceeded.
func (t *timings) percentile(kind string, percent int) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()

	sorted := slices.Sorted(slices.Values(t.byKind[kind]))
	if len(sorted) == 0 {
		return 0
	}
	rank := (len(sorted)*percent + 99) / 100
	return sorted[rank-1]
}

// slowest returns the kind and the duration of the slowest call.
func (t *timings) slowest() (kind string, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for k, durations := range t.byKind {
		if longest := slices.Max(durations); longest > took {
			kind, took = k, longest
		}
	}
	return kind, took
}
