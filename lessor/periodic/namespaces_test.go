package periodic_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// All work fails at the mount "db" of a nested namespace. The root namespace has a healthy mount of the same name, which an operator
// must not be sent to.
func TestProblemsAndLogLinesNameTheNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		r := &rig{t: t}
		r.World = lessortest.NewWith(t, lessortest.Options{
			Backends: []backend.Backend{failingInNamespaces()},
			Log:      slog.New(slog.NewTextHandler(&log, nil)),
		})
		r.Enable("db", "busy", lease.MountConfig{})
		r.EnableIn("shop/eu/", "db", "busy")
		r.lead()

		const advice = `run "leasehold write -namespace=shop/eu -f db/reset/main"`
		r.pass(1)
		want := "shop/eu/db/: work: " + advice + "\nshop/eu/db/roles/app: " + advice
		if got := fmt.Sprint(r.Periodic.Failing()); got != want {
			t.Errorf("failing: got %q, want %q", got, want)
		}

		r.pass(70)
		overdue := fmt.Sprint(r.Periodic.Overdue())
		if !strings.HasPrefix(overdue, "shop/eu/db/roles/app was due at ") {
			t.Errorf("overdue: got %q, want it to start with the full path", overdue)
		}
		if !strings.HasSuffix(overdue, advice) {
			t.Errorf("overdue: got %q, want it to end in %q", overdue, advice)
		}

		for _, want := range []string{
			fmt.Sprintf(`msg="periodic work failed" work=work mount=db/ namespace=shop/eu/ err=%q`, advice),
			fmt.Sprintf(`msg="periodic work has a warning" work=work mount=db/ namespace=shop/eu/ path=config warning=%q`, advice),
			fmt.Sprintf(`msg="a rotation failed" mount=db/ namespace=shop/eu/ path=roles/app err=%q`, advice),
			`msg="a line of the engine" mount=db/ namespace=shop/eu/`,
		} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("got the log\n%s\nwant %s", log.String(), want)
			}
		}
	})
}

// failingInNamespaces returns an engine with a task and an account, both of which fail outside the root namespace.
func failingInNamespaces() *backend.Spec {
	failure := errors.New(`run "leasehold write -f db/reset/main"`)

	engine := fake.New().Spec()
	engine.Type = "busy"
	engine.Tasks = []backend.Task{{
		Name: "work", Timeout: time.Minute,
		Run: func(_ context.Context, round *backend.Round) (lease.Time, error) {
			if round.Mount.Namespace == "" {
				return 0, nil
			}
			round.Warn("config", failure.Error())
			round.Log.Warn(round.Mount, "a line of the engine")
			return 0, failure
		},
	}}

	var date lease.Time // only the timers of the failing mount use it
	engine.Rotators = []backend.Rotator{{
		Timeout: time.Minute,
		Paths:   func(backend.Store) ([]string, error) { return []string{"roles/app"}, nil },
		Due: func(req *backend.Request, _ string) (backend.Due, error) {
			if req.Mount.Namespace == "" {
				return backend.Due{}, nil
			}
			if date == 0 {
				date = req.Now
			}
			return backend.Due{At: date, Date: date}, nil
		},
		Run: func(context.Context, *backend.Round, string) error { return failure },
	}}
	return engine
}
