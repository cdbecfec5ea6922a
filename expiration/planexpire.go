package expiration

import (
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// planExpire plans one Expire command for leases that are past their end. The tenants share the command, and the mounts of each tenant
// share its part.
func planExpire(todo *Todo, now lease.Time, v *fsm.View, tenants []tenantMounts) {
	ofMount := func(mount string, limit int) []*lease.Lease { return pastEnd(now, v, mount, limit) }
	ofTenant := func(t tenantMounts, limit int) []ended {
		var found []ended
		for _, l := range divide(t.mounts, limit, ofMount) {
			found = append(found, ended{t.tenant, l})
		}
		return found
	}

	// The leases are in turns, so all lose equally if long IDs fill the command early.
	idBytes := 0
	for _, l := range divide(tenants, MaxExpire, ofTenant) {
		todo.Expire = append(todo.Expire, &command.Ref{Id: l.ID, Generation: uint64(l.Generation)})
		todo.LastExpire.note(l.tenant, l.MountID)

		idBytes += len(l.ID)
		if idBytes >= maxRefBytes {
			return
		}
	}
}

// ended is a lease that is past its end.
type ended struct {
	tenant string
	*lease.Lease
}

// divide returns up to total items from sources that take turns. take returns up to limit items of one source.
func divide[S, T any](sources []S, total int, take func(source S, limit int) []T) []T {
	// Each source has an equal share.
	share := max(1, total/len(sources))
	left := total
	var queues []fair.Queue[T]
	for i := 0; i < len(sources) && left > 0; i++ {
		items := take(sources[i], share)
		queues = append(queues, fair.Queue[T]{Items: items})
		left -= len(items)
	}

	// What some do not need goes to those that have filled their share.
	for i, q := range queues {
		if left > 0 && len(q.Items) == share {
			queues[i].Items = take(sources[i], share+left)
			left -= len(queues[i].Items) - share
		}
	}

	return slices.AppendSeq(make([]T, 0, total-left), fair.InTurn(queues))
}

// pastEnd returns up to limit leases of a mount that are past their end, the oldest first. limit must be positive.
func pastEnd(now lease.Time, v *fsm.View, mount string, limit int) []*lease.Lease {
	var found []*lease.Lease
	v.Ended(mount, now, func(l *lease.Lease) bool {
		found = append(found, l)
		return len(found) < limit
	})
	return found
}
