package sqlusers

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
)

var _ backend.BatchDestroyer = (*Users)(nil)

// DestroyBatch implements backend.BatchDestroyer. It skips the logins whose role has revocation statements.
func (us *Users) DestroyBatch(ctx context.Context, batch []*backend.Destruction) (int, error) {
	return us.atEachConnection(ctx, batch, dropUnused)
}

// dropUnused drops those of the logins that the pool's server can drop in bulk.
func dropUnused(ctx context.Context, p *core.Pool, logins []dueLogin) (int, error) {
	// The roles are read again, since one may have got statements since the lock-out.
	var names []string
	for _, l := range batchable(p, logins) {
		names = append(names, l.ExternalName)
	}
	if len(names) == 0 {
		return 0, nil
	}

	defer p.NoteWrite()
	n, err := p.SQL.DropUnused(ctx, names)
	if err != nil {
		return n, p.Conn.Scrub(fmt.Sprintf("drop logins of connection %q", logins[0].data.Connection), err)
	}
	return n, nil
}

// batchable returns those of the logins that Destroy would drop without any statements of a role. It returns none unless the pool's server
// drops in bulk. Errors are left to Destroy, which reports them.
func batchable(p *core.Pool, logins []dueLogin) (list []dueLogin) {
	if !p.SQL.DropsInBulk() {
		return nil
	}

	currentRoles := map[string]*dynamic.Role{}
	for _, l := range logins {
		if _, known := currentRoles[l.Role]; !known {
			r, err := dynamic.Roles.Get(l.Store, l.Role)
			if err != nil {
				continue
			}
			currentRoles[l.Role] = r
		}
		l.data.FollowRole(currentRoles[l.Role])

		script, err := p.Dialect.Parse(dialect.ForRevocation, l.data.Revocation)
		if err == nil && script.Empty() && l.data.CheckPlugin(p) == nil {
			list = append(list, l)
		}
	}
	return list
}
