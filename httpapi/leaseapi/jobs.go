package leaseapi

import (
	"strconv"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

var jobListFields = field.NewTable(param.Limit,
	param.Flag("omit_expiries", "Whether to leave out the finished jobs of tokens that have expired. They do not count towards the limit."))

var paceFields = field.NewTable(param.InPath("id", "The ID of the job."),
	param.Flag("paused", "Whether to stop destroying the credentials of its leases. The leases stay revoked."),
	param.Number("rate", "The maximum number of credentials to destroy per second; 0: no limit."))

// listJobs serves sys/leases/jobs.
func (h *leaseHandlers) listJobs(c route.Call) (route.Response, error) {
	in := c.Reader()
	limit, jobsOf := in.Int("limit", 0), h.lessor.Jobs
	if in.Bool("omit_expiries", false) {
		jobsOf = h.lessor.JobsWithoutExpiries
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	list := client.JobList{Jobs: []client.Job{}}
	for _, j := range jobsOf(c.Namespace().ID, limit) {
		list.Jobs = append(list.Jobs, describeJob(j))
	}
	return route.Response{Data: list, MountType: route.SystemType, Notes: &route.Notes{NoneFound: len(list.Jobs) == 0}}, nil
}

// jobID returns the ID of the job that the path names.
func jobID(c route.Call) (uint64, error) {
	id, err := strconv.ParseUint(c.Captured(), 10, 64)
	if err != nil {
		return 0, lease.Errorf(lease.Invalid, "the job ID must be a number")
	}
	return id, nil
}

// readJob serves GET sys/leases/jobs/:id.
func (h *leaseHandlers) readJob(c route.Call) (route.Response, error) {
	id, err := jobID(c)
	if err != nil {
		return route.Response{}, err
	}

	j, err := h.lessor.Job(c.Namespace().ID, id)
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{Data: describeJob(j), MountType: route.SystemType}, nil
}

// paceJob serves POST sys/leases/jobs/:id.
func (h *leaseHandlers) paceJob(c route.Call) (route.Response, error) {
	id, err := jobID(c)
	if err != nil {
		return route.Response{}, err
	}

	// A parameter that is missing stays nil, which leaves that setting of the job as it is.
	in := c.Reader()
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
		return route.Response{}, err
	}

	j, err := h.lessor.PaceJob(c.Context(), c.Namespace().ID, id, pace)
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{Data: describeJob(j), MountType: route.SystemType}, nil
}

func describeJob(j *lease.Job) client.Job {
	return client.Job{
		ID: strconv.FormatUint(j.ID, 10), Selector: j.Selector.Kind.String() + ":" + j.Selector.Display, Cause: string(j.Cause),
		State: j.State.String(), Total: j.Total, Done: j.Done, Failed: j.Failed, Left: j.Left(),
		Paused: j.Paused, Rate: j.Rate,
		Started: j.Started.Std(), Finished: describe.Time(j.Finished),
	}
}
