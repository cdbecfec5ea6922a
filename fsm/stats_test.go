package fsm_test

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// stats returns the stats of a prefix in the root namespace.
func (w *world) stats(prefix string) (s fsm.Stats) {
	w.s.Read(func(v *fsm.View) { s = v.Stats("", prefix, w.now, "", 1000) })
	return s
}

// tally returns the number of leases by status: pending, active, revoking, irrevocable.
func (w *world) tally(prefix string) [4]int {
	t := w.stats(prefix).Tally
	return [4]int{t.Of(lease.Pending), t.Of(lease.Active), t.Of(lease.Revoking), t.Of(lease.Irrevocable)}
}

// checkStats checks a prefix's tally, and compares the stats of all paths with those of a scan, also after a restore.
func (w *world) checkStats(what, prefix string, want [4]int) {
	w.t.Helper()
	if got := w.tally(prefix); got != want {
		w.t.Errorf("%s: %q has %v, want %v", what, prefix, got, want)
	}
	if err := w.s.CheckInvariants(); err != nil {
		w.t.Fatalf("%s: %v", what, err)
	}

	restored := fsm.New()
	if err := restored.Restore(bytes.NewReader(snapshotOf(w.t, w.s))); err != nil {
		w.t.Fatal(err)
	}
	if err := restored.CheckInvariants(); err != nil {
		w.t.Fatalf("%s, restored: %v", what, err)
	}

	var a, b fsm.Stats
	w.s.Read(func(v *fsm.View) { a = v.Stats("", prefix, w.now, "", 1000) })
	restored.Read(func(v *fsm.View) { b = v.Stats("", prefix, w.now, "", 1000) })
	if !reflect.DeepEqual(a, b) {
		w.t.Errorf("%s: restored, %q has\n%+v, want\n%+v", what, prefix, b, a)
	}
}

// TestStatsOfAPrefixThatIsRevoked: leases that a job covers count as revoking from the entry that opened it, at all paths above
// and below. Later leases do not. Jobs cover each other in every order.
func TestStatsOfAPrefixThatIsRevoked(t *testing.T) {
	w := newWorld(t)
	for i := range 3 {
		w.target(fmt.Sprint("db/creds/ro/a", i), rootHash, time.Hour)
		w.target(fmt.Sprint("db/creds/rw/b", i), rootHash, 2*time.Hour)
		w.issue(fmt.Sprint("db/plain/c", i), rootHash, time.Minute)
	}
	w.must(reserve("db/creds/ro/p", rootHash, time.Hour))
	w.checkStats("before", "db", [4]int{1, 9, 0, 0})

	one := w.must(openPrefix("db/creds/rw/b1"))[0].Job.ID
	w.checkStats("one lease", "db", [4]int{1, 8, 1, 0})
	w.checkStats("one lease", "db/creds/rw/b1", [4]int{0, 0, 1, 0})
	first := w.must(openPrefix("db/creds/ro"))[0].Job.ID
	w.checkStats("a role", "db/creds/ro", [4]int{0, 0, 4, 0})
	w.checkStats("a role", "db", [4]int{0, 5, 5, 0})
	if next := w.stats("db/creds").Next; next != w.now.Add(2*time.Hour) {
		t.Errorf("next end of what lives: %s", next)
	}
	w.target("db/creds/ro/new", rootHash, 3*time.Hour)
	w.checkStats("leased since", "db/creds/ro", [4]int{0, 1, 4, 0})
	second := w.must(openPrefix("db"))[0].Job.ID
	w.checkStats("all of it", "db/creds", [4]int{0, 0, 8, 0})
	w.target("db/creds/ro/newer", rootHash, 4*time.Hour)
	third := w.must(openPrefix("db/creds/ro"))[0].Job.ID
	w.target("db/creds/ro/newest", rootHash, 5*time.Hour)
	w.checkStats("twice", "db/creds/ro", [4]int{0, 1, 6, 0})
	w.checkStats("all", "", [4]int{0, 2, 12, 0}) // and the lease of the root token

	for i, job := range []uint64{second, one, third, first} {
		w.sweep(job, 2)
		w.checkStats(fmt.Sprint("sweep ", i), "db/creds", [4]int{0, 1, 9, 0})
	}
	w.checkStats("plain ones go at once", "db", [4]int{0, 1, 9, 0})
}

// TestStatsOfAnIDThatIsUsedAgain: a job for one exact ID covers the lease that had this ID, and not the next one.
func TestStatsOfAnIDThatIsUsedAgain(t *testing.T) {
	w := newWorld(t)
	w.issue("locks/a/x", rootHash, time.Hour)
	w.must(openPrefix("locks/a/x"))
	w.checkStats("covered", "locks/a", [4]int{0, 0, 1, 0})
	w.must(&command.Revoke{Ids: []string{"locks/a/x"}, Cause: "revoked"})
	w.issue("locks/a/x", rootHash, time.Hour)
	w.checkStats("used again", "locks/a", [4]int{0, 1, 0, 0})
	w.must(openPrefix("locks/a/x"))
	w.checkStats("covered again", "locks/a/x", [4]int{0, 0, 1, 0})
}

