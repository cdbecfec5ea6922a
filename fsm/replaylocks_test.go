package fsm_test

import (
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// acquire asks for one of a few names, with one of a few lease IDs, so that leave can guess them.
func (h *history) acquire() fsm.Command {
	g := h.grant(lease.LockType)
	m := h.v.Mount(g.MountId)
	if m == nil {
		return mountCommand(h.fresh("m-lock"), "", oneOf(h, "mutex/", "x/"), lease.LockType)
	}
	g.Path, g.Role = m.Path+oneOf(h, "a", "a", "b"), ""
	g.Id = g.Path + "/" + h.name("", 24)
	cmd := &command.Acquire{Grant: g, Limit: oneOf[uint32](h, 1, 1, 1, 2), Again: h.rarely(),
		Wait: int64(oneOf(h, 0, 2*time.Second, lease.MaxLockWait, lease.MaxLockWait))}
	if h.v.FeatureLevel() >= feature.FinishedCalls {
		cmd.Followed, cmd.Replaces = h.often(), oneOf(h, "", g.Path+"/"+h.name("", 24))
	}
	return cmd
}

func (h *history) lock() *lease.Lease {
	return h.lease(func(l *lease.Lease) bool { return l.IsLock() })
}

func (h *history) release() fsm.Command {
	l := h.lock()
	return &command.Revoke{Ids: []string{l.ID}, Namespace: l.Namespace, Cause: "revoked", Caller: oneOf(h, l.Owner, l.Owner, "other")}
}

func (h *history) leave() fsm.Command {
	return &command.Leave{Id: oneOf(h, h.lock().ID, h.lease(isIntent).ID, h.lock().Path()+"/"+h.name("", 24)),
		Idempotency: &command.Idempotency{Key: []byte(h.name("key", 8)), Body: []byte("a")}}
}

func (h *history) breakLock() fsm.Command {
	l := h.lock()
	return &command.BreakLock{Namespace: l.Namespace, Path: l.Path()}
}

func (h *history) announceJump() fsm.Command {
	return &command.AnnounceJump{To: int64(h.now.Add(oneOf(h, time.Second, time.Minute)))}
}

// acquireCredential asks for a lease of a role with max_holders.
func (h *history) acquireCredential() fsm.Command {
	return &command.Acquire{Grant: h.grant("fake"), Limit: oneOf[uint32](h, 1, 2, 5), Wait: int64(oneOf(h, 0, lease.MaxLockWait)),
		ExternalName: h.fresh("x"), Internal: h.sealed(), Deadline: int64(2 * time.Minute)}
}

func (h *history) targetClean() fsm.Command {
	return &command.TargetClean{MountId: h.mount("fake").ID, Begun: oneOf(h, 0, h.v.Seq(), h.v.Seq())}
}
