package audit_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
)

func TestANewDeviceCannotUseTheNodesOwnFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.MkdirAll("data/snapshots", 0o700))
	must(os.Mkdir("logs", 0o700))
	for _, file := range []string{"seal.key", "data/identity.json", "logs/existing"} {
		must(os.WriteFile(file, []byte("text\n"), 0o600))
	}
	must(os.Symlink("../seal.key", "logs/link"))
	must(os.Symlink("../data/recover.json", "logs/dangling"))
	must(os.Symlink("../data/snapshots", "logs/folder"))
	must(os.Symlink("identity.json", "data/link.log"))
	must(os.Link("seal.key", "logs/hard"))
	must(os.Link("data/identity.json", "logs/hard.log"))

	log := audit.New(audit.Config{Node: "n1", Now: time.Now, Log: slog.New(slog.DiscardHandler), Timeout: time.Minute,
		OwnFiles: func() audit.OwnFiles {
			return audit.OwnFiles{
				Files: map[string]string{"seal.key": "seal.key_file", "join-token": "join_token_file"},
				Dirs:  map[string]string{"data": "storage.path"},
			}
		}})
	defer log.Close()
	device := func(path string) audit.Device {
		return audit.Device{Type: audit.TypeFile, Options: map[string]string{"file_path": path, "mode": "0644"}}
	}

	absolute, err := filepath.Abs("seal.key")
	must(err)
	for _, path := range []string{
		"seal.key", absolute, "logs/../seal.key", "join-token", "data/identity.json", "data/recover.json", "data/snapshots/new",
		"logs/link", "logs/dangling", "logs/folder/new", "logs/folder/../identity.json", "data/link.log", "logs/hard", "logs/hard.log",
	} {
		if err := log.ProbeNew(device(path)); err == nil || !strings.Contains(err.Error(), "the node's own file") {
			t.Errorf("%s: got %v, want a refusal", path, err)
		}
	}
	for _, path := range []string{"join-token", "data/recover.json"} {
		if _, err := os.Stat(path); err == nil {
			t.Errorf("%s was created", path)
		}
	}

	for _, path := range []string{"logs/new", "logs/existing", "data/audit.log", "data/audit.log", "seal.key.log", "stdout"} {
		if err := log.ProbeNew(device(path)); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
	if err := log.Probe(device("data/audit.json")); err != nil {
		t.Errorf("a device that is already enabled: %v", err)
	}

	// It may be another member's file, which has yet to refuse it.
	switch info, err := os.Stat("logs/existing"); {
	case err != nil:
		t.Errorf("stat after the probe: %v", err)
	case info.Mode().Perm() != 0o600:
		t.Errorf("the probe has changed the mode of a file to %v, want 0600", info.Mode())
	}
}

func TestAFolderThatWasMovedToAnotherDiskIsStillTheNodes(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Mkdir("data", 0o700), os.Mkdir("disk2", 0o700), os.Symlink("../disk2", "data/snapshots")); err != nil {
		t.Fatal(err)
	}
	log := audit.New(audit.Config{Node: "n1", Now: time.Now, Log: slog.New(slog.DiscardHandler), Timeout: time.Minute,
		OwnFiles: func() audit.OwnFiles { return audit.OwnFiles{Dirs: map[string]string{"data": "storage.path"}} }})
	defer log.Close()

	for path, accepted := range map[string]bool{"data/snapshots/state.bin": false, "disk2/state.bin": false, "disk2/audit.log": true} {
		err := log.ProbeNew(audit.Device{Type: audit.TypeFile, Options: map[string]string{"file_path": path}})
		if (err == nil) != accepted {
			t.Errorf("%s: got %v, want accepted: %v", path, err, accepted)
		}
	}
}
