//go:build unix

package audit

import (
	"io/fs"
	"syscall"
)

// hasNoName reports whether no directory has an entry for an open file.
func hasNoName(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Nlink == 0
}
