package history_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/testsize"
	"github.com/leasehold/leasehold/test/failover/history"
)

// bug is a bug that a lease store may have. It shows once in a run.
type bug string

const (
	lostRenew  bug = "lost renew"
	staleRead  bug = "stale read"
	lateRenew  bug = "late renew"
	earlyLoss  bug = "early loss"
	lostRevoke bug = "lost revoke"
	leaked     bug = "leaked credential"
	unleased   bug = "leaked credential of an issue that failed"
	twice      bug = "double live lease"
	halfPrefix bug = "partial prefix"
	diverged   bug = "diverging replica"
	tooEarly   bug = "early destroy"
	noTarget   bug = "lease without its credential"
	hasty      bug = "sync revoke that does not wait"
)

// held is a lease of the buggy store.
type held struct {
	id, group, name string
	end, renewed    time.Duration
	oldEnd          time.Duration // before the last renewal
	gone            bool
	unsure          bool // a renewal of unknown outcome could explain a wrong result
	alone           bool // the bug affects this lease; no other call may hide it
}

// buggyStore simulates a lease store, correct except for one bug, and the clients that call it. It has its own clock. Calls
// overlap, and some have an unknown outcome.
type buggyStore struct {
	bug    bug
	shown  bool
	rng    *rand.Rand
	now    time.Duration
	n      int
	leases []*held
	held   map[string]string
	events []history.Event
}

// bugShows reports whether the bug b shows now. It shows once, and not always at the first opportunity.
func (l *buggyStore) bugShows(b bug) bool {
	if l.bug != b || l.shown || l.rng.IntN(3) > 0 {
		return false
	}
	l.shown = true
	return true
}

func (l *buggyStore) live(h *held) bool { return !h.gone && l.now < h.end }

// call records a call that began shortly before now and returned shortly after.
func (l *buggyStore) call(e history.Event) {
	around := func() time.Duration { return time.Duration(l.rng.IntN(int(8 * time.Millisecond))) }
	e.Client, e.Node = 1+l.rng.IntN(6), 1+l.rng.IntN(3)
	e.Call, e.Back = l.now-around(), l.now+around()
	l.events = append(l.events, e)
}

func (l *buggyStore) issue(group string) {
	l.n++
	h := &held{id: fmt.Sprintf("%s/%d", group, l.n), group: group}
	ttl := time.Duration(600+l.rng.IntN(100000)) * time.Second
	if l.rng.IntN(4) == 0 {
		ttl = time.Duration(3+l.rng.IntN(3)) * time.Second
	}
	h.end = l.now + ttl

	e := history.Event{Verb: history.Issue, Outcome: history.OK, Lease: h.id, Group: group, Span: ttl, Key: fmt.Sprint("key-", l.n)}
	if strings.HasPrefix(group, "hooks/") {
		h.name = fmt.Sprint("cred-", l.n)
		l.held[h.name] = h.id
		e.Name = h.name
		l.events = append(l.events, history.Event{Verb: history.Made, Name: h.name, Lease: h.id, Key: e.Key, Call: l.now, Back: l.now})
		if l.bugShows(unleased) {
			l.leave(h.name)
			return
		}
		if ttl > time.Minute && l.bugShows(noTarget) {
			delete(l.held, h.name)
			h.alone = true
		}
	}

	l.leases = append(l.leases, h)
	l.call(e)
	if l.bugShows(twice) {
		second := *h
		second.id += "-again"
		l.leases = append(l.leases, &second)
		e.Lease = second.id
		l.call(e)
	}
}

// leave assigns a credential to a lease that no client knows and no list shows.
func (l *buggyStore) leave(name string) { l.held[name] = "hooks/creds/a/nobody" }

// end ends a lease and destroys its credential.
func (l *buggyStore) end(h *held) {
	if h.gone {
		return
	}
	h.gone = true
	if h.name == "" || l.bugShows(leaked) {
		return
	}
	delete(l.held, h.name)
	l.events = append(l.events, history.Event{Verb: history.Destroyed, Name: h.name, Lease: h.id, Call: l.now, Back: l.now})
}

func (l *buggyStore) renew(h *held) {
	inc := time.Duration(600+l.rng.IntN(100000)) * time.Second
	e := history.Event{Verb: history.Renew, Lease: h.id, Span: inc, Outcome: history.OK}
	late := !l.live(h) && l.now > h.end+history.Epsilon+20*time.Millisecond && l.bugShows(lateRenew)

	switch {
	case late:
		h.gone, h.end, h.renewed = false, l.now+inc, l.now
	case !l.live(h):
		e.Outcome = history.Refused
	case l.rng.IntN(20) == 0:
		e.Outcome, h.unsure = history.Unknown, true
		if l.rng.IntN(2) == 0 {
			h.oldEnd, h.end, h.renewed = h.end, l.now+inc, l.now
		}
	case !h.unsure && l.bugShows(lostRenew):
		h.alone = true
		l.now += 50 * time.Millisecond // so that no other renewal overlaps this one
	default:
		h.oldEnd, h.end, h.renewed = h.end, l.now+inc, l.now
	}

	l.call(e)
}

