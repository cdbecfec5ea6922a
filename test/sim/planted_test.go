package sim

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
	"github.com/leasehold/leasehold/test/lockcheck"
)

// clone returns a copy that can be altered.
func (h *history) clone(t *testing.T) *history {
	t.Helper()
	text, err := json.Marshal(h)
	if err != nil {
		t.Fatal(err)
	}
	c := new(history)
	if err := json.Unmarshal(text, c); err != nil {
		t.Fatal(err)
	}
	return c
}

// find returns the first call for which pick returns true. pick also gets all calls on the same lease.
func (h *history) find(pick func(o *op, book []op) bool) *op {
	books := h.books()
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Out != failed && books[o.ID] != nil && pick(o, books[o.ID]) {
			return o
		}
	}
	return nil
}

// before returns the last acknowledged issue or renewal that was answered before o began.
func before(o *op, book []op) op {
	var last op
	for _, b := range book {
		if (b.Kind == kIssue || b.Kind == kRenew) && b.Out == ok && b.Ret < o.Call && b.Ret > last.Ret {
			last = b
		}
	}
	return last
}

// plain reports whether the calls on a lease include no revocation and none of unknown outcome.
func plain(book []op) bool {
	return !revoked(book, never) && !slices.ContainsFunc(book, func(o op) bool { return o.Out == unknown })
}

