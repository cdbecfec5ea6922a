package disk

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestARecoveryNamesDeletedSnapshots(t *testing.T) {
	dir, _ := withSnapshots(t, 5, 3, 6)
	must(t, os.RemoveAll(filepath.Join(dir, snapshotsName)))
	s := mustOpen(t, dir)
	defer s.Close()
	rc := raft.DefaultConfig()
	rc.LocalID, rc.Logger = "n1", hclog.NewNullLogger()
	err := s.Recover(rc, textState{make(chan string, 100)}, nil, raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}})
	if want := filepath.Join(dir, snapshotsName) + " lacks the snapshot"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
