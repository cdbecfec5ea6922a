package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestS1_TheLogKeepsCommittedEntries: raft may delete what a snapshot contains and what is not committed. If it tries to delete
// anything else, the log stays as it is and the node stops. A cluster rarely gets this far, because a node that starts compares its
// history with the leader's first.
func TestS1_TheLogKeepsCommittedEntries(t *testing.T) {
	t.Parallel()
	const snapshot, committed, end = 3, 6, 9
	for _, tt := range []struct {
		name        string
		first, last uint64
		refused     bool
	}{
		{"what the snapshot contains", 1, snapshot, false},
		{"what is not committed", committed + 1, end, false},
		{"from the last committed entry on", committed, end, true},
		{"one entry more than the snapshot contains", 1, snapshot + 1, true},
		{"everything", 1, end, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			store := raft.NewInmemStore()
			var stopped error
			h := &history{logs: store, stop: func(why error) { stopped = why }, before: committed, snap: entryID{index: snapshot, term: 1}}
			log := historyLog{store, h}
			for i := uint64(1); i <= end; i++ {
				if err := log.StoreLog(&raft.Log{Index: i, Term: 1, AppendedAt: time.Unix(int64(i), 0)}); err != nil {
					t.Fatal(err)
				}
			}

			var want error
			if tt.refused {
				want = errDiverged
			}
			if err := log.DeleteRange(tt.first, tt.last); !errors.Is(err, want) {
				t.Errorf("delete: got %v, want %v", err, want)
			}
			if !errors.Is(stopped, want) {
				t.Errorf("the node stops with %v, want %v", stopped, want)
			}

			for i := uint64(1); i <= end; i++ {
				_, kept := h.entry(i)
				if want := tt.refused || i < tt.first || i > tt.last; kept != want {
					t.Errorf("entry %d is kept: got %v, want %v", i, kept, want)
				}
			}
		})
	}
}
