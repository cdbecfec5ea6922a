package database

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

var _ backend.BatchDestroyer = (*Backend)(nil)

// DestroyBatch implements backend.BatchDestroyer. It skips the logins whose role has revocation statements.
func (b *Backend) DestroyBatch(ctx context.Context, batch []*backend.Destruction) (int, error) {
	return b.atEachConnection(ctx, batch, (*pool).dropUnused)
}

// dropUnused drops those of the logins that the pool's server can drop in bulk.
func (p *pool) dropUnused(ctx context.Context, logins []dueLogin) (int, error) {
	// The roles are read again, since one may have got statements since the lock-out.
	var names []string
	for _, l := range p.batchable(logins) {
		names = append(names, l.ExternalName)
	}
	if len(names) == 0 {
		return 0, nil
	}

	defer p.noteWrite()
	n, err := p.SQL.DropUnused(ctx, names)
	if err != nil {
		return n, p.conn.scrub(fmt.Sprintf("drop logins of connection %q", logins[0].data.Connection), err)
	}
	return n, nil
}

// batchable returns those of the logins that Destroy would drop without any statements of a role. It returns none unless the pool's server
// drops in bulk. Errors are left to Destroy, which reports them.
func (p *pool) batchable(logins []dueLogin) (list []dueLogin) {
	if !p.SQL.DropsInBulk() {
		return nil
	}

	currentRoles := map[string]*role{}
	for _, l := range logins {
		if _, known := currentRoles[l.Role]; !known {
			r, err := roles.Get(l.Store, l.Role)
			if err != nil {
				continue
			}
			currentRoles[l.Role] = r
		}
		l.data.followRole(currentRoles[l.Role])

		script, err := p.dialect.Parse(dialect.ForRevocation, l.data.Revocation)
		if err == nil && script.Empty() && l.data.checkPlugin(p) == nil {
			list = append(list, l)
		}
	}
	return list
}
