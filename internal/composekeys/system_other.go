//go:build !unix

package composekeys

import (
	"io/fs"
	"os"
)

func owner(fs.FileInfo) (uid, gid int) { return -1, -1 }

func lock(*os.File) {}
