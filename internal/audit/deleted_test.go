//go:build unix

package audit_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
)

func TestADeletedFileIsReplacedAndARenamedOneIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.call("first")

		rotated := r.file + ".1"
		if err := os.Rename(r.file, rotated); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		r.call("second")
		before := r.read(rotated)
		if !bytes.Contains(before, []byte("second")) {
			t.Fatalf("the renamed file has %s", before)
		}

		if err := os.Remove(rotated); err != nil {
			t.Fatal(err)
		}
		r.call("third")
		if n := strings.Count(r.serverLog.String(), "an audit log was deleted"); n != 1 {
			t.Errorf("got %d warnings, want 1: %s", n, &r.serverLog)
		}

		// The new file continues the chain, and the next start finds nothing wrong with its end.
		r.restart()
		r.call("fourth")
		if _, _, err := verify("", before, r.read(r.file)); err != nil {
			t.Error(err)
		}
		if err := r.Altered(); err != nil {
			t.Error(err)
		}
	})
}

func TestReopenTriesADeviceThatHasLostItsDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	r := newRig(t, "file_path", filepath.Join(dir, "audit.log"))
	r.call("first")

	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := r.Request(&audit.Request{ID: "second", Operation: "update", Path: "locks/a"}, ""); err == nil {
		t.Fatal("the device still takes records")
	}
	if err := r.Reopen(); err == nil {
		t.Error("Reopen succeeds, although no file is open")
	}

	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := r.Reopen(); err != nil {
		t.Errorf("after the repair: %v", err)
	}
	r.call("third")
}
