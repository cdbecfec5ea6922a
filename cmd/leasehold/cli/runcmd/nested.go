package runcmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// nestedRunGrace is how long a nested "run" may outlive the SIGKILL for its command. It needs that time to revoke its lease, whose
// credential would otherwise work for the rest of its TTL.
const nestedRunGrace = 5 * time.Second

// isRun reports whether a process with this command line is a "leasehold run". Other commands of this program get no extra time.
func isRun(args []string) bool {
	// A "run" has a bare -- before its command. Only one with -file may have neither.
	dash := slices.Index(args, "--")
	isFileFlag := func(arg string) bool { return strings.HasPrefix(arg, "-file") || strings.HasPrefix(arg, "--file") }
	if dash < 0 && slices.ContainsFunc(args, isFileFlag) {
		dash = len(args)
	}
	if dash < 1 {
		return false
	}

	// The executable may have been renamed, so the name of this process counts too.
	name := filepath.Base(args[0])
	isThisProgram := name == "leasehold" || name == filepath.Base(os.Args[0])
	return isThisProgram && slices.Contains(args[1:dash], "run")
}
