package disk

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// textState is a state that lists what it has loaded and applied.
type textState struct{ texts chan string }

func (s textState) Apply(e *raft.Log) any                       { s.texts <- string(e.Data); return nil }
func (textState) StoreConfiguration(uint64, raft.Configuration) {}
func (textState) Snapshot() (raft.FSMSnapshot, error)           { return nil, errors.ErrUnsupported }
func (s textState) Restore(r io.ReadCloser) error {
	text, err := io.ReadAll(r)
	if string(text) == "nonsense" {
		return errors.New("no snapshot")
	}
	s.texts <- string(text)
	return err
}

// follower is raft on real stores, with the test as its leader.
type follower struct {
	*Stores
	t     *testing.T
	state textState
	from  *raft.InmemTransport
	stop  func()
}

var leaderHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}

const leaderTerm = 9

func startFollower(t *testing.T, dir string) (*follower, error) {
	s, err := Prepare(Config{Dir: dir, Now: time.Now, Log: quiet})
	if err != nil {
		return nil, err
	}
	f := &follower{Stores: s, t: t, state: textState{make(chan string, 100)}}
	_, own := raft.NewInmemTransport("follower")
	_, f.from = raft.NewInmemTransportWithTimeout("leader", time.Minute)
	f.from.Connect("follower", own)
	rc := raft.DefaultConfig()
	rc.LocalID, rc.Logger = "follower", hclog.NewNullLogger()
	r, err := s.NewRaft(rc, Parts{f.state, s.Log, s.Stable, s.Snapshots, own, func(err error) { t.Errorf("stopped: %v", err) }})
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	f.stop = func() { must(t, r.Shutdown().Error(), s.Close()) }
	t.Cleanup(f.stop)
	return f, nil
}

func mustStartFollower(t *testing.T, dir string) *follower {
	t.Helper()
	f, err := startFollower(t, dir)
	must(t, err)
	return f
}

func (f *follower) install(index, term uint64, text string) error {
	req := &raft.InstallSnapshotRequest{RPCHeader: leaderHeader, SnapshotVersion: 1, Term: leaderTerm,
		LastLogIndex: index, LastLogTerm: term, Configuration: raft.EncodeConfiguration(raft.Configuration{}), Size: int64(len(text))}
	return f.from.InstallSnapshot("follower", "follower", req, new(raft.InstallSnapshotResponse), strings.NewReader(text))
}

func (f *follower) mustAppend(prev, prevTerm, commit uint64, entries ...*raft.Log) {
	f.t.Helper()
	req := &raft.AppendEntriesRequest{RPCHeader: leaderHeader, Term: leaderTerm, PrevLogEntry: prev, PrevLogTerm: prevTerm,
		Entries: entries, LeaderCommitIndex: commit}
	f.PrepareAppend(req)
	var resp raft.AppendEntriesResponse
	if err := f.from.AppendEntries("follower", "follower", req, &resp); err != nil {
		f.t.Fatalf("append the entries after %d: %v", prev, err)
	}
	if !resp.Success {
		f.t.Fatalf("the entries after %d were refused", prev)
	}
}

// entries lists the log as index/term.
func (f *follower) entries() string {
	var list []string
	for i := range uint64(20) {
		var e raft.Log
		if f.Log.GetLog(i, &e) == nil {
			list = append(list, fmt.Sprintf("%d/%d", e.Index, e.Term))
		}
	}
	return strings.Join(list, " ")
}

func storeSnapshot(t *testing.T, s *Stores, index, term uint64, text string) (id string) {
	t.Helper()
	sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, index, term, raft.Configuration{}, 1, nil)
	must(t, err)
	_, err = io.WriteString(sink, text)
	must(t, err, sink.Close())
	return sink.ID()
}

func command(index, term uint64) *raft.Log {
	e := testEntry(index, term)
	e.Type = raft.LogCommand
	return e
}

