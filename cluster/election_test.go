package cluster

// These tests are internal because a whole cluster shows only who was elected, which raft's own time-outs would bring about too.

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestWhoIsTheCandidate pins the order in which nodes of the last release expect the voters to stand.
func TestWhoIsTheCandidate(t *testing.T) {
	yes := func(id raft.ServerID, lastIndex uint64) opinion {
		return opinion{voter: raft.Server{ID: id}, lastIndex: lastIndex, agrees: true}
	}
	no := func(id raft.ServerID, lastIndex uint64) opinion {
		return opinion{voter: raft.Server{ID: id}, lastIndex: lastIndex}
	}
	ask := func(context.Context, raft.Server) (opinion, bool) { return opinion{}, false }
	const nobody = ""

	for _, c := range []struct {
		name     string
		reason   reason
		voters   int
		opinions []opinion
		want     raft.ServerID
	}{
		{"the longest log is first", reason{ask: ask}, 3, []opinion{yes("n1", 7), yes("n2", 8)}, "n2"},
		{"among equal logs the lowest ID is first", reason{ask: ask}, 5, []opinion{yes("n3", 8), yes("n2", 8), yes("n1", 7)}, "n2"},
		{"the next turn is the next voter's", reason{ask: ask, turn: 1}, 5, []opinion{yes("n3", 8), yes("n2", 8), yes("n1", 7)}, "n3"},
		{"after the last voter the first has another turn", reason{turn: 2}, 3, []opinion{no("n3", 0), no("n2", 0)}, "n2"},
		{"a minority elects nobody", reason{ask: ask}, 5, []opinion{yes("n1", 7), yes("n2", 7)}, nobody},
		{"half is no majority", reason{ask: ask}, 4, []opinion{yes("n1", 7), yes("n2", 7)}, nobody},
		{"a voter that does not agree does not count", reason{ask: ask}, 3, []opinion{yes("n1", 7), no("n2", 7)}, nobody},
		{"but it has its turn", reason{ask: ask}, 3, []opinion{yes("n1", 7), yes("n2", 7), no("n3", 8)}, "n3"},
		{"a new cluster waits for all", reason{ask: ask, unanimous: true}, 3, []opinion{yes("n1", 1), yes("n2", 1)}, nobody},
		{"a new cluster has all", reason{ask: ask, unanimous: true}, 2, []opinion{yes("n2", 1), yes("n1", 1)}, "n1"},
	} {
		got, ok := c.reason.choose(c.opinions, c.voters)
		if got.ID != c.want {
			t.Errorf("%s: candidate = %q, want %q", c.name, got.ID, c.want)
		}
		if ok != (c.want != nobody) {
			t.Errorf("%s: ok = %v, want %v", c.name, ok, c.want != nobody)
		}
	}
}

// TestAPollEndsAtAVoterThatHasALeader: a leader whose disk hangs follows its successor without waiting for the other voters.
func TestAPollEndsAtAVoterThatHasALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		got := poll(ctx, []raft.Server{{ID: "down"}, {ID: "leads"}}, func(ctx context.Context, s raft.Server) (opinion, bool) {
			if s.ID == "down" {
				<-ctx.Done()
				return opinion{}, false
			}
			return opinion{hasLeader: true}, true
		})

		if waited := errors.Is(ctx.Err(), context.DeadlineExceeded); waited {
			t.Error("the poll waited for the limit, want it to end at once")
		}
		if len(got) != 1 || got[0].voter.ID != "leads" {
			t.Errorf("opinions = %+v, want only that of the voter that leads", got)
		}
	})
}
