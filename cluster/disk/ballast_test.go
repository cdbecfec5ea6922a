package disk

// These tests are inside the package, because they report a full disk directly to the ballast.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// TestL11_BallastIsGivenUpOnce: the reserved space is released once, only when the disk is full, and reserved again when there is
// space.
func TestL11_BallastIsGivenUpOnce(t *testing.T) {
	dir := t.TempDir()
	quiet := slog.New(slog.NewTextHandler(io.Discard, nil))
	b := newBallast(dir, 3<<20, quiet)
	size := func() int64 {
		info, err := os.Stat(filepath.Join(dir, "ballast"))
		if err != nil {
			return 0
		}
		return info.Size()
	}

	switch err := b.reserve(); {
	case err != nil:
		t.Fatalf("reserve: %v", err)
	case size() != 3<<20:
		t.Fatalf("kept %d bytes, want 3 MiB", size())
	case b.isFull():
		t.Fatal("the disk counts as full after the space was reserved")
	}

	if b = newBallast(dir, 3<<20, quiet); !b.kept.Load() {
		t.Error("after a restart the file is not known")
	}

	if b.release(errors.New("input/output error")) {
		t.Error("the space is given up for a disk that fails")
	}
	if b.isFull() {
		t.Error("a disk that fails counts as full")
	}
	if size() == 0 {
		t.Error("a disk that fails: kept 0 bytes, want the ballast to stay")
	}

	full := fmt.Errorf("write raft.db: %w", &os.PathError{Op: "write", Path: "raft.db", Err: syscall.ENOSPC})
	if !b.release(full) {
		t.Error("the space is not given up for a disk that is full")
	}
	if !b.isFull() {
		t.Error("a disk that is full does not count as full")
	}
	if size() != 0 {
		t.Errorf("a disk that is full: kept %d bytes, want none", size())
	}

	if b.release(full) {
		t.Error("the same space was given up twice")
	}

	if err := b.reserve(); err != nil {
		t.Errorf("reserve with space again: %v", err)
	}
	if b.isFull() {
		t.Error("with space again, the disk still counts as full")
	}
	if size() != 3<<20 {
		t.Errorf("with space again: kept %d bytes, want 3 MiB", size())
	}

	if b := newBallast(dir, 1<<60, quiet); b.reserve() == nil {
		t.Error("reserving more than there is succeeded, want an error")
	}
	if size() != 3<<20 {
		t.Errorf("after reserving more than there is: kept %d bytes, want 3 MiB", size())
	}
}

// TestL11_TheJournalLeavesTheReserveAlone: a node that starts on a full disk has no journal, and a new one would take all the space that
// the ballast has freed. So it is created only when the ballast is back.
func TestL11_TheJournalLeavesTheReserveAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quiet := slog.New(slog.DiscardHandler)
		s, err := Open(t.TempDir(), quiet)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		if err := s.ballast.reserve(); err != nil {
			t.Fatalf("the ballast was not created: %v", err)
		}
		if !s.ballast.release(syscall.ENOSPC) {
			t.Fatal("the ballast was not released")
		}

		ctx, cancel := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer cancel()
		go s.KeepJournal(ctx, quiet)

		time.Sleep(2 * moveInterval)
		synctest.Wait()
		if s.journaled.inUse() {
			t.Error("a journal was created in the space of the ballast")
		}

		if err := s.ballast.reserve(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(moveInterval)
		synctest.Wait()
		if !s.journaled.inUse() {
			t.Error("there is no journal although the ballast is back")
		}
	})
}
