package database

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	// switchWait is how long a reader waits for a rotation that may have replaced the current password.
	switchWait = 2 * time.Second
	// maxUnplannedTTL is the longest ttl of a role for which no rotation is planned.
	maxUnplannedTTL = 5 * time.Minute
	// restoredTTL is the longest ttl of a password from before a restore, which may be replaced at any moment.
	restoredTTL = 5 * time.Second

	refusedWarning = "the server refuses this password: write the right one while the role is paused, or rotate the role"
)

// readStaticCreds serves static-creds/<name>. It makes no lease.
func (b *Backend) readStaticCreds(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	r, err := awaitSwitch(ctx, req, name)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, errUnknownRole(req, name, "static-roles", "creds")
	}
	c, _, err := b.dialects.usable(req.Store, r.Connection)
	switch {
	case err != nil:
		return nil, err
	case !c.allows(name):
		return nil, errNotAllowed(name)
	case !r.everShown() && !r.unfinished():
		return nil, lease.Errorf(lease.Upstream, "static role %q has no password yet: it is paused, so resume or rotate it", name)
	case !r.everShown():
		return nil, lease.Errorf(lease.Upstream, "static role %q has no password yet: its first rotation is not complete", name)
	}
	ttl := r.ttl(req.CurrentTime())
	if r.isRestored(req.Lineage()) {
		ttl = min(ttl, restoredTTL)
	} else if f := r.Former; f != nil && f.Restored && r.formerSharesAccount() {
		// The current password may be the account's second one. If the server refuses to reuse it, it is replaced when the overlap ends.
		ttl = min(ttl, max(f.Until.Sub(req.CurrentTime()), restoredTTL))
	}
	data := c.describeLogin(r.Current.Username, r.Current.Password)
	data["last_vault_rotation"] = r.Rotated.Std().Format(time.RFC3339Nano)
	data["ttl"] = int64(ttl / time.Second)
	data = r.Schedule.Show(data)
	delete(data, pausedField)
	delete(data, "imported_from")
	if r.Schedule.Period == 0 { // consul-template obeys ttl only if there is a period
		data["rotation_period"] = int64(max(r.Schedule.After(r.Rotated).Sub(r.Rotated), r.unplannedTTL()) / time.Second)
	}
	return &backend.Response{Data: data, Warnings: r.warnings(req)}, nil
}

// awaitSwitch returns a role, after a short wait if the server may just have lost its current password.
func awaitSwitch(ctx context.Context, req *backend.Request, name string) (*staticRole, error) {
	ctx, cancel := context.WithTimeout(ctx, switchWait)
	defer cancel()
	pauses := backoff.New(time.Millisecond, 50*time.Millisecond)
	for {
		r, err := staticRoles.Get(req.Store, name)
		if r == nil || r.Pending == nil || r.Pending.Beside || req.Now.Sub(r.Pending.Since) > rotateTimeout {
			return r, err
		}
		if sleep.For(ctx, pauses.Next()) != nil {
			return r, nil
		}
	}
}

// ttl returns when a client has to read again. It is 0 for as long as a rotation is due.
func (r *staticRole) ttl(now lease.Time) time.Duration {
	switch at := r.nextRotation(now); {
	case r.unfinished(), r.Moved && !r.Schedule.Paused:
		return 0
	case at == never:
		return r.unplannedTTL()
	default:
		return max(at.Sub(now), 0)
	}
}

// longestTTL returns how long a client that has already read the password may keep it. A pause does not reach such a client.
func (r *staticRole) longestTTL(now lease.Time) time.Duration {
	unpaused := *r
	unpaused.Schedule.Paused = false
	return max(r.ttl(now), unpaused.ttl(now))
}

// lockOutAdvice warns if a role's new settings let an overlap end before clients that have read it earlier read again.
func (r *staticRole) lockOutAdvice(before *staticRole, now lease.Time) string {
	var untilRotation time.Duration // on request, it can begin at any time
	if r.Schedule.IsSet() {
		untilRotation = r.longestTTL(now)
	}
	if !before.everShown() || !r.hasOverlap() || before.longestTTL(now) < untilRotation+r.Overlap {
		return ""
	}
	return "clients that wait for their ttl to run out may read again only after the next overlap: make them read now"
}

// unplannedTTL is the ttl while no rotation is planned: a client that obeys it has the next password within the overlap.
func (r *staticRole) unplannedTTL() time.Duration {
	if r.hasOverlap() {
		return min(r.Overlap/2, maxUnplannedTTL)
	}
	return maxUnplannedTTL
}

// warnings returns why the current password may not work.
func (r *staticRole) warnings(req *backend.Request) []string {
	switch {
	case !r.knowsPassword():
		return []string{"the account was taken over without its password: there is none to show until the first rotation"}
	case r.isRestored(req.Lineage()) && r.Schedule.Paused:
		return []string{"this password is from before a restore or recovery, and may be outdated: the role is paused, so if it fails, " +
			"write the right one or rotate the role"}
	case r.isRestored(req.Lineage()):
		return []string{"this password is from before a restore or recovery, and may be outdated: it is tried once no hold is active, " +
			"and replaced if it fails"}
	case r.Moved:
		return []string{"this password is from the role's former connection, and has not worked at this one yet"}
	case r.Pending != nil && !r.Pending.Beside:
		return []string{"a rotation is not complete, and this password may no longer work: read again"}
	case r.Refused && r.Schedule.Paused:
		return []string{refusedWarning}
	case r.Refused:
		return []string{"the server refuses this password: finish any restore or replay there first, then rotate the role, " +
			"or have lease reconcile try it again"}
	}
	return nil
}
