package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
)

// violation is a guarantee that a history breaks.
type violation struct{ guarantee, text string }

func (v violation) String() string { return v.guarantee + ": " + v.text }

// indexedHistory is a history with the acknowledged leases' calls, by lease ID.
type indexedHistory struct {
	*history
	books map[string][]op
}

// check runs all checks on a history. They use nothing else of the run.
func (whole *history) check() (wrong []violation) {
	h := indexedHistory{whole, whole.books()}
	for _, audit := range []func() []violation{
		h.linearizable, h.auditLists, h.auditStale, h.auditTarget, h.auditGone, h.auditKeys, h.auditLeaders,
		h.auditReplicas, h.auditResults, h.auditJobs, h.auditQuota, h.auditEvents, h.auditStuck, h.auditEnd, h.auditDelay,
		h.auditLocks,
	} {
		wrong = append(wrong, audit()...)
	}
	return wrong
}

// earliestEnd returns the earliest end that a lease may have at a time, according to the answers until then and the renewals in
// progress.
func earliestEnd(book []op, at time.Duration) time.Duration {
	end := book[0].Call + book[0].Inc
	gen := uint64(0)
	for _, o := range book {
		if (o.Kind == kIssue || o.Kind == kRenew) && o.Out == ok && o.Ret <= at && o.Gen >= gen {
			gen, end = o.Gen, o.Exp
		}
	}
	for _, o := range book {
		if o.Kind == kRenew && o.Call <= at && (o.Out == unknown || (o.Out == ok && o.Ret > at)) {
			end = min(end, o.Call+o.Inc)
		}
	}
	return end
}

// revoked reports whether a call may have revoked the lease before a time.
func revoked(book []op, at time.Duration) bool {
	return slices.ContainsFunc(book, func(o op) bool { return o.revokes() && o.Call <= at })
}

func (o op) revokes() bool { return o.Kind == kRevoke || o.Kind == kPrefix || o.Kind == kRevokeToken }

// auditLists checks that a list or a search contains every active lease, once, and none that is gone. (S1, S5)
func (h indexedHistory) auditLists() (wrong []violation) {
	for _, list := range h.Ops {
		if (list.Kind != kList && list.Kind != kSearch) || list.Out != ok {
			continue
		}

		shown := make(map[string]bool, len(list.Listed))
		for _, key := range list.Listed {
			if shown[key] || strings.Contains(key, "/") {
				wrong = append(wrong,
					violation{"S5", fmt.Sprintf("at %v a %s of %s shows %s once too often", list.Call, list.Kind, list.ID, key)})
			}
			shown[key] = true
		}

		for id, book := range h.books {
			if !below(id, list.ID) {
				continue
			}
			key := strings.TrimPrefix(id, list.ID+"/")
			alive := book[0].Ret <= list.Call && !revoked(book, list.Ret) && earliestEnd(book, list.Ret) > list.Ret+epsilon
			gone := slices.ContainsFunc(book, func(o op) bool {
				return o.Out == ok && o.Ret < list.Call &&
					((o.Kind == kLookup && o.Status == absent) || (o.Kind == kRevoke && o.Sync && o.Err == ""))
			})
			if (alive && !shown[key]) || (gone && shown[key]) {
				wrong = append(wrong,
					violation{"S1 S5", fmt.Sprintf("at %v a %s shows %s: %v; it is gone: %v", list.Call, list.Kind, id, shown[key], gone)})
			}
		}
	}
	return wrong
}

// auditStale checks that a stale read shows an earlier state and not an impossible one: the generation of a lease cannot be
// higher than the number of renewals that were sent. (S6)
func (h indexedHistory) auditStale() (wrong []violation) {
	for id, book := range h.books {
		for _, o := range book {
			if o.Kind != kStale || o.Status == absent {
				continue
			}
			most := book[0].Gen
			for _, r := range book {
				if r.Kind == kRenew && r.Call <= o.Ret {
					most++
				}
			}
			if o.Gen > most {
				wrong = append(wrong,
					violation{"S6", fmt.Sprintf("a stale read of %s shows generation %d, at most %d can be", id, o.Gen, most)})
			}
		}
	}
	return wrong
}

// auditTarget checks the calls to the target. Nothing is destroyed before its end unless somebody revoked it (S2). A name always
// belongs to the same lease (S13), and each destruction has a fencing index (S14). Only a leader destroys (S24).
func (h indexedHistory) auditTarget() (wrong []violation) {
	owner, delivered := make(map[string]string), make(map[string]bool)
	for _, o := range h.Ops {
		if o.Kind == kIssue && o.Out == ok {
			delivered[o.Name] = true
		}
	}

	for _, e := range h.Events {
		if (e.Action != string(fake.Create) && e.Action != string(fake.Destroy)) || e.Done {
			continue
		}
		bad := func(guarantee, format string, args ...any) {
			wrong = append(wrong,
				violation{guarantee, fmt.Sprintf("at %v %s of %s (%s): ", e.At, e.Action, e.Name, e.ID) + fmt.Sprintf(format, args...)})
		}

		// A name that an issuance has left for a new one is destroyed under a lease of its own.
		left := e.Action == string(fake.Destroy) && e.ID != "" && e.ID != owner[e.Name] && !delivered[e.Name]
		switch first := owner[e.Name]; {
		case e.ID == "", left: // an orphan has no lease
		case first == "":
			owner[e.Name] = e.ID
		case first != e.ID:
			bad("S13", "the name belongs to %s", first)
		}

		if e.Action == string(fake.Create) {
			continue
		}
		if e.Fence == 0 {
			bad("S14", "no fence")
		}
		if !e.Leading {
			bad("S24", "node %s does not lead", e.Node)
		}

		book := h.books[owner[e.Name]]
		if book != nil && !left && !revoked(book, e.At) && e.At < earliestEnd(book, e.At)-epsilon {
			bad("S2", "its end is not before %v:\n%s", earliestEnd(book, e.At), listing(book))
		}
	}
	return wrong
}

