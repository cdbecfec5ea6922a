package revocation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// jobInterval is how often a waiting command polls its job.
const jobInterval = 500 * time.Millisecond

// JobLookupTimeout is how long an interrupted command looks for its job. Only tests change it.
var JobLookupTimeout = 2 * time.Second

// WaitForJob waits for a job, and shows its progress at a terminal.
func WaitForJob(ctx context.Context, c *client.Client, out *kit.Output, id string) (*client.Job, error) {
	p := out.StartProgress()
	job, err := c.WithWrapTTL(0).WaitJob(ctx, id, p.Job)
	p.End()
	if err != nil {
		printJobControls(out, id)
	}
	return job, kit.Failed(err, "waiting for job %s (it continues in the background)", id)
}

// Follow calls do, which waits for a revocation, and meanwhile shows the progress of the newest job with this
// selector. There may be no such job, because a small revocation is finished at once. After an interrupt or a timeout it
// says that the job goes on.
func Follow(ctx context.Context, c *client.Client, out *kit.Output, selector string, do func() error) error {
	err := showingJob(ctx, c, out, selector, do)
	if errors.Is(err, context.Canceled) || timedOut(err) {
		explainGoesOn(out, lookUpJob(ctx, c, selector))
	}
	return err
}

// Force revokes a prefix by force, as Follow does. Such a job has no failures to report, so the wait for it can go on after the
// request has timed out.
func Force(ctx context.Context, c *client.Client, out *kit.Output, prefix string) (done client.Revoked, err error) {
	selector := "prefix:" + prefix
	err = showingJob(ctx, c, out, selector, func() (err error) {
		done, err = c.Revoke(ctx, prefix, client.RevokeOptions{Prefix: true, Force: true})
		return err
	})
	if !errors.Is(err, context.Canceled) && !timedOut(err) {
		return done, err
	}
	j := lookUpJob(ctx, c, selector)
	if ctx.Err() != nil || j == nil || j.Cause != "revoke-force" {
		explainGoesOn(out, j)
		return done, err
	}
	fmt.Fprintf(out.Stderr, "Still waiting for job %s: %d of %d leases are left. If their target hangs, each takes its revoke_timeout.\n"+
		"To give up sooner: leasehold secrets tune -revoke-timeout=1s MOUNT\n", j.ID, j.Left, j.Total)
	_, err = WaitForJob(ctx, c, out, j.ID)
	return client.Revoked{Job: j.ID, Leases: j.Total}, err
}

// timedOut reports whether the client, a proxy or the node has stopped waiting.
func timedOut(err error) bool {
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Code == client.Uncertain {
		return true
	}
	return errors.Is(err, context.DeadlineExceeded) || os.IsTimeout(err)
}

// lookUpJob is openJob for a command that was interrupted or has timed out. It returns nil if it cannot tell.
func lookUpJob(ctx context.Context, c *client.Client, selector string) *client.Job {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), JobLookupTimeout)
	defer cancel()
	j, _ := openJob(ctx, c, selector)
	return j
}

// explainGoesOn says that a revocation outlasts the command. j may be nil.
func explainGoesOn(out *kit.Output, j *client.Job) {
	if j != nil {
		fmt.Fprintf(out.Stderr, "The revocation continues as job %s.\n", j.ID)
		printJobControls(out, j.ID)
	} else {
		fmt.Fprintln(out.Stderr, `If the revocation has started, it continues: "leasehold lease jobs" lists it, and -pause ID pauses it.`)
	}
}

// openJob returns the newest job with this selector that has not finished, or nil.
func openJob(ctx context.Context, c *client.Client, selector string) (*client.Job, error) {
	jobs, err := c.WithWrapTTL(0).Jobs(ctx)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs.Data.Jobs {
		if j.Selector == selector && j.State != client.JobFinished {
			return &j, nil
		}
	}
	return nil, nil
}

// showingJob calls do, and meanwhile shows the progress of a job at a terminal.
func showingJob(ctx context.Context, c *client.Client, out *kit.Output, selector string, do func() error) error {
	p := out.StartProgress()
	if !p.Visible() {
		return do()
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(jobInterval):
			}
			j, err := openJob(ctx, c, selector)
			if err != nil {
				return
			}
			if j != nil {
				p.Job(j)
			}
		}
	}()
	err := do()
	cancel()
	<-done
	p.End()
	return err
}

// PrintJobHint prints the command that shows the progress of a job.
func PrintJobHint(out *kit.Output, id string) {
	if id != "" {
		fmt.Fprintf(out.Stderr, "To follow it: leasehold lease jobs -follow %s\n", id)
	}
}

// printJobControls prints the commands for a job that is no longer waited for.
func printJobControls(out *kit.Output, id string) {
	PrintJobHint(out, id)
	fmt.Fprintf(out.Stderr, "To pause it: leasehold lease jobs -pause %s\n", id)
}
