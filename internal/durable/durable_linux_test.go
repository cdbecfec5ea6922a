package durable_test

import (
	"os"
	"runtime"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/durable"
)

// A backup job may be allowed to write to its directory, but not to list it.
func TestADirectoryThatCannotBeReadIsNoError(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.Chmod(dir, 0o333); err != nil {
		t.Fatal(err)
	}
	defer os.Chmod(dir, 0o700)

	// Root ignores modes, so one thread gives that right up. The thread ends with its goroutine.
	const nobody = 65534
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		syscall.RawSyscall(syscall.SYS_SETFSUID, nobody, 0, 0)
		done <- durable.SyncDir(".")
	}()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestAMissingDirectoryIsAnError(t *testing.T) {
	if err := durable.SyncDir(t.TempDir() + "/missing"); !os.IsNotExist(err) {
		t.Errorf("got %v, want that it does not exist", err)
	}
}
