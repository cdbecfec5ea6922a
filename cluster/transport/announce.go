package transport

import (
	"sync"

	"github.com/hashicorp/raft"
)

// announcements tells followers what is committed as soon as one of their reads needs it. Raft does that only with its next entry, or
// after the commit timeout. It is safe for concurrent use.
//
// An announcement is a request without entries, as raft sends after that timeout. It names the last entry that the follower has
// acknowledged, and no commit index beyond it. So a follower obeys it only if its log is the leader's up to there.
type announcements struct {
	send      func(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest)
	lastIndex func() uint64 // returns the index of the last entry in this node's log

	mu        sync.Mutex // guards followers, and the values in it
	followers map[raft.ServerID]*follower
}

// follower is what a leader knows about another node in one term.
type follower struct {
	addr   raft.ServerAddress
	known  raft.AppendEntriesRequest // has no entries: it names the follower's last entry, and the commit index that it was told
	wanted uint64                    // the highest commit index that its reads have waited for
}

// AnnounceCommit tells a follower that the log is committed up to index, unless raft is about to. This node must have read that index
// while it led in term. AnnounceCommit does not block. If the message is lost, raft's next one has the same effect.
func (a *announcements) AnnounceCommit(id raft.ServerID, term, index uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()

	f := a.inTerm(id, term)
	if f == nil {
		return
	}
	f.wanted = max(f.wanted, index)
	a.sendIfDue(id, f)
}

// acknowledged records that a follower has accepted a request of raft, other than a heartbeat.
func (a *announcements) acknowledged(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest) {
	known := *req
	if n := len(req.Entries); n > 0 {
		known.PrevLogEntry, known.PrevLogTerm = req.Entries[n-1].Index, req.Entries[n-1].Term
	}
	known.Entries = nil
	known.LeaderCommitIndex = min(known.LeaderCommitIndex, known.PrevLogEntry)

	a.mu.Lock()
	defer a.mu.Unlock()

	f := a.inTerm(id, req.Term)
	if f == nil {
		return
	}
	f.addr, f.known = addr, known
	a.sendIfDue(id, f)
}

// inTerm returns the record of a follower for a term, or nil if it has one for a later term. The caller holds mu.
func (a *announcements) inTerm(id raft.ServerID, term uint64) *follower {
	f := a.followers[id]
	switch {
	case f == nil || f.known.Term < term:
		f = &follower{known: raft.AppendEntriesRequest{Term: term}}
		a.followers[id] = f
	case f.known.Term > term:
		return nil
	}
	return f
}

// sendIfDue sends an announcement if a follower has the entries that its reads wait for, but does not know that they are committed. The
// caller holds mu.
func (a *announcements) sendIfDue(id raft.ServerID, f *follower) {
	if f.wanted <= f.known.LeaderCommitIndex || f.wanted > f.known.PrevLogEntry {
		return
	}

	// Further entries are on their way, and bring a commit index. So announcements cost nothing while many clients write.
	if a.lastIndex() > f.known.PrevLogEntry {
		return
	}

	f.known.LeaderCommitIndex = f.wanted
	req := f.known
	go a.send(id, f.addr, &req)
}