// TestStatsByTime: the end of a lease counts from the beginning of its second, and a removed mount or namespace ends all its
// leases.
func TestStatsByTime(t *testing.T) {
	w := newWorld(t)
	w.must(createNamespace("n1", "team/"), mountCommand("m-child", "n1", "db/", "fake"))
	w.issue("locks/a", rootHash, 90*time.Second)
	w.issue("locks/x/b", rootHash, 1500*time.Millisecond)
	w.issue("slots/c", rootHash, 20*24*time.Hour)

	s := w.stats("")
	want := []int{1, 1, 0, 0, 0, 0, 0, 1}
	if !reflect.DeepEqual(s.Expiring, want) {
		t.Errorf("expiring = %v, want %v", s.Expiring, want)
	}
	if s.Next != w.now.Add(2*time.Second) {
		t.Errorf("the next end is at %s, want %s", s.Next, w.now.Add(2*time.Second))
	}

	w.advance(1999 * time.Millisecond)
	w.checkStats("within its last second", "locks", [4]int{0, 2, 0, 0})
	w.advance(time.Millisecond)
	w.checkStats("over", "locks", [4]int{0, 1, 1, 0})

	w.must(&command.DisableMount{Id: plainMount})
	w.checkStats("a mount that goes", "locks", [4]int{0, 0, 2, 0})

	w.must(&command.Issue{Grant: inNamespace("db/creds/ro/x.n1", "n1")})
	w.must(&command.CloseNamespace{Id: "n1"})
	w.s.Read(func(v *fsm.View) {
		got := v.Stats("n1", "", w.now, "", 10)
		switch {
		case got.Tally.Of(lease.Revoking) != 1:
			t.Errorf("a namespace that goes: %d leases are revoking, want 1", got.Tally.Of(lease.Revoking))
		case got.Tally.Total() != 1:
			t.Errorf("a namespace that goes: %d leases in all, want 1", got.Tally.Total())
		case got.Children[0].Key != "db/":
			t.Errorf("a namespace that goes: the first child is %q, want db/", got.Children[0].Key)
		}
	})
	w.checkStats("a namespace that goes", "", [4]int{0, 2, 2, 0})
}

// TestStatsOfARenewal: only the present end of a lease counts: a renewal may move it to a later or an earlier time.
func TestStatsOfARenewal(t *testing.T) {
	w := newWorld(t)
	w.issue("locks/a/x", rootHash, time.Minute)
	for _, increment := range []time.Duration{2 * time.Hour, 3 * time.Minute, 30 * time.Hour} {
		w.must(&command.Renew{Id: "locks/a/x", Increment: int64(increment)})
		w.checkStats("renewed", "locks/a", [4]int{0, 1, 0, 0})
		if s := w.stats("locks"); s.Next != w.now.Add(increment) {
			t.Errorf("renewed for %s: the next end is %s", increment, s.Next)
		}
	}
	w.advance(time.Hour)
	w.checkStats("past its first end", "locks", [4]int{0, 1, 0, 0})
}

func inNamespace(id, namespace string) *command.Grant {
	g := grant(id, rootHash, time.Hour)
	g.MountId, g.Namespace = "m-child", namespace
	return g
}

// TestStatsCostWhatIsShown: the number of allocations does not depend on the number of leases.
func TestStatsCostWhatIsShown(t *testing.T) {
	cost := func(n int) float64 {
		w := newWorld(t)
		for i := range n {
			w.issue(fmt.Sprintf("locks/r%d/x%d", i%5, i), rootHash, time.Duration(1+i)*time.Second)
		}
		w.must(openPrefix("locks/r3"))
		return testing.AllocsPerRun(10, func() { w.stats("locks") })
	}
	if few, many := cost(100), cost(3000); many != few {
		t.Errorf("%v allocations for 100 leases, %v for 3000", few, many)
	}
}

// TestPagesOfStats: each child is on exactly one page, in byte order, and single leases are on none.
func TestPagesOfStats(t *testing.T) {
	w := newWorld(t)
	for _, id := range []string{"a/x", "a-b/x", "b/x/y", "c", "d/x", "d/y", "a/z/z"} {
		w.issue("locks/"+id, rootHash, time.Hour)
	}
	w.must(openPrefix("locks/d"), openPrefix("locks/c"))

	var keys []string
	for after, more := "", true; more; {
		var s fsm.Stats
		w.s.Read(func(v *fsm.View) { s = v.Stats("", "locks/", w.now, after, 1) })
		if len(s.Children) != 1 {
			t.Fatalf("after %q: %+v", after, s)
		}
		after, more = s.Children[0].Key, s.More
		keys = append(keys, fmt.Sprint(after, s.Children[0].Tally.Total()))
	}
	if want := []string{"a-b/1", "a/2", "b/1", "d/2"}; !reflect.DeepEqual(keys, want) {
		t.Errorf("got %q, want %q", keys, want)
	}

	s := w.stats("locks/nothing")
	if s.Tally.Total() != 0 {
		t.Errorf("below nothing: %d leases, want 0", s.Tally.Total())
	}
	if len(s.Children) != 0 {
		t.Errorf("below nothing: the children are %+v, want none", s.Children)
	}
	if s.Next != 0 {
		t.Errorf("below nothing: the next end is at %s, want none", s.Next)
	}
}