func (l *buggyStore) lookup(h *held) {
	e := history.Event{Verb: history.Lookup, Lease: h.id, Outcome: history.OK, Seen: history.Gone}
	if h.end-l.now > 20*history.Epsilon && !h.gone && l.bugShows(earlyLoss) {
		h.gone = true
	}
	if l.live(h) {
		e.Seen, e.End, e.Renewed = history.Active, h.end, h.renewed
		if h.oldEnd > 0 && !h.unsure && (h.oldEnd-h.end).Abs() > 5*history.Epsilon && l.now-h.renewed > time.Second &&
			l.bugShows(staleRead) {
			e.End, e.Renewed = h.oldEnd, 0
			h.alone = true
		}
	} else {
		l.end(h)
	}
	l.call(e)
}

func (l *buggyStore) revoke(h *held) {
	e := history.Event{Verb: history.Revoke, Lease: h.id, Outcome: history.OK, Sync: l.rng.IntN(2) == 0}
	switch {
	case l.rng.IntN(20) == 0:
		e.Outcome = history.Unknown
		if l.rng.IntN(2) == 0 {
			l.end(h)
		}
	case l.live(h) && h.end-l.now > time.Minute && l.bugShows(lostRevoke):
		h.alone = true
	case e.Sync && h.name != "" && !h.gone && l.bugShows(hasty):
		l.call(e)
		l.now += time.Second
		l.end(h)
		return
	default:
		l.end(h)
	}
	l.call(e)
}

func (l *buggyStore) prefix(group string, outcome history.Outcome) {
	happens := outcome == history.OK || l.rng.IntN(2) == 0
	spared := false
	for _, h := range slices.Backward(l.leases) {
		if h.group != group || !l.live(h) || !happens || h.alone {
			continue
		}
		if outcome == history.OK && h.end-l.now > time.Minute && !spared && l.bugShows(halfPrefix) {
			spared = true
			continue
		}
		l.end(h)
	}
	l.call(history.Event{Verb: history.Prefix, Group: group, Outcome: outcome})
}

func (l *buggyStore) list(group string) {
	e := history.Event{Verb: history.List, Group: group, Outcome: history.OK}
	for _, h := range l.leases {
		if h.group == group && !h.gone {
			e.Keys = append(e.Keys, h.id)
		}
	}
	l.call(e)
}

func (l *buggyStore) audit() {
	l.now += 10 * time.Second // all short leases have expired
	var listed []string
	for _, h := range l.leases {
		if l.bug == tooEarly && !l.shown && h.name != "" && l.live(h) && h.end-l.now > time.Minute {
			l.shown = true
			l.events = append(l.events, history.Event{Verb: history.Destroyed, Name: h.name, Lease: h.id, Call: l.now, Back: l.now})
			l.held[h.name+"-kept"] = h.id // so that only the target shows the bug
		}
		l.now += 20 * time.Millisecond
		l.lookup(h)
		if l.live(h) {
			listed = append(listed, h.id)
		}
	}

	hashes := []string{"7 abc", "7 abc", "7 abc"}
	if l.bugShows(diverged) {
		hashes[2] = "7 abd"
	}

	l.now += 20 * time.Millisecond
	copied := map[string]string{}
	for name, id := range l.held {
		copied[name] = id
	}
	l.events = append(l.events, history.Event{Verb: history.Audit, Call: l.now, Back: l.now, Hashes: hashes, Held: copied, Listed: listed})
	l.leases = slices.DeleteFunc(l.leases, func(h *held) bool { return !l.live(h) })
}

// simulate runs a few rounds against a store with the given bug; "" is a correct store.
func simulate(b bug, seed uint64) *buggyStore {
	l := &buggyStore{bug: b, rng: rand.New(rand.NewPCG(seed, 1)), now: time.Second, held: map[string]string{}}
	for round := range 4 {
		groups := []string{fmt.Sprint("slots/a", round), fmt.Sprint("slots/b", round), fmt.Sprint("hooks/creds/c", round)}
		for range 300 {
			l.now += time.Duration(l.rng.IntN(int(60 * time.Millisecond)))
			if len(l.leases) < 10 {
				l.issue(groups[l.rng.IntN(3)])
				continue
			}

			h := l.leases[l.rng.IntN(len(l.leases))]
			if h.alone {
				l.lookup(h)
				continue
			}

			switch l.rng.IntN(12) {
			case 0, 1:
				l.issue(groups[l.rng.IntN(3)])
			case 2, 3, 4:
				l.renew(h)
			case 5:
				l.revoke(h)
			case 6:
				l.list(groups[l.rng.IntN(3)])
			default:
				l.lookup(h)
			}
		}

		l.now += 50 * time.Millisecond // so that no other call overlaps the next one
		l.prefix(groups[round%3], []history.Outcome{history.OK, history.Unknown}[round/3])
		l.audit()
	}
	return l
}

