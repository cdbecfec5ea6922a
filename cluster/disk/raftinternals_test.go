package disk

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// These tests pin behaviour of the raft library that this package relies on and that its API does not promise. If one fails after an
// upgrade of raft, adapt the code that its comment names. repair_test.go does the same for received snapshots.

// Term and raiseTerm use termKey. On an empty disk, raft and Term both have to recognize the text notFound.
func TestRaftKeepsItsTermUnderTermKey(t *testing.T) {
	dir := t.TempDir()
	s := mustOpen(t, dir)
	if term, err := s.Term(); term != 0 || err != nil {
		t.Errorf("an empty disk has term %d (%v), want 0", term, err)
	}
	must(t, s.Close())

	f := mustStartFollower(t, dir)
	f.mustAppend(0, 0, 0)
	if term, err := f.Term(); term != leaderTerm || err != nil {
		t.Errorf("the disk has term %d (%v), want the leader's, %d", term, err, leaderTerm)
	}
	must(t, f.Stable.SetUint64(termKey, leaderTerm+1))
	f.stop()

	var resp raft.AppendEntriesResponse
	req := &raft.AppendEntriesRequest{RPCHeader: leaderHeader, Term: leaderTerm}
	must(t, mustStartFollower(t, dir).from.AppendEntries("follower", "follower", req, &resp))
	if resp.Term != leaderTerm+1 {
		t.Errorf("raft has started in term %d, want the stored one, %d", resp.Term, leaderTerm+1)
	}
}

// isPlaceholder must not match the empty entry with which a leader begins its term.
func TestRaftAppendsNothingThatLooksLikeAPlaceholder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, rc := Memory(), raft.DefaultConfig()
		rc.LocalID, rc.Logger = "n1", hclog.NewNullLogger()
		addr, transport := raft.NewInmemTransport("n1")
		r, err := raft.NewRaft(rc, &raft.MockFSM{}, s.Log, s.Stable, s.Snapshots, transport)
		must(t, err)
		defer func() { must(t, r.Shutdown().Error()) }()

		must(t, r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: rc.LocalID, Address: addr}}}).Error())
		<-r.LeaderCh()
		synctest.Wait()

		var first raft.Log
		must(t, s.Log.GetLog(r.LastIndex(), &first))
		if first.Type != raft.LogNoop {
			t.Errorf("type of the leader's first entry = %v, want %v", first.Type, raft.LogNoop)
		}
		if isPlaceholder(&first) {
			t.Errorf("the leader's first entry is %+v, want one that is no placeholder", first)
		}
	})
}

// snapshotFiles lists, verifies and removes the files of raft's store by their names.
func TestRaftNamesSnapshotFilesAsExpected(t *testing.T) {
	files, err := openSnapshots(t.TempDir(), quiet)
	must(t, err)
	wantFilesIn := func(dir string) {
		t.Helper()
		for _, name := range []string{stateName, metaName} {
			if _, err := os.Stat(filepath.Join(files.dir, dir, name)); err != nil {
				t.Error(err)
			}
		}
	}

	sink, err := files.store.Create(raft.SnapshotVersionMax, 30, 5, raft.Configuration{}, 1, nil)
	must(t, err)
	wantFilesIn(sink.ID() + unfinishedSuffix)
	must(t, sink.Close())
	wantFilesIn(sink.ID())

	switch meta, err := files.readMeta(sink.ID()); {
	case err != nil:
		t.Errorf("read the metadata of snapshot %s: %v", sink.ID(), err)
	case meta.Index != 30:
		t.Errorf("index of snapshot %s = %d, want 30", sink.ID(), meta.Index)
	case meta.Term != 5:
		t.Errorf("term of snapshot %s = %d, want 5", sink.ID(), meta.Term)
	}
}

// NewRaft leaves it to raft to notice that the beginning of the log is missing, and recognizes the value of its panic.
func TestRaftDoesNotStartWithoutTheBeginningOfItsLog(t *testing.T) {
	dir := t.TempDir()
	s := mustOpen(t, dir)
	must(t, s.Log.StoreLogs(testEntries(5, 6, 1)), s.Close())
	const want = "does not reach back to a snapshot"
	if _, err := startFollower(t, dir); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}
