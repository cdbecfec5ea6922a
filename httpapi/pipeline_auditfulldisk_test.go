//go:build system

package httpapi_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// TestS26_WhatALostAnswerHandsOutIsTakenBackOnAFullDisk needs root to mount a file system.
func TestS26_WhatALostAnswerHandsOutIsTakenBackOnAFullDisk(t *testing.T) {
	testLostAnswers(t, fullDisk)
}

// fullDisk is a real file system that is full.
func fullDisk(r *rig) (begin, end func()) {
	disk := filepath.Join(r.t.TempDir(), "disk")
	harness.SmallDisk(r.t, disk, "1m")
	want(r.t, "enable", r.root("PUT", "sys/audit/f", `{"type":"file","options":{"file_path":"`+filepath.Join(disk, "audit.log")+`"}}`), 204)
	filler := filepath.Join(disk, "filler")
	begin = func() {
		if err := os.WriteFile(filler, make([]byte, 2<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
			r.t.Errorf("fill the disk: %v", err)
		}
		r.exhaust() // the rest of the last page
	}
	return begin, func() {
		if err := os.Remove(filler); err != nil {
			r.t.Error(err)
		}
	}
}
