package sim

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/test/lockcheck"
)

// tally counts what a batch of runs saw.
type tally struct {
	extra int // runs that were added because a rare fault had not struck often enough; set between batches

	mu           sync.Mutex // guards the fields below
	runs         int
	virtual      time.Duration
	acked        map[string]int // acknowledged calls by kind
	variants     map[string]int // the same by variant
	unknown      int
	early        int // calls acknowledged before the first fault; beforeFaults is the time that they took
	beforeFaults time.Duration
	expired      int // leases that ended by themselves
	keyed        int // acknowledged issues with an idempotency key
	full         int // issues that the quota refused
	removed      int // members
	crashes      int
	installs     int
	leads        int
	aimed        int // faults at the leader
	faults       map[string]int
	gaps         []time.Duration // times from the failure of a leader until the next one was ready
	delays       []time.Duration // times from expiry to destruction
	locks        lockcheck.Tally
	wrong        int
}

func newTally() *tally {
	return &tally{acked: make(map[string]int), variants: make(map[string]int), faults: make(map[string]int)}
}

// A batch must have calls of all these kinds and variants.
var (
	kinds    = []string{kIssue, kRenew, kLookup, kStale, kRevoke, kPrefix, kList, kBatchLookup, kRevokeToken, kSearch, kJob}
	variants = []string{"tokens created", "leases taken with a token", "items of batches", "revocations by a search", "jobs paced"}
)

// variant returns the element of variants that describes a call, or "".
func (o op) variant() string {
	if i := slices.Index([]bool{o.Token, len(o.Owners) > 0, o.Batch, o.Search, o.Kind == kPace}, true); i >= 0 {
		return variants[i]
	}
	return ""
}

// add adds one run.
func (c *tally) add(h *history, wrong int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.runs++
	c.wrong += wrong
	c.virtual += h.After.Settled
	c.installs += h.After.Installs

	first := h.After.Healed
	fell := never // when the leader failed
	for _, e := range h.Events {
		name, isFault := strings.CutPrefix(e.Action, "fault: ")
		switch {
		case isFault:
			first = min(first, e.At)
			c.faults[name]++
			fell = never
			if e.Leading {
				c.aimed++
			}
			if name == "leader killed" || name == "leader paused" || name == "leader cut off" {
				fell = e.At
			}
		case e.Action == "lead":
			c.leads++
			if fell != never {
				c.gaps = append(c.gaps, e.At-fell)
				fell = never
			}
		case e.Action == "crash":
			c.crashes++
		case e.Action == "removed":
			c.removed++
		}
	}
	c.beforeFaults += first

	for _, o := range h.Ops {
		switch o.Out {
		case ok:
			c.acked[o.Kind]++
			if o.Ret <= first {
				c.early++
			}
			if o.Key != "" {
				c.keyed++
			}
			if v := o.variant(); v != "" {
				c.variants[v]++
			}
		case refused:
			if o.Kind == kIssue {
				c.full++
			}
		case unknown:
			c.unknown++
		}
	}

	c.countEnds(h)
	_, locks := lockcheck.Check(h.Locks)
	c.locks.Add(locks)
}

func (c *tally) countEnds(whole *history) {
	h := indexedHistory{whole, whole.books()}
	ended := make(map[string]bool)
	for _, e := range h.Events {
		if e.Action == string(fake.Destroy) && h.books[e.ID] != nil && !revoked(h.books[e.ID], e.At) {
			ended[e.ID] = true
		}
	}
	c.expired += len(ended)
	for _, d := range h.delays() {
		c.delays = append(c.delays, d)
	}
}

// shortfalls lists what a batch saw too little of.
type shortfalls []string

func (s *shortfalls) need(what string, have, want int) {
	if have < want {
		*s = append(*s, fmt.Sprintf("%s: %d, want %d", what, have, want))
	}
}

// void returns the reasons why the batch proves nothing, or "": those of idle, and the rare events that only a large batch has.
func (c *tally) void() string {
	var why shortfalls
	for _, f := range faults {
		why.need("faults of kind "+f.name, c.faults[f.name], max(1, (c.runs-c.extra)/len(faults)))
	}
	why.need("members removed", c.removed, max(1, c.runs/20))
	why.need("failovers measured", len(c.gaps), max(1, c.runs/10))
	why.need("locks granted behind a waiter that had lost a call", c.locks.Resumed, max(1, c.runs/10))
	return strings.TrimSpace(strings.Join(append(why, c.idle()), "\n"))
}

// idle returns the common events of which the batch saw too few, or "".
func (c *tally) idle() string {
	var why shortfalls
	need := why.need

	for _, kind := range kinds {
		need("acknowledged calls of kind "+kind, c.acked[kind], 10*c.runs)
	}
	for _, variant := range variants {
		need(variant, c.variants[variant], 2*c.runs)
	}

	need("issues that the quota refused", c.full, c.runs)
	need("calls of unknown outcome", c.unknown, max(10, c.runs))
	need("leases that ended by themselves", c.expired, 10*c.runs)
	need("issues with a key", c.keyed, 10*c.runs)
	need("leaderships, for the faults at the leader", c.leads, c.aimed)
	need("crashes", c.crashes, c.runs)
	need("snapshots installed", c.installs, max(1, c.runs/5))
	need("expiries measured", len(c.delays), c.runs)

	for _, ending := range []lockcheck.Ending{lockcheck.Released, lockcheck.RanOut, lockcheck.Evicted} {
		need("locks with the ending "+string(ending), c.locks.Endings[ending], max(1, c.runs/2))
	}
	need("locks granted in a known order", c.locks.Ordered, 10*c.runs)
	need("calls a second before the first fault", int(float64(c.early)/max(c.beforeFaults, 1).Seconds()), 50)
	return strings.Join(why, "\n")
}

// quantile returns a quantile of the durations, which it sorts.
func quantile(of []time.Duration, q float64) time.Duration {
	if len(of) == 0 {
		return 0
	}
	slices.Sort(of)
	return of[min(len(of)-1, int(q*float64(len(of))))]
}

// String returns a summary of the batch, with a line for each kind of fault below it.
func (c *tally) String() string {
	calls := c.unknown
	for _, n := range c.acked {
		calls += n
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d runs, %.1f virtual hours, %d calls checked (%d of unknown outcome), %d leases expired, "+
		"%d leaderships, %d crashes, %d snapshots installed, %d members removed, %d violations\n",
		c.runs, c.virtual.Hours(), calls, c.unknown, c.expired, c.leads, c.crashes, c.installs, c.removed, c.wrong)
	fmt.Fprintf(&b, "a leader ended to the next one ready: p50 %v, p99 %v of %d; a lease ended to its destruction: p50 %v, p99 %v of %d\n",
		quantile(c.gaps, .5).Round(time.Millisecond), quantile(c.gaps, .99).Round(time.Millisecond), len(c.gaps),
		quantile(c.delays, .5).Round(time.Millisecond), quantile(c.delays, .99).Round(time.Millisecond), len(c.delays))
	fmt.Fprintf(&b, "%d locks held; %d grants in a known order, %d of them behind a waiter that had lost a call\n",
		c.locks.Held(), c.locks.Ordered, c.locks.Resumed)
	for _, name := range sortedKeys(c.faults) {
		fmt.Fprintf(&b, "%6d %s\n", c.faults[name], name)
	}
	return b.String()
}
