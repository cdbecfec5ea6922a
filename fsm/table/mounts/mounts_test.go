package mounts

import (
	"slices"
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

func TestInReturnsTheMountsOfOneNamespaceAsTheyAreNow(t *testing.T) {
	mounts := New(table.NewUsage())
	for _, m := range []*lease.Mount{
		{ID: "1", Namespace: "a", Path: "z/"}, {ID: "2", Namespace: "a", Path: "y/"}, {ID: "3", Namespace: "a", Path: "x/"},
		{ID: "4", Namespace: "ab", Path: "other/"}, {ID: "5", Path: "root/"},
	} {
		mounts.put(m)
	}

	mounts.Remove("3")
	mounts.Move(&lease.Mount{ID: "1", Namespace: "a", Path: "z/", MovingTo: "b/"})

	for namespace, want := range map[string][]string{"a": {"b/", "y/"}, "": {"root/"}, "none": nil} {
		var got []string
		for _, m := range mounts.In(namespace) {
			got = append(got, m.Path)
		}
		if !slices.Equal(got, want) {
			t.Errorf("the namespace %q has %q, want %q", namespace, got, want)
		}
	}
}
