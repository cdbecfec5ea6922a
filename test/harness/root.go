package harness

import (
	"os"
	"syscall"
	"testing"
)

// NeedRoot fails a test if something that needs root failed with err, and says what to do.
func NeedRoot(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v: run this test as root on Linux, outside of a container or in a privileged one", err)
	}
}

// SmallDisk creates the directory dir and mounts an empty file system of the given size, such as "64k", there until the end of
// the test.
func SmallDisk(t testing.TB, dir, size string) {
	t.Helper()
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("leasehold-test", dir, "tmpfs", 0, "size="+size); err != nil {
		NeedRoot(t, &os.PathError{Op: "mount a small file system", Path: dir, Err: err})
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
}
