package cli

import "time"

// WaitForExtras makes this process wait for responses that it normally goes without if they are late, so that a stall does not change
// what it prints.
func WaitForExtras() { completeTimeout, lastLook = time.Minute, time.Minute }
