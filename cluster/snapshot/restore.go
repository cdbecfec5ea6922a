package snapshot

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/durable"
)

// Restore says how a snapshot replaces the state of a cluster.
type Restore struct {
	Reason   string // why the state is replaced, for operators to read
	Drill    bool   // the cluster never calls a target again
	Previous string // where the replaced state was saved, for operators; empty if it was not saved

	// KeepLeases means that leases and tokens stay as they are, except that those which are newer than the snapshot end.
	KeepLeases bool
}

// SavePrevious saves the state that a restore is about to replace as a new file in dir, and returns its path. The name
// has the fingerprint of the seal key that opens the file, so that it can be removed when that key is replaced.
func SavePrevious(dir, sealKey string, now time.Time, write func(io.Writer) error) (string, error) {
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return "", err
	}

	// Remove what interrupted calls have left. Errors are ignored, because such a file only takes space.
	const unfinished = ".unfinished*"
	leftovers, _ := filepath.Glob(filepath.Join(dir, unfinished))
	for _, name := range leftovers {
		_ = os.Remove(name)
	}

	suffix := "-" + sealKey + fileSuffix
	partial, err := writeTemp(dir, unfinished+suffix, write)
	if err != nil {
		return "", err
	}

	name := filepath.Join(dir, now.UTC().Format(fileTime)+suffix)
	if err := os.Rename(partial, name); err != nil {
		return "", errors.Join(err, os.Remove(partial))
	}

	// The parent is synced too, because dir may have been created just now.
	return name, errors.Join(durable.SyncDir(dir), durable.SyncDir(filepath.Dir(dir)))
}

// PrunePrevious removes all but the keep newest files that SavePrevious has written to dir.
func PrunePrevious(dir string, keep int) error {
	// ReadDir sorts by name, and so by time. The loop goes from the newest file to the oldest, and skips names of any other form.
	entries, err := os.ReadDir(dir)
	for i := len(entries) - 1; i >= 0; i-- {
		saved, _, _ := strings.Cut(entries[i].Name(), "-")
		if _, other := time.Parse(fileTime, saved); other != nil || !strings.HasSuffix(entries[i].Name(), fileSuffix) {
			continue
		}

		if keep--; keep < 0 {
			err = errors.Join(err, os.Remove(filepath.Join(dir, entries[i].Name())))
		}
	}
	return err
}
