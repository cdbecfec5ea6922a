package cluster

// These tests are internal because they fail a single write of raft, and play the candidates.

import (
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
)

// failingStable fails the writes of one key. A crash before such a write leaves the same on the disk.
type failingStable struct {
	raft.StableStore
	key string
}

func (s *failingStable) Set(key, value []byte) error {
	if string(key) == s.key {
		return syscall.EIO
	}
	return s.StableStore.Set(key, value)
}

func (s *failingStable) SetUint64(key []byte, value uint64) error {
	if string(key) == s.key {
		return syscall.EIO
	}
	return s.StableStore.SetUint64(key, value)
}

// startAsVoter starts raft as one of three voters, with votingStable in front of store.
func (r *raftRig) startAsVoter(store raft.StableStore) {
	a := newAdmission()
	a.id.Status = disk.StatusMember
	close(a.judged)
	r.stable = votingStable{store, a}
	r.start("n1", "n2", "n3")
}

// grantsEarly reports whether raft votes in an election that elections.start has begun: without a pre-vote, and in spite of a leader.
func (r *raftRig) grantsEarly(id string, term, lastIndex, lastTerm uint64) bool {
	r.t.Helper()
	return r.grants(&raft.RequestVoteRequest{
		RPCHeader: headerOf(id), Term: term, LastLogIndex: lastIndex, LastLogTerm: lastTerm, LeadershipTransfer: true,
	})
}

func TestS1_HalfAVoteElectsNobodyWithAnOlderLog(t *testing.T) {
	for _, failing := range []string{keyLastVoteTerm, keyLastVoteCand} {
		t.Run(failing, func(t *testing.T) {
			withRaft(t, func(t *testing.T, r *raftRig) {
				store := &failingStable{StableStore: r.store}
				r.startAsVoter(store)

				// The node votes for n3, and later stores an entry that n3 lacks.
				if !r.grantsEarly("n3", 2, 1, 1) {
					t.Fatal("the first vote was refused")
				}
				if !r.accepts(3, &raft.Log{Index: 2, Term: 3, Type: raft.LogNoop}) {
					t.Fatal("the entry was refused")
				}

				store.key = failing
				if r.grantsEarly("n2", 5, 2, 3) {
					t.Fatal("a vote was granted that could not be stored")
				}
				store.key = ""

				if r.grantsEarly("n3", 5, 1, 1) {
					t.Error("the node votes for a candidate that lacks its last entry")
				}
				if !r.grantsEarly("n2", 5, 2, 3) {
					t.Error("the disk works again, but the node refuses a candidate that has its last entry")
				}
			})
		})
	}
}

// Early elections choose their candidate by the length of its log alone. That is safe only because the voters apply raft's whole rule.
func TestS1_AnEarlyElectionKeepsTheRuleForVotes(t *testing.T) {
	withRaft(t, func(t *testing.T, r *raftRig) {
		r.startAsVoter(r.store)
		if !r.accepts(3, &raft.Log{Index: 2, Term: 3, Type: raft.LogNoop}, &raft.Log{Index: 3, Term: 3, Type: raft.LogNoop}) {
			t.Fatal("the entries were refused")
		}

		for _, step := range []struct {
			name, candidate           string
			term, lastIndex, lastTerm uint64
			want                      bool
		}{
			{"a longer log that ends in an earlier term", "n3", 4, 100, 2, false},
			{"a shorter log of the same term", "n3", 4, 2, 3, false},
			{"an equal log", "n2", 4, 3, 3, true},
			{"the same request again", "n2", 4, 3, 3, true},
			{"a second candidate in that term", "n3", 4, 100, 3, false},
			{"a shorter log that ends in a later term", "n3", 5, 2, 4, true},
			{"a term that is over", "n2", 4, 100, 3, false},
		} {
			if got := r.grantsEarly(step.candidate, step.term, step.lastIndex, step.lastTerm); got != step.want {
				t.Errorf("%s: granted = %v, want %v", step.name, got, step.want)
			}
		}
	})
}
