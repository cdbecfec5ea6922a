package fsm_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
)

// An intent is removed without a destruction only if nobody can have created its credential (S12, no credential is forgotten).
func TestIntentThatReachedNoTarget(t *testing.T) {
	const id = "db/creds/app/1"
	for _, test := range []struct {
		name                 string
		level                uint32
		resumed, open, stays bool
	}{
		{name: "its only creator says so", level: 7},
		{name: "older members would keep it", level: 6, stays: true},
		{name: "an earlier creator may have reached the target", level: 7, resumed: true, stays: true},
		{name: "the caller may come back", level: 7, open: true, stays: true},
	} {
		w := newWorld(t)
		w.must(&command.SetFeatureLevel{Level: test.level})
		cmd := reserve(id, rootHash, time.Hour)
		cmd.Grant.Idempotency = &command.Idempotency{Key: []byte("key"), Body: []byte("body")}
		fence := w.must(cmd)[0].Lease.Fence
		if test.resumed {
			fence = w.must(&command.Resume{Id: id, Timeout: int64(time.Minute)})[0].Lease.Fence
		}

		w.must(&command.Abandon{Id: id, Fence: uint64(fence), Open: test.open, NothingCreated: true})
		w.s.Read(func(v *fsm.View) {
			if got := v.Lease(id) != nil; got != test.stays {
				t.Errorf("%s: the lease is there: %v, want %v", test.name, got, test.stays)
			}
		})
		if !test.stays && w.must(cmd)[0].Repeated {
			t.Errorf("%s: the key is not free again", test.name)
		}
	}
}
