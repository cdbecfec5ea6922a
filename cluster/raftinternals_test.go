package cluster

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// These tests pin behaviour of the raft library that this package relies on and that its API does not promise. If one fails after an
// upgrade of raft, adapt the code that its comment names. Package disk has more of them.

// votingStable recognizes a vote by keyLastVoteTerm. Raft must write that key first, and must not count a vote that it could not store.
func TestRaftCastsNoVoteThatTheStoreRefuses(t *testing.T) {
	withRaft(t, func(t *testing.T, r *raftRig) {
		a := newAdmission()
		a.id.Status = disk.StatusMember
		r.stable = votingStable{r.store, a}
		var written []string
		r.store.onSet = func(key string) {
			if !a.isJudged() {
				written = append(written, key)
			}
		}

		r.start("n1")
		if r.getsElected() {
			t.Fatal("a node that may not vote has elected itself")
		}
		if keys := slices.Compact(slices.Sorted(slices.Values(written))); len(keys) != 1 {
			t.Errorf("raft has stored %q, want only its term", keys)
		}

		close(a.judged)
		if !r.getsElected() {
			t.Error("the node may vote now, but has not elected itself")
		}
	})
}

// allowNewCandidate lends a voter's ID to other candidates. If raft recorded its vote by that ID, a term could have two leaders.
func TestRaftUsesACandidatesIDOnlyToCheckItsMembership(t *testing.T) {
	for name, voters := range map[string][]string{
		"the node lends its own ID":   {"n1", "n2", "n3"},
		"the node lends another's ID": {"n2", "n1", "n3"},
	} {
		t.Run(name, func(t *testing.T) {
			withRaft(t, func(t *testing.T, r *raftRig) {
				r.start(voters...)
				checkVotesForNewCandidates(t, r)
			})
		})
	}
}

func checkVotesForNewCandidates(t *testing.T, r *raftRig) {
	n := &Node{peers: &peers{raft: r.Raft}, history: new(history)}
	if r.grants(voteRequest("n4")) {
		t.Fatal("raft votes for unknown candidates by itself, so allowNewCandidate is obsolete")
	}

	preVote := &raft.RequestPreVoteRequest{RPCHeader: headerOf("n4"), Term: 2, LastLogIndex: 5, LastLogTerm: 1}
	n.allowNewCandidate(preVote)
	var resp raft.RequestPreVoteResponse
	if err := r.others.RequestPreVote("n1", "n1", preVote, &resp); err != nil {
		t.Errorf("a new candidate's request for a pre-vote: %v", err)
	} else if !resp.Granted {
		t.Error("a new candidate got no pre-vote")
	}

	outdated := voteRequest("n6")
	outdated.LastLogTerm = 0
	for _, step := range []struct {
		who  string
		req  *raft.RequestVoteRequest
		want bool
	}{
		{"a new candidate with an outdated log", outdated, false},
		{"a new candidate", voteRequest("n4"), true},
		{"a second new candidate in that term", voteRequest("n5"), false},
		{"a known voter in that term", voteRequest("n2"), false},
		{"the first candidate again", voteRequest("n4"), true},
	} {
		n.allowNewCandidate(step.req)
		if got := r.grants(step.req); got != step.want {
			t.Errorf("%s: granted is %v, want %v", step.who, got, step.want)
		}
	}
}

// awaitFuture sets the field ShutdownCh by reflection. Here raft cannot answer, because its append hangs.
func TestRaftFuturesEndWithTheirShutdownChannel(t *testing.T) {
	for name, request := range map[string]func(*raftRig) raft.Future{
		"an entry":               func(r *raftRig) raft.Future { return r.Apply(nil, 0) },
		"a barrier":              func(r *raftRig) raft.Future { return r.Barrier(0) },
		"a change of membership": func(r *raftRig) raft.Future { return r.AddNonvoter("n2", "n2", 0, 0) },
		"a transfer": func(r *raftRig) raft.Future {
			r.Apply(nil, 0) // a transfer appends nothing itself
			return r.LeadershipTransferToServer("n2", "n2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRaft(t, func(t *testing.T, r *raftRig) {
				r.startAsLeader()
				resume, stopped, result := make(chan struct{}), make(chan struct{}), make(chan error, 1)
				defer synctest.Wait() // lets raft answer before it is shut down
				defer close(resume)
				r.store.onAppend = func([]*raft.Log) { <-resume }

				go func() { result <- awaitFuture(request(r), stopped) }()
				synctest.Wait()

				close(stopped)
				synctest.Wait()
				if len(result) == 0 {
					t.Fatal("the future still blocks")
				}
				if err := <-result; !errors.Is(err, raft.ErrRaftShutdown) {
					t.Errorf("got %v, want %v", err, raft.ErrRaftShutdown)
				}
			})
		})
	}
}

