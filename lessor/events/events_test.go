package events_test

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/events"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// read returns what follows a position until there is no more, in steps of a few events, each from the text of the one before.
func read(t *testing.T, f *events.Feed, p events.Position, ahead time.Duration) (lines []string, end events.Position) {
	t.Helper()
	for more := true; more; {
		b, err := f.Next(p, events.Options{Renewals: true, Ahead: ahead}, 2)
		if err != nil {
			t.Fatal(err)
		}
		if b.Gap != nil {
			lines = append(lines, fmt.Sprintf("gap %v %d", b.Gap.Replaced, b.Gap.Missing))
		}

		p, more = b.Next, b.More
		for i, e := range b.Events {
			kind := e.Kind.String()
			if e.Expiring {
				kind = "expiring"
			}
			lines = append(lines, kind+" "+e.ID)
			if i == 0 { // the client leaves after one event, and comes back
				if p, err = events.ParsePosition(e.After.String()); err != nil {
					t.Fatal(err)
				}
				more = true
				break
			}
		}
	}

	return lines, p
}

func TestPositionIsTheSameOnEveryNode(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("locks/", "lease", lease.MountConfig{})
	first := events.New(w.State, w.Clock.Now)
	begin := first.Latest()
	var want, ids []string
	for i := range 5 {
		id := w.Issue(m, "a", w.Root(), map[string]any{"ttl": "1h"}).Lease.ID
		if _, _, err := w.Lessor.Renew(t.Context(), replica.Progress{}, "", id, 2*time.Hour-time.Duration(i)*time.Minute); err != nil {
			t.Fatal(err)
		}
		want, ids = append(want, "issued "+id, "renewed "+id), append(ids, id)
	}
	got, middle := read(t, first, begin, 10*time.Minute)
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	// Another node starts from a snapshot, and tells what follows and what came before.
	var saved bytes.Buffer
	if err := w.State.Snapshot().Write(&saved); err != nil {
		t.Fatal(err)
	}
	other := fsm.New()
	if err := other.Restore(&saved); err != nil {
		t.Fatal(err)
	}
	second := events.New(other, w.Clock.Now)
	if got, _ := read(t, second, begin, 10*time.Minute); !slices.Equal(got, want) {
		t.Errorf("after a snapshot: got %q, want %q", got, want)
	}
	w.Clock.Advance(108*time.Minute + time.Second)
	want = []string{"expiring " + ids[4], "expiring " + ids[3], "expiring " + ids[2]}
	for name, f := range map[string]*events.Feed{"first": first, "second": second} {
		if got, _ := read(t, f, middle, 10*time.Minute); !slices.Equal(got, want) {
			t.Errorf("expiring at the %s node: got %q, want %q", name, got, want)
		}
	}

	// A client that has seen more than a node waits for it, and one from another cluster is told so.
	w.Issue(m, "a", w.Root(), map[string]any{"ttl": "1h"})
	if got, _ := read(t, second, first.Latest(), 0); len(got) != 0 {
		t.Errorf("a node that is behind told %q", got)
	}
	if got, _ := read(t, events.New(lessortest.New(t).State, w.Clock.Now), middle, 0); !slices.Equal(got, []string{"gap true 0"}) {
		t.Errorf("another cluster told %q", got)
	}
}

func TestFilter(t *testing.T) {
	r := &journal.Record{ID: "database/creds/app/x1", Mount: "database/", Role: "app",
		From: lease.Origin{Address: netip.MustParseAddr("10.1.2.3"),
			Requester: lease.Requester{Accessor: "a1", DisplayName: "bot", Login: lease.Login{Auth: "auth/kubernetes/", Role: "builds"}}}}

	for _, c := range []struct {
		f    events.Filter
		want bool
	}{
		{events.Filter{}, true}, {events.Filter{Prefix: "database/creds/"}, true}, {events.Filter{Prefix: "database/cre"}, false},
		{events.Filter{Mount: "database"}, true}, {events.Filter{Mount: "data"}, false}, {events.Filter{Role: "app", Accessor: "a1"}, true},
		{events.Filter{Auth: "kubernetes"}, true}, {events.Filter{Auth: "auth/kubernetes/"}, true},
		{events.Filter{Auth: "auth/kubernetes/builds"}, true}, {events.Filter{Auth: "kubernetes/other"}, false},
		{events.Filter{Auth: "kube"}, false}, {events.Filter{AuthRole: "builds"}, true},
		{events.Filter{Address: netip.MustParsePrefix("10.1.0.0/16")}, true},
		{events.Filter{Address: netip.MustParsePrefix("10.2.0.0/16")}, false},
	} {
		if clean := c.f.Clean(); clean.Matches(r) != c.want {
			t.Errorf("%+v: got %v", c.f, !c.want)
		}
	}
}

func FuzzParsePosition(f *testing.F) {
	w := lessortest.New(f)
	f.Add(events.New(w.State, w.Clock.Now).Latest().String())
	f.Add("")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := events.ParsePosition(text)
		if err != nil {
			return
		}
		if again, err := events.ParsePosition(p.String()); err != nil || again != p {
			t.Errorf("%q became %v, %v; want %v", text, again, err, p)
		}
	})
}

func TestATimelineKeepsTheOrderOfTheEventsOfOneCommand(t *testing.T) {
	w := lessortest.New(t)
	parent := w.NewToken(w.Root(), tokens.Request{Path: "auth/token/create", Policies: []string{"root"}, TTL: time.Hour})
	child := w.NewToken(parent.Token, tokens.Request{Path: "auth/token/create", Policies: []string{"default"}})
	feed := events.New(w.State, w.Clock.Now)
	begin := feed.Latest()
	if _, err := w.RevokeLease(t.Context(), "", parent.Token.LeaseID, false); err != nil {
		t.Fatal(err)
	}
	w.Settle()

	id := child.Token.LeaseID
	streamed, _ := read(t, feed, begin, 0)
	want := slices.DeleteFunc(streamed, func(line string) bool { return !strings.HasSuffix(line, id) })

	history, err := feed.Lease("", id, w.Clock.Now())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range history.Events[1:] {
		got = append(got, e.Kind.String()+" "+e.ID)
	}
	if len(want) < 2 {
		t.Errorf("the stream has %q for the lease, want several events", want)
	}
	if !slices.Equal(got, want) {
		t.Errorf("after the issuance: got %q, want the events of the stream, %q", got, want)
	}
}
