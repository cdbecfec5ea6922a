package expiration

import (
	"cmp"
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of one plan.
const (
	MaxExpire         = 512              // leases ended by one Expire command
	maxRefBytes       = 48 << 10         // of lease IDs in one command, so that it stays far below the maximum size of a command
	maxScan           = 2048             // waiting leases of one endpoint that each query of a plan looks at
	MaxSweeps         = 32               // revocation jobs swept at once
	sweepBudget       = fsm.MaxSweep     // leases and tokens that one step of each job may end together
	claimTimeoutGrace = 10 * time.Second // time between the deadline of the last call and the time-out of its claim
)

// Limits of slow calls, which are calls to which a target does not respond soon. They occupy no worker, so that hanging targets do
// not delay working ones.
const (
	slowAfter = 250 * time.Millisecond // a call counts as slow after this time
	MaxSlow   = 1024                   // slow calls in addition to those of the workers
)

// InProgress is the work under way, which the plan does not start again.
type InProgress struct {
	Leases map[string]bool           // IDs being claimed or destroyed
	Mounts map[string]int            // number of these leases and of batches, by mount UUID
	Calls  map[lease.Endpoint]int    // the same by endpoint
	Turns  map[lease.Endpoint]uint64 // the higher, the later its last call began
	Sweeps map[uint64]int            // number of outstanding steps by job

	Expiring, Claiming, Ticking bool // such a command is outstanding
	Retrying, Reporting         bool // such a command is outstanding

	Targets map[lease.Endpoint]*Target // what is known about targets
	Rates   map[string]*Rate           // by mount UUID

	LockOuts   map[lease.Endpoint]*LockOut
	Batches    int                         // number of batches under way
	CanLockOut func(mountType string) bool // nil: no type can

	Workers int // maximum number of leases that are claimed or destroyed at the same time, without slow calls
	Slow    int // number of Leases whose calls are slow

	// The mounts that were served last. The next plan begins with the mounts that follow in order of their UUIDs.
	LastExpireMount, LastClaimMount string
}

// Claim is an attempt at one lease that the plan wants to make.
type Claim struct {
	ID string
	lease.Endpoint
	Probe bool // its result decides when the next probe may be made
	Rated bool // counts towards the mount's rate
}

// Todo is the result of a plan: what to do now.
type Todo struct {
	Expire       []*command.Ref
	Batches      []Batch
	Claim        []Claim
	ClaimTimeout time.Duration // applies to all claims
	Sweeps       []*command.Sweep
	Tick         bool
	Retry        *Retry
	Report       *command.SetMountHealth
	Wake         lease.Time // when something is due next, as far as is known; 0: never

	LastExpireMount, LastClaimMount string
}

// Plan decides what to do at now. It reads v and changes nothing, so it must be called inside fsm.State.Read. Its cost is
// limited, however much is due.
func Plan(now lease.Time, v *fsm.View, busy *InProgress) Todo {
	todo := Todo{LastExpireMount: busy.LastExpireMount, LastClaimMount: busy.LastClaimMount}
	locksDue := v.LocksDue()
	todo.Tick = !busy.Ticking && (v.Undrained(now) || (locksDue != 0 && locksDue <= now))
	if v.RestoreHold() != nil {
		return todo // nothing ends while the state is held (S23); the release wakes the loop
	}
	todo.Wake = v.NextDue()
	todo.wakeAt(now, locksDue)
	if mounts := v.EndedMounts(now); !busy.Expiring && len(mounts) > 0 {
		planExpire(&todo, now, v, inTurn(mounts, busy.LastExpireMount))
	}
	if mounts := v.AttemptMounts(now); !busy.Claiming && len(mounts) > 0 {
		mounts = planLockOuts(&todo, now, v, busy, inTurn(mounts, busy.LastClaimMount))
		planClaims(&todo, now, v, busy, mounts)
	}
	todo.Sweeps = planSweeps(v, busy)
	planTargets(&todo, now, v, busy)
	return todo
}

// wakeAt makes sure that the next plan is made at the latest at at. A Wake that is not after now does not count: that work is due
// already, and the loop wakes when the work under way ends.
func (t *Todo) wakeAt(now, at lease.Time) {
	if at > now && (t.Wake <= now || at < t.Wake) {
		t.Wake = at
	}
}

// inTurn rotates sorted mounts so that those after the last one served come first.
func inTurn(mounts []string, last string) []string {
	at, found := slices.BinarySearch(mounts, last)
	if found {
		at++
	}
	return append(slices.Clone(mounts[at:]), mounts[:at]...)
}

// mountQueue holds the leases of one mount that wait.
type mountQueue struct {
	mount  string
	leases []*lease.Lease
	probes map[string]bool // IDs of those that are probes
	rated  bool
}

// roundRobin calls take with the first lease of each queue, then the second of each, until take returns false.
func roundRobin(queues []mountQueue, take func(from mountQueue, l *lease.Lease) bool) {
	for round, some := 0, true; some; round++ {
		some = false
		for _, l := range queues {
			if round < len(l.leases) {
				some = true
				if !take(l, l.leases[round]) {
					return
				}
			}
		}
	}
}

// ended returns up to limit leases of a mount that are past their end, the oldest first.
func ended(now lease.Time, v *fsm.View, mount string, limit int) []*lease.Lease {
	if limit <= 0 {
		return nil
	}
	var found []*lease.Lease
	v.Ended(mount, now, func(l *lease.Lease) bool {
		found = append(found, l)
		return len(found) < limit
	})
	return found
}

// planExpire plans to end leases that are past their end. Each mount has an equal share of the batch. What some mounts do not
// need goes to those with more leases.
func planExpire(todo *Todo, now lease.Time, v *fsm.View, mounts []string) {
	share, left := max(1, MaxExpire/len(mounts)), MaxExpire
	queues := make([]mountQueue, len(mounts))
	for i, mount := range mounts {
		queues[i] = mountQueue{mount: mount, leases: ended(now, v, mount, min(share, left))}
		left -= len(queues[i].leases)
	}
	for i, l := range queues {
		if n := len(l.leases); left > 0 && n == share {
			queues[i].leases = ended(now, v, l.mount, share+left)
			left -= len(queues[i].leases) - n
		}
	}
	size := 0
	roundRobin(queues, func(from mountQueue, l *lease.Lease) bool {
		todo.Expire = append(todo.Expire, &command.Ref{Id: l.ID, Generation: uint64(l.Generation)})
		todo.LastExpireMount = from.mount
		size += len(l.ID)
		return size < maxRefBytes
	})
}

// planClaims fills the free slots with leases that are due for an attempt. The mounts take turns.
func planClaims(todo *Todo, now lease.Time, v *fsm.View, busy *InProgress, mounts []string) {
	free := busy.Workers + min(busy.Slow, MaxSlow) - len(busy.Leases)
	if free <= 0 {
		return
	}
	var queues []mountQueue
	timeouts := map[string]time.Duration{}
	for _, mount := range mounts {
		conf := mountConfig(v, mount)
		timeouts[mount] = conf.RevokeTimeout
		limit := free
		if conf.RevokeRate > 0 {
			left, next := busy.Rates[mount].callsLeft(conf.RevokeRate, now)
			limit = min(limit, left)
			todo.wakeAt(now, next)
		}
		l := attempts(now, v, busy, mount, limit)
		l.rated = conf.RevokeRate > 0
		if l.rated {
			l.leases = withinRate(todo, now, busy, l, conf.RevokeRate)
		}
		if len(l.leases) > 0 {
			queues = append(queues, l)
		}
	}
	if len(queues) > free { // mounts without a running call do not wait for mounts whose calls may hang
		slices.SortStableFunc(queues, func(a, b mountQueue) int {
			return cmp.Compare(min(busy.Mounts[a.mount], 1), min(busy.Mounts[b.mount], 1))
		})
	}
	roundRobin(queues, func(from mountQueue, l *lease.Lease) bool {
		todo.Claim = append(todo.Claim, Claim{ID: l.ID, Endpoint: l.Endpoint(), Probe: from.probes[l.ID], Rated: from.rated})
		todo.LastClaimMount = from.mount
		todo.ClaimTimeout = max(todo.ClaimTimeout, timeouts[from.mount]+claimTimeoutGrace)
		free--
		return free > 0
	})
}

func mountConfig(v *fsm.View, id string) lease.MountConfig {
	var conf lease.MountConfig
	if m := v.Mount(id); m != nil {
		conf = m.Config
	}
	return conf.WithDefaults()
}

// planSweeps plans the next step for each of the oldest jobs that are still marking leases. They share the budget, so that a single
// large job is fast and many small ones run side by side. A single job may be two steps ahead: both are packed into one log entry
// then, or the second is ready when the first returns.
func planSweeps(v *fsm.View, busy *InProgress) []*command.Sweep {
	jobs, ahead, outstanding := v.SweepingJobs(MaxSweeps), 1, 0
	if len(jobs) == 1 {
		ahead = 2
	}
	for _, n := range busy.Sweeps {
		outstanding += n
	}
	var sweeps []*command.Sweep
	for _, j := range jobs {
		for n := busy.Sweeps[j.ID]; n < ahead && outstanding+len(sweeps) < MaxSweeps; n++ {
			sweeps = append(sweeps, &command.Sweep{Job: j.ID, Limit: uint32(sweepBudget / len(jobs))})
		}
	}
	return sweeps
}
