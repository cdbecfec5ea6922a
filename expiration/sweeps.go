package expiration

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// jobsPerWalk is the number of jobs that are looked at before each plan. It is more than one Expire command can open.
const jobsPerWalk = 2 * MaxExpire

// sweepingJobs sorts the jobs that are still marking leases by tenant. The state has them in one list, which a tenant can make long, so
// that list is walked in steps, again and again.
type sweepingJobs struct {
	byTenant map[string]ordered.Set[uint64] // the IDs of the jobs that were found; some may have swept since
	next     uint64                         // the ID at which the next step begins
}

// walk makes one step through the state's list.
func (s *sweepingJobs) walk(v *fsm.View) {
	from := s.next
	s.next = 0

	seen := 0
	v.SweepingJobsFrom(from, func(j *lease.Job) bool {
		if seen == jobsPerWalk {
			s.next = j.ID
			return false
		}
		seen++

		tenant := lease.Tenant(v.NamespacePath(j.Selector.Namespace))
		if s.byTenant[tenant] == nil {
			s.byTenant[tenant] = ordered.NewSet[uint64]()
		}
		s.byTenant[tenant].Insert(j.ID)
		return true
	})
}

// oldest returns the value for InProgress.Jobs, and forgets the jobs that it finds to have swept.
func (s *sweepingJobs) oldest(v *fsm.View) map[string][]uint64 {
	// Each of the other tenants gets at least one of the sweeps.
	most := max(MaxSweeps-(len(s.byTenant)-1), 1)

	oldest := make(map[string][]uint64)
	for tenant, ids := range s.byTenant {
		var swept []uint64
		ids.Scan(func(id uint64) bool {
			if j := v.Job(id); j != nil && j.State == lease.JobSweeping {
				oldest[tenant] = append(oldest[tenant], id)
			} else {
				swept = append(swept, id)
			}
			return len(oldest[tenant]) < most
		})

		for _, id := range swept {
			ids.Delete(id)
		}
		if ids.Len() == 0 {
			delete(s.byTenant, tenant)
		}
	}
	return oldest
}

// tenantJob is a job with its tenant.
type tenantJob struct {
	tenant string
	id     uint64
}

// planSweeps plans the next step for each of the jobs whose turn it is.
func planSweeps(todo *Todo, busy *InProgress) {
	jobs, jobsOf := jobsInTurn(busy)

	// A single job may have two steps outstanding. Then both are packed into one log entry, or the second is ready when the first
	// returns.
	stepsPerJob := 1
	if len(jobs) == 1 {
		stepsPerJob = 2
	}

	outstanding := 0
	for _, steps := range busy.Sweeps {
		outstanding += steps
	}

	// The tenants share the budget, and the jobs of each share its part. So a single large job is fast, and many small ones run side by
	// side.
	for _, j := range jobs {
		limit := sweepBudget / len(jobsOf) / jobsOf[j.tenant]
		for steps := busy.Sweeps[j.id]; steps < stepsPerJob && outstanding+len(todo.Sweeps) < MaxSweeps; steps++ {
			todo.Sweeps = append(todo.Sweeps, &command.Sweep{Job: j.id, Limit: uint32(limit)})
			todo.LastSweep = j.tenant
		}
	}
}

// jobsInTurn returns up to MaxSweeps jobs, for which the tenants take turns, and how many of them each tenant has.
func jobsInTurn(busy *InProgress) (jobs []tenantJob, jobsOf map[string]int) {
	var queues []fair.Queue[tenantJob]
	for _, tenant := range tenantsInTurn(busy.Jobs, busy.LastSweep) {
		var q fair.Queue[tenantJob]
		for _, id := range busy.Jobs[tenant] {
			q.Items = append(q.Items, tenantJob{tenant, id})
		}
		queues = append(queues, q)
	}

	jobsOf = make(map[string]int)
	for j := range fair.InTurn(queues) {
		jobs = append(jobs, j)
		jobsOf[j.tenant]++
		if len(jobs) == MaxSweeps {
			break
		}
	}
	return jobs, jobsOf
}