// auditGone checks that the credential of a lease that was reported as gone does not exist any more. (S15)
func (h indexedHistory) auditGone() (wrong []violation) {
	for _, o := range h.Ops {
		if o.Left {
			wrong = append(wrong, violation{"S15", fmt.Sprintf("%s is gone, and its credential lives: %s", o.ID, describe(o))})
		}
	}
	return wrong
}

// auditKeys checks that each idempotency key has one lease, and each lease one key and one name. Only a lease uses up a key, not
// a failed call. (S20)
func (h indexedHistory) auditKeys() (wrong []violation) {
	seen, made := make(map[string]op), make(map[string]bool)
	for _, e := range h.Events {
		if e.Action == string(fake.Create) && e.Done && e.Err == "" {
			made[e.ID] = true
		}
	}

	for _, o := range h.Ops {
		if strings.HasPrefix(o.Spent, "db/") && !made[o.Spent] {
			wrong = append(wrong,
				violation{"S20", fmt.Sprintf("the key %s was used up by %s, which was never made: %s", o.Key, o.Spent, describe(o))})
		}
		if o.Kind != kIssue || o.Out != ok {
			continue
		}

		for _, what := range []string{"lease " + o.ID, "name " + o.Name, "key " + o.Key} {
			if strings.HasSuffix(what, " ") {
				continue
			}
			if first, twice := seen[what]; twice {
				wrong = append(wrong,
					violation{"S20", fmt.Sprintf("%s was acknowledged twice:\n    %s\n    %s", what, describe(first), describe(o))})
			}
			seen[what] = o
		}
	}
	return wrong
}

// auditLeaders checks that each term has at most one leader. (S24)
func (h indexedHistory) auditLeaders() (wrong []violation) {
	led := make(map[uint64]event)
	for _, e := range h.Events {
		if e.Action != "lead" {
			continue
		}
		if first, twice := led[e.Gen]; twice && first.Life != e.Life {
			wrong = append(wrong, violation{"S24", fmt.Sprintf("%s and %s both lead in term %d", first.Node, e.Node, e.Gen)})
		}
		led[e.Gen] = e
	}
	return wrong
}

// auditReplicas checks that states at the same index are the same on all nodes, also after restarts (S18), and that log time
// never goes back (S10).
func (h indexedHistory) auditReplicas() (wrong []violation) {
	at := make(map[uint64]sample)
	for _, x := range h.Samples {
		first, twice := at[x.Index]
		if twice && (first.Hash != x.Hash || first.Now != x.Now) {
			wrong = append(wrong, violation{"S18", fmt.Sprintf("%s and %s differ at index %d", first.Node, x.Node, x.Index)})
		}
		if twice && first.Answers != x.Answers {
			wrong = append(wrong, violation{
				"S18", fmt.Sprintf("at index %d, %s has %s, and %s has %s", x.Index, first.Node, first.Answers, x.Node, x.Answers),
			})
		}
		at[x.Index] = x
	}

	sorted := make([]sample, 0, len(at))
	for _, x := range at {
		sorted = append(sorted, x)
	}
	slices.SortFunc(sorted, func(a, b sample) int { return int(a.Index) - int(b.Index) })
	for i := 1; i < len(sorted); i++ {
		if sorted[i].Now < sorted[i-1].Now {
			wrong = append(wrong, violation{"S10", fmt.Sprintf("log time falls from %v at index %d to %v at index %d",
				sorted[i-1].Now, sorted[i-1].Index, sorted[i].Now, sorted[i].Index)})
		}
	}
	return wrong
}

// auditResults checks that an entry has the same results on all nodes, also when it is applied again. (S18)
func (h indexedHistory) auditResults() (wrong []violation) {
	for _, index := range slices.Sorted(maps.Keys(h.Results)) {
		if r := h.Results[index]; len(r) > 1 { // later ones follow from it
			return []violation{{"S18", fmt.Sprintf("entry %d has other results on %s than on %s", index, r[1].Node, r[0].Node)}}
		}
	}
	return nil
}

