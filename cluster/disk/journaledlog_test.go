package disk

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"pgregory.net/rapid"
)

// journalWorld is a log with a journal, and what it must contain.
type journalWorld struct {
	dir  string
	db   *raftboltdb.BoltStore
	log  *journaledLog
	want map[uint64]*raft.Log
	last uint64 // index of the last entry in want
	term uint64
}

func newJournalWorld(t *rapid.T, dir string) *journalWorld {
	w := &journalWorld{dir: dir, want: make(map[uint64]*raft.Log), term: 1}
	db, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, "raft.db"), NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	w.db = db
	w.reopen(t)
	return w
}

// reopen does what a node does when it starts after a crash: the database and the file of the journal are all that is left.
func (w *journalWorld) reopen(t *rapid.T) {
	if w.log != nil && w.log.journal != nil {
		w.log.journal.file.Close()
	}
	log, err := openJournaledLog(w.db, w.dir)
	if err != nil {
		t.Fatalf("open after a crash: %v", err)
	}
	log.size = 2000
	w.log = log
}

// entries returns n entries from index from.
func (w *journalWorld) entries(t *rapid.T, from uint64, n int) (made []*raft.Log) {
	for i := range n {
		made = append(made, &raft.Log{Index: from + uint64(i), Term: w.term, Type: raft.LogCommand, AppendedAt: time.Unix(5, 6),
			Data:       rapid.SliceOfN(rapid.Byte(), 1, 200).Draw(t, "data"),
			Extensions: rapid.SliceOfN(rapid.Byte(), 0, 3).Draw(t, "extensions")})
	}
	return made
}

func (w *journalWorld) store(t *rapid.T, entries []*raft.Log) {
	if err := w.log.StoreLogs(entries); err != nil {
		t.Fatalf("store: %v", err)
	}
	for _, e := range entries {
		w.want[e.Index] = e
	}
	w.last = max(w.last, entries[len(entries)-1].Index)
}

func (w *journalWorld) delete(t *rapid.T, from, to uint64) {
	if err := w.log.DeleteRange(from, to); err != nil {
		t.Fatalf("delete %d to %d: %v", from, to, err)
	}
	maps.DeleteFunc(w.want, func(i uint64, _ *raft.Log) bool { return i >= from && i <= to })
	w.last = 0
	for i := range w.want {
		w.last = max(w.last, i)
	}
}

// check compares all that can be read with what was stored.
func (w *journalWorld) check(t *rapid.T) {
	first := uint64(0)
	if len(w.want) > 0 {
		first = slices.Min(slices.Collect(maps.Keys(w.want)))
	}
	if got, err := w.log.FirstIndex(); err != nil || got != first {
		t.Fatalf("first index = %d, %v, want %d", got, err, first)
	}
	if got, err := w.log.LastIndex(); err != nil || got != w.last {
		t.Fatalf("last index = %d, %v, want %d", got, err, w.last)
	}

	for i := range w.last + 3 {
		var got raft.Log
		err := w.log.GetLog(i, &got)
		want := w.want[i]
		if want == nil {
			if !errors.Is(err, raft.ErrLogNotFound) {
				t.Fatalf("entry %d: %v, want none", i, err)
			}
			continue
		}

		switch {
		case err != nil:
			t.Fatalf("entry %d: %v, want %+v", i, err, want)
		case got.Index != i:
			t.Fatalf("entry %d has index %d", i, got.Index)
		case got.Term != want.Term:
			t.Fatalf("term of entry %d = %d, want %d", i, got.Term, want.Term)
		case got.Type != want.Type:
			t.Fatalf("type of entry %d = %v, want %v", i, got.Type, want.Type)
		case !bytes.Equal(got.Data, want.Data):
			t.Fatalf("data of entry %d = %q, want %q", i, got.Data, want.Data)
		case !bytes.Equal(got.Extensions, want.Extensions):
			t.Fatalf("extensions of entry %d = %q, want %q", i, got.Extensions, want.Extensions)
		case !got.AppendedAt.Equal(want.AppendedAt):
			t.Fatalf("entry %d was appended at %v, want %v", i, got.AppendedAt, want.AppendedAt)
		}
	}
}

