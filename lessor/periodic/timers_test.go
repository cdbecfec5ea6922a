package periodic_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/periodic"
)

// rotating is a rig whose engine rotates accounts. The part of a path before its slash is the account's server.
type rotating struct {
	*rig
	mu        sync.Mutex // guards the fields below
	schedules map[string]*rotation.Schedule
	begun     map[string][]lease.Time
	audited   []audit.Event
	checkAt   lease.Time // when accounts have other work than their rotation; 0: never
	settings  string
}

// newRotating returns a rig whose rotations call target.
func newRotating(t *testing.T, target func(ctx context.Context, path string) error) *rotating {
	r := &rotating{rig: &rig{t: t}, schedules: make(map[string]*rotation.Schedule), begun: make(map[string][]lease.Time)}

	engine := fake.New().Spec()
	engine.Type = "busy"
	engine.Rotators = []backend.Rotator{{Timeout: time.Hour,
		Paths: func(backend.Store) (paths []string, _ error) {
			r.locked(func() { paths = slices.Collect(maps.Keys(r.schedules)) })
			return paths, nil
		},
		Due: func(req *backend.Request, path string) (due backend.Due, _ error) {
			r.locked(func() {
				due = r.schedules[path].Due(req.Now)
				due.At, due.Settings = cmp.Or(r.checkAt, due.At), r.settings
			})
			due.Server, _, _ = strings.Cut(path, "/")
			return due, nil
		},
		Run: func(ctx context.Context, round *backend.Round, path string) error {
			r.locked(func() { r.begun[path] = append(r.begun[path], round.Now) })
			err := target(ctx, path)
			if err == nil {
				r.locked(func() { r.schedules[path].Rotated(round.CurrentTime()) })
			}
			round.ReportRotation(ctx, backend.Rotation{Path: path, Role: "app", Account: "login", Err: err})
			return err
		}}}

	r.World = lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine},
		Audit: func(list ...audit.Event) { r.locked(func() { r.audited = append(r.audited, list...) }) }})
	r.mount = r.Enable("db", "busy", lease.MountConfig{})
	return r
}

func succeeds(context.Context, string) error { return nil }

func (r *rotating) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

// add adds n accounts, whose paths end in their numbers, as a request would.
func (r *rotating) add(prefix string, n int, period time.Duration) {
	for i := range n {
		r.locked(func() {
			r.schedules[fmt.Sprint(prefix, i)] = &rotation.Schedule{Period: period, Next: r.Clock.Now().Add(period)}
		})
	}
	r.Periodic.Changed(r.mount.ID)
}

// wait lets time pass in steps.
func (r *rotating) wait(d, step time.Duration) {
	for synctest.Wait(); d > 0; d -= step {
		r.Clock.Advance(step)
		time.Sleep(step)
		synctest.Wait()
	}
}

// starts returns when the runs for the accounts with a prefix began, sorted.
func (r *rotating) starts(prefix string) (times []lease.Time) {
	r.locked(func() {
		for path, list := range r.begun {
			if strings.HasPrefix(path, prefix) {
				times = append(times, list...)
			}
		}
	})
	slices.Sort(times)
	return times
}

func (r *rotating) events() (list []string) {
	r.State.Read(func(v *fsm.View) {
		parts, _ := v.Journal(fsm.Events, 0)
		for _, p := range parts {
			r.must(p.Each(func(rec journal.Record) bool {
				if strings.HasPrefix(rec.ID, "db/") {
					list = append(list, strings.TrimSpace(fmt.Sprintln(rec.Kind, rec.ID, rec.Role, rec.Cause, rec.Error)))
				}
				return true
			}))
		}
	})
	return list
}

func TestAnAccountRotatesAtItsDates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRotating(t, succeeds)
		r.lead()
		begin := r.Clock.Now()
		r.add("main/a", 1, 7*time.Second)
		r.pass(20)
		if got, want := r.starts(""), []lease.Time{begin.Add(7 * time.Second), begin.Add(14 * time.Second)}; !slices.Equal(got, want) {
			t.Errorf("got rotations at %v, want %v", got, want)
		}
	})
}

