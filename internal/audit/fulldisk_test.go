//go:build system

package audit_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/test/harness"
)

// TestS26_FullDisk uses a real file on a full disk. No part of a record is left in it, and recording works again as soon as
// there is space.
func TestS26_FullDisk(t *testing.T) {
	r := newRig(t)
	r.Close()
	disk := filepath.Join(r.dir, "disk")
	harness.SmallDisk(t, disk, "64k")
	defer r.Close()

	r.file, r.cfg.Now = filepath.Join(disk, "audit.log"), time.Now
	filler := filepath.Join(disk, "filler")
	if err := os.WriteFile(filler, make([]byte, 32<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	r.open()

	c := &audit.Request{ID: "1", Path: strings.Repeat("p", 2000)}
	taken := 0
	for ; taken < 100 && r.Request(c, "") == nil; taken++ {
	}
	if taken == 0 || taken == 100 {
		t.Fatalf("%d records before the disk was full, want 1 to 99", taken)
	}

	if err := r.Request(c, ""); !errors.Is(err, audit.ErrNotRecorded) {
		t.Errorf("the disk is full: %v", err)
	}
	if r.SelfTest() {
		t.Error("the self-test passes on a full disk")
	}
	another := r.device("file_path", filepath.Join(disk, "another.log"))
	for _, d := range []audit.Device{r.device(), another} {
		if err := r.Probe(d); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("probe of %v on a full disk: got %v, want ENOSPC", d.Options, err)
		}
	}

	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	eventually(t, "there is space", func() bool { return r.Request(c, "") == nil })
	switch err := r.Probe(another); {
	case err != nil:
		t.Errorf("probe with space: %v", err)
	case len(r.read(another.Options["file_path"])) != 0:
		t.Error("the probe with space left a file that is not empty")
	}

	broken, chains, err := verify("", r.read(r.file))
	switch {
	case broken != nil || err != nil:
		t.Errorf("verify: %v", err)
	case chains[0].Lines < taken+1:
		t.Errorf("the chain has %d lines, want at least %d", chains[0].Lines, taken+1)
	}
}
