package database

import (
	"context"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// roleChecks has a value for each static role whose server has changed. Only the task in failover.go uses it.
var roleChecks = stored.Collection[roleCheck]{Prefix: "failover/static-roles/", Noun: "check of the static role"}

// roleCheck remembers where a role was repaired, so that a load balancer that alternates between servers causes no endless repairs.
type roleCheck struct {
	Due       bool        `json:"due,omitempty"` // the server has changed since the last repair
	Passwords passwordSet `json:"passwords"`     // at the last repair
	Runs      runs        `json:"runs"`          // those that are known to have Passwords
}

// passwordSet changes whenever other passwords of a role must work.
type passwordSet struct {
	Rotated   lease.Time `json:"rotated"`
	InOverlap bool       `json:"in_overlap,omitempty"`
}

func (r *staticRole) passwordSet(now lease.Time) passwordSet {
	return passwordSet{Rotated: r.Rotated, InOverlap: r.inOverlap(now)}
}

// markStaticRoles makes the connection's roles due, unless a run is known to have their passwords.
func (f *failoverRound) markStaticRoles(ctx context.Context, run string) error {
	roles, err := staticRolesByConnection(f.Store)
	if err != nil {
		return err
	}
	for _, r := range roles[f.name] {
		err := roleChecks.Update(ctx, f.Store, r.name, func(c *roleCheck, _ bool) error {
			if c.Due || (r.Pending == nil && c.Passwords == r.passwordSet(f.CurrentTime()) && slices.Contains(c.Runs, run)) {
				return stored.ErrKeep
			}
			c.Due = true
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// repairStaticRoles waits for the end of a freeze: at an SQL server, setting a password takes another one away.
func (f *failoverRound) repairStaticRoles(ctx context.Context, run string) error {
	names, err := roleChecks.Names(f.Store)
	if err != nil || f.MayDestroy() != nil {
		return err
	}
	return repairEach(ctx, f.Now, names, func(ctx context.Context, name string) error {
		if err := f.repairStaticRole(ctx, name, run); err != nil {
			return fmt.Errorf("static role %q: %w", name, err)
		}
		return nil
	})
}

// repairStaticRole leaves a role due while it is not enforced, or a rotation may have replaced its password.
func (f *failoverRound) repairStaticRole(ctx context.Context, name, run string) error {
	check, err := roleChecks.Get(f.Store, name)
	if check == nil || !check.Due {
		return err
	}
	done, err := f.engine.statics.Lock(ctx, f.Mount.ID, name)
	if err != nil {
		return err
	}
	defer done()
	r, err := staticRoles.Get(f.Store, name)
	if r == nil || r.Connection != f.name || !r.enforced(f.Lineage()) || (r.Pending != nil && r.Pending.Username == r.Current.Username) {
		return err
	}
	if set := r.passwordSet(f.CurrentTime()); set != check.Passwords {
		check = &roleCheck{Passwords: set}
	}
	s := &staticRun{req: f.Request, name: name, role: r, allowed: f.MayDestroy}
	if err := f.engine.withServer(ctx, s, s.redoLostChanges); err != nil || r.Pending != nil {
		return err
	}
	check.Due, check.Runs = false, check.Runs.with(run)
	return roleChecks.Put(ctx, f.Store, name, check)
}

// redoLostChanges gives the accounts of an enforced role exactly the passwords that must work.
func (s *staticRun) redoLostChanges(ctx context.Context) error {
	r, now := s.role, s.req.CurrentTime()
	if r.Former != nil && r.formerSharesAccount() && !r.inOverlap(now) { // resetCurrent would set the former password too
		if err := s.follow(ctx, overlapOver, s.observe()); err != nil {
			return err
		}
	}
	if err := s.setIfRefused(ctx, r.Current, s.resetCurrent); err != nil {
		return err
	}
	switch {
	case r.Pending != nil: // the other account is being rotated
		return nil
	case r.inOverlap(now) && !r.formerSharesAccount():
		return s.setIfRefused(ctx, r.Former.Credential, s.resetFormer)
	case r.inOverlap(now), r.Overlap == 0:
		return nil
	case r.Former == nil: // its password is forgotten, so no login can show whether the end of the overlap was lost
		r.Former = &former{Credential: dialect.Credential{Username: r.idleUsername()}, Until: now}
	}
	return s.follow(ctx, overlapOver, s.observe())
}

// setIfRefused does not log in again afterwards, since the account may not be allowed to do so from here.
func (s *staticRun) setIfRefused(ctx context.Context, c dialect.Credential, set func(context.Context) result) error {
	outcome := s.try(ctx, c)
	if outcome.refused || outcome.final {
		outcome = set(ctx)
	}
	switch {
	case outcome.err != nil:
		return outcome.err
	case s.role.Refused:
		return s.follow(ctx, idle, observation{current: outcome})
	}
	return nil
}

func (s *staticRun) resetFormer(ctx context.Context) result {
	return s.setPassword(ctx, "set the password again", s.change(ctx, s.role.Former.Credential))
}
