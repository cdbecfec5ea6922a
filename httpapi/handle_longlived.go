package httpapi

import (
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/suggest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// systemTTL is how long leases live if neither a caller, nor a role, nor the mount says anything else.
var systemTTL = lease.MountConfig{}.WithDefaults().DefaultTTL

// advise adds a warning to a response without a body, in the header for warnings. Vault answers such requests with 204, and programs rely
// on that.
func (c *call) advise(text string) {
	if c.w == nil { // a part of a batch
		return
	}
	h := c.w.Header()
	h[client.WarningHeader] = append(h[client.WarningHeader], suggest.InNamespace(text, c.namespaceOfCommands()))
}

// adviseOnMount warns if the leases of a mount that was just written live for the system's TTL. Only roles of its own could prevent it.
func (h *mountHandlers) adviseOnMount(c *call, m *lease.Mount) {
	if m != nil && strings.HasPrefix(m.Path, "auth/") && m.Path != mounts.TokenPath {
		return // every login has a role or a user, which gets its own warning
	}
	if m != nil && h.mounts.IssuesLeases(m) && m.Config.WithDefaults().DefaultTTL >= systemTTL {
		c.advise(fmt.Sprintf("leases from %s last %d days unless a role or a caller sets a TTL: set default_lease_ttl",
			m.Path, systemTTL/(24*time.Hour)))
	}
}

// adviseOnRole warns if the leases of a role that was just written live for the system's TTL.
func (h *engineHandlers) adviseOnRole(c *call) {
	if c.op == opWrite && c.mount.Config.WithDefaults().DefaultTTL >= systemTTL && h.engines.RoleLacksTTL(c.ctx, c.mountRequest()) {
		c.advise(fmt.Sprintf("leases from %s last %d days by default: set a shorter TTL", c.path, systemTTL/(24*time.Hour)))
	}
}

// adviseOnRole warns if the tokens of a role that was just written live for the system's TTL, unless their callers ask for less.
func (h *tokenHandlers) adviseOnRole(c *call, r *tokens.Role) {
	long := r.Period == 0 && r.ExplicitMaxTTL == 0
	h.state.Read(func(v *fsm.View) {
		if m := v.MountOf(c.ns.id, mounts.TokenPath); m != nil {
			long = long && m.Config.WithDefaults().DefaultTTL >= systemTTL
		}
	})
	if long {
		c.advise(fmt.Sprintf("tokens from %s last %d days unless a caller sets a TTL: set token_explicit_max_ttl",
			c.path, systemTTL/(24*time.Hour)))
	}
}
