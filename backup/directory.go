package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/lazy"
)

// ErrSeveralClusters means that it is not clear whose backup is meant.
var ErrSeveralClusters = errors.New("there are backups of several clusters")

// File is a snapshot or a downloaded backup on disk. Its header has not been authenticated.
type File struct {
	Path   string
	Size   int64     // in bytes
	Taken  time.Time // when the snapshot was taken; only an estimate if Err is set
	Header Header
	Err    error // why it could not be read
}

// ReadDir returns the .snap and .backup files in a directory and below it, oldest first. It skips hidden files and directories. A file that
// cannot be read is returned too, with its Err set.
func ReadDir(ctx context.Context, dir string) (files []File, err error) {
	// The separator at the end makes WalkDir follow dir if it is a symbolic link.
	root := dir + string(filepath.Separator)

	err = filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}

		// Unfinished files have hidden names.
		ignored := strings.HasPrefix(e.Name(), ".") || e.Name() == "lost+found"
		if ignored && e.IsDir() {
			return fs.SkipDir
		}

		if kind := filepath.Ext(path); !ignored && !e.IsDir() && (kind == ".snap" || kind == ".backup") {
			files = append(files, File{Path: path})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	// The files are read in parallel, because a plain archive has to be read to its end.
	var readers errgroup.Group
	readers.SetLimit(runtime.GOMAXPROCS(0))
	for i := range files {
		readers.Go(func() error {
			if ctx.Err() == nil {
				files[i].Err = files[i].read()
			}
			return ctx.Err()
		})
	}
	err = readers.Wait()

	slices.SortStableFunc(files, func(a, b File) int { return a.Taken.Compare(b.Taken) })
	return files, err
}

// timeInName finds the time in the name of a scheduled snapshot or an upload.
var timeInName = lazy.Regexp(`\d{8}T\d{6}\.\d{3}Z`)

// read fills in the size, the time and the header of f.
func (f *File) read() error {
	info, err := os.Stat(f.Path)
	if err != nil {
		return err
	}

	// If the header cannot be read, the file is dated by its name, or else by its last change, which may be that of a copy.
	f.Size, f.Taken = info.Size(), info.ModTime()
	if named, err := time.Parse("20060102T150405.000Z", timeInName().FindString(info.Name())); err == nil {
		f.Taken = named
	}

	if !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}

	file, err := os.Open(f.Path)
	if err != nil {
		return err
	}
	defer file.Close()

	if f.Header, _, err = Identify(file); err == nil {
		f.Taken = f.Header.Created
	}
	return err
}

// Newest returns the newest of ReadDir's files that belongs to a cluster, given as for Header.Of. It never guesses: it fails if several
// clusters match, and if a newer file is unreadable.
func Newest(files []File, cluster string) (File, error) {
	if len(files) == 0 {
		return File{}, errors.New("there is no .snap or .backup file")
	}
	if !slices.ContainsFunc(files, func(f File) bool { return f.Header.Of(cluster) }) {
		return File{}, fmt.Errorf("there is no backup of the cluster %q that can be read", cluster)
	}

	var newest []File // the newest file of each cluster that matches
	for _, f := range slices.Backward(files) {
		switch {
		// An unreadable file that is newer than all matches might be the one that is wanted.
		case f.Err != nil && len(newest) == 0:
			return File{}, fmt.Errorf("the newest backup, %q: %w", f.Path, f.Err)
		case f.Err == nil && f.Header.Of(cluster) && !slices.ContainsFunc(newest, f.sameCluster):
			newest = append(newest, f)
		}
	}
	if len(newest) == 1 {
		return newest[0], nil
	}

	// Several clusters match. The error lists them, so that the operator can name one.
	var clusters strings.Builder
	for _, f := range newest {
		h := f.Header
		fmt.Fprintf(&clusters, "\n  ID %q: %q with %d leases, until %s",
			cmp.Or(h.StorageID, h.ClusterID), h.ClusterName, h.Leases, f.Taken.Format(time.RFC3339))
	}
	return File{}, fmt.Errorf("%w:%s", ErrSeveralClusters, &clusters)
}

// sameCluster reports whether two files have the same cluster ID and storage ID. A plain archive has no storage ID, so for it only the
// cluster ID counts.
func (f File) sameCluster(other File) bool {
	a, b := f.Header, other.Header
	return a.ClusterID == b.ClusterID && (a.StorageID == b.StorageID || a.StorageID == "" || b.StorageID == "")
}