// cutOff appends an entry of which the disk has only a part when the node crashes.
func (w *journalWorld) cutOff(t *rapid.T) {
	if w.log.journal == nil || w.last == 0 {
		return
	}
	j := w.log.journal
	at := j.at
	if err := j.append(w.entries(t, w.last+1, 1)); err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(w.log.path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	// A header that was written with the record may be missing too, and of the record any part.
	lost := []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	if _, err := file.WriteAt(lost, max(at, recordAlign)+rapid.Int64Range(0, recordHeader).Draw(t, "lost")); err != nil {
		t.Fatal(err)
	}
	w.reopen(t)
}

func TestAJournaledLogLosesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp("", "journal")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		w := newJournalWorld(t, dir)
		defer w.db.Close()

		append := func(t *rapid.T) { w.store(t, w.entries(t, w.last+1, rapid.IntRange(1, 4).Draw(t, "n"))) }
		t.Repeat(map[string]func(*rapid.T){
			"append": append, "append more": append, "append again": append,
			"leave a gap": func(t *rapid.T) { w.store(t, w.entries(t, w.last+2+rapid.Uint64Range(0, 3).Draw(t, "gap"), 1)) },
			"overwrite": func(t *rapid.T) {
				if w.last > 1 {
					w.store(t, w.entries(t, rapid.Uint64Range(1, w.last).Draw(t, "index"), 1))
				}
			},
			"another leader's entries": func(t *rapid.T) {
				if w.last > 0 {
					w.delete(t, rapid.Uint64Range(1, w.last).Draw(t, "from"), w.last)
					w.term++
				}
			},
			"compact": func(t *rapid.T) {
				if w.last > 0 {
					w.delete(t, 0, rapid.Uint64Range(0, w.last).Draw(t, "to"))
				}
			},
			"move": func(t *rapid.T) {
				if err := w.log.move(); err != nil {
					t.Fatal(err)
				}
			},
			"begin a journal": func(t *rapid.T) {
				if err := w.log.renew(); err != nil {
					t.Fatal(err)
				}
			},
			"crash":               w.reopen,
			"crash in an append":  w.cutOff,
			"a write that failed": func(*rapid.T) { w.log.failed = w.log.journal != nil },
			"stop": func(t *rapid.T) {
				if err := w.log.close(); err != nil {
					t.Fatal(err)
				}
				if _, err := os.Stat(w.log.path); !errors.Is(err, os.ErrNotExist) {
					t.Fatalf("a stopped node left its journal: %v", err)
				}
				w.reopen(t)
			},
			"": w.check,
		})
	})
}

// TestADamagedJournalIsRefused changes a byte in the middle of what was synced.
func TestADamagedJournalIsRefused(t *testing.T) {
	for _, at := range []int64{0, 5, recordAlign + 1, recordAlign + 9, recordAlign + 20, recordAlign + recordHeader + entryHeader + 1} {
		t.Run(fmt.Sprint("byte ", at), func(t *testing.T) {
			dir := t.TempDir()
			db := raft.NewInmemStore()
			log, err := openJournaledLog(db, dir)
			if err != nil {
				t.Fatal(err)
			}

			entry := func(i uint64) *raft.Log { return &raft.Log{Index: i, Term: 1, Data: bytes.Repeat([]byte("x"), 100)} }
			if err := errors.Join(log.StoreLog(entry(1)), log.renew(), log.StoreLog(entry(2)), log.StoreLog(entry(3))); err != nil {
				t.Fatal(err)
			}

			file, err := os.OpenFile(log.path, os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()

			b := make([]byte, 1)
			if _, err := file.ReadAt(b, at); err != nil {
				t.Fatal(err)
			}
			b[0] ^= 0x10
			if _, err := file.WriteAt(b, at); err != nil {
				t.Fatal(err)
			}

			if _, err := openJournaledLog(db, dir); err == nil || !bytes.Contains([]byte(err.Error()), []byte(log.path+" is damaged")) {
				t.Errorf("open = %v, want that the journal is damaged", err)
			}
		})
	}
}

// watchedDatabase reports each transaction that deletes entries.
type watchedDatabase struct {
	database
	deleted func()
}

func (d watchedDatabase) DeleteRange(from, to uint64) error {
	defer d.deleted()
	return d.database.DeleteRange(from, to)
}

// TestL1_OldEntriesAreDeletedInSteps: a vote waits for at most one step, and a crash after any of them leaves the newer entries.
func TestL1_OldEntriesAreDeletedInSteps(t *testing.T) {
	const afterGap = 1_000_000
	dir := t.TempDir()
	db, err := openDatabase(filepath.Join(dir, logName))
	must(t, err)
	defer db.Close()
	must(t, db.StoreLogs(testEntries(1, deleteStep+10, 1)))
	must(t, db.StoreLogs(testEntries(afterGap, afterGap+2*deleteStep, 1)))
	var firsts []uint64
	log, err := openJournaledLog(watchedDatabase{db, func() {
		first, err := db.FirstIndex()
		must(t, err)
		firsts = append(firsts, first)
	}}, dir)
	must(t, err)

	must(t, log.DeleteRange(1, afterGap+deleteStep+5))
	if want := []uint64{deleteStep + 1, afterGap, afterGap + deleteStep, afterGap + deleteStep + 6}; !slices.Equal(firsts, want) {
		t.Errorf("after each transaction the log began at %v, want %v", firsts, want)
	}
}
