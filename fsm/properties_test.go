package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestS8_IntentsRacingAPrefix: many issues race with a revoke-prefix. Whatever their order in the log, an intent before the job
// is never activated, and one after it stays valid.
func TestS8_IntentsRacingAPrefix(t *testing.T) {
	for _, packed := range []bool{false, true} {
		t.Run(fmt.Sprintf("packed %v", packed), func(t *testing.T) {
			w := newWorld(t)
			var cmds []fsm.Command
			for i, id := range ids("db/creds/ro", 100) {
				if i == 50 {
					cmds = append(cmds, openPrefix("db/creds/ro"))
				}
				cmds = append(cmds, reserve(id, rootHash, time.Hour))
			}
			for _, id := range ids("db/creds/ro", 100) {
				cmds = append(cmds, &command.Activate{Id: id})
			}

			var results []fsm.Result
			if packed {
				results = w.do(cmds...) // in one entry: the order of commands counts, not that of entries
			} else {
				for _, c := range cmds {
					results = append(results, w.one(c))
				}
			}

			job := results[50].Job.ID
			check := func() {
				t.Helper()
				w.wantStatus("revoking", ids("db/creds/ro", 50)...)
				w.wantStatus("active", ids("db/creds/ro", 100)[50:]...)
			}

			for i, r := range results[101:] {
				if (r.Err == nil) != (i >= 50) {
					t.Errorf("activation %d: %v", i, r.Err)
				}
			}
			check()

			w.sweep(job, 7)
			check()
			w.check()
		})
	}
}

// TestS9_PrefixesMatchSegments: prefixes match whole segments.
func TestS9_PrefixesMatchSegments(t *testing.T) {
	for _, c := range []struct {
		prefix string
		covers bool
	}{
		{"db/creds/ro/x/1", true}, {"db/creds/ro/x/1/", true}, {"db/creds/ro/x", true}, {"db/creds/ro", true}, {"db/creds/ro/", true},
		{"db", true}, {"db/", true}, {"", true},
		{"db/creds/r", false}, {"db/creds/ro/x/", true}, {"db/creds/ro2", false}, {"db/creds/ro/x/10", false}, {"d", false},
		{"db/creds/ro//x", false}, {"DB/creds/ro", false}, {"db/creds/ro/x/1/2", false}, {"/db", false},
	} {
		w := newWorld(t)
		w.target("db/creds/ro/x/1", rootHash, time.Hour)

		job := w.must(openPrefix(c.prefix))[0].Job.ID
		want := map[bool]string{true: "revoking", false: "active"}[c.covers]
		if got := w.effectiveStatus("db/creds/ro/x/1"); got != want {
			t.Errorf("prefix %q before the sweep: %s, want %s", c.prefix, got, want)
		}

		w.sweep(job, 100)
		if got := w.effectiveStatus("db/creds/ro/x/1"); got != want {
			t.Errorf("prefix %q after the sweep: %s, want %s", c.prefix, got, want)
		}
	}
}

// TestS10_LogTimeNeverGoesBack: log time never goes back, whatever a leader's clock shows, and decides whether a lease has ended.
func TestS10_LogTimeNeverGoesBack(t *testing.T) {
	w := newWorld(t)
	w.issue("locks/a/1", rootHash, time.Minute)
	w.advance(2 * time.Minute)
	w.must(&command.Tick{})
	w.now = start // a new leader whose clock is behind
	r := w.one(&command.Renew{Id: "locks/a/1"})
	if r.Now != start.Add(2*time.Minute) {
		t.Errorf("the renewal's log time = %s, want 2m0s", since(r.Now))
	}
	if r.Err != lease.ErrLeaseExpired {
		t.Errorf("the renewal: got %v, want %v", r.Err, lease.ErrLeaseExpired)
	}
	w.s.Read(func(v *fsm.View) {
		if v.Now() != start.Add(2*time.Minute) {
			t.Errorf("log time went back to %s", since(v.Now()))
		}
	})
}

