//go:build unix

package textfile_test

import (
	"io/fs"
	"os"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/leasehold/leasehold/internal/textfile"
)

func TestExposed(t *testing.T) {
	me, mine, other := uint32(os.Geteuid()), uint32(os.Getegid()), uint32(54321)
	for _, tt := range []struct {
		name     string
		mode     fs.FileMode
		uid, gid uint32
		want     bool
	}{
		{"private", 0o600, me, mine, false},
		{"a secret that Kubernetes mounts", 0o440, other, mine, false},
		{"the owner needs no group", 0o640, me, mine, true},
		{"a foreign group", 0o440, other, other, true},
		{"the group may write", 0o460, other, mine, true},
		{"everybody may read", 0o444, other, mine, true},
	} {
		info, err := fstest.MapFS{"key": {Mode: tt.mode, Sys: &syscall.Stat_t{Uid: tt.uid, Gid: tt.gid}}}.Stat("key")
		if err != nil {
			t.Fatal(err)
		}

		if got := textfile.Exposed(info); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}
