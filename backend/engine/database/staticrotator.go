package database

import (
	"context"
	"errors"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

func (b *Backend) staticRotator() backend.Rotator {
	return backend.Rotator{
		Timeout: rotateTimeout,
		Paths: func(store backend.Store) ([]string, error) {
			names, err := staticRoles.Names(store)
			for i, name := range names {
				names[i] = staticRoles.Prefix + name
			}
			return names, err
		},
		Due: func(req *backend.Request, path string) (backend.Due, error) {
			r, err := staticRoles.Get(req.Store, strings.TrimPrefix(path, staticRoles.Prefix))
			if r == nil {
				return backend.Due{}, err
			}
			return r.due(req), nil
		},
		Run:      b.runStatic,
		Describe: describeStatic,
	}
}

func describeStatic(req *backend.Request, path string) (*backend.RotatedAccount, error) {
	name := strings.TrimPrefix(path, staticRoles.Prefix)
	r, err := staticRoles.Get(req.Store, name)
	if r == nil {
		return nil, err
	}
	account := r.Schedule.Describe(req.Now)
	account.Role, account.Usernames, account.RotatePath = name, r.Usernames, "rotate-role/"+name
	account.Next, account.Overlap = r.nextRotation(req.Now), r.Overlap
	if !r.TakenOver {
		account.Last = r.Rotated.Add(-r.Ahead)
	}
	if r.Former != nil {
		account.OverlapEnds = r.Former.Until
	}
	return account, nil
}

func (b *Backend) runStatic(ctx context.Context, round *backend.Round, path string) error {
	name := strings.TrimPrefix(path, staticRoles.Prefix)
	done, err := b.statics.Lock(ctx, round.Mount.ID, name)
	if err != nil {
		return err
	}
	defer done()
	r, err := staticRoles.Get(round.Store, name)
	if r == nil {
		return err
	}
	s := &staticRotation{req: round.Request, name: name, role: r, allowed: round.Allowed}
	return b.withServer(ctx, s, s.doWhatIsDue)
}

// withServer runs fn with the pool of the role's connection.
func (b *Backend) withServer(ctx context.Context, s *staticRotation, fn func(context.Context) error) error {
	return missingIsInvalid(b.pools.use(ctx, s.req.Store, poolKey{s.req.Mount.ID, s.role.Connection}, func(p *pool) error {
		s.pool = p
		return fn(ctx)
	}))
}

func (s *staticRotation) doWhatIsDue(ctx context.Context) error {
	r, now := s.role, s.req.CurrentTime()
	switch {
	case r.Lineage != s.req.Lineage():
		return s.reportAsCheck(ctx, s.checkAfterRestore)
	case r.unfinished():
		return s.rotate(ctx, r.idleUsername(), false)
	case r.Former != nil && r.Former.Until <= now:
		return s.reportAsCheck(ctx, s.retire)
	case r.Former == nil && r.Schedule.IsDue(now):
		return s.rotate(ctx, r.idleUsername(), false)
	case r.CheckAt == 0 || r.CheckAt > now || r.Schedule.Paused:
		return nil
	case r.enforced(s.req.Lineage()):
		return s.reportAsCheck(ctx, s.checkForFailover)
	}
	return s.reportAsCheck(ctx, s.checkAfterMove)
}

// reportAsCheck runs work other than a rotation, and records it as the connection's last call if it shows whether the server works.
func (s *staticRotation) reportAsCheck(ctx context.Context, work func(context.Context) error) error {
	err := work(ctx)
	if s.pool.nodes != nil { // the comparison of its nodes is recorded each second
		return err
	}
	own, _ := errors.AsType[*lease.Error](err)
	succeeded := err == nil && s.role.Current.Password != "" // without a password there is nothing to try
	failed := own != nil && own.Code == lease.Upstream && own.Err != nil && !backend.IsRefusal(err)
	if !s.reported && (succeeded || failed) {
		s.req.ReportCheck(ctx, connections.Prefix+s.role.Connection, err)
	}
	return err
}
