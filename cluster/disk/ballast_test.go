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
	if err := b.reserve(); err != nil || size() != 3<<20 || b.isFull() {
		t.Fatalf("kept %d bytes, error %v, short %v, want 3 MiB", size(), err, b.isFull())
	}
	if b = newBallast(dir, 3<<20, quiet); !b.kept.Load() {
		t.Error("after a restart the file is not known")
	}
	if b.release(errors.New("input/output error")) || b.isFull() || size() == 0 {
		t.Error("the space is given up for a disk that fails")
	}
	full := fmt.Errorf("write raft.db: %w", &os.PathError{Op: "write", Path: "raft.db", Err: syscall.ENOSPC})
	if !b.release(full) || !b.isFull() || size() != 0 {
		t.Errorf("a disk that is full: short %v, %d bytes kept, want none", b.isFull(), size())
	}
	if b.release(full) {
		t.Error("the same space was given up twice")
	}
	if err := b.reserve(); err != nil || b.isFull() || size() != 3<<20 {
		t.Errorf("with space again: kept %d bytes, error %v, short %v", size(), err, b.isFull())
	}
	if b := newBallast(dir, 1<<60, quiet); b.reserve() == nil || size() != 3<<20 {
		t.Errorf("more was kept back than there is: %d bytes", size())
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
		if err := s.ballast.reserve(); err != nil || !s.ballast.release(syscall.ENOSPC) {
			t.Fatalf("the ballast was not created and released: %v", err)
		}

		ctx, cancel := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer cancel()
		go s.KeepJournal(ctx, quiet, func() bool { return true })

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