// TestActivity: each event is counted once, and the counts are not part of the state.
func TestActivity(t *testing.T) {
	w := newWorld(t)
	w.token("t", rootHash, time.Hour)
	w.token("short", rootHash, time.Minute)
	w.issue("locks/a", "t", time.Hour)
	w.issue("locks/b", "short", time.Hour)
	w.issue("locks/c", rootHash, time.Minute)
	w.target("db/creds/ro/x", rootHash, time.Hour)
	w.must(reserve("db/creds/ro/p", rootHash, time.Hour), &command.Revoke{Ids: []string{"db/creds/ro/p"}, Cause: "revoked"})

	w.must(&command.Renew{Id: "locks/a", Increment: int64(time.Hour)}, &command.RenewToken{Hash: "t", Increment: int64(time.Hour)})
	w.must(&command.Revoke{Ids: []string{"db/creds/ro/x"}, Cause: "revoked"})
	claim := w.must(&command.Claim{Epoch: 1, Ids: []string{"db/creds/ro/x"}, Timeout: int64(time.Minute)})[0].Seq
	w.must(&command.Fail{Id: "db/creds/ro/x", Claim: claim, Error: "no"})

	r := w.must(&command.RevokeToken{Hash: "t", Cause: string(lease.CauseTokenRevoked)})[0]
	w.sweep(r.Job.ID, 2)
	w.advance(2 * time.Minute)
	r = w.must(&command.Expire{Epoch: 1, Leases: []*command.Ref{{Id: "locks/c"}, {Id: w.leaseOf("short")}}})[0]
	w.sweep(r.Job.ID, 2)

	var got fsm.Activity
	w.s.Read(func(v *fsm.View) { got = v.Activity() })
	// Issued: the root token, two tokens, four leases. Revoked: x, t, a. Expired: c, short, b.
	if want := (fsm.Activity{Issued: 7, Renewed: 2, Revoked: 3, Expired: 3, Failed: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}

	before := hashOf(w.s)
	if err := w.s.Restore(bytes.NewReader(snapshotOf(t, w.s))); err != nil {
		t.Fatal(err)
	}
	var after fsm.Activity
	w.s.Read(func(v *fsm.View) { after = v.Activity() })
	if after != got {
		t.Errorf("the activity after a restore = %+v, want %+v", after, got)
	}
	if hashOf(w.s) != before {
		t.Errorf("the hash after a restore = %s, want %s", hashOf(w.s), before)
	}
}

// leaseOf returns the ID of a token's lease.
func (w *world) leaseOf(hash string) (id string) {
	w.s.Read(func(v *fsm.View) { id = v.Token(hash).LeaseID })
	return id
}

// FuzzStats compares the stats of arbitrary prefixes and pages with a scan. The state has leases of every effective status.
func FuzzStats(f *testing.F) {
	for _, seed := range []string{
		"", "locks", "locks/", "locks/a", "db/creds", "db/creds/ro/x1", "auth", "lock", "locks/a/x/y", "/", "//", "db//", "locks/..",
	} {
		f.Add(seed, "", uint8(3), int64(0))
		f.Add(seed, "a/", uint8(0), int64(time.Hour))
	}

	w := newWorld(f)
	w.token("t", rootHash, time.Hour)
	for i := range 4 {
		w.target(fmt.Sprint("db/creds/ro/x", i), rootHash, time.Duration(i+1)*time.Minute)
		w.target(fmt.Sprint("db/creds/rw/y", i), rootHash, time.Duration(i+1)*time.Hour)
		w.issue(fmt.Sprint("locks/a/b", i, "/c"), "t", time.Duration(i+1)*time.Second)
		w.issue(fmt.Sprint("locks/a", i), "t", 0)
	}
	w.must(openPrefix("db/creds/rw"), openPrefix("locks/a/b1"), openPrefix("locks/a2"))
	w.must(&command.Revoke{Ids: []string{"db/creds/ro/x1"}, Cause: "revoked"})
	w.issue("locks/a/b1/d", "t", time.Hour)

	f.Fuzz(func(t *testing.T, prefix, after string, limit uint8, later int64) {
		w.s.Read(func(v *fsm.View) {
			now := w.now.Add(time.Duration(later & (1<<56 - 1)))
			got, want := v.Stats("", prefix, now, after, int(limit)), v.NaiveStats("", prefix, now, after, int(limit))
			if !reflect.DeepEqual(got, want) {
				t.Errorf("stats of %q after %q:\n got %+v\nwant %+v", prefix, after, got, want)
			}
		})
	})
}
