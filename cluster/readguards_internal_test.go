package cluster

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/fsm"
)

func TestS6_AFollowerThatStaysBehindServesNoRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &readIndex{peers: &peers{raft: new(raft.Raft)}, ctx: t.Context(), state: fsm.New()}
		r.followerReads.run = func(context.Context) (readPoint, error) { return readPoint{index: 7}, nil }
		defer r.wait()

		if _, err := r.ReadIndex(t.Context()); !errors.Is(err, errLagging) {
			t.Errorf("got %v, want %v", err, errLagging)
		}
	})
}

// Before its disk was emptied, the node may have voted for a later leader.
func TestS6_ANodeThatMayNotVoteConfirmsNoRead(t *testing.T) {
	r := &readIndex{peers: &peers{raft: new(raft.Raft)}, admission: &admission{judged: make(chan struct{})}}
	if term, err := r.serveTerm(t.Context(), nil); err == nil {
		t.Errorf("it responds with the term %v", term)
	}
}
