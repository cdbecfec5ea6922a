package credfile_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/credfile"
)

func claim(t *testing.T, path string) *credfile.File {
	t.Helper()
	f, err := credfile.Claim(path, 0o640)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// replace gives all files the same text.
func replace(text string, files ...*credfile.File) (changed bool, err error) {
	var texts [][]byte
	for range files {
		texts = append(texts, []byte(text))
	}
	return credfile.Replace(files, texts)
}

func mustReplace(t *testing.T, text string, files ...*credfile.File) (changed bool) {
	t.Helper()
	changed, err := replace(text, files...)
	if err != nil {
		t.Fatal(err)
	}
	return changed
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func wantText(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("%s: got %q (%v), want %q", path, got, err, want)
	}
}

func wantEntries(t *testing.T, dir string, want int) {
	t.Helper()
	if got, _ := os.ReadDir(dir); len(got) != want {
		t.Errorf("got the entries %v, want %d", got, want)
	}
}

func TestAFileIsReplacedAndLeavesNothingBehind(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "service.conf")
	f := claim(t, path)

	for _, step := range []struct {
		text    string
		changes bool
	}{{"one", true}, {"one", false}, {"two", true}} {
		if got := mustReplace(t, step.text, f); got != step.changes {
			t.Errorf("%+v: got changed = %t", step, got)
		}
		wantText(t, path, step.text)
	}
	if info, _ := os.Stat(path); info.Mode() != 0o640 {
		t.Errorf("got the mode %v, want 0640", info.Mode())
	}

	if removed, err := f.Remove(); !removed || err != nil {
		t.Errorf("Remove: got %t, %v, want true", removed, err)
	}
	f.Close()
	wantEntries(t, dir, 0)
}

func TestAReaderFindsOnlyWholeTexts(t *testing.T) {
	path := filepath.Join(t.TempDir(), "service.conf")
	f := claim(t, path)
	defer f.Close()
	mustReplace(t, "old", f)

	opened, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	mustReplace(t, "new", f)

	if got, _ := io.ReadAll(opened); string(got) != "old" {
		t.Errorf("the reader that had opened the file got %q, want the old text", got)
	}
}

func TestAPathIsTakenOverOnlyWhenItsHolderIsGone(t *testing.T) {
	path := filepath.Join(t.TempDir(), "service.conf")
	first := claim(t, path)
	mustReplace(t, "one", first)

	if _, err := credfile.Claim(path, 0o600); !errors.Is(err, credfile.ErrHeld) {
		t.Errorf("while it is held: got %v, want ErrHeld", err)
	}

	// A start that fails before it writes anything does not spoil the next.
	first.Close()
	claim(t, path).Close()

	third := claim(t, path)
	defer third.Close()
	wantText(t, path, "one")
	mustReplace(t, "two", third)
	wantText(t, path, "two")
}

func TestWhatOthersHaveMadeIsRefused(t *testing.T) {
	for name, prepare := range map[string]func(path string) error{
		"a file":        func(path string) error { return os.WriteFile(path, []byte("mine"), 0o600) },
		"an empty file": func(path string) error { return os.WriteFile(path, nil, 0o600) },
		"a directory":   func(path string) error { return os.Mkdir(path, 0o700) },
		"a link":        func(path string) error { return os.Symlink("elsewhere", path) },
		"a file in the place of one that a killed process has left": func(path string) error {
			f := claim(t, path)
			mustReplace(t, "one", f)
			f.Close()
			return os.WriteFile(path, []byte("mine"), 0o600)
		},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, "service.conf")
		if err := prepare(path); err != nil {
			t.Fatal(err)
		}

		if _, err := credfile.Claim(path, 0o600); !errors.Is(err, credfile.ErrForeign) {
			t.Errorf("%s: got %v, want ErrForeign", name, err)
		}
		wantEntries(t, dir, 1)
	}
}

func TestAFileThatSomebodyOverwritesStaysAndHoldsTheOthersBack(t *testing.T) {
	dir := t.TempDir()
	a, b := claim(t, filepath.Join(dir, "a")), claim(t, filepath.Join(dir, "b"))
	mustReplace(t, "one", a, b)
	write(t, b.Path(), "mine")

	if _, err := replace("two", a, b); !errors.Is(err, credfile.ErrForeign) {
		t.Errorf("Replace: got %v, want ErrForeign", err)
	}
	wantText(t, a.Path(), "one")

	for _, f := range []*credfile.File{a, b} {
		if removed, _ := f.Remove(); removed != (f == a) {
			t.Errorf("%s: got removed = %t", f.Path(), removed)
		}
		f.Close()
	}
	wantText(t, b.Path(), "mine")
	wantEntries(t, dir, 1)
}

func TestAMissingDirectoryIsRefusedAtOnce(t *testing.T) {
	if _, err := credfile.Claim(filepath.Join(t.TempDir(), "missing", "service.conf"), 0o600); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want ErrNotExist", err)
	}
}

func TestALinkInThePlaceOfTheClaimIsNotFollowed(t *testing.T) {
	dir, elsewhere := t.TempDir(), t.TempDir()
	if err := os.Symlink(filepath.Join(elsewhere, "other"), filepath.Join(dir, ".service.conf.leasehold-claim")); err != nil {
		t.Fatal(err)
	}

	if _, err := credfile.Claim(filepath.Join(dir, "service.conf"), 0o600); err == nil {
		t.Error("Claim has succeeded, want an error")
	}

	wantEntries(t, elsewhere, 0)
}

func TestCheckFindsThatNothingCanBeWritten(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "run")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	f := claim(t, filepath.Join(dir, "service.conf"))
	defer f.Close()
	if err := f.Check(); err != nil {
		t.Errorf("with the directory: got %v, want nil", err)
	}

	os.RemoveAll(dir)
	if err := f.Check(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without it: got %v, want ErrNotExist", err)
	}
}
