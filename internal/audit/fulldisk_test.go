//go:build system

package audit_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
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
	c := &audit.Request{ID: "1", Path: strings.Repeat("p", 5000)}
	taken := 0
	for ; taken < 100 && r.Request(c, "") == nil; taken++ {
	}
	if taken == 0 || taken == 100 {
		t.Fatalf("%d records before the disk was full", taken)
	}
	if err := r.Request(c, ""); !errors.Is(err, audit.ErrNotRecorded) {
		t.Errorf("the disk is full: %v", err)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	eventually(t, "there is space", func() bool { return r.Request(c, "") == nil })
	broken, chains, err := verify("", r.read(r.file))
	if broken != nil || err != nil || chains[0].Lines < taken+1 {
		t.Errorf("%v, %+v, want %d lines", err, chains, taken+1)
	}
}
