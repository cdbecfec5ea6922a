package mounts

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// At reads only the beginning of a path, which must be enough to tell the longest mount from its neighbours.
func TestAtFindsTheLongestMountInAPathOfAnyLength(t *testing.T) {
	longest := strings.Repeat("m", lease.MaxIDLen)
	mounts := New(&table.Usage{})
	mounts.paths[table.Key("", longest+"/")] = "id"
	mounts.byID.Set("id", &lease.Mount{ID: "id"})
	tail := strings.Repeat("/a", 1<<19)

	for _, c := range []struct {
		what, path string
		found      bool
	}{
		{"its own path", longest, true},
		{"a short path below it", longest + "/a", true},
		{"a long path below it", longest + tail, true},
		{"a short path beside it", longest + "m", false},
		{"a long path beside it", longest + "m" + tail, false},
	} {
		if found := mounts.At("", c.path) != nil; found != c.found {
			t.Errorf("%s: found is %t, want %t", c.what, found, c.found)
		}
	}
}
