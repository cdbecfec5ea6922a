package fsm_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
)

func TestS25_AStepTakesEffectOnlyInItsTerm(t *testing.T) {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: feature.Current}, &command.Epoch{Term: 5})
	id := w.target("db/creds/app/1", rootHash, time.Hour).ID
	renew := func(call, term uint64, item uint32) fsm.Command {
		return &fsm.InCall{Command: &command.Renew{Id: id, Increment: int64(time.Hour)}, Step: fsm.Step{Call: call, Term: term, Item: item}}
	}
	call, term := w.s.FollowCall(7), w.s.DuringTerm(5)
	defer call.Stop()

	w.must(renew(7, 5, 1), renew(8, 5, 2))
	switch early := w.do(renew(7, 6, 3))[0]; {
	case early.Err == nil:
		t.Error("a step of the next term was accepted")
	case term.Err() != nil:
		t.Errorf("after a step of the next term, the term has ended with %v", term.Err())
	}
	switch late := w.do(&command.Epoch{Term: 6}, renew(7, 5, 4))[1]; {
	case late.Err == nil:
		t.Error("a step of the last term was accepted")
	case term.Err() == nil:
		t.Error("the term has not ended with the epoch of the next one")
	}

	progress, known := call.Progress()
	encoded, err := progress.Encode()
	if err == nil {
		progress, err = fsm.DecodeProgress(encoded)
	}
	if err != nil {
		t.Fatalf("encoding and decoding the progress: %v", err)
	}
	if !known {
		t.Fatal("the progress of the call is not known")
	}
	for item := range uint32(5) {
		switch done := progress.Of(item).Done; {
		case (done != nil) != (item == 1):
			t.Errorf("item %d has the result %+v, want one for item 1 only", item, done)
		case done != nil && (done.Lease.ID != id || done.Lease.Generation != 1):
			t.Errorf("item %d has the lease %s in generation %d, want %s in generation 1", item, done.Lease.ID, done.Lease.Generation, id)
		}
	}
}

func TestARenamedIntentLeavesItsNameAndKeepsItsPlace(t *testing.T) {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: feature.Current})
	ask := func(id string) fsm.Result {
		g := grant(id, rootHash, time.Hour)
		g.Role = "app"
		return w.one(&command.Acquire{Grant: g, Limit: 1, ExternalName: "first", Deadline: int64(2 * time.Minute)})
	}
	destroy := func(id string) {
		claimed := w.must(&command.Claim{Epoch: w.epoch(), Ids: []string{id}, Timeout: int64(time.Second)})[0]
		if len(claimed.Leases) != 1 {
			t.Fatalf("%s is not due", id)
		}
		w.must(&command.Finish{Id: id, Claim: claimed.Seq})
	}

	const id, left = "db/creds/app/1", "db/creds/app/left"
	first := ask(id).Lease
	resumed := w.must(&command.Resume{Id: id, Timeout: int64(time.Second), ExternalName: "second", LeftoverId: left})[0].Lease
	w.must(&command.Complete{Id: id, Fence: uint64(resumed.Fence)})
	if late := w.one(&command.Complete{Id: id, Fence: uint64(first.Fence)}); late.Err == nil {
		t.Error("the first creator has completed the lease too")
	}

	if w.lease(id).ExternalName() != "second" {
		t.Fatalf("the external name of the lease = %q, want second", w.lease(id).ExternalName())
	}
	if w.lease(left).ExternalName() != "first" {
		t.Fatalf("the external name of the leftover = %q, want first", w.lease(left).ExternalName())
	}
	if ask("db/creds/app/2").Err == nil {
		t.Fatal("a second holder was accepted")
	}

	destroy(left)
	w.must(&command.Revoke{Ids: []string{id}, Cause: "revoked"})
	destroy(id)
	w.wantStatus("gone", id)
	w.wantStatus("revoking", left)
	if next := ask("db/creds/app/3"); next.Err != nil {
		t.Errorf("the old name blocks the next holder: %v", next.Err)
	}
	w.advance(2 * time.Minute)
	destroy(left)
	w.wantStatus("gone", left)
}
