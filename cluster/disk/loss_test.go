package disk

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// crashed returns a copy of the data directory of a running node, whose last entries are only in the journal.
func crashed(t *testing.T) (dir, journal string) {
	t.Helper()
	running, dir := t.TempDir(), t.TempDir()
	s := mustOpen(t, running)
	defer s.Close()
	fill(t, s.Log, s.Stable, 1, 3)
	s.journaled.size = 4096
	must(t, s.journaled.renew(), s.Log.StoreLogs(testEntries(4, 5, 1)), os.CopyFS(dir, os.DirFS(running)))
	return dir, filepath.Join(dir, journalName)
}

func wantLost(t *testing.T, dir, want string, then func(*Stores) error) {
	t.Helper()
	s := mustOpen(t, dir)
	if got, err := s.LostFile(); err != nil || got != want {
		t.Errorf("lost file: got %q, %v, want %q", got, err, want)
	}
	if then != nil {
		must(t, then(s))
	}
	must(t, s.Close())
}

func TestS22_ALostJournal(t *testing.T) {
	t.Run("is reported until it is forgotten", func(t *testing.T) {
		dir, journal := crashed(t)
		must(t, os.Remove(journal))
		wantLost(t, dir, journal, nil)
		wantLost(t, dir, journal, (*Stores).ForgetLostFile)
		wantLost(t, dir, "", nil)
	})

	t.Run("is not one that the node has removed", func(t *testing.T) {
		dir, _ := crashed(t)
		wantLost(t, dir, "", nil)
		wantLost(t, dir, "", func(s *Stores) error { return s.journaled.renew() })
		wantLost(t, dir, "", nil)
	})

	t.Run("is not one that an earlier release has removed", func(t *testing.T) {
		dir, journal := crashed(t)
		old, err := raftboltdb.NewBoltStore(filepath.Join(dir, logName))
		must(t, err)
		must(t, old.StoreLogs(testEntries(4, 5, 1)), os.Remove(journal), old.SetUint64(termKey, 1), old.Close())
		wantLost(t, dir, "", func(s *Stores) error { return s.Stable.SetUint64(termKey, 1) })
		wantLost(t, dir, "", nil)
	})
}

func TestS22_AnotherFileInPlaceOfTheJournal(t *testing.T) {
	_, other := crashed(t)
	for name, replace := range map[string]func(journal string) error{
		"empty":     func(journal string) error { return os.Truncate(journal, 0) },
		"truncated": func(journal string) error { return os.Truncate(journal, recordAlign) },
		"zeros":     func(journal string) error { return os.WriteFile(journal, make([]byte, 4096), 0o600) },
		"another":   func(journal string) error { return os.Rename(other, journal) },
	} {
		dir, journal := crashed(t)
		must(t, replace(journal))
		if _, err := Open(dir, quiet); err == nil || !strings.Contains(err.Error(), journal+" is damaged") {
			t.Errorf("%s: got %v, want that the journal is damaged", name, err)
		}
	}
}

func TestS22_ALostDatabaseBesideSnapshots(t *testing.T) {
	dir := t.TempDir()
	wantLost(t, dir, "", func(s *Stores) error {
		fill(t, s.Log, s.Stable, 1, 3)
		return beginSnapshot(t, s.Snapshots, 3, []byte("state")).Close()
	})
	wantLost(t, dir, "", nil)
	must(t, os.Remove(filepath.Join(dir, logName)))
	wantLost(t, dir, filepath.Join(dir, logName), nil)
}
