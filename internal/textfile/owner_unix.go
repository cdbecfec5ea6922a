//go:build unix

package textfile

import (
	"io/fs"
	"os"
	"slices"
	"syscall"
)

func copyOwner(to *os.File, from fs.FileInfo) error {
	stat := from.Sys().(*syscall.Stat_t)
	return to.Chown(int(stat.Uid), int(stat.Gid))
}

// OnlyRootReads reports whether a process that is not root cannot read a file.
func OnlyRootReads(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Sys().(*syscall.Stat_t).Uid == 0 && info.Mode().Perm()&0o044 == 0
}

// readThroughGroup reports whether a file belongs to another user, and to a group of this process.
func readThroughGroup(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || int(stat.Uid) == os.Geteuid() {
		return false
	}
	groups, _ := os.Getgroups() // without them, the primary group still counts
	return slices.Contains(append(groups, os.Getegid()), int(stat.Gid))
}
