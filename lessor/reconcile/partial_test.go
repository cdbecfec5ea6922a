package reconcile_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// partedTarget divides the fake target into a part for each role.
type partedTarget struct {
	ageless bool // it does not say when an item was created

	mu     sync.Mutex // guards faults
	faults map[string]func(context.Context) error
}

func down(context.Context) error { return errors.New("it is down") }

func hangs(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func divide(w *lessortest.World, roles ...string) *partedTarget {
	target := &partedTarget{faults: map[string]func(context.Context) error{}}
	engine := w.Backends.OfType("fake")
	engine.InventoryParts = func(backend.Store) (parts []backend.InventoryPart, _ error) {
		for _, role := range roles {
			parts = append(parts, backend.InventoryPart{Path: "roles/" + role, Role: role, Server: role})
		}
		return parts, nil
	}

	engine.Inventory = func(ctx context.Context, r *backend.InventoryRequest, fn func(backend.Item) error) error {
		role := strings.TrimPrefix(r.Part, "roles/")
		target.mu.Lock()
		fault := target.faults[role]
		target.mu.Unlock()
		if fault != nil {
			return fault(ctx)
		}
		return w.Fake.Inventory(ctx, r, func(it backend.Item) error {
			if it.Role != role {
				return nil
			}
			if target.ageless {
				it.Created = time.Time{}
			}
			return fn(it)
		})
	}
	return target
}

func (p *partedTarget) set(role string, fault func(context.Context) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults[role] = fault
}

func TestAPartialComparisonShowsTheRestAndChangesNothing(t *testing.T) {
	for _, order := range [][]string{{"a", "b"}, {"b", "a"}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			w := lessortest.New(t)
			m := w.Enable("db", "fake", lease.MountConfig{})
			orphan := orphanAt(t, w, m)
			missing := w.Issue(m, "creds/a", w.Root(), nil).Lease
			w.Fake.Remove(missing.ExternalName())
			w.Issue(m, "creds/b", w.Root(), nil)
			w.RestoreElsewhere(t, false)
			release(t, w)
			w.Clock.Advance(10 * time.Minute)
			divide(w, order...).set("b", down)

			r, err := w.Reconciler.Reconcile(t.Context(), "", "db", true)
			lessortest.WantError(t, err, lease.Upstream, "it is down")
			if r == nil {
				t.Fatal("got no report beside the error")
			}
			if len(r.Failures) != 1 || r.Failures[0].Path != "roles/b" {
				t.Fatalf("failures = %+v, want only roles/b", r.Failures)
			}

			if !slices.Equal(r.Orphans, []string{orphan}) {
				t.Errorf("orphans = %q, want that of a, %s", r.Orphans, orphan)
			}
			if !slices.Equal(r.Missing, []string{missing.ID}) {
				t.Errorf("missing = %q, want the lease of a, %s", r.Missing, missing.ID)
			}
			if r.Unseen != 1 {
				t.Errorf("unseen = %d, want 1, the lease of b", r.Unseen)
			}
			if r.Young != 0 {
				t.Errorf("young orphans = %d, want none", r.Young)
			}
			if !w.Lives(orphan) {
				t.Error("the orphan was destroyed, want it left alone")
			}

			w.State.Read(func(v *fsm.View) {
				if !v.AwaitsReconcile(m.ID) {
					t.Error("the scheduled comparisons were resumed")
				}
			})
		})
	}
}

func TestAPartialComparisonKeepsTheAgeOfOrphansThatItCannotSee(t *testing.T) {
	w := lessortest.New(t)
	orphan := orphanAt(t, w, w.Enable("db", "fake", lease.MountConfig{}))
	target := divide(w, "a", "b")
	target.ageless = true
	if _, err := w.Reconciler.Reconcile(t.Context(), "", "db", false); err != nil {
		t.Fatal(err)
	}

	w.Clock.Advance(time.Hour)
	target.set("a", down)
	if _, err := w.Reconciler.Reconcile(t.Context(), "", "db", false); err == nil {
		t.Fatal("got no error")
	}

	target.set("a", nil)
	r, err := w.Reconciler.Reconcile(t.Context(), "", "db", true)
	if err != nil {
		t.Errorf("comparison after the outage: %v", err)
	}
	if w.Lives(orphan) {
		t.Errorf("the orphan lives, want it destroyed; the report is %+v", r)
	}
}

func TestPartsThatHangDelayAFailureOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		orphan := orphanAt(t, w, w.Enable("db", "fake", lease.MountConfig{}))
		target := divide(w, "first", "second", "third", "a")
		target.set("first", down)
		target.set("second", hangs)
		target.set("third", hangs)

		began := time.Now()
		r, err := w.Reconciler.Reconcile(t.Context(), "", "db", false)
		lessortest.WantError(t, err, lease.Upstream, "it is down")
		switch {
		case r == nil:
			t.Error("got no report beside the error")
		case len(r.Failures) != 3:
			t.Errorf("failures = %+v, want three", r.Failures)
		case !slices.Equal(r.Orphans, []string{orphan}):
			t.Errorf("orphans = %q, want %s", r.Orphans, orphan)
		}
		if took := time.Since(began); took > 15*time.Second {
			t.Errorf("it took %s, want at most 15s", took)
		}
	})
}

func TestAPartThatHangsUntilTheDeadlineHidesNothing(t *testing.T) {
	for _, order := range [][]string{{"a", "b"}, {"b", "a"}} {
		synctest.Test(t, func(t *testing.T) {
			w := lessortest.New(t)
			m := w.Enable("db", "fake", lease.MountConfig{})
			orphan := orphanAt(t, w, m)
			w.Issue(m, "creds/a", w.Root(), nil)
			divide(w, order...).set("b", hangs)

			// What the search for lost changes, which has waited for the same server, has left of the request's 90 s.
			ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
			defer cancel()
			r, err := w.Reconciler.Reconcile(ctx, "", "db", false)
			switch {
			case r == nil:
				t.Errorf("%q: got no report, and the error %v", order, err)
			case r.Items != 2:
				t.Errorf("%q: items = %d, want the 2 at a; the error is %v", order, r.Items, err)
			case !slices.Equal(r.Orphans, []string{orphan}):
				t.Errorf("%q: orphans = %q, want %s; the error is %v", order, r.Orphans, orphan, err)
			case len(r.Failures) != 1:
				t.Errorf("%q: failures = %+v, want only b", order, r.Failures)
			}
		})
	}
}

func TestAnOrphanIsDestroyedThroughTheFirstPartThatHasIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		orphan := orphanAt(t, w, w.Enable("db", "fake", lease.MountConfig{}))
		w.Clock.Advance(time.Hour)
		divide(w, "empty", "slow", "quick")

		// Only the item of the slow part is old enough to be destroyed.
		w.Backends.OfType("fake").Inventory = func(ctx context.Context, r *backend.InventoryRequest, fn func(backend.Item) error) error {
			switch r.Part {
			case "roles/slow":
				time.Sleep(time.Second)
				return w.Fake.Inventory(ctx, r, fn)
			case "roles/quick":
				return fn(backend.Item{ExternalName: orphan})
			}
			return nil
		}

		r, err := w.Reconciler.Reconcile(t.Context(), "", "db", true)
		if err != nil {
			t.Errorf("comparison: %v", err)
		}
		if w.Lives(orphan) {
			t.Errorf("the orphan lives, want it destroyed; the report is %+v", r)
		}
	})
}

func TestAScheduledComparisonLogsEachPartThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		w := lessortest.NewWith(t, lessortest.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
		m := w.EnableIn("shop/", "db", "fake")
		if err := w.Mounts.Tune(t.Context(), m.Namespace, "db", mounts.TuneRequest{Config: everyHour}); err != nil {
			t.Fatal(err)
		}
		orphan := orphanAt(t, w, m)
		target := divide(w, "a", "b", "c")
		target.set("b", down)
		target.set("c", down)

		lead(t, w)(time.Hour + time.Minute)

		for _, line := range []string{
			`could not be compared.* mount=db/ namespace=shop/ path=roles/b .*it is down`,
			`could not be compared.* mount=db/ namespace=shop/ path=roles/c .*it is down`,
			`its target differ" mount=db/ namespace=shop/ .* orphans=1 .* destroyed=0 .* partial=true`,
		} {
			if !regexp.MustCompile(line).MatchString(log.String()) {
				t.Errorf("no line matches %s:\n%s", line, &log)
			}
		}
		if !w.Lives(orphan) {
			t.Error("a partial comparison has destroyed the orphan")
		}
	})
}

func TestAPanicFailsOnlyItsPart(t *testing.T) {
	w := lessortest.New(t)
	orphan := orphanAt(t, w, w.Enable("db", "fake", lease.MountConfig{}))
	divide(w, "b", "a").set("b", func(context.Context) error { panic("a bug") })

	r, err := w.Reconciler.Reconcile(t.Context(), "", "db", false)
	if err == nil {
		t.Error("got no error, want that of the part that panicked")
	}
	if r == nil {
		t.Fatalf("got no report, and the error %v", err)
	}
	if len(r.Failures) != 1 {
		t.Errorf("failures = %+v, want one", r.Failures)
	}
	if !slices.Equal(r.Orphans, []string{orphan}) {
		t.Errorf("orphans = %q, want %s", r.Orphans, orphan)
	}
}
