package httpapi

import (
	"strconv"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

func (h *leaseHandlers) jobRoutes() []route {
	return []route{
		{path: "sys/leases/jobs", operation: read, access: sudo, large: true, input: jobListFields,
			output: client.JobList{}, serve: h.listJobs, help: "Lists revocations of many leases, newest first: limit, omit_expiries."},
		{path: "sys/leases/jobs/{id}", operation: read, access: sudo, input: field.NewTable(inPath("id", "The ID of the job.")),
			output: client.Job{}, serve: h.readJob, help: "Returns the progress of a revocation."},
		{path: "sys/leases/jobs/{id}", operation: write, where: onLeader, access: sudo, input: paceFields, output: client.Job{},
			serve: h.paceJob, help: "Pauses or resumes the destruction of a revocation's credentials: paused, rate (attempts a second)."},
	}
}

var jobListFields = field.NewTable(pageLimit,
	flagField("omit_expiries", "Whether to leave out the finished jobs of tokens that have expired. They do not count towards the limit."))

var paceFields = field.NewTable(inPath("id", "The ID of the job."),
	flagField("paused", "Whether to stop destroying the credentials of its leases. The leases stay revoked."),
	numberField("rate", "The maximum number of credentials to destroy per second; 0: no limit."))

// listJobs serves sys/leases/jobs.
func (h *leaseHandlers) listJobs(c *call) (response, error) {
	in := c.reader()
	limit, jobsOf := in.Int("limit", 0), h.lessor.Jobs
	if in.Bool("omit_expiries", false) {
		jobsOf = h.lessor.JobsWithoutExpiries
	}
	if err := in.Err(); err != nil {
		return response{}, err
	}

	list := client.JobList{Jobs: []client.Job{}}
	for _, j := range jobsOf(c.ns.id, limit) {
		list.Jobs = append(list.Jobs, describeJob(j))
	}
	c.tellNoneFound(len(list.Jobs) == 0)
	return response{data: list, warnings: in.Warnings(), mountType: systemType}, nil
}

// jobID returns the ID of the job that the path names.
func (s *resource) jobID() (uint64, error) {
	id, err := strconv.ParseUint(s.captured, 10, 64)
	if err != nil {
		return 0, lease.Errorf(lease.Invalid, "the job ID must be a number")
	}
	return id, nil
}

// readJob serves GET sys/leases/jobs/:id.
func (h *leaseHandlers) readJob(c *call) (response, error) {
	id, err := c.jobID()
	if err != nil {
		return response{}, err
	}

	j, err := h.lessor.Job(c.ns.id, id)
	if err != nil {
		return response{}, err
	}
	return response{data: describeJob(j), mountType: systemType}, nil
}

// paceJob serves POST sys/leases/jobs/:id.
func (h *leaseHandlers) paceJob(c *call) (response, error) {
	id, err := c.jobID()
	if err != nil {
		return response{}, err
	}

	// A parameter that is missing stays nil, which leaves that setting of the job as it is.
	in := c.reader()
	var pace lessor.Pace
	if in.Has("paused") {
		paused := in.Bool("paused", false)
		pace.Paused = &paused
	}
	if in.Has("rate") {
		rate := in.Int("rate", 0)
		pace.Rate = &rate
	}

	if pace == (lessor.Pace{}) {
		in.Failf("paused or rate must be specified")
	}
	if err := in.Err(); err != nil {
		return response{}, err
	}

	j, err := h.lessor.PaceJob(c.ctx, c.ns.id, id, pace)
	if err != nil {
		return response{}, err
	}
	return response{data: describeJob(j), warnings: in.Warnings(), mountType: systemType}, nil
}