// tree creates a chain of depth tokens with descendants, each with a lease. A tenth of them, with the last ones, are below the end
// of the chain, and the others near its beginning, because each new lease looks at all ancestors of its token.
func tree(w *world, depth, descendants int) {
	w.token("top", "", 100*time.Hour)
	parent := "top"
	for i := range depth {
		name := fmt.Sprintf("chain%d", i)
		w.token(name, parent, 100*time.Hour)
		parent = name
	}

	for i := 0; i < descendants; i += 500 {
		var cmds []fsm.Command
		above := parent
		if batch := (descendants - 1 - i) / 500 % 10; batch > 0 {
			above = fmt.Sprintf("chain%d", batch)
		}
		for k := range min(500, descendants-i) {
			name := fmt.Sprintf("leaf%d", i+k)
			cmds = append(cmds, createToken(name, above, 100*time.Hour),
				&command.Issue{Grant: grant(fmt.Sprintf("locks/%d/1", i+k), name, 10*time.Hour)})
		}
		w.must(cmds...)
	}
}

// TestS17_ATokensEndDoesTheSame: the expiry of a token has the same effect as its revocation.
func TestS17_ATokensEndDoesTheSame(t *testing.T) {
	w := newWorld(t)
	w.token("p", "", time.Hour)
	w.token("c", "p", 100*time.Hour)
	w.target("db/creds/ro/1", "c", 50*time.Hour)
	w.must(reserve("db/creds/ro/2", "c", 50*time.Hour))
	w.advance(time.Hour)
	w.must(&command.Tick{})
	w.wantStatus("revoking", "db/creds/ro/1", "db/creds/ro/2", "auth/token/create/hc", "auth/token/create/hp")
	if w.one(&command.Activate{Id: "db/creds/ro/2"}).Err == nil {
		t.Error("an intent of a dead token was activated")
	}
}

// TestS18_HashTellsStatesApart: the hash does not depend on how commands were packed into entries, nor on restores, and every
// change of the state changes it.
func TestS18_HashTellsStatesApart(t *testing.T) {
	w := goldenWorld(t)
	seen := map[string]string{hashOf(w.s): "before"}
	for _, cmd := range []fsm.Command{
		&command.Tick{}, // counts as a command
		&command.PutPolicy{Name: "p", Text: "other"},
		&command.Renew{Id: "locks/b/1", Increment: int64(time.Minute)},
		&command.PutNode{Id: "n1", ApiAddr: "elsewhere"},
		&command.PutEntry{MountId: targetMnt, Key: "config/main", Value: []byte{0}},
		&command.UseToken{Hash: "t4"},
	} {
		w.one(cmd)
		h := hashOf(w.s)
		if other, dup := seen[h]; dup {
			t.Errorf("after %T the hash is that of %s", cmd, other)
		}
		seen[h] = fmt.Sprintf("%T", cmd)
	}
}

