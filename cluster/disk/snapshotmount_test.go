//go:build system

package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

func TestASnapshotIsSetAsideFromAMountOfItsOwn(t *testing.T) {
	dir := t.TempDir()
	harness.SmallDisk(t, filepath.Join(dir, snapshotsName), "1m")
	s := mustOpen(t, dir)
	defer s.Close()

	must(t, s.files.setAside(storeSnapshot(t, s, 3, 1, "damaged"), errors.New("a test")))
	kept, err := os.ReadFile(filepath.Join(dir, setAsideName, stateName))
	if string(kept) != "damaged" {
		t.Errorf("%q is set aside (%v), want \"damaged\"", kept, err)
	}
	if left, _ := os.ReadDir(filepath.Join(dir, snapshotsName)); len(left) > 0 {
		t.Errorf("%v is left among the snapshots, want nothing", left)
	}
}
