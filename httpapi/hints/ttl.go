package hints

import (
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// SystemTTL is the default TTL of a mount that sets none. Leases get it unless their role or their caller sets another.
var SystemTTL = lease.MountConfig{}.WithDefaults().DefaultTTL

// AdviseOnMaxTTL warns if the mount's maximum TTL is shorter than ofRole, the maximum of the role that was just written.
func AdviseOnMaxTTL(c route.Call, m *lease.Mount, ofRole time.Duration) {
	limit := m.Config.WithDefaults().MaxTTL
	if ofRole <= limit {
		return
	}

	// The advice names the command that raises the limit, which differs for secrets engines and auth methods.
	command, path := "secrets", strings.TrimSuffix(m.Path, "/")
	if strings.HasPrefix(m.Path, route.AuthPrefix) {
		command, path = "auth", strings.TrimPrefix(path, route.AuthPrefix)
	}
	c.Advise(fmt.Sprintf(`the role's maximum TTL is %[1]s, but the mount's limit ends its leases after %[2]s: `+
		`to allow more, run "leasehold %[3]s tune -max-lease-ttl=%[1]s %[4]s"`, lease.FormatTTL(ofRole), lease.FormatTTL(limit), command, path))
}