// TestS19_BadEntries: malformed entries, which no version writes, are the same recorded no-op on every node. An entry of a newer
// version stops the node with an error, and changes nothing.
func TestS19_BadEntries(t *testing.T) {
	good := entry(t, start, &command.Tick{}, &command.Tick{})
	for _, c := range []struct {
		name  string
		entry []byte
		stop  string // expected in the error, "" for a no-op
		count int    // number of results
	}{
		{"nothing", nil, "", 1},
		{"one byte", []byte{1}, "", 1},
		{"cut off", good[:len(good)-1], "", 1},
		{"one byte too many", append(bytes.Clone(good), 0), "", 1},
		{"more commands than bytes", []byte{1, 0, 200, 1, 2}, "", 1},
		{"a command of no bytes", []byte{1, 0, 1, 2, 0}, "", 1},
		{"a command that is no protocol buffer", []byte{1, 0, 2, 2, 3, 10, 0xff, 0xff, 1, 3}, "", 2},
		{"a newer version", append([]byte{2}, good[1:]...), "format version 2", 0},
		{"unknown flags", append([]byte{1, 1}, good[2:]...), "flags 0x1", 0},
		{"an unknown command", []byte{1, 0, 1, 2, 1, 200}, "type 200", 0},
	} {
		w := newWorld(t)
		before := hashOf(w.s)

		results, err := w.s.Apply(100, c.entry)
		if c.stop != "" {
			switch {
			case err == nil || !strings.Contains(err.Error(), c.stop):
				t.Errorf("%s: got %v, want an error with %q", c.name, err, c.stop)
			case !strings.Contains(err.Error(), "run a newer leasehold"):
				t.Errorf("%s: got %v, want the advice to run a newer leasehold", c.name, err)
			}
			if hashOf(w.s) != before {
				t.Errorf("%s: the state has changed", c.name)
			}
			if w.s.Applied() == 100 {
				t.Errorf("%s: the entry counts as applied", c.name)
			}
			continue
		}

		switch {
		case err != nil:
			t.Errorf("%s: %v", c.name, err)
		case len(results) != c.count:
			t.Errorf("%s: got the results %v, want %d", c.name, results, c.count)
		case results[0].Err == nil:
			t.Errorf("%s: the first result is %v, want a refusal", c.name, results[0])
		}
		w.s.Read(func(v *fsm.View) {
			if v.Malformed() != 1 {
				t.Errorf("%s: %d recorded, want 1", c.name, v.Malformed())
			}
		})
		w.check()
	}
}

// TestFinishedJobsAreKeptForAWhile: finished jobs are kept for a while, ordered by when they finished. Open jobs are always kept.
func TestFinishedJobsAreKeptForAWhile(t *testing.T) {
	w := newWorld(t)
	w.target("db/creds/ro/1", rootHash, time.Hour)
	old := w.must(openPrefix("db/creds"))[0].Job.ID
	w.sweep(old, 10)

	var first uint64
	for i := range 1100 {
		job := w.must(openPrefix("locks/none"))[0].Job.ID
		if i == 0 {
			first = job
		}
		w.advance(time.Millisecond)
		w.sweep(job, 10)
	}

	c := w.must(&command.Claim{Epoch: 1, Ids: []string{"db/creds/ro/1"}, Timeout: 1})[0]
	w.must(&command.Finish{Id: "db/creds/ro/1", Claim: c.Seq})

	w.s.Read(func(v *fsm.View) {
		if v.Job(first) != nil {
			t.Error("the first of 1,100 finished jobs is still kept")
		}
		if j := v.Job(old); j == nil || j.State != lease.JobFinished {
			t.Errorf("the job that finished last: %+v, want it kept", j)
		}
	})
	w.check()
}

// TestL5_NoPauseLosesALease: whatever pause, time-out or deadline a command contains, the lease stays due. Its due time must
// never become zero, which means never.
func TestL5_NoPauseLosesALease(t *testing.T) {
	w := newWorld(t)
	absurd := func() int64 { return -int64(w.now) } // would result in the zero time
	r := reserve("db/creds/ro/1", rootHash, time.Hour)
	r.Deadline = absurd()
	w.must(r)

	for _, step := range []func(){
		func() {
			w.must(&command.Expire{Epoch: 1, Leases: []*command.Ref{{Id: "db/creds/ro/1"}}})
		},
		func() { w.must(&command.Claim{Epoch: 1, Ids: []string{"db/creds/ro/1"}, Timeout: absurd()}) },
		func() {
			claim := w.lease("db/creds/ro/1").Ending.Claim
			w.must(&command.Fail{Id: "db/creds/ro/1", Claim: claim, RetryAfter: absurd()})
		},
	} {
		w.advance(time.Nanosecond)
		step()
		w.advance(time.Nanosecond)
		if due := w.lease("db/creds/ro/1").Due(); due == 0 || due > w.now {
			t.Fatalf("due at %s, want it due by %s", due, w.now)
		}
	}
}
