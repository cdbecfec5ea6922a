package lessor

import (
	"strings"

	"github.com/leasehold/leasehold/internal/lease"
)

// outOfRetries begins the errors of leases that became irrevocable after the last of their quick attempts.
const outOfRetries = "out of retries: "

// ownName replaces a lease's own names in a reason.
const ownName = "…"

// reason returns the error of a lease's last attempt without what belongs to this lease alone: its ID, and the name of its
// credential. Leases that fail for the same reason have the same text.
func reason(l *lease.Lease) string {
	if l.Ending == nil {
		return ""
	}
	random := l.ID[strings.LastIndexByte(l.ID, '/')+1:]
	names := []string{l.ID, ownName, random, ownName}
	if l.ExternalName() != "" { // an empty text would be found everywhere
		names = append(names, l.ExternalName(), ownName)
	}
	return strings.NewReplacer(names...).Replace(strings.TrimPrefix(l.Ending.Error, outOfRetries))
}
