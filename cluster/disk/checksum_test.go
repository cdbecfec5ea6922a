package disk

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

var quiet = slog.New(slog.DiscardHandler)

func mustOpen(t *testing.T, dir string) *Stores {
	t.Helper()
	s, err := Open(dir, quiet)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// testEntry returns an entry as an earlier release writes it.
func testEntry(index, term uint64) *raft.Log {
	at := time.Unix(1_800_000_000, int64(index))
	return &raft.Log{Index: index, Term: term, Type: raft.LogType(index % 2), Data: fmt.Appendf(nil, "entry %d of term %d", index, term),
		AppendedAt: at, Extensions: binary.AppendVarint([]byte{1, byte(index % 128)}, at.UnixNano())}
}

func testEntries(first, last, term uint64) (entries []*raft.Log) {
	for i := first; i <= last; i++ {
		entries = append(entries, testEntry(i, term))
	}
	return entries
}

func TestS22_EveryBitOfAnEntryIsCovered(t *testing.T) {
	entry := testEntry(7, 3)
	if err := VerifyEntry(entry); !errors.Is(err, ErrNoChecksum) {
		t.Fatalf("an entry of an earlier release: got %v, want %v", err, ErrNoChecksum)
	}
	setChecksum(entry)
	must(t, VerifyEntry(entry))
	text := appendEntry(nil, entry)
	for bit := range 8 * len(text) {
		changed := bytes.Clone(text)
		changed[bit/8] ^= 1 << (bit % 8)
		e, rest, err := readEntry(changed)
		if err != nil || len(rest) > 0 {
			continue // one of the lengths
		}
		if err := VerifyEntry(e); !errors.Is(err, errChecksum) {
			t.Errorf("bit %d of byte %d: got %v, want %v", bit%8, bit/8, err, errChecksum)
		}
	}
}

// content returns all that a node reads from its database.
func content(logs raft.LogStore, stable raft.StableStore) (string, error) {
	first, err1 := logs.FirstIndex()
	last, err2 := logs.LastIndex()
	term, err3 := stable.GetUint64([]byte("CurrentTerm"))
	voteTerm, err4 := stable.GetUint64([]byte("LastVoteTerm"))
	vote, err5 := stable.Get([]byte("LastVoteCand"))
	text := fmt.Sprintln(first, last, term, voteTerm, string(vote))
	for i := first; i <= last; i++ {
		var e raft.Log
		if err := logs.GetLog(i, &e); err != nil {
			return "", err
		}
		text += fmt.Sprintln(e.Index, e.Term, e.Type, string(e.Data), e.AppendedAt.UnixNano())
	}
	return text, errors.Join(err1, err2, err3, err4, err5)
}

func fill(t *testing.T, logs raft.LogStore, stable raft.StableStore, term, last uint64) {
	t.Helper()
	must(t, logs.StoreLogs(testEntries(1, last, term)), stable.SetUint64([]byte("CurrentTerm"), term),
		stable.SetUint64([]byte("LastVoteTerm"), term), stable.Set([]byte("LastVoteCand"), []byte("10.0.0.1:8201")))
}

func TestS22_EveryBitOfTheIdentity(t *testing.T) {
	store := identityFileStore{t.TempDir()}
	path := filepath.Join(store.dir, identityFileName)
	want := NewIdentity("n1")
	must(t, store.Save(want))
	switch got, found, err := store.Load(); {
	case err != nil:
		t.Fatalf("load the identity: %v", err)
	case !found:
		t.Fatal("the saved identity was not found")
	case got != want:
		t.Fatalf("identity = %+v, want %+v", got, want)
	}

	whole, err := os.ReadFile(path)
	must(t, err)
	for bit := range 8 * len(whole) {
		changed := bytes.Clone(whole)
		changed[bit/8] ^= 1 << (bit % 8)
		must(t, os.WriteFile(path, changed, 0o600))
		if _, _, err := store.Load(); err == nil || !strings.Contains(err.Error(), path+" is damaged") {
			t.Fatalf("%s: got %v, want that it is damaged", changed, err)
		}
	}
}

// TestDataWithoutChecksumsIsRead: an earlier release, which uses the libraries directly, has written to files that had checksums.
func TestDataWithoutChecksumsIsRead(t *testing.T) {
	dir := t.TempDir()
	s := mustOpen(t, dir)
	fill(t, s.Log, s.Stable, 5, 3)
	id := NewIdentity("n1")
	must(t, s.SetOwner("n1"), s.Identity.Save(id), s.Close())

	old, err := raftboltdb.NewBoltStore(filepath.Join(dir, logName))
	must(t, err)
	must(t, old.Set(ownerKey, []byte("n1")))
	fill(t, old, old, 6, 4)
	want, err := content(old, old)
	id.Status = StatusMember
	text, err1 := json.MarshalIndent(id, "", "  ")
	must(t, err, err1, old.Close(), os.WriteFile(filepath.Join(dir, identityFileName), text, 0o600))

	s = mustOpen(t, dir)
	defer s.Close()
	if got, err := content(s.Log, s.Stable); err != nil || got != want {
		t.Errorf("got\n%s%v, want\n%s", got, err, want)
	}
	if got, _, err := s.Identity.Load(); err != nil || got != id {
		t.Errorf("got %+v, %v, want %+v", got, err, id)
	}
	must(t, s.SetOwner("n1"))

	// An entry gets its checksum when it is read, since members require one.
	var entry raft.Log
	must(t, s.Log.GetLog(4, &entry), VerifyEntry(&entry))
}

// TestARollBackAfterAChangeOfTheSealKey: an earlier release rewrites the file, and copies a value with its checksum to another key.
func TestARollBackAfterAChangeOfTheSealKey(t *testing.T) {
	dir := t.TempDir()
	s := mustOpen(t, dir)
	must(t, s.SetCleared(42, ""), s.Close())

	old, err := raftboltdb.NewBoltStore(filepath.Join(dir, logName))
	must(t, err)
	cleared, err := old.Get(clearedKey)
	must(t, err, old.Set(rewrittenKey, cleared), old.Close())

	s = mustOpen(t, dir)
	defer s.Close()
	if got, err := s.Cleared(); err != nil || got != 42 {
		t.Errorf("got %d, %v, want 42", got, err)
	}
}