// serveTerm confirms a leader's reads by CurrentTerm, which must never be below the term of a vote (S6). votingStable relies on that too.
func TestRaftRaisesItsTermBeforeItVotes(t *testing.T) {
	for name, tt := range map[string]struct {
		voters []string
		vote   func(*raftRig) bool
	}{
		"for itself":  {[]string{"n1"}, (*raftRig).getsElected},
		"for another": {[]string{"n1", "n2"}, func(r *raftRig) bool { return r.grants(voteRequest("n2")) }},
	} {
		t.Run(name, func(t *testing.T) {
			withRaft(t, func(t *testing.T, r *raftRig) {
				var running atomic.Pointer[raft.Raft]
				var term uint64
				r.store.onSet = func(key string) {
					if key == keyLastVoteTerm {
						term = running.Load().CurrentTerm()
					}
				}
				r.start(tt.voters...)
				running.Store(r.Raft)

				if voted := tt.vote(r); !voted {
					t.Error("the node did not vote")
				}
				if term != 2 {
					t.Errorf("the node reported term %d while it voted, want 2", term)
				}
			})
		})
	}
}

// proposalError takes raft.ErrNotLeader as proof that an entry is not in the log, and clients then repeat their writes.
func TestRaftRefusesOnlyEntriesThatItHasNotAppended(t *testing.T) {
	withRaft(t, func(t *testing.T, r *raftRig) {
		r.startAsLeader()
		r.AddVoter("n2", "n2", 0, 0) // it never answers, so the leader loses its majority
		for _, want := range []struct {
			code     lease.Code
			appended uint64
		}{{lease.Uncertain, 1}, {lease.Unavailable, 0}} {
			synctest.Wait()
			before := r.LastIndex()
			err := proposalError(r.Apply(nil, 0).Error())
			if err == nil || err.Code != want.code {
				t.Errorf("got %v, want %v", err, want.code)
			}
			if appended := r.LastIndex() - before; appended != want.appended {
				t.Errorf("%v: %d entries were appended, want %d", want.code, appended, want.appended)
			}
		}
	})
}

// historyLog protects committed entries in DeleteRange. Raft must call that before it overwrites any, and give up if it fails.
func TestRaftDeletesEntriesBeforeItReplacesThem(t *testing.T) {
	withRaft(t, func(t *testing.T, r *raftRig) {
		var stopped error
		r.logs = historyLog{r.store, &history{state: fsm.New(), logs: r.store, before: 2, stop: func(err error) { stopped = err }}}
		r.start("n1", "n2")
		if !r.accepts(2, &raft.Log{Index: 2, Term: 2}) {
			t.Fatal("the first entry was refused")
		}

		if replaced := r.accepts(3, &raft.Log{Index: 2, Term: 3}); replaced {
			t.Error("a committed entry was replaced")
		}
		if !errors.Is(stopped, errDiverged) {
			t.Errorf("the node stopped with %v, want %v", stopped, errDiverged)
		}
	})
}

// history tells entries apart by AppendedAt, and writes Extensions while the leader stores them. Followers must get both.
func TestRaftSendsEntriesAsTheyWereStored(t *testing.T) {
	withRaft(t, func(t *testing.T, r *raftRig) {
		h := &history{logs: r.store}
		r.logs = historyLog{r.store, h}
		r.startAsLeader()
		r.must(r.AddNonvoter("n2", "n2", 0, 0).Error())

		empty := <-r.others.Consumer()
		previous, _ := h.entry(r.LastIndex())
		r.must(r.Apply(nil, 0).Error())
		empty.Respond(&raft.AppendEntriesResponse{Term: r.CurrentTerm(), Success: true}, nil)
		req, _ := r.sent().(*raft.AppendEntriesRequest)
		if req == nil || len(req.Entries) != 1 {
			t.Fatalf("raft has sent %+v, want one entry", req)
		}

		e := req.Entries[0]
		if e.AppendedAt.IsZero() {
			t.Error("the entry that was sent has no time")
		}
		switch after := decodePredecessor(e.Extensions).after; {
		case after == 0:
			t.Errorf("the entry names no time of its predecessor, want %d", previous.appended)
		case after != previous.appended:
			t.Errorf("the entry follows one of %d, want %d", after, previous.appended)
		}
	})
}

// elections.start uses side effects, since raft has no call that starts an election.
func TestRaftStartsAnElectionOnRequest(t *testing.T) {
	start := func(r *raftRig, leader string) any {
		r.start("n1", "n2", "n3")
		e := &elections{peers: &peers{self: "n1", peerAddr: "n1", raft: r.Raft}, timeoutNow: r.others.TimeoutNow}
		r.must(e.start(raft.Server{ID: "n1", Address: "n1"}, leader))
		return r.sent()
	}
	withRaft(t, func(t *testing.T, r *raftRig) {
		sent := start(r, "")
		if _, ok := sent.(*raft.RequestPreVoteRequest); !ok {
			t.Errorf("without a leader, raft has sent %#v, want a request for a pre-vote", sent)
		}
	})
	withRaft(t, func(t *testing.T, r *raftRig) {
		sent := start(r, "n3")
		if req, ok := sent.(*raft.RequestVoteRequest); !ok || !req.LeadershipTransfer {
			t.Errorf("to replace a leader, raft has sent %#v, want a request for a vote as in a transfer", sent)
		}
	})
}
