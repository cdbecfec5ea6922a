package database

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/naming"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// staticRoles have the same path in a mount as in its store.
var staticRoles = stored.Collection[staticRole]{Prefix: "static-roles/", Noun: "static role"}

// staticRole keeps one or two existing accounts, and replaces their passwords. Its settings and the state of its rotation are one
// value, so each step of a rotation is one entry of the log (see staticrotation.go).
type staticRole struct {
	Connection string            `json:"connection"`
	Usernames  []string          `json:"usernames"`
	Statements []string          `json:"statements,omitempty"`
	Policy     string            `json:"policy,omitempty"` // for passwords; "": the connection's
	Schedule   rotation.Schedule `json:"schedule,omitzero"`
	Overlap    time.Duration     `json:"overlap,omitempty"`
	// PauseEdit means that an ambiguous write has paused the role: see resolvePause. A leader of an earlier release drops it, which
	// does no harm.
	PauseEdit bool `json:"paused_by_edit,omitempty"`

	Current   dialect.Credential `json:"current"`              // what static-creds shows; the password is "" if it is not known
	Rotated   lease.Time         `json:"rotated,omitempty"`    // since when it does
	Ahead     time.Duration      `json:"ahead,omitempty"`      // by how much show has postdated Rotated
	TakenOver bool               `json:"taken_over,omitempty"` // the password is not from a rotation
	Moved     bool               `json:"moved,omitempty"`      // it is from another connection, and has not worked at this one
	Pending   *pending           `json:"pending,omitempty"`
	Former    *former            `json:"former,omitempty"`

	Lineage  string     `json:"lineage"`            // of the state in which Current was last known to be in force
	CheckAt  lease.Time `json:"check_at,omitempty"` // when to try Current again
	Revision string     `json:"revision"`           // changes with each save
}

// pending is a new password that the server may have.
type pending struct {
	dialect.Credential
	Since   lease.Time `json:"since"`
	Lineage string     `json:"lineage"`
	// Beside means that the current password stays valid beside it.
	Beside      bool `json:"beside,omitempty"`
	SkipOverlap bool `json:"skip_overlap,omitempty"`
	// Confirmed means that the server has reported the change, although no login has worked. An earlier release ignores it.
	Confirmed bool `json:"confirmed,omitempty"`
}

// former is what static-creds showed before the last rotation, until the server has confirmed that it no longer works.
type former struct {
	dialect.Credential
	Until lease.Time `json:"until"` // the end of the overlap
	// Restored means that the overlap is for a password which a restore may have lost.
	Restored bool `json:"restored,omitempty"`
}

var errRoleChanged = lease.Errorf(lease.Conflict, "the static role was changed at the same time: read it, then try again")

// save stores the role, unless it has changed since it was read. It also proves that this node still leads.
func (r *staticRole) save(ctx context.Context, req *backend.Request, name string) error {
	next := *r
	chance, err := naming.RandomText(req.Random, 16) // tells a role from a deleted one of the same name
	if err != nil {
		return err
	}
	next.Revision = fmt.Sprintf("%.16x", sha256.Sum256([]byte(r.Revision+chance)))
	err = staticRoles.Update(ctx, req.Store, name, func(out *staticRole, _ bool) error {
		if out.Revision != r.Revision {
			return errRoleChanged
		}
		*out = next
		return nil
	})
	if err == nil {
		r.Revision = next.Revision
	}
	return err
}

// idleUsername returns the account that gets the next password.
func (r *staticRole) idleUsername() string { return r.otherUsername(r.Current.Username) }

// otherUsername returns the other one of two accounts, or the only one.
func (r *staticRole) otherUsername(username string) string {
	if username == r.Usernames[0] {
		return r.Usernames[len(r.Usernames)-1]
	}
	return r.Usernames[0]
}

// show makes a password the current one. The Secrets Operator compares whole seconds, so two changes never share one.
func (r *staticRole) show(c dialect.Credential, req *backend.Request) {
	nextSecond := lease.At(r.Rotated.Std().Truncate(time.Second).Add(time.Second))
	now := req.CurrentTime()
	r.Current, r.Rotated, r.Ahead = c, max(now, nextSecond), max(nextSecond.Sub(now), 0)
	r.Pending, r.Lineage, r.CheckAt, r.Moved = nil, req.Lineage(), 0, false
}

// unfinished reports whether a rotation has begun and must go on. A pause holds it up only while the current password is safe.
// The first one goes on even after a refusal, since there is no password to show until then.
func (r *staticRole) unfinished() bool {
	if r.Pending == nil {
		return r.Rotated == 0 && !r.Schedule.Paused
	}
	return !(r.Schedule.Paused && r.Pending.Beside)
}

// nextRotation returns when a scheduled rotation may begin, which is never during an overlap; 0 if none is planned.
func (r *staticRole) nextRotation(now lease.Time) lease.Time {
	at := r.Schedule.Begins(now)
	if at != 0 && r.Former != nil {
		return max(at, r.Former.Until)
	}
	return at
}

// due returns what the role is waiting for. An old password that outlives its overlap is overdue like a rotation.
func (r *staticRole) due(req *backend.Request) backend.Due {
	due := r.Schedule.Due(req.Now)
	due.Server = r.Connection
	if r.Former != nil {
		due.At, due.Date = r.Former.Until, r.Former.Until
	}
	if !r.Schedule.Paused {
		due.At = earlier(due.At, r.CheckAt)
	}
	if r.unfinished() && r.Pending == nil {
		due.At = earlier(due.At, req.Now)
	} else if r.unfinished() {
		due.At, due.Date = earlier(due.At, r.Pending.Since), earlier(due.Date, r.Pending.Since)
	}
	if r.Lineage != req.Lineage() {
		due.At = earlier(due.At, r.Rotated, req.Now)
	}
	return due
}

// earlier returns the earliest of the times, where 0 means never.
func earlier(times ...lease.Time) (first lease.Time) {
	for _, t := range times {
		if t != 0 && (first == 0 || t < first) {
			first = t
		}
	}
	return first
}

// secrets returns the passwords that no error may contain.
func (r *staticRole) secrets() []string {
	list := []string{r.Current.Password}
	if r.Pending != nil {
		list = append(list, r.Pending.Password)
	}
	if r.Former != nil {
		list = append(list, r.Former.Password)
	}
	return list
}

// eachStaticRole calls fn for the static roles of a mount, until it returns an error.
func eachStaticRole(store backend.Store, fn func(name string, r *staticRole) error) error {
	names, err := staticRoles.Names(store)
	if err != nil {
		return err
	}
	for _, name := range names {
		r, err := staticRoles.Get(store, name)
		if r != nil {
			err = fn(name, r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
