package fsm_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
)

func snapshotOf(t testing.TB, s *fsm.State) []byte {
	t.Helper()
	var buf bytes.Buffer
	if err := s.Snapshot().Write(&buf); err != nil {
		t.Fatal(err)
	}
	return buf.Bytes()
}

func restoredCopy(t testing.TB, s *fsm.State) *fsm.State {
	t.Helper()
	restored := fsm.New()
	if err := restored.Restore(bytes.NewReader(snapshotOf(t, s))); err != nil {
		t.Fatal(err)
	}
	return restored
}

func TestRestoreNamesWhatIsWrong(t *testing.T) {
	data := snapshotOf(t, newWorld(t).s)
	newer := bytes.Clone(data)
	newer[bytes.Index(newer, []byte("LEASEHLD"))+8+2+1] = 99 // the header's first field is the format
	for _, c := range []struct {
		name string
		data []byte
		want string
	}{
		{"nothing", nil, "not a Leasehold snapshot"},
		{"something else", []byte("PK\x03\x04 an archive"), "not a Leasehold snapshot"},
		{"a newer format", newer, "run a newer leasehold"},
		{"half of it", data[:len(data)/2], "unexpected EOF"},
	} {
		err := fsm.New().Restore(bytes.NewReader(c.data))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q in it", c.name, err, c.want)
		}
	}
}

// TestRestoreLeavesNothingBehind: Restore leaves nothing of the earlier state: no lease, no key, and no watcher that is never
// woken.
func TestRestoreLeavesNothingBehind(t *testing.T) {
	empty := snapshotOf(t, newWorld(t).s)
	w := goldenWorld(t)
	changed, cancel := w.s.WatchLease("db/creds/active/1")
	defer cancel()
	job, cancelJob := w.s.WatchJob(12345)
	defer cancelJob()
	if err := w.s.Restore(bytes.NewReader(empty)); err != nil {
		t.Fatal(err)
	}
	for name, ch := range map[string]<-chan struct{}{"lease": changed, "job": job} {
		select {
		case <-ch:
		default:
			t.Errorf("who watched a %s was not woken", name)
		}
	}
	if got, want := describe(w.s), describe(newWorld(t).s); got != want {
		t.Errorf("the restored state differs:\n%s", lineDiff(got, want))
	}
}

// TestSnapshotIsOnePoint: a snapshot is the state at one point, whatever is applied while it is written.
func TestSnapshotIsOnePoint(t *testing.T) {
	w := newWorld(t)
	for _, id := range ids("locks/a", 500) {
		w.issue(id, rootHash, 1e12)
	}

	before := hashOf(w.s)
	sn := w.s.Snapshot()
	index := w.index

	for i, id := range ids("locks/a", 500) {
		switch i % 3 {
		case 0:
			w.must(&command.Renew{Id: id, Increment: 5e12})
		case 1:
			w.must(&command.Revoke{Ids: []string{id}})
		}
	}
	w.token("t", rootHash, 1e12)

	var buf bytes.Buffer
	if err := sn.Write(&buf); err != nil {
		t.Fatal(err)
	}
	s := fsm.New()
	if err := s.Restore(&buf); err != nil {
		t.Fatal(err)
	}
	got := hashOf(s)
	if got != before {
		t.Errorf("the restored state has the hash %s, want %s", got, before)
	}
	if s.Applied() != index {
		t.Errorf("the restored state is at index %d, want %d", s.Applied(), index)
	}
	if sn.Index() != index {
		t.Errorf("the snapshot is at index %d, want %d", sn.Index(), index)
	}
}

// TestLeasesMayChangeWhileTheyAreRead: the same holds for what is applied between two steps of reading the leases.
func TestLeasesMayChangeWhileTheyAreRead(t *testing.T) {
	w := newWorld(t)
	all := ids("locks/a", 10_000)
	for _, id := range all {
		w.issue(id, rootHash, 1e12)
	}

	before := hashOf(w.s)
	calls := 0
	got := w.s.Snapshot().Hash(func() bool {
		calls++
		for i, id := range all {
			switch (i + calls) % 1000 {
			case 0:
				w.must(&command.Renew{Id: id, Increment: 5e12})
			case 500:
				w.must(&command.Revoke{Ids: []string{id}})
			}
		}
		return true
	})

	if calls < 2 {
		t.Errorf("%d interruptions, want at least 2", calls)
	}
	if got != before {
		t.Errorf("got hash %s after %d interruptions, want %s", got, calls, before)
	}
}

type failingWriter struct{ left int }

var errFull = errors.New("disk full")

func (w *failingWriter) Write(p []byte) (int, error) {
	if w.left -= len(p); w.left < 0 {
		return 0, errFull
	}
	return len(p), nil
}

func TestAFailingSinkIsReported(t *testing.T) {
	sn := goldenWorld(t).s.Snapshot()
	for _, room := range []int{0, 100, 1500} {
		if err := sn.Write(&failingWriter{room}); !errors.Is(err, errFull) {
			t.Errorf("with room for %d bytes: got %v, want %v", room, err, errFull)
		}
	}
}
