package snapshot

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// catalog remembers which cluster each archive of a directory belongs to. Finding that out reads the whole file, because the manifest that
// confirms it is at the end of a compressed stream. This happens once, and again only if the file changes. Safe for concurrent use.
type catalog struct {
	dir string

	mu      sync.Mutex              // guards entries
	entries map[string]catalogEntry // the entries, by file name
}

// catalogEntry is what a catalog knows about one file.
type catalogEntry struct {
	file   fs.FileInfo // the file as it was read; another size or time shows that it has changed
	taken  lease.Time  // the log time at which the snapshot was taken
	origin fsm.Origin  // where its state comes from; zero if the file is damaged or of an unknown format
}

// sameCluster reports whether an archive is a backup of the present cluster. A drill has the ID of production, but shares no
// backups with it.
func sameCluster(archive, present fsm.Origin) bool {
	return archive.ClusterID != "" && archive.ClusterID == present.ClusterID && !archive.Drill && !present.Drill
}

// origin returns the origin of an archive, zero if it cannot be read.
func (c *catalog) origin(ctx context.Context, file scheduled) fsm.Origin {
	path := filepath.Join(c.dir, file.name)

	c.mu.Lock()
	e, known := c.entries[file.name]
	c.mu.Unlock()

	// An entry is valid for as long as the file has the same size and time.
	if now, err := os.Stat(path); known && err == nil && now.Size() == e.file.Size() && now.ModTime().Equal(e.file.ModTime()) {
		return e.origin
	}

	e, err := inspectFile(ctx, path)
	if ioErr := (*fs.PathError)(nil); err != nil && (ctx.Err() != nil || errors.As(err, &ioErr)) {
		// The content is not at fault, so nothing is remembered, and the file is read again next time.
		return fsm.Origin{}
	}

	// A damaged file is remembered too, with a zero origin, so that it is not read again and again.
	c.add(file, e)
	return e.origin
}

// add stores the entry for a file, with the time at which its snapshot was taken.
func (c *catalog) add(file scheduled, e catalogEntry) {
	e.taken = file.taken
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries[file.name] = e
}

// forgetRemoved drops the entries of files that no longer exist. listed are those that were just seen in the directory.
func (c *catalog) forgetRemoved(listed []scheduled) {
	exists := make(map[string]bool, len(listed))
	for _, file := range listed {
		exists[file.name] = true
	}

	// The names are copied, so that the lock is not held while the disk is asked.
	var names []string
	c.mu.Lock()
	for name := range c.entries {
		names = append(names, name)
	}
	c.mu.Unlock()

	// A file that is not in the listing may have been saved since, so each is checked once more.
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return exists[name] }) {
		if _, err := os.Lstat(filepath.Join(c.dir, name)); errors.Is(err, fs.ErrNotExist) {
			c.mu.Lock()
			delete(c.entries, name)
			c.mu.Unlock()
		}
	}
}

// newest returns the newest known archive of the present cluster, zero if there is none. It does not touch the disk.
func (c *catalog) newest(present fsm.Origin) (newest File) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, e := range c.entries {
		if sameCluster(e.origin, present) && e.taken > newest.Taken {
			newest = File{filepath.Join(c.dir, name), e.taken}
		}
	}
	return newest
}

// inspectFile reads an archive to its end, unless ctx ends first, and returns its entry for the catalog, without the field taken.
func inspectFile(ctx context.Context, path string) (e catalogEntry, err error) {
	file, err := os.Open(path)
	if err != nil {
		return e, err
	}
	defer file.Close()
	if e.file, err = file.Stat(); err != nil {
		return e, err
	}

	// The reader's own error is passed on, so that the caller can tell a failing disk from a damaged archive.
	source := &contextReader{ctx: ctx, r: file}
	found, err := inspect(source)
	if err != nil {
		return e, errors.Join(err, source.err)
	}
	e.origin = found.origin
	return e, nil
}

// contextReader is a reader that fails once its context has ended. It keeps its error, which a decoder may not pass on.
type contextReader struct {
	ctx context.Context
	r   io.Reader
	err error
}

// Read implements io.Reader.
func (c *contextReader) Read(p []byte) (n int, err error) {
	if err = c.ctx.Err(); err == nil {
		n, err = c.r.Read(p)
	}
	if err != nil && err != io.EOF {
		c.err = err
	}
	return n, err
}
