package httpapi

import (
	"bytes"
	"cmp"
	"strings"
	"sync/atomic"

	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// keptRunningShare divides a node's memory to give what running calls may have however full the budget for requests in flight
	// is. Their reserve is as much again.
	keptRunningShare = 8
	// uncountedMemory is how much the first calls take without asking the limit, in bytes. So a node that is not busy never pays for that.
	uncountedMemory = 2 << 20
)

var errTooManyRunning = lease.Errorf(lease.Unavailable, "this node's memory_limit has no room for more calls at once: "+
	"nothing was done, try again")

// runningCalls charges each call for its connection, its goroutines and a small body. Any call may be held up, by the log, an audit device
// or another writer, and thousands of them would then fill a small node. A call beyond the limit is refused, since it would take the same
// memory while it waited. It is safe for concurrent use.
type runningCalls struct {
	uncounted atomic.Int64 // the bytes of the calls that have not asked the limit
	limit     *fair.Limit
}

func newRunningCalls(cfg *Config, inFlight *fair.Pool) *runningCalls {
	memory := int64(cmp.Or(cfg.MemoryLimit, assumedMemory))
	kept := memory / keptRunningShare
	return &runningCalls{limit: fair.New(fair.Config{Size: memory / waitingShare, Reserve: kept, Pool: inFlight, Keeps: kept})}
}

// admit charges a call until leave, or refuses it.
func (r *runningCalls) admit(c *call) error {
	// Items and streams have limits of their own. A call that is continued after a failover must get the result that it has earned.
	if c.item != nil || (c.endless() && !c.isAnonymous()) || c.progress() != nil || c.checksTheNode() {
		return nil
	}

	// The work on a large body needs a turn, which covers it.
	memory := int64(waiterMemory)
	if work := int64(len(c.body)) * bodyFactor; work <= smallWork {
		memory += work
	}

	if r.uncounted.Add(memory) <= uncountedMemory {
		c.slots.uncounted = memory
		return nil
	}
	r.uncounted.Add(-memory)

	if c.slots.running = r.limit.TryAcquire(c.ownerWhileRunning(), memory); c.slots.running == nil {
		return errTooManyRunning
	}
	return nil
}

// checksTheNode reports whether a call is one with which balancers and operators look at a node. That must work when the node is busy.
func (c *call) checksTheNode() bool {
	inRootNamespace := c.nsKnown && c.ns.Path == ""
	return inRootNamespace && c.route != nil && c.mount == nil && (c.route.Access == route.Open || c.isAboutThisNode())
}

// ownerWhileRunning returns whom runningCalls charges. Only another account has a reserve, so what must not be shut out gets its own.
func (c *call) ownerWhileRunning() fair.Owner {
	owner := c.slots.owner
	switch {
	// An auth method that hangs must not stop the logins at its tenant's others.
	case owner.Kind == fair.Logins:
		owner.Tenant += owner.Part
		return owner

	case c.onlyRenewsOrRevokes():
		return owner
	}
	return owner.Issuing()
}

// onlyRenewsOrRevokes reports whether a call renews or revokes leases or tokens, and creates none.
func (c *call) onlyRenewsOrRevokes() bool {
	switch {
	case c.route == nil || c.mount != nil:
		return false
	case c.isBatch():
		return !bytes.Contains(c.body, issueOperation)
	}
	return strings.Contains(c.route.Path, "/renew") || strings.Contains(c.route.Path, "/revoke")
}

// leave ends the charge for a call that is over, or that another limit counts from now on. It may be called again.
func (r *runningCalls) leave(c *call) {
	r.uncounted.Add(-c.slots.uncounted)
	c.slots.running.Release()
	c.slots.uncounted, c.slots.running = 0, nil
}
