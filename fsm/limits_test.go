package fsm_test

import (
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// A member of an earlier level does not know the field, so it must have no effect until all do.
func TestTheLimitsOfARoleWaitForTheirLevel(t *testing.T) {
	for level, want := range map[uint32]time.Duration{feature.RoleLimits - 1: 10 * time.Minute, feature.RoleLimits: time.Minute} {
		w := newWorld(t)
		w.must(&command.SetFeatureLevel{Level: level})
		w.target("db/creds/app/1", rootHash, time.Hour)
		w.token("t", rootHash, time.Hour)
		limits := &command.RoleLimits{MaxTtl: int64(time.Minute)}
		for _, r := range w.must(&command.Renew{Id: "db/creds/app/1", Increment: int64(10 * time.Minute), Limits: limits},
			&command.RenewToken{Hash: "t", Increment: int64(10 * time.Minute), Limits: limits}) {
			if got := r.Lease.Remaining(r.Now); got != want {
				t.Errorf("level %d, %s: got %v, want %v", level, r.Lease.ID, got, want)
			}
		}
		w.check()
	}
}

func TestLeasesUnderChangedLimitsShareThem(t *testing.T) {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: feature.RoleLimits})
	ids := []string{"db/creds/app/1", "db/creds/app/2"}
	for _, id := range ids {
		w.target(id, rootHash, time.Hour)
		w.must(&command.Renew{Id: id, Limits: &command.RoleLimits{MaxTtl: int64(30 * time.Minute)}})
	}
	if w.lease(ids[0]).Source != w.lease(ids[1]).Source {
		t.Error("each lease has a Source of its own")
	}
	w.advance(10 * time.Minute)
	refused := w.one(&command.Renew{Id: ids[0], Limits: &command.RoleLimits{MaxTtl: int64(time.Minute)}})
	if !errors.Is(refused.Err, lease.ErrPastMaxTTL) {
		t.Errorf("got %v, want that it is past the limit", refused.Err)
	}
	w.reload()
	if got := w.lease(ids[0]).MaxTTL; got != 30*time.Minute {
		t.Errorf("after a refusal and a snapshot the limit is %v, want 30m", got)
	}
}
