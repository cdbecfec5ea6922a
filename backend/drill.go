package backend

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// disconnect returns the engine as it is in a drill. It takes over only the parts of s that cannot reach the target, so a part
// that is added to Spec is absent in drills until it is listed here.
func disconnect(s *Spec) *Spec {
	d := disconnected{s.API}
	out := &Spec{
		Type: s.Type, Options: s.Options, Level: s.Level, CheckOptions: s.CheckOptions, ChangeOptions: s.ChangeOptions,
		API: d, NormalizePath: s.NormalizePath, Exists: s.Exists, Target: d, Inventory: d.Inventory,
	}
	for _, v := range s.Variants {
		out.Variants = append(out.Variants, disconnect(v))
	}
	return out
}

// disconnected serves what is stored and refuses everything else.
type disconnected struct{ API }

// Handle refuses all writes, since any of them may test a connection or rotate a password.
func (d disconnected) Handle(ctx context.Context, req *Request) (*Response, error) {
	if class, err := d.Route(req.Operation, req.Path); err != nil {
		return nil, err
	} else if class != Query {
		return nil, lease.ErrDrill
	}
	return d.API.Handle(ctx, req)
}

func (disconnected) Prepare(context.Context, *Request) (*Plan, error) { return nil, lease.ErrDrill }

func (disconnected) Create(context.Context, *Intent) (*Created, error) {
	return nil, NothingCreated(lease.ErrDrill)
}

func (disconnected) Renew(context.Context, *Renewal) (time.Duration, error) { return 0, lease.ErrDrill }

// Destroy fails, because success would tell a caller who has mistaken the cluster that the credential is gone.
func (disconnected) Destroy(context.Context, *Destruction) error { return Permanent(lease.ErrDrill) }

func (disconnected) Inventory(context.Context, *InventoryRequest, func(Item) error) error {
	return lease.ErrDrill
}
