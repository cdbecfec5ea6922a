package textfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/leasehold/leasehold/internal/durable"
)

// Create writes a new file that only its owner can read. If the file exists, it is left as it is, and the error matches fs.ErrExist.
func Create(path string, text []byte) error {
	return write(path, text, nil, func(temp, path string) error {
		// Unlike a rename, a link fails if the name exists, even if another process has just created it.
		if err := os.Link(temp, path); err == nil || errors.Is(err, fs.ErrExist) {
			return err
		}

		// The link has failed, as on a file system without hard links. A rename would replace an existing file, so look for one first.
		if _, err := os.Lstat(path); err == nil {
			return fs.ErrExist
		}
		return os.Rename(temp, path)
	})
}

// Write writes a file that only the caller can read, in the place of whatever has its name, even of a symbolic link. Unlike the other
// functions, several processes may call it for one file at once: it leaves the temporary files of others alone.
func Write(path string, text []byte) error { return publishText(path, text, nil, os.Rename) }

// Replace writes a file that only the caller can read, whether or not it exists. It follows a symbolic link.
func Replace(path string, text []byte) error {
	// If the path cannot be resolved, as when the file does not exist yet, it is used as it is.
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return write(path, text, nil, os.Rename)
}

// Update replaces the content of an existing file, and keeps its mode and who can use it: a node can still read what root has changed.
// It follows a symbolic link.
func Update(path string, text []byte) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	old, err := os.Stat(path)
	if err != nil {
		return err
	}
	return write(path, text, old, os.Rename)
}

// Put writes a file like Update if it exists, and otherwise creates one that only its owner can read. If root creates the file, it gets the
// owner of the directory, so that a node can read what root has prepared for it.
func Put(path string, text []byte) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return Update(path, text)
	}

	dir, err := os.Stat(filepath.Dir(path))
	if err != nil {
		return err
	}

	if os.Geteuid() != 0 {
		return write(path, text, nil, os.Rename)
	}
	return write(path, text, private{dir}, os.Rename)
}

// private describes a file with the owner and group of the embedded one, and a mode that lets only that owner read it.
type private struct{ fs.FileInfo }

func (private) Mode() fs.FileMode { return 0o600 }

// write is publishText for a file with one writer at a time, which first removes what earlier writes have left.
func write(path string, text []byte, like fs.FileInfo, publish func(temp, path string) error) error {
	removeUnfinished(filepath.Dir(path), unfinishedPrefix(path))
	return publishText(path, text, like, publish)
}

// unfinishedPrefix returns how the names of a file's temporary files begin.
func unfinishedPrefix(path string) string { return "." + filepath.Base(path) + ".unfinished-" }

// publishText fills a temporary file, and then calls publish to give it its name. Unless like is nil, the file gets the mode of like, and
// its owner if necessary (see copyOwner); otherwise its mode is 0600. When it returns nil, the file is synced to disk.
func publishText(path string, text []byte, like fs.FileInfo, publish func(temp, path string) error) error {
	dir := filepath.Dir(path)

	// The temporary name is removed in any case: after a failure, and after a link, which leaves it in place.
	f, err := os.CreateTemp(dir, unfinishedPrefix(path))
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())

	_, err = f.Write(text)
	if like != nil {
		err = errors.Join(err, copyOwner(f, like), f.Chmod(like.Mode().Perm()))
	}
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}

	if err := publish(f.Name(), path); err != nil {
		return err
	}
	return durable.SyncDir(dir)
}

// removeUnfinished deletes what interrupted writes left behind, because it may hold a key that is being removed.
func removeUnfinished(dir, prefix string) {
	// Errors are ignored: the write that follows reports a directory that cannot be used.
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}
