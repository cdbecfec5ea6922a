package transport

import (
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// leader drives announcements as raft and the reads of the follower n2 do.
type leader struct {
	*announcements
	last uint64
	sent chan raft.AppendEntriesRequest
}

func newLeader() *leader {
	l := &leader{sent: make(chan raft.AppendEntriesRequest, 10)}
	l.announcements = &announcements{
		send:      func(_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest) { l.sent <- *req },
		lastIndex: func() uint64 { return l.last },
		followers: make(map[raft.ServerID]*follower),
	}
	return l
}

// replicate lets n2 acknowledge an entry, which came with the commit index before it.
func (l *leader) replicate(term, index uint64) {
	l.last = max(l.last, index)
	l.acknowledged("n2", "n2:8201", &raft.AppendEntriesRequest{
		Term: term, PrevLogEntry: index - 1, PrevLogTerm: term, LeaderCommitIndex: index - 1, Entries: []*raft.Log{{Index: index, Term: term}},
	})
}

func TestAnnouncements(t *testing.T) {
	upTo := func(last, committed uint64) []raft.AppendEntriesRequest {
		return []raft.AppendEntriesRequest{{Term: 3, PrevLogEntry: last, PrevLogTerm: 3, LeaderCommitIndex: committed}}
	}

	for name, test := range map[string]struct {
		steps func(*leader)
		want  []raft.AppendEntriesRequest
	}{
		"no read waits": {steps: func(l *leader) { l.replicate(3, 8) }},
		"two reads wait for the last entry": {want: upTo(8, 8), steps: func(l *leader) {
			l.replicate(3, 8)
			l.AnnounceCommit("n2", 3, 8)
			l.AnnounceCommit("n2", 3, 8)
		}},
		"the other follower has committed an entry first": {want: upTo(8, 8), steps: func(l *leader) {
			l.replicate(3, 7)
			l.last = 8
			l.AnnounceCommit("n2", 3, 8)
			l.replicate(3, 8)
		}},
		"raft has told the follower": {steps: func(l *leader) {
			l.replicate(3, 8)
			l.AnnounceCommit("n2", 3, 7)
		}},
		"the next entry tells it": {steps: func(l *leader) {
			l.replicate(3, 8)
			l.last = 9
			l.AnnounceCommit("n2", 3, 8)
			l.replicate(3, 9)
		}},
		"the entry was acknowledged in an earlier term": {steps: func(l *leader) {
			l.replicate(2, 8)
			l.AnnounceCommit("n2", 3, 8)
			l.replicate(2, 8)
		}},
		"the index was read in an earlier term": {steps: func(l *leader) {
			l.replicate(3, 8)
			l.AnnounceCommit("n2", 2, 8)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLeader()
				test.steps(l)
				synctest.Wait()
				close(l.sent)

				var got []raft.AppendEntriesRequest
				for req := range l.sent {
					got = append(got, req)
				}
				if !reflect.DeepEqual(got, test.want) {
					t.Errorf("got %+v, want %+v", got, test.want)
				}
			})
		})
	}
}
