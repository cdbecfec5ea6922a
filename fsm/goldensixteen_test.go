package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// levelSixteenWorld applies the commands whose effect feature level 16 has changed, and leaves their traces in the state.
func levelSixteenWorld(t *testing.T) *world {
	// The tokens from below the level get their holder when it rises.
	w := annsWorld(t, 15)
	w.must(&command.SetFeatureLevel{Level: 16}, &command.Identify{ClusterId: "c1"})

	// A restore keeps the renewal, and ends what was issued after its snapshot.
	snapshot := snapshotOf(t, w.s)
	w.advance(time.Minute)
	w.must(&command.Renew{Id: "locks/a", Increment: int64(time.Hour)})
	w.target("db/creds/later/1", rootHash, time.Hour)
	w.restoreKeeping(snapshot, "r1")
	w.releaseAndSweep()
	w.wantStatus("active", "locks/a")

	// An orphan has the holder of its creator. A repeated search for that holder continues its job, and spares the orphan.
	orphan := createToken("orphan", "", time.Hour)
	orphan.Creator = "grandchild"
	w.must(orphan)
	w.issue("locks/b", "orphan", time.Hour)
	search := revokeLocksOf("up-ann", lease.WithoutOrphans)
	w.must(search)
	w.sweep(w.must(search)[0].Job.ID, 100)
	w.wantStatus("active", "locks/b")

	// A credential that nobody can end keeps its lease.
	const session = "db/creds/session/1"
	w.target(session, rootHash, time.Hour)
	w.sweep(w.must(openPrefix("db/creds/session"))[0].Job.ID, 100)
	w.must(&command.Finish{Id: session, Claim: w.claimed(session), Warning: "it stays valid", StillValid: true})
	w.wantStatus("revoking", session)

	// A job whose turns have passed does not catch up.
	var paced []string
	for i := range 3 {
		paced = append(paced, w.target(fmt.Sprint("db/creds/paced/", i), rootHash, time.Hour).ID)
	}
	job := w.must(openPrefix("db/creds/paced"))[0].Job
	w.must(&command.PaceJob{Job: job.ID, Rate: 2})
	w.sweep(job.ID, 100)
	w.advance(time.Minute)
	if claimed := w.destroyable(paced...); len(claimed) != 1 {
		t.Errorf("%q were claimed, want one lease", claimed)
	}
	return w
}
