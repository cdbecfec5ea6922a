package lessor_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// Two mounts share a target, so both find the same orphan. The call of the later comparison arrives first.
func TestTwoComparisonsOfOneTargetMakeNoLeap(t *testing.T) {
	w := lessortest.New(t)
	ctx := t.Context()
	m := w.Enable("a", "fake", lease.MountConfig{})
	w.Enable("b", "fake", lease.MountConfig{})
	lost := w.Issue(m, "creds/a", w.Root(), nil).Lease

	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Name: lost.ExternalName(), Times: 1})
	stop := w.Lead()
	if _, err := w.Lessor.RevokePrefix(ctx, "", lost.ID, lessor.PrefixOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	stop()

	for _, path := range []string{"a", "b"} {
		if r, err := w.Reconciler.Reconcile(ctx, "", path, false); err != nil || r.Orphaned != 1 {
			t.Fatalf("%s: got %+v, %v; want one orphan", path, r, err)
		}
	}

	w.Clock.Advance(10 * time.Minute)
	seq := func() (n uint64) {
		w.State.Read(func(v *fsm.View) { n = v.Seq() })
		return n
	}
	before := seq()

	var overtaken atomic.Bool
	w.Fake.Observe(func(c fake.Call) {
		if c.Action != fake.Destroy || overtaken.Swap(true) {
			return
		}
		if _, err := w.Proposer.Propose(ctx, &command.Tick{}); err != nil { // any command
			t.Error(err)
		}
		if r, err := w.Reconciler.Reconcile(ctx, "", "b", true); err != nil || r.Destroyed != 1 {
			t.Errorf("b: got %+v, %v; want one destroyed", r, err)
		}
	})

	if _, err := w.Reconciler.Reconcile(ctx, "", "a", true); err != nil {
		t.Fatal(err)
	}
	if after := seq(); after > before+100 {
		t.Errorf("the fencing indexes leapt from %d to %d, but history never went back", before, after)
	}
}

// One mount. A lease is dropped by force while its repeat is at the target, and the repeat's cleanup overtakes a comparison's call.
func TestARepeatDoesNotOutdateAComparison(t *testing.T) {
	w := lessortest.New(t)
	ctx := t.Context()
	m := w.Enable("a", "fake", lease.MountConfig{})
	r := keyed(w, m, "creds/ci", nil)
	first, err := w.Lessor.Issue(ctx, r)
	if err != nil {
		t.Fatal(err)
	}
	w.Clock.Advance(10 * time.Minute)

	creating, resume, repeated := make(chan struct{}), make(chan struct{}), make(chan struct{})
	var comparing atomic.Bool
	w.Fake.Observe(func(c fake.Call) {
		switch {
		case c.Action == fake.Create:
			close(creating)
			<-resume
		case c.Action == fake.Destroy && comparing.Swap(false):
			close(resume)
			<-repeated
		}
	})

	go func() {
		defer close(repeated)
		_, _ = w.Lessor.Issue(ctx, r) // a conflict
	}()
	<-creating

	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: 1})
	stop := w.Lead()
	if _, err := w.Lessor.RevokePrefix(ctx, "", first.Lease.ID, lessor.PrefixOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	stop()

	comparing.Store(true)
	report, err := w.Reconciler.Reconcile(ctx, "", "a", true)
	if err != nil {
		t.Fatalf("comparison: %v", err)
	}
	if comparing.Load() {
		t.Fatalf("the comparison made no call for the orphan; its report is %+v", report)
	}

	w.State.Read(func(v *fsm.View) {
		if v.Seq() > 1000 {
			t.Errorf("the fencing indexes leapt to %d, but history never went back", v.Seq())
		}
	})
}
