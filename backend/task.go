package backend

import (
	"context"
	"iter"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// Task is periodic work of an engine at its target, such as a comparison. The leader runs it for each mount, one round at a time:
// when it finds the mount, at the time that the last round asked for, and soon after each change through the mount's API,
// each freeze and each thaw. It runs at least once a minute, whatever it has asked for.
//
// No round begins in a drill, during the hold after a restore, or while the mount is being disabled. Unless the fields below allow it, none
// begins while the mount is frozen or being moved, or while all its breakers are open. After a restore from another cluster, rounds wait
// until an operator has compared the mount with its target, so an engine with tasks needs an Inventory. A round that was due meanwhile
// begins afterwards.
type Task struct {
	Name    string        // the task's name in the log
	Timeout time.Duration // the time limit of one round; required
	// RunsInOutage lets rounds begin while the mount's breakers are open, for a target whose servers fail one by one.
	RunsInOutage bool
	// RunsWhileFrozen lets rounds begin while the mount is frozen, to put back what is missing. They must call Round.MayDestroy before they
	// take anything away.
	RunsWhileFrozen bool
	// RunsWhileMoving lets rounds begin while the mount is being moved, for what outlives its leases. They must behave as in a freeze, and
	// cannot store anything.
	RunsWhileMoving bool

	// Run does what is due, and returns the log time at which it wants to run next; 0: nothing is planned. The next leader
	// does not know that time, so Run must derive it from the store. After an error it runs again within a few seconds.
	Run func(ctx context.Context, r *Round) (next lease.Time, err error)
	// Forget, which may be nil, drops what the task keeps in memory about the mounts for which gone is true. When the leadership ends, it
	// is true for all.
	Forget func(gone func(mountID string) bool)
}

// Round is one run of a Task at one mount, of a Rotator for one account, or of an operator's comparison. The context of the first two
// ends with the leadership.
type Round struct {
	// Request has the mount, its store and the time at which the round began. It has no path, parameters or token.
	*Request

	// Allowed returns an error once the round must stop: it would no longer be allowed to begin, or a restore has replaced the state. A
	// round that takes long calls it before each change at the target.
	Allowed func() error
	// MayDestroy is Allowed for a change that takes something away: an account, a password or a session. It also fails in a freeze,
	// and while the mount is being moved.
	MayDestroy func() error

	// Leases yields the leases and intents with an object at a target, of all mounts, since they may share a target: first those of
	// this mount, then those of its type. It reads the current state: an object that was listed before and has none of them is an orphan.
	Leases iter.Seq[*lease.Lease]
	// LiveAt counts leases as Request.Live does, but those whose Plan named the connection. "" counts those without one, such as leases
	// from a release before 0.6.0.
	LiveAt func(connection string) int
	// Active returns a lease if it is active now, else nil. A lease stops being active before its object is destroyed.
	Active func(id string) *lease.Lease
	// Barrier returns once the state has all that was committed before the call, and fails if this node has been deposed. A round calls it
	// before it acts on the absence of something in the state, such as a lease.
	Barrier func(context.Context) error

	// Internal decrypts what a lease keeps for its engine.
	Internal func(*lease.Lease) ([]byte, error)
	// WallEnd returns the end of a lease in the wall time by which targets expire their objects.
	WallEnd func(*lease.Lease) time.Time
	// History returns the leases that are gone and whose objects had these names, by name, as far as the history still has them:
	// those of this mount, and those of paths in its namespace that no longer have a mount. After a restore, one may exist again.
	History func(names []string) (map[string]EndedLease, error)
	// Listed is set in an operator's comparison. An engine passes it the items of an InventoryPart that it has listed for its own
	// purposes, so that the part need not be listed again.
	Listed func(ctx context.Context, part string, items map[string]Item)
}

// IsFrozen reports whether the mount is frozen, and the round may go on all the same. It relies on a freeze being the only thing that makes
// MayDestroy fail while Allowed succeeds, so a task with RunsWhileMoving sees a move as a freeze.
func (r *Round) IsFrozen() bool { return r.MayDestroy() != nil && r.Allowed() == nil }

// EndedLease is a lease in the history.
type EndedLease struct {
	ID     string
	Role   string // its role; "" if the lease was of a mount at another path
	Forced bool   // it was revoked by force, so its object may still exist
}