// plantedBugs alter a history so that it shows one bug. alter returns false if the history has no suitable place.
var plantedBugs = []struct {
	bug       string
	guarantee string
	alter     func(h *history) bool
}{
	{"a lost renewal", "S5", func(h *history) bool {
		o := h.find(func(o *op, book []op) bool {
			return o.Kind == kLookup && o.Status == active && o.Gen > 1 && plain(book) &&
				before(o, book).Kind == kRenew && before(o, book).Gen == o.Gen
		})
		if o == nil {
			return false
		}
		o.Gen--
		return true
	}},
	{"a job for each repeat", "L15", func(h *history) bool {
		h.Samples[0].Followed = []uint64{1}
		return true
	}},
	{"a renewal that moved nothing", "S5", func(h *history) bool {
		o := h.find(func(o *op, book []op) bool {
			return o.Kind == kLookup && o.Status == active && plain(book) && before(o, book).Kind == kRenew && before(o, book).Gen == o.Gen
		})
		if o == nil {
			return false
		}
		o.Exp -= time.Second
		return true
	}},
	{"a stale read", "S6", func(h *history) bool {
		o := h.find(func(o *op, book []op) bool {
			return o.Kind == kLookup && o.Out == ok && o.Status != active &&
				slices.ContainsFunc(book, func(r op) bool { return r.Kind == kRevoke && r.Out == ok && r.Ret < o.Call })
		})
		if o == nil {
			return false
		}
		issue := before(o, h.books()[o.ID])
		o.Status, o.Gen, o.Exp = active, issue.Gen, max(issue.Exp, o.Ret+time.Second)
		return true
	}},
	{"a late renewal", "S3", func(h *history) bool {
		for id, book := range h.books() {
			last := before(&op{Call: never}, book)
			if plain(book) && len(book) > 1 {
				at := last.Exp + epsilon + 1
				h.Ops = append(h.Ops, op{Client: 99, Kind: kRenew, ID: id, Out: ok, Inc: time.Second, Call: at, Ret: at + 1,
					Gen: last.Gen + 1, Exp: at + time.Second})
				return true
			}
		}
		return false
	}},
	{"an early loss", "S1", func(h *history) bool {
		o := h.find(func(o *op, book []op) bool {
			return o.Kind == kLookup && o.Status == active && plain(book) && o.Exp > o.Ret+2*epsilon
		})
		if o == nil {
			return false
		}
		o.Status = absent
		return true
	}},
	{"a lost revoke", "S7", func(h *history) bool {
		var renewed op
		o := h.find(func(o *op, book []op) bool {
			renewed = before(o, book)
			return o.Kind == kRevoke && o.Out == ok && renewed.Exp > o.Ret+time.Second
		})
		if o == nil {
			return false
		}
		h.Ops = append(h.Ops, op{Client: 99, Kind: kRenew, Node: "n1", ID: o.ID, Inc: time.Second, Call: o.Ret + 1, Ret: o.Ret + 2,
			Out: ok, Gen: renewed.Gen + 1, Exp: o.Ret + time.Second})
		return true
	}},
	{"a partial prefix", "S8", func(h *history) bool {
		for _, p := range h.Ops {
			if p.Kind != kPrefix || p.Out != ok {
				continue
			}
			for id, book := range h.books() {
				last := before(&p, book)
				if below(id, p.ID) && book[0].Ret < p.Call && last.Exp > p.Ret+time.Second &&
					!slices.ContainsFunc(book, func(o op) bool { return o.Kind == kLookup && o.Status != active && o.Call < p.Ret }) {
					h.Ops = append(h.Ops, op{Client: 99, Kind: kLookup, ID: id, Out: ok,
						Status: active, Gen: last.Gen, Exp: last.Exp, Call: p.Ret + 1, Ret: p.Ret + 2})
					return true
				}
			}
		}
		return false
	}},
	{"a lease that a list misses", "S1 S5", func(h *history) bool {
		books := h.books()
		for i := range h.Ops {
			list := &h.Ops[i]
			for id, book := range books {
				key := strings.TrimPrefix(id, list.ID+"/")
				at := slices.Index(list.Listed, key)
				if list.Kind == kList && at >= 0 && plain(book) && book[0].Ret < list.Call &&
					earliestEnd(book, list.Ret) > list.Ret+2*epsilon {
					list.Listed = slices.Delete(list.Listed, at, at+1)
					return true
				}
			}
		}
		return false
	}},
	{"a read from the future", "S6", func(h *history) bool {
		o := h.find(func(o *op, _ []op) bool { return o.Kind == kStale && o.Status == active })
		if o == nil {
			return false
		}
		o.Gen += 100
		return true
	}},
	{"a double live lease", "S20", func(h *history) bool {
		o := h.find(func(o *op, _ []op) bool { return o.Kind == kIssue && o.Key != "" && o.Out == ok })
		if o == nil {
			return false
		}
		twin := *o
		twin.ID, twin.Name = twin.ID+"2", twin.Name+"2"
		h.Ops = append(h.Ops, twin)
		return true
	}},
	{"a key that a failed call has used up", "S20", func(h *history) bool {
		o := h.find(func(o *op, _ []op) bool { return o.Kind == kIssue && o.Key != "" })
		if o == nil {
			return false
		}
		o.Spent = "db/creds/r1/never-made"
		return true
	}},
	{"a credential that is destroyed early", "S2", func(h *history) bool {
		o := h.find(func(o *op, book []op) bool {
			return o.Kind == kIssue && o.Out == ok && o.Name != "" && plain(book) && o.Exp > o.Ret+2*epsilon
		})
		if o == nil {
			return false
		}
		h.Events = append(h.Events, event{Action: string(fake.Destroy), ID: o.ID, Name: o.Name, Fence: 1, Leading: true, At: o.Ret + 1})
		return true
	}},
	{"a destruction of another's credential", "S13", func(h *history) bool {
		i := slices.IndexFunc(h.Events, func(e event) bool { // a name that nobody has got may pass to another lease
			delivered := func(o op) bool { return o.Kind == kIssue && o.Out == ok && o.Name == e.Name }
			return e.Action == string(fake.Destroy) && !e.Done && e.ID != "" && slices.ContainsFunc(h.Ops, delivered)
		})
		if i >= 0 {
			h.Events[i].ID += "2"
		}
		return i >= 0
	}},
	{"a destruction without a fence", "S14", func(h *history) bool {
		return h.destroy(func(e *event) { e.Fence = 0 })
	}},
	{"a follower that destroys", "S24", func(h *history) bool {
		return h.destroy(func(e *event) { e.Leading = false })
	}},
	{"a credential that outlives its lease", "S15", func(h *history) bool {
		o := h.find(func(o *op, _ []op) bool { return o.Kind == kLookup && o.Status == absent })
		if o == nil {
			return false
		}
		o.Left = true
		return true
	}},
	{"a leaked credential", "S12", func(h *history) bool {
		h.After.Living = append(h.After.Living, "lh-leaked")
		return true
	}},
	{"two leaders of one term", "S24", func(h *history) bool {
		i := slices.IndexFunc(h.Events, func(e event) bool { return e.Action == "lead" })
		twin := h.Events[i]
		twin.Life += 1000
		h.Events = append(h.Events, twin)
		return true
	}},
	{"a replica that diverges", "S18", func(h *history) bool {
		last := &h.Samples[len(h.Samples)-1]
		last.Hash += "x"
		return true
	}},
	{"a log time that falls", "S10", func(h *history) bool {
		h.Samples = append(h.Samples, sample{Node: "n1", Index: h.Samples[len(h.Samples)-1].Index + 1, Now: time.Second})
		return true
	}},
	{"an index that differs", "S18", func(h *history) bool {
		twin := h.Samples[0]
		twin.Answers += "x"
		h.Samples = append(h.Samples, twin)
		return true
	}},
	{"a result that differs", "S18", func(h *history) bool {
		h.Results[1] = []result{{"n1", 1}, {"n2", 2}}
		return true
	}},
	{"a lease that outlives its token", "S17", func(h *history) bool {
		o := h.find(func(o *op, _ []op) bool { return o.Kind == kIssue && !o.Token && len(o.Owners) > 0 })
		if o == nil {
			return false
		}
		h.Ops = append(h.Ops, op{Kind: kRevokeToken, ID: o.Owners[0], Out: ok, Call: o.Ret + 1, Ret: o.Ret + 2},
			op{Kind: kBatchLookup, ID: o.ID, Out: ok, Status: active, Exp: o.Exp, Call: o.Ret + 3, Ret: o.Ret + 4})
		return true
	}},
	{"a search that finds a lease twice", "S5", func(h *history) bool {
		h.Ops = append(h.Ops, op{Kind: kSearch, ID: "none", Out: ok, Listed: []string{"a", "a"}})
		return true
	}},
	{"a lost job", "S1", func(h *history) bool {
		h.Ops = append(h.Ops, op{Kind: kJob, ID: "job 1", Out: failed, Status: absent})
		return true
	}},
	{"a quota that allows too much", "S27", func(h *history) bool {
		for i := range seats + 1 {
			h.Ops = append(h.Ops, op{Kind: kIssue, Mount: seatsMount, ID: strconv.Itoa(i), Out: ok, Inc: time.Minute, Exp: time.Minute})
		}
		return true
	}},
	{"a quota that refuses too soon", "S27", func(h *history) bool {
		h.Ops = append(h.Ops, op{Kind: kIssue, Mount: seatsMount, Out: refused})
		return true
	}},
	{"an irrevocable lease without an event", "L5", func(h *history) bool { h.Samples[0].Untold = "db/a"; return true }},
	{"a node that is stuck between two faults", "L9", func(h *history) bool {
		h.Events = append(h.Events, event{Action: stuck, Name: "L9"})
		return true
	}},
	{"no leader after the heal", "L1", func(h *history) bool { h.After.Led = 0; return true }},
	{"a node that does not catch up", "L9", func(h *history) bool { h.After.Level = 0; return true }},
	{"a lease that does not end", "L5", func(h *history) bool { h.After.Settled = 0; return true }},
	{"a late destruction", "L3", func(h *history) bool {
		late := indexedHistory{h, h.books()}.delays()
		for i := range h.Events {
			if e := &h.Events[i]; e.Action == string(fake.Destroy) && late[e.ID] != 0 {
				e.At += 2 * expiryLimit
			}
		}
		return len(late) > 0
	}},
}

