package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestS17_TidyingADeepLine: tidying works in steps of limited size, even if every owner depends on a chain of a thousand tokens.
// It ends only the leases that lost their owners with the end of that chain.
func TestS17_TidyingADeepLine(t *testing.T) {
	const depth, limit = 1000, 64
	w := newWorld(t)
	w.token("lives", "", 100*time.Hour)
	w.token("top", "", time.Hour)
	parent := "top"
	for i := range depth {
		name := fmt.Sprintf("chain%d", i)
		w.token(name, parent, 100*time.Hour)
		w.issue(fmt.Sprintf("locks/%04d/1", i), name, 50*time.Hour)
		w.issue(fmt.Sprintf("locks/%04d/2", i), "lives", 50*time.Hour)
		parent = name
	}

	w.advance(time.Hour)
	job := w.must(&command.OpenTidy{})[0].Job
	ended, steps := 0, 1
	for ; ; steps++ {
		r := w.must(&command.Sweep{Epoch: 1, Job: job.ID, Limit: limit})[0]
		if r.Count > limit {
			t.Fatalf("a step of %d ended %d", limit, r.Count)
		}
		ended += r.Count
		if r.Job.State != lease.JobSweeping {
			break
		}
	}

	leases := 3*depth + 3 // two for each token of the chain, its own, and those of top, lives and the root token
	want := leases/limit + 1
	if steps > want+1 {
		t.Errorf("%d steps, want about %d", steps, want)
	}
	if ended != depth {
		t.Errorf("%d ended, want %d", ended, depth)
	}
	w.s.Read(func(v *fsm.View) {
		if got := v.MountCounts(plainMount).Total(); got != depth {
			t.Errorf("%d locks are left, want the %d of the living", got, depth)
		}
	})
	w.check()
}

// TestTidyIsOneAtATime: if a step of another leader has finished the job, the result says so, and the next request opens a new
// job.
func TestTidyIsOneAtATime(t *testing.T) {
	w := newWorld(t)
	results := w.do(&command.OpenTidy{}, &command.OpenTidy{}, &command.Sweep{Epoch: 1, Job: 9, Limit: 10}, &command.OpenTidy{})
	first, again, swept, second := results[0], results[1], results[2], results[3]

	if first.Job == nil {
		t.Fatalf("the first order opened no job: %+v", first)
	}
	if first.Repeated {
		t.Fatalf("the first order counts as repeated: %+v", first)
	}
	if first.Job.ID != first.Seq {
		t.Fatalf("the first order's job has the ID %d, want its seq %d", first.Job.ID, first.Seq)
	}
	if first.Job.Cause != lease.CauseTidy {
		t.Fatalf("the first order's job has the cause %q, want %q", first.Job.Cause, lease.CauseTidy)
	}
	if first.Job.Force {
		t.Fatalf("the first order's job uses force: %+v", first.Job)
	}
	switch {
	case again.Job == nil:
		t.Errorf("while it sweeps: got %+v, want job %d again", again, first.Job.ID)
	case !again.Repeated:
		t.Errorf("while it sweeps: the order does not count as repeated: %+v", again)
	case again.Job.ID != first.Job.ID:
		t.Errorf("while it sweeps: got job %d, want %d again", again.Job.ID, first.Job.ID)
	case again.Job.State != lease.JobSweeping:
		t.Errorf("while it sweeps: the job is %s, want it sweeping", again.Job.State)
	}

	if swept.Err == nil {
		t.Fatalf("job 9 is none: %+v", swept)
	}
	if !second.Repeated {
		t.Errorf("it sweeps still: %+v", second)
	}

	w.sweep(first.Job.ID, 10)
	switch r := w.must(&command.OpenTidy{})[0]; {
	case r.Repeated:
		t.Errorf("after it has swept: the order counts as repeated: %+v", r)
	case r.Job.ID == first.Job.ID:
		t.Errorf("after it has swept: got job %d again, want another", r.Job.ID)
	}
	w.check()
}
