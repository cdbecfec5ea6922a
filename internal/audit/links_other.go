//go:build !unix

package audit

import "io/fs"

// hasNoName is not implemented for this system. Windows does not let a file be deleted while a device has it open.
func hasNoName(fs.FileInfo) bool { return false }
