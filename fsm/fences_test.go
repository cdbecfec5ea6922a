package fsm_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
)

// TestS14_FencesLeapOnceADay: fencing indexes leap once for all calls that a target refuses, and only once a day for a target
// that refuses every call.
func TestS14_FencesLeapOnceADay(t *testing.T) {
	w := newWorld(t)
	w.target("db/creds/a/1", rootHash, time.Hour)
	w.target("db/creds/b/1", rootHash, time.Hour)
	w.must(&command.Revoke{Ids: []string{"db/creds/a/1", "db/creds/b/1"}, Cause: "revoked"})
	claim := func(id string) uint64 {
		t.Helper()
		return w.must(&command.Claim{Epoch: 1, Ids: []string{id}, Timeout: int64(time.Minute)})[0].Seq
	}
	first, second := claim("db/creds/a/1"), claim("db/creds/b/1")

	if res := w.do(&command.LeapFences{Id: "db/creds/a/1", Claim: first - 1})[0]; res.Err == nil {
		t.Error("they leap for a claim that does not stand")
	}

	switch res := w.must(&command.LeapFences{Id: "db/creds/a/1", Claim: first})[0]; {
	case res.Count != 1:
		t.Errorf("the count of leaps = %d, want 1", res.Count)
	case res.Seq < first+1<<40:
		t.Errorf("seq after the leap = %d, want at least %d", res.Seq, first+1<<40)
	}
	if res := w.must(&command.LeapFences{Id: "db/creds/b/1", Claim: second})[0]; res.Count != 0 {
		t.Errorf("got %+v, want no second leap for what was claimed before the first", res)
	}

	w.must(&command.Fail{Id: "db/creds/a/1", Claim: first})
	anew := claim("db/creds/a/1")
	if res := w.do(&command.LeapFences{Id: "db/creds/a/1", Claim: anew})[0]; res.Err == nil {
		t.Error("they leap again for a target that refuses everything")
	}

	w.advance(25 * time.Hour)
	if res := w.must(&command.LeapFences{Id: "db/creds/a/1", Claim: anew})[0]; res.Count != 1 {
		t.Errorf("a day later: got %+v, want a leap", res)
	}
}
