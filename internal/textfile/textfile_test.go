//go:build unix

package textfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/textfile"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for data, want := range map[string]string{
		"\xef\xbb\xbfkey":         "key",
		"\xff\xfek\x00e\x00y\x00": "key",
		"k\xfc":                   path + " is not in UTF-8: line 1 has an invalid character: save it as UTF-8",
		strings.Repeat("k", 17):   path + " is larger than 16 bytes",
	} {
		must(t, os.WriteFile(path, []byte(data), 0o600))
		got, err := textfile.Read(path, 16)
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != want {
			t.Errorf("%q: got %q, want %q", data, got, want)
		}
	}
}

func TestCreateKeepsAnExistingFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	must(t, textfile.Create(path, []byte("first")))
	err := textfile.Create(path, []byte("second"))
	got, _ := os.ReadFile(path)
	if !errors.Is(err, fs.ErrExist) {
		t.Errorf("the second Create: got %v, want fs.ErrExist", err)
	}
	if string(got) != "first" {
		t.Errorf("the file contains %q, want the first text", got)
	}
}

// Root edits a file that the node's user must be able to read, after an earlier attempt was killed.
func TestUpdateKeepsOwnerModeAndLink(t *testing.T) {
	dir := t.TempDir()
	path, link, owner := filepath.Join(dir, "key"), filepath.Join(t.TempDir(), "link"), os.Getuid()
	must(t, os.WriteFile(path, []byte("old"), 0o600))
	must(t, os.Chmod(path, 0o440))
	must(t, os.WriteFile(filepath.Join(dir, ".key.unfinished-1"), []byte("ol"), 0o600))
	must(t, os.Symlink(path, link))
	if os.Chown(path, 65532, 65532) == nil {
		owner = 65532
	}

	must(t, textfile.Update(link, []byte("new")))
	info, err := os.Stat(path)
	must(t, err)
	got, _ := os.ReadFile(path)
	uid := int(info.Sys().(*syscall.Stat_t).Uid)
	if string(got) != "new" {
		t.Errorf("the file contains %q, want \"new\"", got)
	}
	if info.Mode() != 0o440 {
		t.Errorf("the file has the mode %v, want 0440", info.Mode())
	}
	if uid != owner {
		t.Errorf("the file belongs to user %d, want %d", uid, owner)
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 1 {
		t.Errorf("got the files %v, want only the key", entries)
	}
}

// Jobs that share a home directory store their tokens in one file.
func TestSeveralWritersAtOnceAllSucceed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	var writers sync.WaitGroup
	for range 20 {
		writers.Go(func() {
			if err := textfile.Write(path, []byte("a token")); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()
}
