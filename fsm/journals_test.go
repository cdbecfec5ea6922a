package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

func records(t *testing.T, s *fsm.State, of fsm.Journal) (all []journal.Record) {
	t.Helper()
	var parts []journal.Part
	s.Read(func(v *fsm.View) { parts, _ = v.Journal(of, 0) })
	for _, p := range parts {
		if err := p.Each(func(r journal.Record) bool { all = append(all, r); return true }); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// told returns records as lines of kind, ID and cause.
func told(list []journal.Record) (lines []string) {
	for _, r := range list {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %s %s", r.Kind, r.ID, r.Cause)))
	}
	return lines
}

func wantTold(t *testing.T, what string, got []journal.Record, want ...string) {
	t.Helper()
	if lines := told(got); !slices.Equal(lines, want) {
		t.Errorf("%s:\n%s\nwant:\n%s", what, strings.Join(lines, "\n"), strings.Join(want, "\n"))
	}
}

// claimed claims a lease and returns the number of the claim.
func (w *world) claimed(id string) uint64 {
	w.t.Helper()
	r := w.must(&command.Claim{Epoch: w.epoch(), Ids: []string{id}, Timeout: int64(time.Minute)})[0]
	if len(r.Leases) != 1 {
		w.t.Fatalf("%s was not claimed", id)
	}
	return r.Leases[0].Ending.Claim
}

func TestJournalsTellWhatBecameOfLeases(t *testing.T) {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: feature.Current})
	w.token("app", "", time.Hour)
	w.issue("locks/a", "app", time.Hour)
	w.target("db/b", "app", time.Minute)
	w.advance(time.Second)
	w.must(&command.Renew{Id: "locks/a", Increment: int64(time.Hour)})
	w.advance(time.Minute)
	w.must(&command.Expire{Epoch: w.epoch(), Leases: []*command.Ref{{Id: "db/b"}}})
	w.must(&command.Fail{Id: "db/b", Claim: w.claimed("db/b"), Error: "refused"})
	w.must(&command.Finish{Id: "db/b", Claim: w.claimed("db/b")})
	job := w.must(&command.RevokeToken{Hash: "app", Cause: string(lease.CauseTokenRevoked)})[0].Job
	w.sweep(job.ID, 100)
	w.must(&command.FreezeMount{Id: plainMount, Reason: "repairs"})

	events := records(t, w.s, fsm.Events)
	wantTold(t, "events", events,
		"issued auth/token/create/happ", "issued locks/a", "issued db/b", "revoking db/b expired", "revoke_failed db/b expired",
		"revoked db/b expired", "revoking auth/token/create/happ token-revoked", "revoked locks/a token-revoked",
		"revoked auth/token/create/happ token-revoked", "frozen locks/")
	wantTold(t, "renewals", records(t, w.s, fsm.Renewals), "renewed locks/a")

	history := records(t, w.s, fsm.History)
	wantTold(t, "history", history, "revoked db/b expired", "revoked locks/a token-revoked", "revoked auth/token/create/happ token-revoked")
	switch b := history[0]; {
	case b.Attempts != 1:
		t.Errorf("the history of db/b: attempts = %d, want 1", b.Attempts)
	case b.Error != "refused":
		t.Errorf("the history of db/b: error = %q, want refused", b.Error)
	case b.From.Accessor != "acc-app":
		t.Errorf("the history of db/b: accessor = %q, want acc-app", b.From.Accessor)
	case b.Ended == 0:
		t.Errorf("the history of db/b does not say when it ended: %+v", b)
	case b.Mount != "db/":
		t.Errorf("the history of db/b: mount = %q, want db/", b.Mount)
	}
	switch a := history[1]; {
	case a.Renewals != 1:
		t.Errorf("the history of locks/a: renewals = %d, want 1", a.Renewals)
	case a.LastRenewal != start.Add(time.Second):
		t.Errorf("the history of locks/a: last renewal at %s, want 1s", since(a.LastRenewal))
	case a.Ended != a.Time:
		t.Errorf("the history of locks/a: ended at %v, want the record's time %v", a.Ended, a.Time)
	case a.From.Accessor != "acc-app":
		t.Errorf("the history of locks/a: accessor = %q, want acc-app", a.From.Accessor)
	}

	// What is too old is dropped, and a node that starts from the snapshot still numbers the next record as the others do.
	w.must(&command.KeepHistory{Duration: int64(time.Hour), Bytes: 1 << 20})
	w.advance(2 * time.Hour)
	w.must(&command.KeepHistory{Duration: int64(time.Hour), Bytes: 1 << 20})
	if left := records(t, w.s, fsm.Events); len(left) != 0 {
		t.Errorf("%d records are left after their time", len(left))
	}

	var saved bytes.Buffer
	if err := w.s.Snapshot().Write(&saved); err != nil {
		t.Fatal(err)
	}
	other := fsm.New()
	if err := other.Restore(&saved); err != nil {
		t.Fatal(err)
	}

	woken := other.WatchEvents()
	e := entry(t, w.now, &command.Issue{Grant: grant("locks/late", rootHash, time.Hour)})
	for _, s := range []*fsm.State{w.s, other} {
		if _, err := s.Apply(w.index+1, e); err != nil {
			t.Fatal(err)
		}
		if late := records(t, s, fsm.Events); len(late) != 1 || late[0].Number != uint64(len(events)+1) {
			t.Errorf("after a restart the journal goes on with %+v, want one record with the number %d", late, len(events)+1)
		}
	}

	select {
	case <-woken:
	default:
		t.Error("nobody was woken for the event")
	}
}

// TestTheFailureThatMakesALeaseIrrevocableIsToldOnce: members of level 6 record it as any other failure, and the journal is part of
// the state.
func TestTheFailureThatMakesALeaseIrrevocableIsToldOnce(t *testing.T) {
	for level, event := range map[uint32]string{6: "revoke_failed", 7: "irrevocable"} {
		w := newWorld(t)
		w.must(&command.SetFeatureLevel{Level: level},
			&command.TuneMount{Id: targetMnt, Config: fsm.ConfigRecord(lease.MountConfig{RevokeAttempts: 2})})
		w.target("db/a", rootHash, time.Hour)
		w.must(&command.Revoke{Ids: []string{"db/a"}, Cause: "revoked"})
		before := len(records(t, w.s, fsm.Events))
		for range 3 {
			w.must(&command.Fail{Id: "db/a", Claim: w.claimed("db/a"), Error: "refused"})
			w.advance(lease.IrrevocableRetry)
		}
		wantTold(t, fmt.Sprint("level ", level), records(t, w.s, fsm.Events)[before:],
			"revoke_failed db/a revoked", event+" db/a revoked", "revoke_failed db/a revoked")
	}
}

// Members of the level before do not know the warning of a Finish, and must reach the same state.
func TestJournalsHaveWarningsFromTheirLevelOn(t *testing.T) {
	for level, want := range map[uint32]string{9: "", 10: "a session is left"} {
		w := newWorld(t)
		w.must(&command.SetFeatureLevel{Level: level})
		w.target("db/b", rootHash, time.Minute)
		w.must(&command.Revoke{Ids: []string{"db/b"}, Cause: string(lease.CauseRevoked)})
		w.must(&command.Finish{Id: "db/b", Claim: w.claimed("db/b"), Warning: "a session is left"})
		got := records(t, w.s, fsm.History)[0]
		if got.Error != want {
			t.Errorf("level %d: got %+v, want the warning %q", level, got, want)
		}
		if got.Warned != (want != "") {
			t.Errorf("level %d: Warned = %v, want %v", level, got.Warned, want != "")
		}
	}
}
