package periodic_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// An engine limits the callers of its locks over all mounts. The work of one tenant hangs in more namespaces than that limit has room for.
func TestHangingWorkOfOneTenantLeavesAnotherTheLocksOfItsEngine(t *testing.T) {
	const callers = 16

	for name, declare := range map[string]func(*backend.Spec, lockedWork){"tasks": declareTask, "rotations": declareRotator} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &rig{t: t}
				locks := backend.NewKeyedLock(callers)

				engine := fake.New().Spec()
				engine.Type = "busy"
				declare(engine, func(ctx context.Context, round *backend.Round) error {
					return locks.Do(ctx, round.Mount.ID, "account", func() error {
						if round.Mount.Path == "well/" {
							r.rounds.Add(1)
						} else {
							<-ctx.Done()
						}
						return nil
					})
				})

				r.World = lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}})
				for i := range 2 * callers {
					r.EnableIn(fmt.Sprintf("loud/n%d/", i), "db", "busy")
				}
				r.lead()

				r.EnableIn("quiet/", "well", "busy")
				if n := r.pass(10); n == 0 {
					t.Errorf("the quiet tenant's work has not run: %v", r.Periodic.Failing())
				}
			})
		})
	}
}

type lockedWork func(context.Context, *backend.Round) error

func declareTask(engine *backend.Spec, do lockedWork) {
	engine.Tasks = []backend.Task{{
		Name: "work", Timeout: time.Hour,
		Run: func(ctx context.Context, round *backend.Round) (lease.Time, error) { return 0, do(ctx, round) },
	}}
}

// declareRotator gives each mount one account, which is always due.
func declareRotator(engine *backend.Spec, do lockedWork) {
	engine.Rotators = []backend.Rotator{{
		Timeout: time.Hour,
		Paths:   func(backend.Store) ([]string, error) { return []string{"roles/app"}, nil },
		Due:     func(req *backend.Request, _ string) (backend.Due, error) { return backend.Due{At: req.Now}, nil },
		Run:     func(ctx context.Context, round *backend.Round, _ string) error { return do(ctx, round) },
	}}
}
