package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// editLog opens a log without syncs and changes its entries.
func editLog(t *testing.T, path string, change func(logs *bbolt.Bucket) error) {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	err = db.Update(func(tx *bbolt.Tx) error {
		for _, name := range []string{"conf", "logs"} {
			if _, err := tx.CreateBucketIfNotExists([]byte(name)); err != nil {
				return err
			}
		}
		if err := tx.Bucket([]byte("conf")).Put([]byte("CurrentTerm"), make([]byte, 8)); err != nil {
			return err
		}
		return change(tx.Bucket([]byte("logs")))
	})
	if err != nil {
		t.Fatal(err)
	}
}

// replaceEntries deletes the first entries and appends others.
func replaceEntries(logs *bbolt.Bucket) error {
	for i := range uint64(300) {
		if err := logs.Delete(binary.BigEndian.AppendUint64(nil, i)); err != nil {
			return err
		}
	}
	return addEntries(logs, 1000, 1100)
}

func addEntries(logs *bbolt.Bucket, first, last uint64) error {
	for i := first; i < last; i++ {
		if err := logs.Put(binary.BigEndian.AppendUint64(nil, i), make([]byte, 100+i*i%6000)); err != nil {
			return err
		}
	}
	return nil
}

// TestS22_ADamagedEntry: a log whose pages are in order may still have entries that cannot be decoded. Raft would panic at each of
// them.
func TestS22_ADamagedEntry(t *testing.T) {
	for name, index := range map[string]uint64{"before a gap": 2, "after a gap": 100} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s, err := Open(dir, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}

			var entries []*raft.Log
			for _, i := range []uint64{1, 2, 3, 99, 100, 101} {
				entries = append(entries, &raft.Log{Index: i, Term: 1, Data: []byte("text")})
			}
			if err := errors.Join(s.Log.StoreLogs(entries), s.Close()); err != nil {
				t.Fatal(err)
			}

			if s, err = Open(dir, slog.New(slog.DiscardHandler)); err != nil {
				t.Fatalf("a log without damage: %v", err)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}

			path := filepath.Join(dir, "raft.db")
			editLog(t, path, func(logs *bbolt.Bucket) error {
				return logs.Put(binary.BigEndian.AppendUint64(nil, index), []byte{0xc1})
			})

			s, err = Open(dir, slog.New(slog.DiscardHandler))
			if err == nil {
				s.Close()
				t.Fatal("the log was opened")
			}
			if want := fmt.Sprintf("%s is damaged (entry %d", path, index); !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q in it", err, want)
			}
		})
	}
}