// check returns what a Checker finds in events that were written to a file and read back.
func check(t *testing.T, events []history.Event) (*history.Checker, []history.Violation) {
	t.Helper()
	var file bytes.Buffer
	if err := history.Write(&file, events...); err != nil {
		t.Fatal(err)
	}
	c := history.NewChecker()
	var found []history.Violation
	if err := history.Read(&file, func(e history.Event) { found = append(found, c.Add(e)...) }); err != nil {
		t.Fatal(err)
	}
	return c, found
}

// TestNothingIsFoundWhereNothingIs runs a correct store, with overlapping calls and unknown outcomes. The Checker must not find a
// violation.
func TestNothingIsFoundWhereNothingIs(t *testing.T) {
	for seed := range uint64(20) {
		l := simulate("", seed)
		c, found := check(t, l.events)
		for _, v := range found {
			t.Errorf("seed %d: %v\n%+v", seed, v, v.Events)
		}
		if c.Checked < 1000 {
			t.Errorf("seed %d: %d calls judged, want at least 1000", seed, c.Checked)
		}
		if c.Expired < 5 {
			t.Errorf("seed %d: %d leases expired, want at least 5", seed, c.Expired)
		}
		if c.Undecided > 0 {
			t.Errorf("seed %d: %d undecided, want none", seed, c.Undecided)
		}
	}
}

// TestPlantedBugsAreFound runs a store with each bug that the failover runs must be able to find.
func TestPlantedBugsAreFound(t *testing.T) {
	for b, rules := range map[bug][]string{
		lostRenew: {"S5"}, staleRead: {"S5"}, lateRenew: {"S3"}, earlyLoss: {"S1 S2"}, lostRevoke: {"S7"},
		leaked: {"S12", "S15"}, unleased: {"S12"}, twice: {"S20"}, halfPrefix: {"S8", "S7"}, diverged: {"S18"},
		tooEarly: {"S2"}, noTarget: {"S1 S15"}, hasty: {"S15"},
	} {

		t.Run(string(b), func(t *testing.T) {
			planted := 0
			for seed := uint64(0); seed < 12 && planted < testsize.Pick(3, 12); seed++ {
				l := simulate(b, seed)
				if !l.shown {
					continue
				}
				planted++

				_, found := check(t, l.events)
				if !slices.ContainsFunc(found, func(v history.Violation) bool {
					return slices.ContainsFunc(rules, func(r string) bool { return strings.Contains(v.Rule, r) })
				}) {
					t.Errorf("seed %d: got %v, want one of %v", seed, found, rules)
				}
			}

			if planted < 3 {
				t.Errorf("the bug showed in %d of 12 runs, want 3 or more", planted)
			}
		})
	}
}

// TestAPartialPrefixOfUnknownOutcome: a revoke-prefix of unknown outcome may have ended all leases or none, but not half of them.
func TestAPartialPrefixOfUnknownOutcome(t *testing.T) {
	at := func(s int) time.Duration { return time.Duration(s) * time.Second }
	play := func(second history.Status) []history.Violation {
		events := []history.Event{
			{Verb: history.Issue, Outcome: history.OK, Lease: "a/1", Call: at(1), Back: at(2), Span: time.Hour, Client: 1},
			{Verb: history.Issue, Outcome: history.OK, Lease: "a/2", Call: at(1), Back: at(2), Span: time.Hour, Client: 2},
			{Verb: history.Prefix, Outcome: history.Unknown, Group: "a", Call: at(3), Back: at(8), Client: 1},
			{Verb: history.Lookup, Outcome: history.OK, Lease: "a/1", Call: at(9), Back: at(10), Seen: history.Gone},
			{Verb: history.Lookup, Outcome: history.OK, Lease: "a/2", Call: at(11), Back: at(12), Seen: second, End: at(3601)},
			{Verb: history.Audit, Call: at(13), Back: at(13)},
		}
		_, found := check(t, events)
		return found
	}
	if found := play(history.Gone); len(found) > 0 {
		t.Errorf("both are dead: got %v, want nothing", found)
	}
	if found := play(history.Active); len(found) != 1 || found[0].Rule != "S8" {
		t.Errorf("one is dead: got %v, want S8", found)
	}
}

// TestAnAuditThatForgetsALeaseIsFound: a lease that was not looked up in an audit does not count as checked.
func TestAnAuditThatForgetsALeaseIsFound(t *testing.T) {
	_, found := check(t, []history.Event{
		{Verb: history.Issue, Outcome: history.OK, Lease: "a/1", Call: 1, Back: 2, Span: time.Hour, Client: 1},
		{Verb: history.Audit, Call: 3, Back: 3},
	})
	if len(found) != 1 || found[0].Rule != "audit" {
		t.Errorf("got %v, want the audit's own fault", found)
	}
}