// destroy adds an altered copy of the last destruction.
func (h *history) destroy(change func(e *event)) bool {
	for _, e := range slices.Backward(h.Events) {
		if e.Action == string(fake.Destroy) && e.ID != "" && !e.Done {
			change(&e)
			h.Events = append(h.Events, e)
			return true
		}
	}
	return false
}

// TestTheChecksFindPlantedBugs alters a real history in many ways. Each time, the check for the broken guarantee must report it;
// the unaltered history has no violation.
func TestTheChecksFindPlantedBugs(t *testing.T) {
	opts := optionsOf(8)
	opts.faults = []fault{{"leadership moved", true, transfer}} // leaves many calls to alter
	whole := simulate(t, 8, opts)
	if wrong := whole.check(); len(wrong) > 0 {
		report(t, whole, wrong)
		t.FailNow()
	}

	for _, p := range plantedBugs {
		t.Run(strings.ReplaceAll(p.bug, " ", "_"), func(t *testing.T) {
			h := whole.clone(t)
			for tries := 1; !p.alter(h); tries++ { // goroutines are not scheduled alike in every run of a seed
				if tries == 5 {
					t.Fatalf("%d histories have no place for %s", tries, p.bug)
				}
				h = simulate(t, 8+uint64(tries), opts).clone(t)
			}

			wrong := h.check()
			if !slices.ContainsFunc(wrong, func(v violation) bool { return strings.Contains(v.guarantee, p.guarantee) }) {
				t.Errorf("the checks miss %s (%s): they say %v", p.bug, p.guarantee, wrong)
			}
		})
	}
}

