//go:build !unix

package composekeys

import (
	"io/fs"
	"os"
)

// owner returns -1 for both IDs, because files have no numeric owners on these systems.
func owner(fs.FileInfo) (uid, gid int) { return -1, -1 }

// lock does nothing on these systems, so runs at the same time do not take turns.
func lock(*os.File) {}
