package bucket

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/lazy"
)

// A backup is named <prefix>/<storage ID>/<cluster name>-<log time>-<raft index>.backup.
const (
	nameTime = "20060102T150405.000Z"
	suffix   = ".backup"
)

// namePattern matches the last part of a backup's key, and captures the time and the index.
var namePattern = lazy.Regexp(`^[\w.-]+-(\d{8}T\d{6}\.\d{3}Z)-(\d+)\.backup$`)

// Entry is an object that is named like a backup.
type Entry struct {
	Key   string
	Size  int64     // in bytes
	Taken time.Time // the log time of the snapshot
	Index uint64    // the raft index of the snapshot
}

// Folder returns the key up to and including its last slash. For an upload, that is the folder of its cluster.
func (e Entry) Folder() string { return e.Key[:strings.LastIndexByte(e.Key, '/')+1] }

// FolderOf returns the folder of the cluster with this storage ID.
func (c Config) FolderOf(storageID string) string { return c.Folder() + storageID + "/" }

// KeyOf returns the key of a backup.
func (c Config) KeyOf(storageID, clusterName string, taken time.Time, index uint64) string {
	return fmt.Sprintf("%s%s-%s-%d%s", c.FolderOf(storageID), clusterName, taken.UTC().Format(nameTime), index, suffix)
}

// parseKey returns the Entry for a key, without its size, and whether the key is named like a backup.
func parseKey(key string) (e Entry, ok bool) {
	// A key that ends in a slash is a folder, which path.Base does not show.
	parts := namePattern().FindStringSubmatch(path.Base(key))
	if parts == nil || strings.HasSuffix(key, "/") {
		return e, false
	}

	taken, timeErr := time.Parse(nameTime, parts[1])
	index, indexErr := strconv.ParseUint(parts[2], 10, 64)
	return Entry{Key: key, Taken: taken, Index: index}, timeErr == nil && indexErr == nil
}

// sortEntries sorts entries, oldest first.
func sortEntries(all []Entry) {
	slices.SortFunc(all, func(a, b Entry) int {
		return cmp.Or(a.Taken.Compare(b.Taken), cmp.Compare(a.Index, b.Index), strings.Compare(a.Key, b.Key))
	})
}

// At returns the settings for an s3:// address, with the same server and account. key is "" unless the address names one backup.
func (c Config) At(address string) (at Config, key string, err error) {
	name, rest, _ := strings.Cut(strings.TrimPrefix(address, Scheme), "/")
	if !strings.HasPrefix(address, Scheme) || name == "" {
		return c, "", fmt.Errorf("%q is not an address like s3://bucket/prefix", address)
	}

	c.Bucket, c.Prefix = name, rest
	if strings.HasSuffix(rest, suffix) {
		c.Prefix, key = "", rest
	}
	return c, key, nil
}
