package httpapi

import (
	"cmp"
	"context"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/barrier"
)

// These are the limits of a page of sys/locks.
const (
	defaultLocks    = 100  // the number of locks if the request has no limit
	maxLocks        = 500  // the most locks in a page; a higher limit is lowered to this
	maxSlotsPerPage = 1000 // no further lock is added to a page that has this many slots
	shownWaiters    = 10   // the most waiters that are shown for each lock
)

// lockHandlers show and break locks. A held lock is a lease, so it is taken, renewed and released like any other.
type lockHandlers struct {
	lessor     *lessor.Lessor
	authorizer *authorizer
	barrier    *barrier.Barrier
	state      *fsm.State
	node       agingNode
	now        func() lease.Time // returns the present log time
}

func newLockHandlers(cfg *Config, a *authorizer) *lockHandlers {
	return &lockHandlers{
		lessor: cfg.Core.Lessor, authorizer: a, barrier: cfg.Core.Barrier, state: cfg.State, node: cfg.Node, now: cfg.Node.Now,
	}
}

func (h *lockHandlers) routes() []route {
	return []route{
		{path: "sys/locks", operation: read, access: sudo, input: lockListFields, output: client.LockList{}, large: true,
			serve: h.listLocks, help: "Lists the locks that are in use, with their holders and waiters: prefix, after, limit."},
		{path: "sys/locks/break/{path}", operation: write, where: onLeader, access: sudo, input: breakFields, output: client.LocksBroken{},
			queryOnWrite: true, serve: h.breakLock,
			help: "Frees a lock immediately, even if its holders may still be running: fencing_token (only that slot)."},
	}
}

var (
	lockListFields = field.NewTable(textField("prefix", "The prefix of the locks' paths, including the mount."), pageAfter, pageLimit)
	breakFields    = field.NewTable(inPath("path", "The path of the lock: the mount and the name."),
		numberField("fencing_token", "The fencing token of the slot to free; default: all slots.")).Named("BreakLock")
)

// listLocks serves sys/locks.
func (h *lockHandlers) listLocks(c *call) (response, error) {
	in := c.reader()
	prefix := strings.TrimPrefix(in.String("prefix"), "/")
	after := in.String("after")
	limit := min(cmp.Or(in.Limit(), defaultLocks), maxLocks)
	if err := in.Err(); err != nil {
		return response{}, err
	}

	page := client.LockList{Locks: []client.LockState{}}
	var found []fsm.Lock
	h.state.Read(func(v *fsm.View) {
		slots := 0
		v.EachLock(c.ns.id, prefix, after, func(path string) bool {
			// The page is full and another lock follows, so the client is told where to continue.
			if len(found) == limit || slots >= maxSlotsPerPage {
				page.Next = found[len(found)-1].Path
				return false
			}

			l := v.Lock(c.ns.id, path, c.basis.now, shownWaiters)
			found, slots = append(found, l), slots+len(l.Holders)+len(l.Blocked)
			return true
		})
	})

	// The holders' data is decrypted only now, when the state is no longer locked.
	for _, l := range found {
		shown, err := h.describeLock(c, l)
		if err != nil {
			return response{}, err
		}
		page.Locks = append(page.Locks, shown)
	}

	c.tellNoneFound(len(page.Locks) == 0)
	return response{data: page, warnings: in.Warnings(), mountType: systemType}, nil
}

// breakLock serves sys/locks/break.
func (h *lockHandlers) breakLock(c *call) (response, error) {
	// BreakLock takes 0 for all slots, so a fencing token that was sent as 0 must not reach it.
	in := c.reader()
	token := in.Int("fencing_token", 0)
	if token <= 0 && in.Sent("fencing_token") {
		in.Failf("fencing_token: send the token of a holder or a blocked slot, or leave it out to free all slots")
	}
	if err := in.Err(); err != nil {
		return response{}, err
	}

	n, err := h.lessor.BreakLock(c.ctx, c.ns.id, c.captured, uint64(token))
	if err != nil {
		return response{}, err
	}
	c.tellNoneFound(n == 0)
	return response{data: client.LocksBroken{Broken: n}, warnings: in.Warnings(), mountType: systemType}, nil
}

// holders serves the read of a lock below its mount. It responds once the lock's index differs from the one that the caller has seen, or
// its wait is over. warnings are those of the engine.
func (h *lockHandlers) holders(c *call, asked *backend.Holders, warnings []string) (response, error) {
	path := c.mount.Path + c.pathInMount
	ctx, cancel := context.WithTimeout(c.ctx, asked.Wait)
	defer cancel()

	for now := c.basis.now; ; now = max(now, h.now()) {
		// The watch begins before the lock is read, so that no change is missed.
		changed, stop := h.state.WatchLock(c.ns.id, path)
		var l fsm.Lock
		h.state.Read(func(v *fsm.View) { l = v.Lock(c.ns.id, path, now, 0) })

		if l.Index != asked.Index || ctx.Err() != nil {
			stop()
			shown, err := h.describeLock(c, l)
			return response{data: shown, warnings: warnings, mountType: c.mount.Type}, err
		}

		// When the wait is over, the lock is read once more, for the response.
		select {
		case <-changed:
		case <-ctx.Done():
		}
		stop()

		// A node that is out of date may have missed a change of the holders, or the revocation of the token.
		if tooOld(h.node) {
			return response{}, errTooStale
		}
		if err := h.reauthorize(c); err != nil {
			return response{}, err
		}
	}
}

// reauthorize checks a call's token and policies again at the end of a wait.
func (h *lockHandlers) reauthorize(c *call) error {
	return h.authorizer.reauthorize(c, max(c.basis.now, h.now()))
}

// describeLock returns a lock as clients see it, with the decrypted data of its holders.
func (h *lockHandlers) describeLock(c *call, l fsm.Lock) (client.LockState, error) {
	out := client.LockState{Path: l.Path, Index: l.Index, Limit: l.Limit, Waiters: l.Waiters,
		Holders: []client.LockHolder{}, Blocked: []client.BlockedPlace{}}

	dataBytes := 0
	for _, held := range l.Holders {
		dataBytes += len(held.Lease.Data)
		if err := c.beforeDecoding(dataBytes); err != nil {
			return out, err
		}

		data, err := h.barrier.OpenData(held.Lease)
		if err != nil {
			return out, err
		}
		out.Holders = append(out.Holders, client.LockHolder{Slot: held.Number, FencingToken: held.FencingToken, Data: data,
			Labels: held.Lease.Labels(), DisplayName: held.DisplayName,
			IssueTime: held.Lease.IssueTime.Std(), ExpireTime: held.Lease.ExpireTime.Std()})
	}

	for _, p := range l.Blocked {
		out.Blocked = append(out.Blocked, client.BlockedPlace{Slot: p.Number, FencingToken: p.FencingToken, Until: p.Until.Std()})
	}
	for _, w := range l.Queue {
		out.Queue = append(out.Queue, client.LockWaiter{DisplayName: w.DisplayName, Since: w.Since.Std(),
			WaitingSince: w.WaitingSince.Std(), Requester: describeRequester(w.Origin)})
	}
	if l.NoGrantsUntil != 0 {
		out.NoGrantsUntil = new(l.NoGrantsUntil.Std())
	}
	return out, nil
}