// TestTheSimulationFindsBugs runs the simulation with real bugs in its parts. It must find each within a few seeds.
func TestTheSimulationFindsBugs(t *testing.T) {
	bugs := []struct {
		name      string
		bug       bug
		guarantee string
		faults    []fault
	}{
		{"disks that lie about syncs", lies, "S1", []fault{{"power cut", false, powerCut}}},
		{"a node that forgets its promises with its disk", votesEmpty, "S1", []fault{{"disk emptied", false, emptyDisk}}},
		{"a disk whose past nobody knows", votesOld, "S1", []fault{{"disk set back", false, setBackDisk}}},
		{"a disk that another node takes for its own", takesClones, "S1", []fault{{"disk cloned", false, cloneDisk}}},
		{"data whose cluster nobody knows", hidesOrigin, "the run", []fault{{"disk of another cluster", false, foreignDisk("cluster_id")}}},
		{"a target that leaks", leaks, "S12", faults},
		{"reads without a read index", stale, "S6", faults},
		{"a revocation that frees a lock", freesEarly, lockcheck.RuleLimit, faults},
		{"a queue that forgets its order", losesPlaces, lockcheck.RuleOrder, faults},
		{"fencing tokens that begin again", wrapsTokens, lockcheck.RuleTokens, faults},
		{"clocks that are noted once", forgets, "S2", []fault{{"clocks mended", false, correctClocks}, {"power cut", false, powerCut}}},
	}

	for _, c := range testsize.Pick(bugs[:2], bugs) {
		t.Run(strings.ReplaceAll(c.name, " ", "_"), func(t *testing.T) {
			t.Parallel()

			const seeds = 20
			for seed := range uint64(seeds) {
				opts := optionsOf(seed)
				opts.bug, opts.faults = c.bug, c.faults
				wrong := simulate(t, seed, opts).check()
				if slices.ContainsFunc(wrong, func(v violation) bool { return strings.Contains(v.guarantee, c.guarantee) }) {
					t.Logf("found with seed %d", seed)
					return
				}
			}
			t.Errorf("%d runs with %s broke no %s", seeds, c.name, c.guarantee)
		})
	}
}

// TestAnEmptyBatchIsVoid: a batch that saw too little proves nothing, and void names everything that is missing.
func TestAnEmptyBatchIsVoid(t *testing.T) {
	c := newTally()
	c.runs = 200
	if why := c.void(); strings.Count(why, "\n")+1 != len(kinds)+len(variants)+len(faults)+15 {
		t.Errorf("an empty batch is void for:\n%s\nwant each kind of thing that is missing", why)
	}
}
