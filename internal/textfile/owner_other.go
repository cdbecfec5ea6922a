//go:build !unix

package textfile

import (
	"io/fs"
	"os"
)

// copyOwner does nothing: a new file inherits the permissions of its directory.
func copyOwner(*os.File, fs.FileInfo) error { return nil }

// OnlyRootReads is false where there is no root.
func OnlyRootReads(string) bool { return false }

func readThroughGroup(fs.FileInfo) bool { return false }
