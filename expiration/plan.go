package expiration

import (
	"cmp"
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of one plan.
const (
	MaxExpire         = 512              // leases ended by one Expire command
	maxRefBytes       = 48 << 10         // bytes of lease IDs at which an expiry, batch or retry is full, far below a command's limit
	maxScan           = 2048             // waiting leases of one endpoint that each query of a plan looks at
	MaxSweeps         = 32               // revocation jobs swept at once
	sweepBudget       = fsm.MaxSweep     // leases and tokens that the jobs may end together, with one step each
	claimTimeoutGrace = 10 * time.Second // time between the deadline of the last call and the time-out of its claim
)

// Limits of slow calls, which are calls to which a target does not respond soon. They occupy no worker, so that hanging targets do
// not delay working ones.
const (
	slowAfter = 250 * time.Millisecond // a call counts as slow after this time
	MaxSlow   = 1024                   // slow calls in addition to those of the workers, without the reserve of InProgress.CallLimit
)

// InProgress is the work under way, which the plan does not start again.
type InProgress struct {
	Leases map[string]bool           // the IDs of the leases that are being claimed or destroyed
	Mounts map[string]int            // number of these leases and of batches, by mount UUID
	Calls  map[lease.Endpoint]int    // the same by endpoint
	Turns  map[lease.Endpoint]uint64 // the order of the last calls: the higher, the later
	Sweeps map[uint64]int            // number of outstanding steps by job

	// Each of these is set while a command of its kind is outstanding.
	Expiring, Claiming, Ticking bool // Expire, Claim and Tick
	Retrying, Reporting         bool // RetryRevocations and SetMountHealth

	Streaks map[lease.Endpoint]Streaks // whose turn it is among the leases of an endpoint
	Targets map[lease.Endpoint]*Target // what is known about targets
	Rates   map[string]*Rate           // how much of each mount's revoke_rate is used, by mount UUID

	LockOuts     map[lease.Endpoint]*LockOut // the progress of the batches at each endpoint
	BatchLimit   *fair.Limit                 // divides the lock-outs between the tenants
	DestroyLimit *fair.Limit                 // the same for the batches that destroy
	CanLockOut   func(mountType string) bool // whether a type of mount supports batches; nil if none does

	Workers   int            // maximum number of leases that are claimed or destroyed at the same time, without slow calls
	Slow      map[string]int // number of Leases whose calls are slow, by tenant
	CallLimit *fair.Limit    // divides all Leases between the tenants; its size is Workers and MaxSlow together

	Jobs map[string][]uint64 // the IDs of the oldest jobs that are still marking leases, by tenant

	// These say who was served last by each kind of command. The strings are tenants.
	LastExpire, LastClaim            LastServed
	LastSweep, LastRetry, LastReport string
}

// Claim is an attempt at one lease that the plan wants to make.
type Claim struct {
	ID string
	lease.Endpoint
	Tenant string
	Probe  bool // the attempt is a probe, whose result decides when the next may be made
	Rated  bool // the attempt counts towards the mount's rate
}

// Todo is the result of a plan: what to do now.
type Todo struct {
	Expire       []*command.Ref          // the leases to end, in one command
	Batches      []Batch                 // the batches to begin
	Claim        []Claim                 // the attempts to begin, in one command
	ClaimTimeout time.Duration           // the timeout of that command's claims
	Sweeps       []*command.Sweep        // the next steps of revocation jobs
	Tick         bool                    // a Tick is needed
	Retry        *Retry                  // leases to make due before their time; nil if there are none
	Report       *command.SetMountHealth // a change of a target's health to record; nil if there is none

	// Wake is when something is due next, as far as is known; 0 if nothing will be.
	Wake lease.Time

	// These update the fields of InProgress with the same names. LastExpire has only the tenants that this plan serves.
	LastExpire                       LastServed
	LastSweep, LastRetry, LastReport string
}

// Plan decides what to do at now. It changes nothing, and must be called inside fsm.State.Read. Its cost is limited for each mount and
// endpoint, however many leases are due there.
func Plan(now lease.Time, v *fsm.View, busy *InProgress) Todo {
	todo := Todo{LastSweep: busy.LastSweep, LastRetry: busy.LastRetry, LastReport: busy.LastReport}

	// The state machine sorts the due index and serves locks only when it applies an entry. A Tick is such an entry.
	locksDue := v.LocksDue()
	locksWait := locksDue != 0 && locksDue <= now
	todo.Tick = !busy.Ticking && (v.Undrained(now) || locksWait)

	// The plan ends nothing while the state is held after a restore (S23). The release of the hold wakes the loop.
	if v.RestoreHold() != nil {
		return todo
	}

	todo.Wake = v.NextDue()
	todo.wakeAt(now, locksDue)

	if mounts := v.EndedMounts(now); !busy.Expiring && len(mounts) > 0 {
		planExpire(&todo, now, v, byTenant(v, mounts, busy.LastExpire))
	}

	// Batches are planned before attempts, so that a batch gets its mount's next free slot.
	if mounts := v.AttemptMounts(now); !busy.Claiming && len(mounts) > 0 {
		tenants := byTenant(v, mounts, busy.LastClaim)
		planLockOuts(&todo, now, v, busy, tenants)
		planClaims(&todo, now, v, busy, tenants)
	}

	planSweeps(&todo, busy)
	planTargets(&todo, now, v, busy)
	return todo
}

// wakeAt makes sure that the next plan is made no later than at, if that is in the future. A Wake that is not after now is replaced: that
// work is due already, and the loop wakes when the work under way ends.
func (t *Todo) wakeAt(now, at lease.Time) {
	if at > now && (t.Wake <= now || at < t.Wake) {
		t.Wake = at
	}
}

// mountQueue holds the leases of one mount that a plan has chosen, in the order of their turns.
type mountQueue struct {
	leases []*lease.Lease
	probes map[string]bool // the IDs of the leases whose attempts are probes
	rated  bool            // the mount has a revoke_rate
}

// planClaims gives the free workers to leases that are due for an attempt. The next worker goes to the tenant that has fewest.
//
// Each tenant's claims fit into CallLimit. Those of several together may not, and then the loop leaves out the last.
func planClaims(todo *Todo, now lease.Time, v *fsm.View, busy *InProgress, tenants []tenantMounts) {
	// Slow calls are among busy.Leases, but occupy no worker.
	freeWorkers := busy.Workers - len(busy.Leases)
	for _, slow := range busy.Slow {
		freeWorkers += slow
	}
	if freeWorkers <= 0 {
		return
	}

	// Slow calls do not count for a tenant's turn either. Otherwise its hanging targets would cost its working ones every turn.
	var queues []fair.Queue[Claim]
	for _, t := range tenants {
		if calls, room := usage(busy.CallLimit, t.tenant); room > 0 {
			claims := claimsOf(todo, now, v, busy, t, min(freeWorkers, room))
			queues = append(queues, fair.Queue[Claim]{Held: calls - busy.Slow[t.tenant], Items: claims})
		}
	}

	// All claims go into one command, whose timeout must be long enough for each of their mounts.
	for c := range fair.InTurn(queues) {
		todo.Claim = append(todo.Claim, c)
		todo.ClaimTimeout = max(todo.ClaimTimeout, mountConfig(v, c.MountID).RevokeTimeout+claimTimeoutGrace)
		if len(todo.Claim) == freeWorkers {
			return
		}
	}
}

// claimsOf returns up to limit attempts of one tenant. Its mounts take turns.
func claimsOf(todo *Todo, now lease.Time, v *fsm.View, busy *InProgress, t tenantMounts, limit int) []Claim {
	var queues []fair.Queue[Claim]
	for _, mount := range t.mounts {
		// The attempts of a mount that gets a batch are left to the next plan.
		if todo.hasBatchAt(mount) {
			continue
		}

		var q mountQueue
		if rate := mountConfig(v, mount).RevokeRate; rate > 0 {
			q = ratedAttempts(todo, now, v, busy, t.tenant, mount, limit, rate)
		} else {
			q = attempts(now, v, busy, t.tenant, mount, limit)
		}
		if len(q.leases) > 0 {
			queues = append(queues, fair.Queue[Claim]{Items: q.claims(t.tenant)})
		}
	}

	// If not every mount can get a worker, those without a running call come first. They must not wait for mounts whose calls may hang.
	if len(queues) > limit {
		// All mounts with a call compare as equal, so they keep their turns.
		hasCall := func(q fair.Queue[Claim]) int { return min(busy.Mounts[q.Items[0].MountID], 1) }
		slices.SortStableFunc(queues, func(a, b fair.Queue[Claim]) int { return cmp.Compare(hasCall(a), hasCall(b)) })
	}

	var claims []Claim
	for c := range fair.InTurn(queues) {
		claims = append(claims, c)
		if len(claims) == limit {
			break
		}
	}
	return claims
}

// claims returns the attempts at the leases of the queue.
func (q *mountQueue) claims(tenant string) []Claim {
	claims := make([]Claim, len(q.leases))
	for i, l := range q.leases {
		claims[i] = Claim{ID: l.ID, Endpoint: l.Endpoint(), Tenant: tenant, Probe: q.probes[l.ID], Rated: q.rated}
	}
	return claims
}

// mountConfig returns the settings of a mount with the defaults filled in, or just the defaults if it is gone.
func mountConfig(v *fsm.View, id string) lease.MountConfig {
	var conf lease.MountConfig
	if m := v.Mount(id); m != nil {
		conf = m.Config
	}
	return conf.WithDefaults()
}
