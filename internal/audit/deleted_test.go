//go:build unix

package audit_test

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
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
