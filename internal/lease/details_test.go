package lease

import (
	"reflect"
	"strings"
	"testing"
	"unsafe"
)

func TestDetailsAreReadAsTheyWereSet(t *testing.T) {
	long := strings.Repeat("a", 1<<16)
	for id, want := range map[string]Details{
		"none/1":         {},
		"db/creds/app/1": {Path: "db/creds/app"},
		"other/1":        {Path: "db/creds/app"},
		long + "/1":      {Path: long},
		"db/all/1":       {Path: "db/all", ExternalName: "lh-1", Internal: []byte{1}, Labels: map[string]string{"team": "core"}},
	} {
		l := (&Lease{ID: id}).With(want)
		changed := *l
		changed.SetCredential("lh-2", []byte{2})
		if got := (Details{l.Path(), l.ExternalName(), l.Internal(), l.Labels()}); !reflect.DeepEqual(got, want) {
			t.Errorf("%.20s: got %.20v, want %.20v", id, got, want)
		}
		want.ExternalName, want.Internal = "lh-2", []byte{2}
		if got := (Details{changed.Path(), changed.ExternalName(), changed.Internal(), changed.Labels()}); !reflect.DeepEqual(got, want) {
			t.Errorf("%.20s, the copy: got %.20v, want %.20v", id, got, want)
		}
	}
}

// TestALeaseIsSmall: a node holds millions, and each renewal copies one.
func TestALeaseIsSmall(t *testing.T) {
	l := (&Lease{ID: "locks/a/1"}).With(Details{Path: "locks/a"})
	size := unsafe.Sizeof(*l)
	if size > 112 {
		t.Errorf("a lease takes %d bytes, want at most 112", size)
	}
	if l.details != nil {
		t.Errorf("a lease has the details %v, want none", l.details)
	}
}

func TestSetDataCopiesOnce(t *testing.T) {
	for _, size := range []int{0, 1, maxJoined, maxJoined + 1} {
		want := strings.Repeat("x", size)
		l, sealed := &Lease{ID: "locks/a/1", Data: "old"}, []byte(want)
		allocations := testing.AllocsPerRun(10, func() { l.SetData(sealed) })
		clear(sealed)
		if l.ID != "locks/a/1" {
			t.Errorf("%d bytes: the ID = %q, want locks/a/1", size, l.ID)
		}
		if l.Data != want {
			t.Errorf("%d bytes: the data = %q, want %q", size, l.Data, want)
		}
		if allocations > 1 {
			t.Errorf("%d bytes: %v allocations, want at most 1", size, allocations)
		}
	}
}