func TestNoRotationBeginsAgainstAnObstacle(t *testing.T) {
	for name, begin := range obstacles {
		synctest.Test(t, func(t *testing.T) {
			r := newRotating(t, succeeds)
			r.add("main/a", 1, 10*time.Second)
			r.lead()

			end := begin(r.rig)
			r.pass(75)
			stops := name != "breaker" && name != "another cluster"
			if n := len(r.starts("")); (n == 0) != stops {
				t.Errorf("%s: got %d rotations", name, n)
			}
			if overdue := r.Periodic.Overdue(); (overdue != nil) != (name == "freeze" || name == "hold") {
				t.Errorf("%s: overdue is %v", name, overdue)
			}

			if end == nil || !stops {
				return
			}
			end()
			r.pass(3)
			if len(r.starts("")) != 1 {
				t.Errorf("%s: got %d rotations after its end, want 1", name, len(r.starts("")))
			}
			if r.Periodic.Overdue() != nil {
				t.Errorf("%s: overdue after its end = %v, want nothing", name, r.Periodic.Overdue())
			}
		})
	}
}

func TestAMoveThatDoesNotEndLeavesRotationsOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRotating(t, succeeds)
		r.add("main/a", 1, 10*time.Second)
		r.lead()
		r.Issue(r.mount, "creds/a", r.Root(), nil) // holds up the move until it is destroyed
		r.propose(&command.MoveMount{Id: r.mount.ID, Path: "other/"})
		r.pass(75)

		if len(r.starts("")) != 0 {
			t.Errorf("got %d rotations during the move, want none", len(r.starts("")))
		}
		if !strings.Contains(fmt.Sprint(r.Periodic.Overdue()), "being moved") {
			t.Errorf("overdue = %v, want it to say that the mount is being moved", r.Periodic.Overdue())
		}
	})
}

func TestOtherWorkThatFailsDoesNotDelayADate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRotating(t, func(context.Context, string) error { return errors.New("refused") })
		r.checkAt = r.Clock.Now()
		date := r.checkAt.Add(40 * time.Second)
		r.add("main/a", 1, 40*time.Second)
		r.lead()
		r.pass(40)
		if !slices.Contains(r.starts(""), date) {
			t.Errorf("got runs at %v, want one at %v", r.starts(""), date)
		}
	})
}

func TestRotationsAreSpreadAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRotating(t, succeeds)
		r.add("main/a", 100, time.Hour)
		r.Clock.Advance(24 * time.Hour)
		r.lead()
		r.wait(5*time.Second, 20*time.Millisecond)

		if times := r.starts(""); len(times) != 100 {
			t.Errorf("got %d rotations, want 100", len(times))
		} else if len(slices.Compact(times)) != 100 {
			t.Error("some rotations began at the same time, want 100 different times")
		}
	})
}

func TestAccountsThatHangDoNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRotating(t, func(ctx context.Context, path string) error {
			if strings.Contains(path, "hangs") {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		r.add("dead/hangs", 100, 5*time.Second)
		r.add("main/hangs", periodic.MaxPerServer, 5*time.Second)
		r.add("main/quick", 1, 6*time.Second)
		r.lead()
		r.pass(30)

		hanging, quick := len(r.starts("dead/")), len(r.starts("main/quick"))
		if hanging != periodic.MaxSlowPerServer {
			t.Errorf("got %d runs at the server that hangs, want %d", hanging, periodic.MaxSlowPerServer)
		}
		if quick != 5 {
			t.Errorf("got %d runs of the quick account, want 5", quick)
		}
	})
}

func TestAFailingRotationIsRetriedAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		repaired := make(chan struct{})
		r := newRotating(t, func(context.Context, string) error {
			select {
			case <-repaired:
				return nil
			default:
				return errors.New("refused")
			}
		})
		r.add("main/a", 1, time.Hour)
		r.lead()
		r.Clock.Advance(time.Hour)

		r.pass(30)
		if fmt.Sprint(r.Periodic.Failing()) != "db/main/a0: refused" {
			t.Errorf("at first: failing = %v, want db/main/a0: refused", r.Periodic.Failing())
		}
		if r.Periodic.OverdueCount() != 0 {
			t.Errorf("at first: overdue = %v, want nothing", r.Periodic.Overdue())
		}

		r.pass(90)
		text := fmt.Sprint(r.Periodic.Overdue())
		if r.Periodic.OverdueCount() != 1 {
			t.Errorf("later: %d are overdue, want 1: %s", r.Periodic.OverdueCount(), text)
		}
		if !strings.HasPrefix(text, "db/main/a0 was due at ") {
			t.Errorf("later: overdue = %q, want it to start with when db/main/a0 was due", text)
		}
		if !strings.HasSuffix(text, ": refused") {
			t.Errorf("later: overdue = %q, want it to end in the cause, refused", text)
		}

		close(repaired)
		r.pass(31)
		if r.Periodic.Overdue() != nil {
			t.Errorf("after the repair: overdue = %v, want nothing", r.Periodic.Overdue())
		}
		if r.Periodic.Failing() != nil {
			t.Errorf("after the repair: failing = %v, want nothing", r.Periodic.Failing())
		}

		want := []string{"rotate_failed db/main/a0 app scheduled refused", "rotated db/main/a0 app scheduled"}
		if got := r.events(); !slices.Equal(got, want) {
			t.Errorf("got the events %q, want %q", got, want)
		}

		n := len(r.starts(""))
		if n < 8 || n > 14 {
			t.Fatalf("got %d attempts, want 8 to 14", n)
		}
		if len(r.audited) != n {
			t.Fatalf("got %d audit records, want one for each of %d attempts", len(r.audited), n)
		}

		first, last := r.audited[0], r.audited[n-1]
		if first.Kind != audit.RotateFailed {
			t.Errorf("first audit record: kind = %v, want %v", first.Kind, audit.RotateFailed)
		}
		if first.Error != "refused" {
			t.Errorf("first audit record: error = %q, want refused", first.Error)
		}
		if last.Kind != audit.Rotated {
			t.Errorf("last audit record: kind = %v, want %v", last.Kind, audit.Rotated)
		}
		if last.Attempt != n {
			t.Errorf("last audit record: attempt = %d, want %d", last.Attempt, n)
		}
		if last.Path != "db/main/a0" {
			t.Errorf("last audit record: path = %q, want db/main/a0", last.Path)
		}
		if last.ExternalName != "login" {
			t.Errorf("last audit record: external name = %q, want login", last.ExternalName)
		}
	})
}

func TestOnlyNewSettingsEndThePauseAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRotating(t, func(context.Context, string) error { return errors.New("refused") })
		r.add("main/a", 1, 5*time.Second)
		r.lead()
		const failures = 6 // the pause is then 15 s or more
		for len(r.starts("")) < failures {
			r.pass(1)
		}
		for retries, settings := range []string{"", "corrected"} {
			r.locked(func() { r.settings = settings })
			r.Periodic.Changed(r.mount.ID)
			r.wait(500*time.Millisecond, 100*time.Millisecond)
			if got := len(r.starts("")) - failures; got != retries {
				t.Errorf("with the settings %q: got %d retries, want %d", settings, got, retries)
			}
		}
	})
}

func TestARotationThatPanicsIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRotating(t, func(context.Context, string) error { panic("boom") })
		r.add("main/a", 1, 5*time.Second)
		r.lead()
		r.pass(10)
		if len(r.starts("")) < 2 {
			t.Errorf("got %d attempts", len(r.starts("")))
		}
	})
}
