//go:build unix

package composekeys

import (
	"io/fs"
	"os"
	"syscall"
)

// owner returns the user and the group that own a file.
func owner(info fs.FileInfo) (uid, gid int) {
	stat := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid), int(stat.Gid)
}

// lock waits for an exclusive lock, which ends when the file is closed. On a file system without locks, the caller goes on without one.
func lock(f *os.File) {
	for syscall.Flock(int(f.Fd()), syscall.LOCK_EX) == syscall.EINTR {
	}
}
