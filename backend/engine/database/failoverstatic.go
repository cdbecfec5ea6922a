package database

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// saveTimeout limits storing a roleCheck, which must not be skipped when a server has used up repairTimeout.
const saveTimeout = 5 * time.Second

// roleChecks has a value for each static role whose server has changed. Only the task in failover.go uses it.
var roleChecks = stored.Collection[roleCheck]{Prefix: "failover/static-roles/", Noun: "check of the static role"}

// roleCheck is what a change of server has left to do for a role, and what must not be repeated.
type roleCheck struct {
	Doubt doubt          `json:"doubt,omitempty"`           // a change of server raises it, and only resolve lowers it
	Moved movedPasswords `json:"moved_passwords,omitempty"` // bothMoved implies doubtCurrent
	// SetFailed means that the role is Refused only because the repair could not set its password, so it keeps trying.
	SetFailed bool `json:"set_failed,omitempty"`

	Passwords passwordSet `json:"passwords"`
	Runs      runs        `json:"runs"` // known to have Passwords, so that a load balancer causes no endless repairs

	Revision string `json:"revision"`                // of the role
	Refused  doubt  `json:"refused_doubt,omitempty"` // its password is not tried again at that revision, which could lock the account
}

func (c *roleCheck) due() bool { return c.Doubt != noDoubt }

// resolve goes on to the next doubt.
func (c *roleCheck) resolve() {
	if c.Refused == c.Doubt {
		c.Refused = noDoubt
	}
	c.Moved = min(c.Moved, formerMoved)
	c.SetFailed = false
	c.Doubt--
}

// forgetOutdated drops what was known about an earlier state of the role.
func (c *roleCheck) forgetOutdated(r *staticRole, now lease.Time) {
	if r.Rotated != c.Passwords.Rotated && c.Moved != noneMoved {
		c.Moved--
	}
	if set := r.passwordSet(now); set != c.Passwords || r.Pending != nil {
		c.Passwords, c.Runs = set, nil
	}
	if r.Schedule.Paused {
		c.SetFailed = false
	}
	if r.Revision != c.Revision {
		c.Revision, c.Refused = r.Revision, noDoubt
	}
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
func (f *failoverRound) markStaticRoles(ctx context.Context, run string, newAddress bool) error {
	roles, err := staticRolesByConnection(f.Store)
	if err != nil {
		return err
	}
	for _, r := range roles[f.name] {
		err := roleChecks.Update(ctx, f.Store, r.name, func(c *roleCheck, _ bool) error {
			c.forgetOutdated(r.staticRole, f.CurrentTime())
			switch {
			case newAddress:
				*c = roleCheck{Doubt: doubtCurrent, Moved: bothMoved, Passwords: c.Passwords}
			case c.Doubt == doubtCurrent, slices.Contains(c.Runs, run):
				return stored.ErrKeep
			default:
				c.Doubt = doubtCurrent
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *failoverRound) repairStaticRoles(ctx context.Context, seen *seenServer) error {
	if seen.RolesDone {
		return nil
	}
	roles, err := staticRolesByConnection(f.Store)
	done := true
	err = cmp.Or(err, repairEach(ctx, f.began, roles[f.name], func(ctx context.Context, r namedRole) error {
		check, err := roleChecks.GetOrDefault(f.Store, r.name)
		if err == nil && check.due() {
			err = f.engine.statics.Do(ctx, f.Mount.ID, r.name, func() error { return f.repairStaticRole(ctx, r.name, check, seen) })
			done = done && !check.due()
		}
		if err != nil {
			return fmt.Errorf("static role %q: %w", r.name, err)
		}
		return nil
	}))
	if err != nil || !done {
		return err
	}
	seen.RolesDone = true
	return f.save(ctx, seen)
}

// repairStaticRole stores its progress in check, also after an error. Its caller holds the role's lock.
func (f *failoverRound) repairStaticRole(ctx context.Context, name string, check *roleCheck, seen *seenServer) error {
	r, err := staticRoles.Get(f.Store, name)
	if r == nil || r.Connection != f.name {
		return err
	}
	before := *check
	check.forgetOutdated(r, f.CurrentTime())
	s := &roleRepair{staticRun: &staticRun{req: f.Request, name: name, role: r}, round: f, check: check, address: seen.Address}
	err = f.engine.withServer(ctx, s.staticRun, s.run)
	check.Revision = r.Revision
	if !check.due() {
		check.Runs = check.Runs.with(seen.Runs[0])
	}
	if reflect.DeepEqual(before, *check) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	return cmp.Or(err, roleChecks.Put(ctx, f.Store, name, check))
}
