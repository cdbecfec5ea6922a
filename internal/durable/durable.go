// Package durable makes changes to a directory survive a power failure.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
)

// SyncDir returns once the files that were created, renamed or removed in a directory are recorded on disk. It does not sync their
// contents. It does nothing where that is impossible: on Windows, and in a directory that the caller may write but not read.
func SyncDir(path string) error {
	// Windows cannot sync a directory.
	if runtime.GOOS == "windows" {
		return nil
	}

	dir, err := os.Open(path)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
