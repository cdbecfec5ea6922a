package mountapi

import (
	"cmp"
	"context"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/engines"
)

// These are the limits of a page of sys/locks.
const (
	defaultLocks    = 100  // the number of locks if the request has no limit
	maxLocks        = 500  // the most locks in a page; a higher limit is lowered to this
	maxSlotsPerPage = 1000 // no further lock is added to a page that has this many slots
	shownWaiters    = 10   // the most waiters that are shown for each lock
)

// reauthorizer decides whether a call that has waited is still allowed.
type reauthorizer interface {
	// Reauthorize checks the token and its policies again. It also fails if this node's state is too old to tell.
	Reauthorize(route.Call) error
}

// lockHandlers show and break locks. A held lock is a lease, so it is taken, renewed and released like any other.
type lockHandlers struct {
	pipeline reauthorizer
	lessor   *lessor.Lessor
	barrier  *barrier.Barrier
	state    *fsm.State
	now      func() lease.Time // returns the present log time
}

var (
	lockListFields = field.NewTable(param.Text("prefix", "The prefix of the locks' paths, including the mount."), param.After, param.Limit)
	breakFields    = field.NewTable(param.InPath("path", "The path of the lock: the mount and the name."),
		param.Number("fencing_token", "The fencing token of the slot to free; default: all slots.")).Named("BreakLock")
)

// listLocks serves sys/locks.
func (h *lockHandlers) listLocks(c route.Call) (route.Response, error) {
	in := c.Reader()
	prefix := strings.TrimPrefix(in.String("prefix"), "/")
	after := in.String("after")
	limit := min(cmp.Or(in.Limit(), defaultLocks), maxLocks)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	page := client.LockList{Locks: []client.LockState{}}
	var found []fsm.Lock
	h.state.Read(func(v *fsm.View) {
		slots := 0
		v.EachLock(c.Namespace().ID, prefix, after, func(path string) bool {
			// The page is full and another lock follows, so the client is told where to continue.
			if len(found) == limit || slots >= maxSlotsPerPage {
				page.Next = found[len(found)-1].Path
				return false
			}

			l := v.Lock(c.Namespace().ID, path, c.Now(), shownWaiters)
			found, slots = append(found, l), slots+len(l.Holders)+len(l.Blocked)
			return true
		})
	})

	// The holders' data is decrypted only now, when the state is no longer locked.
	for _, l := range found {
		shown, err := h.describeLock(c, l)
		if err != nil {
			return route.Response{}, err
		}
		page.Locks = append(page.Locks, shown)
	}

	return route.Response{Data: page, MountType: route.SystemType, Notes: &route.Notes{NoneFound: len(page.Locks) == 0}}, nil
}

// breakLock serves sys/locks/break.
func (h *lockHandlers) breakLock(c route.Call) (route.Response, error) {
	// BreakLock takes 0 for all slots, so a fencing token that was sent as 0 must not reach it.
	in := c.Reader()
	token := in.Int("fencing_token", 0)
	if token <= 0 && in.Sent("fencing_token") {
		in.Failf("fencing_token: send the token of a holder or a blocked slot, or leave it out to free all slots")
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	n, err := h.lessor.BreakLock(c.Context(), c.Namespace().ID, c.Captured(), uint64(token))
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{Data: client.LocksBroken{Broken: n}, MountType: route.SystemType, Notes: &route.Notes{NoneFound: n == 0}}, nil
}

// holders serves the read of a lock below its mount. It responds once the lock's index differs from the one that the caller has seen, or
// its wait is over.
func (h *lockHandlers) holders(c route.Call, req *engines.Request, asked *backend.Holders) (route.Response, error) {
	path := req.Mount.Path + req.Path
	ctx, cancel := context.WithTimeout(c.Context(), asked.Wait)
	defer cancel()

	for now := c.Now(); ; now = max(now, h.now()) {
		// The watch begins before the lock is read, so that no change is missed.
		changed, stop := h.state.WatchLock(c.Namespace().ID, path)
		var l fsm.Lock
		h.state.Read(func(v *fsm.View) { l = v.Lock(c.Namespace().ID, path, now, 0) })

		if l.Index != asked.Index || ctx.Err() != nil {
			stop()
			shown, err := h.describeLock(c, l)
			return route.Response{Data: shown, MountType: req.Mount.Type}, err
		}

		// When the wait is over, the lock is read once more, for the response.
		select {
		case <-changed:
		case <-ctx.Done():
		}
		stop()

		if err := h.pipeline.Reauthorize(c); err != nil {
			return route.Response{}, err
		}
	}
}

// describeLock returns a lock as clients see it, with the decrypted data of its holders.
func (h *lockHandlers) describeLock(c route.Call, l fsm.Lock) (client.LockState, error) {
	out := client.LockState{Path: l.Path, Index: l.Index, Limit: l.Limit, Waiters: l.Waiters,
		Holders: []client.LockHolder{}, Blocked: []client.BlockedPlace{}}

	dataBytes := 0
	for _, held := range l.Holders {
		dataBytes += len(held.Lease.Data)
		if err := c.BeforeDecoding(dataBytes); err != nil {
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
			WaitingSince: w.WaitingSince.Std(), Requester: describe.Requester(w.Origin)})
	}
	if l.NoGrantsUntil != 0 {
		out.NoGrantsUntil = new(l.NoGrantsUntil.Std())
	}
	return out, nil
}
