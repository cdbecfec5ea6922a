package cluster

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// The keys under which raft stores its term and its last vote.
const (
	keyCurrentTerm  = "CurrentTerm"
	keyLastVoteTerm = "LastVoteTerm"
	keyLastVoteCand = "LastVoteCand"
)

// votingStable is raft's stable store, with two changes to how a vote is stored.
//
// It prevents the node from voting for itself before it may vote. That could happen because an early membership, which the node receives
// first when it catches up, may contain it as the only voter.
//
// And it reverses the two writes of a vote. Raft stores the term first. If the node then crashed or the second write failed, the candidate
// of an earlier term would count as that of this one, and get the vote without a comparison of the logs. In the reverse order, half a vote
// belongs to a term that is over, and so counts for nothing.
type votingStable struct {
	raft.StableStore
	*admission
}

// SetUint64 implements raft.StableStore. It refuses a vote while this node may not vote, and leaves it to Set to store the term of one.
func (s votingStable) SetUint64(key []byte, val uint64) error {
	switch {
	case string(key) != keyLastVoteTerm:
		return s.StableStore.SetUint64(key, val)
	case !s.isJudged():
		return errNoOwnVoteYet
	case !s.votes():
		return errNoOwnVote
	}
	return nil
}

// Set implements raft.StableStore. After the candidate of a vote, it stores the vote's term.
func (s votingStable) Set(key, val []byte) error {
	if err := s.StableStore.Set(key, val); err != nil || string(key) != keyLastVoteCand {
		return err
	}

	// Raft votes only in its current term, and has stored that before.
	term, err := s.GetUint64([]byte(keyCurrentTerm))
	if err != nil {
		return fmt.Errorf("read the term of the vote: %w", err)
	}
	return s.StableStore.SetUint64([]byte(keyLastVoteTerm), term)
}