// TestS1_NoEntryFromBeforeAReceivedSnapshotStays: the snapshot ends with entry 4 of term 2. The log fits it afterwards, also if the
// node crashed as soon as the snapshot was stored, and the leader's next entry is the next one that is applied.
func TestS1_NoEntryFromBeforeAReceivedSnapshotStays(t *testing.T) {
	for name, tt := range map[string]struct {
		log  []*raft.Log
		want string
	}{
		"it ends before":        {testEntries(1, 3, 1), ""},
		"it ends with another":  {testEntries(1, 4, 1), "4/2"},
		"it has another":        {testEntries(1, 6, 1), "4/2 5/1 6/1"},
		"it continues":          {slices.Concat(testEntries(1, 2, 1), testEntries(3, 6, 2)), "1/1 2/1 3/2 4/2 5/2 6/2"},
		"it continues, but gap": {slices.Concat(testEntries(1, 2, 1), testEntries(5, 6, 2)), "5/2 6/2"},
	} {
		for _, crash := range []bool{false, true} {
			if !crash && strings.HasSuffix(name, "gap") {
				continue // such a log does not start without the snapshot
			}

			t.Run(fmt.Sprint(name, ", crash ", crash), func(t *testing.T) {
				dir := t.TempDir()
				s := mustOpen(t, dir)
				if crash {
					storeSnapshot(t, s, 4, 2, "snapshot")
				}
				must(t, s.Log.StoreLogs(tt.log), s.Close())

				f := mustStartFollower(t, dir)
				if !crash {
					must(t, f.install(4, 2, "snapshot"))
				}
				if got := f.entries(); got != tt.want {
					t.Errorf("got the log %q, want %q", got, tt.want)
				}

				f.mustAppend(4, 2, 6) // the leader has committed more than it sends
				f.mustAppend(4, 2, 0, command(5, 3), command(6, 3))
				f.mustAppend(4, 2, 5, command(5, leaderTerm)) // another conflict right after the snapshot
				if got := []string{<-f.state.texts, <-f.state.texts}; !slices.Equal(got, []string{"snapshot", "entry 5 of term 9"}) {
					t.Errorf("the state got %q", got)
				}
			})
		}
	}
}

// TestS1_OldEntriesThatAnEarlierReleaseKept: it received a snapshot at entry 4, and took one of its own later.
func TestS1_OldEntriesThatAnEarlierReleaseKept(t *testing.T) {
	for name, between := range map[string][]*raft.Log{
		"a gap":         nil,
		"a placeholder": {testEntry(3, 1), placeholderFor(&raft.SnapshotMeta{Index: 4, Term: 2})},
	} {
		dir := t.TempDir()
		s := mustOpen(t, dir)
		storeSnapshot(t, s, 6, 2, "snapshot")
		must(t, s.Log.StoreLogs(slices.Concat(testEntries(1, 2, 1), between, testEntries(5, 7, 2))), s.Close())
		if got, want := mustStartFollower(t, dir).entries(), "5/2 6/2 7/2"; got != want {
			t.Errorf("%s: got the log %q, want %q", name, got, want)
		}
	}
}

func TestASnapshotThatCannotBeLoadedLeavesTheLog(t *testing.T) {
	f := mustStartFollower(t, t.TempDir())
	f.mustAppend(0, 0, 0, testEntries(1, 4, 1)...)
	if f.install(4, 2, "nonsense") == nil {
		t.Fatal("it was installed")
	}
	if got, want := f.entries(), "1/1 2/1 3/1 4/1"; got != want {
		t.Errorf("got the log %q, want %q", got, want)
	}
	if list, err := f.Snapshots.List(); err != nil || len(list) > 0 {
		t.Errorf("the node would offer %v (%v), want no snapshot", list, err)
	}
}

// savedState is a textState that takes empty snapshots.
type savedState struct{ textState }

func (s savedState) Snapshot() (raft.FSMSnapshot, error) { return s, nil }
func (savedState) Persist(raft.SnapshotSink) error       { return nil }
func (savedState) Release()                              {}

func TestARecoveryLeavesNoTermBelowThatOfItsData(t *testing.T) {
	for stored, want := range map[uint64]uint64{0: 7, 9: 9} { // 0: raft.db was lost
		s, err := Prepare(Config{Dir: t.TempDir(), Now: time.Now, Log: quiet})
		must(t, err)
		storeSnapshot(t, s, 4, 7, "snapshot")
		rc, state := raft.DefaultConfig(), savedState{textState{make(chan string, 100)}}
		rc.LocalID, rc.Logger = "n1", hclog.NewNullLogger()
		_, transport := raft.NewInmemTransport("n1")
		must(t, s.Stable.SetUint64(termKey, stored))
		must(t, s.Recover(rc, state, transport, raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}}))
		if got, err := s.Term(); err != nil || got != want {
			t.Errorf("from term %d: got %d and %v, want %d", stored, got, err, want)
		}
		must(t, s.Close())
	}
}

func TestARecoveryAppliesNoEntriesOfAnEarlierTerm(t *testing.T) {
	s, err := Prepare(Config{Dir: t.TempDir(), Now: time.Now, Log: quiet})
	must(t, err)
	defer s.Close()
	storeSnapshot(t, s, 4, 2, "snapshot")
	must(t, s.Log.StoreLogs(testEntries(1, 6, 1)))
	rc, state := raft.DefaultConfig(), textState{make(chan string, 100)}
	rc.LocalID, rc.Logger = "n1", hclog.NewNullLogger()

	err = s.Recover(rc, state, nil, raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}})
	if err == nil || !strings.Contains(err.Error(), "unsupported") { // this state takes no snapshots
		t.Errorf("recover: got %v, want an error with \"unsupported\"", err)
	}
	if len(state.texts) != 1 {
		t.Errorf("%d entries were applied, want none", len(state.texts)-1)
	}
}