// auditQuota checks that no more leases live than the quota allows, and that it refuses none while it has room. (S27)
func (h indexedHistory) auditQuota() (wrong []violation) {
	var issues []op
	for _, o := range h.Ops {
		if o.Mount == seatsMount && o.Out != failed {
			issues = append(issues, o)
		}
	}

	for _, o := range issues {
		least, most := 0, 0 // leases that live while o is served
		for _, other := range issues {
			book := h.books[other.ID]
			if other.Out == ok && other.Ret <= o.Ret && !revoked(book, o.Ret) && earliestEnd(book, o.Ret) > o.Ret+epsilon {
				least++
			}
			if other.Call <= o.Ret && (other.Out == unknown || (other.Out == ok && mayLive(book, o.Call))) {
				most++
			}
		}

		if least > seats || (o.Out == refused && most < seats) {
			wrong = append(wrong,
				violation{"S27", fmt.Sprintf("%d to %d leases of a quota of %d live: %s", least, most, seats, describe(o))})
		}
	}
	return wrong
}

// mayLive reports whether a lease is not known to have ended before a time.
func mayLive(book []op, at time.Duration) bool {
	return !slices.ContainsFunc(book, func(o op) bool { return o.revokes() && o.Out == ok && o.Ret < at }) &&
		slices.ContainsFunc(book, func(o op) bool { return o.Out == unknown || o.Exp+epsilon >= at })
}

// auditEvents checks that those who watch the events learn of an irrevocable lease. (L5)
func (h indexedHistory) auditEvents() []violation {
	for _, x := range h.Samples {
		if x.Untold != "" {
			return []violation{{"L5", fmt.Sprintf("%s is irrevocable on %s at index %d, and no event says so", x.Untold, x.Node, x.Index)}}
		}
	}
	return nil
}

// auditStuck checks that the cluster recovered whenever the run waited for that between two faults. (L1, L9)
func (h indexedHistory) auditStuck() (wrong []violation) {
	for _, e := range h.Events {
		if e.Action == stuck {
			wrong = append(wrong, violation{e.Name, e.Err})
		}
	}
	return wrong
}

// auditJobs checks that a prefix that is revoked repeatedly has only one open job, besides those that were paused (L15), and that
// no job is lost (S1).
func (h indexedHistory) auditJobs() (wrong []violation) {
	paced := make(map[string]bool)
	for _, o := range h.Ops {
		if o.Kind == kPace {
			paced[o.ID] = true
		}
		if o.Kind == kJob && o.Status == absent {
			wrong = append(wrong, violation{"S1", fmt.Sprintf("%s was acknowledged, and is not found: %s", o.ID, describe(o))})
		}
	}
	for _, x := range h.Samples {
		for _, id := range x.Followed {
			if !paced[fmt.Sprint("job ", id)] {
				wrong = append(wrong,
					violation{"L15", fmt.Sprintf("%s has job %d and another for its prefix at index %d", x.Node, id, x.Index)})
			}
		}
	}
	return wrong
}

// auditEnd checks the state after all faults were healed: there is a leader (L1) that serves (L2), all nodes have caught up (L9),
// all leases have ended (L5, L6), and the target holds nothing (S12).
func (h indexedHistory) auditEnd() (wrong []violation) {
	a := h.After
	for _, c := range []struct {
		guarantee string
		at        time.Duration
		what      string
	}{
		{"L1", a.Led, "no leader"}, {"L2", a.Served, "no write is acknowledged"},
		{"L9", a.Level, "not all nodes caught up: " + a.Lacking},
		{"L5 L6", a.Settled, "leases did not end: " + strings.Join(a.Leases, ", ")},
	} {
		if c.at == 0 { // the later ones follow from it
			wrong = append(wrong, violation{c.guarantee, "after the heal: " + c.what})
			break
		}
	}

	for _, name := range a.Living {
		wrong = append(wrong, violation{"S12", name + " is left at the target"})
	}
	for _, text := range a.Trouble {
		wrong = append(wrong, violation{"the run", text})
	}
	return wrong
}

// expiryLimit is how long after the end of a lease its first destruction may begin in a healthy cluster: the second of L3, and
// half a second for the way to the target and the interval of the samples.
const expiryLimit = 1500 * time.Millisecond

// auditDelay checks that the credentials of ended leases are destroyed soon in a healthy cluster. (L3)
func (h indexedHistory) auditDelay() (wrong []violation) {
	for id, late := range h.delays() {
		if late > expiryLimit {
			wrong = append(wrong, violation{"L3", fmt.Sprintf("%s ended, and its destruction began %v later", id, late)})
		}
	}
	return wrong
}

// delays returns the time from the end of each lease until its first destruction. It includes only leases that were issued after
// the faults were healed and that ended by themselves at a known time, which excludes those with a renewal of unknown outcome.
func (h indexedHistory) delays() map[string]time.Duration {
	delays := make(map[string]time.Duration)
	if h.After.Level == 0 {
		return delays
	}
	for _, e := range h.Events {
		book := h.books[e.ID]
		if e.Action != string(fake.Destroy) || e.Done || book == nil || book[0].Call < h.After.Level || !plain(book) {
			continue
		}
		if _, again := delays[e.ID]; !again {
			delays[e.ID] = e.At - earliestEnd(book, e.At)
		}
	}
	return delays
}
