package cli

import (
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/shellcmd"
)

// WaitForExtras makes this process wait for responses that it normally skips if they are late, so that a stall does not change
// what it prints.
func WaitForExtras() {
	shellcmd.CompletionTimeout, revocation.JobLookupTimeout = time.Minute, time.Minute
}
