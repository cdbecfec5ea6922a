package sim

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
)

var errProcessGone = errors.New("the process is gone")

// gate is the engine of one life of a node. All lives share one target. Calls of a dead life have no effect.
type gate struct {
	*fake.Backend
	n *life
}

// pass records a call to the target and carries it out, with a delay in each direction.
func (g gate) pass(ctx context.Context, e event, work func(ctx context.Context) error) error {
	ctx, cancel := g.n.untilEnd(ctx)
	defer cancel()
	if err := g.n.sim.pause(ctx, 5*time.Millisecond); err != nil {
		return err
	}
	if g.n.gone() {
		return errProcessGone
	}

	e.Node, e.Life, e.Leading = g.n.id, g.n.number, g.n.leading.Load() > 0
	e.At = g.n.sim.since()
	g.n.sim.note(e)

	err := work(ctx)
	e.End = g.n.sim.since()
	e.Done = true
	if err != nil {
		e.Err = err.Error()
	}
	g.n.sim.note(e)

	if err == nil {
		err = g.n.sim.pause(ctx, 5*time.Millisecond)
	}
	return err
}

// Create implements backend.Target.
func (g gate) Create(ctx context.Context, in *backend.Intent) (out *backend.Created, err error) {
	e := event{Action: string(fake.Create), ID: in.LeaseID, Name: in.ExternalName, Gen: in.Generation, Fence: uint64(in.Fence)}
	err = g.pass(ctx, e, func(ctx context.Context) error {
		most := time.Duration(1)
		switch { // calls that arrive meanwhile must not overtake this one
		case g.n.sim.chance(5):
			most = time.Second
		case g.n.sim.chance(150):
			most = 2 * callLimit // longer than some callers wait
		}
		if err := g.n.sim.pause(ctx, most); err != nil {
			return err
		}
		out, err = g.Backend.Create(ctx, in)
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// Renew implements backend.Target.
func (g gate) Renew(ctx context.Context, r *backend.Renewal) (ttl time.Duration, err error) {
	e := event{Action: string(fake.Renew), ID: r.LeaseID, Name: r.ExternalName, Gen: r.Generation, Fence: uint64(r.Fence)}
	err = g.pass(ctx, e, func(ctx context.Context) error {
		ttl, err = g.Backend.Renew(ctx, r)
		return err
	})
	return ttl, err
}

// Destroy implements backend.Target.
func (g gate) Destroy(ctx context.Context, d *backend.Destruction) error {
	e := event{Action: string(fake.Destroy), ID: d.LeaseID, Name: d.ExternalName, Gen: d.Generation, Fence: uint64(d.Fence)}
	return g.pass(ctx, e, func(ctx context.Context) error {
		if g.n.sim.opts.bug == leaks && g.n.sim.chance(20) {
			return nil
		}
		return g.Backend.Destroy(ctx, d)
	})
}
