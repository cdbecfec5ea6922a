// Package credfile writes the files in which "run" keeps a credential for a program.
//
// A File replaces or removes only what a File has written, in this process or in an earlier one, and only one process at a time has the
// File for a path. The content belongs to the user, so both facts are kept in a hidden file beside it, the claim: the process holds a lock
// on that, and records in it the digests of what it has written. The system drops the lock of a process that is killed, and the digests
// stay for the next.
package credfile

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gofrs/flock"
)

// digestsOffset is where the digests begin in a claim. Windows lets nobody else use the first byte, which it locks.
const digestsOffset = 1

// These are the reasons for which a path is refused.
var (
	ErrHeld    = errors.New(`another "run" is keeping it`)
	ErrForeign = errors.New(`it exists, and "run" did not write what it contains`)
)

// File is a path that this process has claimed. It is not safe for concurrent use.
type File struct {
	path  string
	mode  fs.FileMode
	lock  *flock.Flock
	claim *os.File

	// hasWritten is false for a file that was taken over, which may have another mode.
	hasWritten bool

	// digests are those of the last two contents. One of them is in the file, wherever a replacement was interrupted.
	digests [2][sha256.Size]byte
}

// Claim reserves a path for a file with the given mode. That fails if the directory is not writable. The caller must call Close.
func Claim(path string, mode fs.FileMode) (*File, error) {
	f := &File{path: path, mode: mode}
	f.lock = flock.New(f.beside("claim"), flock.SetPermissions(0o600))
	if err := f.openClaim(); err != nil {
		f.lock.Close()
		return nil, err
	}

	// A new claim is empty, and leaves digests that match nothing.
	for i := range f.digests {
		_, _ = f.claim.ReadAt(f.digests[i][:], int64(digestsOffset+i*sha256.Size))
	}

	if _, _, err := f.read(); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// openClaim locks the claim, and opens it for its digests.
func (f *File) openClaim() error {
	// Opening a link would create a file wherever that points.
	if info, err := os.Lstat(f.lock.Path()); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", f.lock.Path())
	}

	switch locked, err := f.lock.TryLock(); {
	case err != nil:
		return err
	case !locked:
		return ErrHeld
	}

	// The lock is worthless if its last holder has just removed the claim.
	locked, err := f.lock.Stat()
	if err != nil {
		return err
	}
	if named, err := os.Lstat(f.lock.Path()); err != nil || !os.SameFile(locked, named) {
		return ErrHeld
	}

	f.claim, err = os.OpenFile(f.lock.Path(), os.O_RDWR, 0)
	return err
}

// Path returns the path that was claimed.
func (f *File) Path() string { return f.path }

// Check returns an error if there is something at the path that must not be replaced, or if nothing can be written beside it.
func (f *File) Check() error {
	if _, _, err := f.read(); err != nil {
		return err
	}

	defer os.Remove(f.beside("next"))
	return f.writeNext([]byte("\n"))
}

// Replace gives each file its text, so that a reader finds either the old content or the new. It reports whether any has changed. Files
// change only once all texts are on the disk, so a full disk does not leave them with different credentials.
func Replace(files []*File, texts [][]byte) (changed bool, err error) {
	var staged []*File
	for i, f := range files {
		defer os.Remove(f.beside("next"))

		differs, err := f.stage(texts[i])
		if err != nil {
			return false, fmt.Errorf("%s: %w", f.path, err)
		}
		if differs {
			staged = append(staged, f)
		}
	}

	for _, f := range staged {
		if err := os.Rename(f.beside("next"), f.path); err != nil {
			return false, err
		}
		f.hasWritten = true
	}
	return len(staged) > 0, nil
}

// stage writes a text beside the file, and records its digest. It does nothing if this File has given it that text already.
func (f *File) stage(text []byte) (differs bool, err error) {
	old, exists, err := f.read()
	if err != nil {
		return false, err
	}
	if exists && f.hasWritten && bytes.Equal(old, text) {
		return false, nil
	}

	// The digests reach the disk first, or the next start after a power failure would take the file for somebody else's.
	f.digests = [...][sha256.Size]byte{sha256.Sum256(old), sha256.Sum256(text)}
	if !exists {
		f.digests[0] = f.digests[1]
	}
	if _, err := f.claim.WriteAt(slices.Concat(f.digests[0][:], f.digests[1][:]), digestsOffset); err != nil {
		return false, err
	}
	if err := f.claim.Sync(); err != nil {
		return false, err
	}
	return true, f.writeNext(text)
}

// writeNext writes the file that is going to replace the one at the path.
func (f *File) writeNext(text []byte) error {
	// A process that was killed may have left this file behind.
	os.Remove(f.beside("next"))
	next, err := os.OpenFile(f.beside("next"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	_, err = next.Write(text)
	return errors.Join(err, next.Chmod(f.mode), next.Sync(), next.Close())
}

// Remove deletes the file, and reports whether there was one. The path stays claimed.
func (f *File) Remove() (removed bool, err error) {
	_, exists, err := f.read()
	if !exists {
		return false, err
	}
	return true, os.Remove(f.path)
}

// Close gives the path up. If the file is still there, so is the claim, by which the next process can take it over.
func (f *File) Close() {
	f.claim.Close()
	if _, exists, _ := f.read(); exists {
		f.lock.Close()
		return
	}

	// The claim goes while it is locked, so that nobody else has begun to use it. Windows removes it only afterwards.
	err := os.Remove(f.lock.Path())
	f.lock.Close()
	if err != nil {
		os.Remove(f.lock.Path())
	}
}

// read returns the content of the file, if it exists. One that no File has written is an error.
func (f *File) read() (text []byte, exists bool, err error) {
	info, err := os.Lstat(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, false, nil
	case err != nil:
		return nil, false, err
	case !info.Mode().IsRegular():
		return nil, false, ErrForeign
	}

	if text, err = os.ReadFile(f.path); err != nil {
		return nil, false, err
	}
	if digest := sha256.Sum256(text); digest != f.digests[0] && digest != f.digests[1] {
		return nil, false, ErrForeign
	}
	return text, true, nil
}

// beside returns the path of a hidden file in the same directory. Its name ends differently, so that a program which reads all files
// with some extension does not read it.
func (f *File) beside(purpose string) string {
	return filepath.Join(filepath.Dir(f.path), "."+filepath.Base(f.path)+".leasehold-"+purpose)
}
