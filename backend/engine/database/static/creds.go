package static

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	// switchWait is how long a reader waits for a rotation that may have replaced the current password. Meanwhile it reads the role
	// again, with pauses that grow from minSwitchPause to maxSwitchPause.
	switchWait     = 2 * time.Second
	minSwitchPause = time.Millisecond
	maxSwitchPause = 50 * time.Millisecond
	// maxUnplannedTTL is the longest ttl of a role for which no rotation is planned.
	maxUnplannedTTL = 5 * time.Minute
	// restoredTTL is the longest ttl of a password from before a restore, which may be replaced at any moment.
	restoredTTL = 5 * time.Second

	// refusedWarning is for a paused role whose password the server refuses.
	refusedWarning = "the server refuses this password: write the right one while the role is paused, or rotate the role"
)

// readStaticCreds serves static-creds/<name>. It makes no lease, and does not call the server.
func (rs *Roles) readStaticCreds(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	r, err := awaitSwitch(ctx, req, name)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, core.ErrUnknownRole(req, name, "static-roles", "creds")
	}

	c, _, err := rs.dialects.Usable(req.Store, r.Connection)
	switch {
	case err != nil:
		return nil, err
	case !c.Allows(name):
		return nil, core.ErrNotAllowed(name)

	// A role has no password to show until its first rotation has succeeded, unless it has taken its account over.
	case !r.everShown() && !r.mustFinishRotation():
		return nil, lease.Errorf(lease.Upstream, "static role %q has no password yet: it is paused, so resume or rotate it", name)
	case !r.everShown():
		return nil, lease.Errorf(lease.Upstream, "static role %q has no password yet: its first rotation is not complete", name)
	}

	data := c.DescribeLogin(r.Current.Username, r.Current.Password)
	data["last_vault_rotation"] = r.Rotated.Std().Format(time.RFC3339Nano)
	data["ttl"] = int64(r.responseTTL(req) / time.Second)

	// This response has only those fields of the schedule that tell when the role rotates.
	data = r.Schedule.Show(data)
	delete(data, pausedField)
	delete(data, "imported_from")

	// consul-template obeys ttl only if there is a period, so a role without one reports a substitute.
	if r.Schedule.Period == 0 {
		untilNextDate := r.Schedule.After(r.Rotated).Sub(r.Rotated)
		data["rotation_period"] = int64(max(untilNextDate, r.unplannedTTL()) / time.Second)
	}
	return &backend.Response{Data: data, Warnings: r.warnings(req)}, nil
}

// awaitSwitch returns a role, or nil if it does not exist. If a rotation is under way that may already have replaced the current password,
// it waits briefly for the new one. If that does not come, it returns the role as it is.
func awaitSwitch(ctx context.Context, req *backend.Request, name string) (*staticRole, error) {
	ctx, cancel := context.WithTimeout(ctx, switchWait)
	defer cancel()

	pauses := backoff.New(minSwitchPause, maxSwitchPause)
	for {
		r, err := staticRoles.Get(req.Store, name)
		if r == nil || !r.pendingReplacesCurrent() {
			return r, err
		}

		// A rotation that has outlasted its first attempt is unlikely to end within this wait.
		if req.Now.Sub(r.Pending.Since) > core.RotateTimeout {
			return r, err
		}

		if sleep.For(ctx, pauses.Next()) != nil {
			return r, nil
		}
	}
}

// pendingReplacesCurrent reports whether a rotation is under way that ends the current password before the new one is shown. One after a
// leak does that even where the server can have both.
func (r *staticRole) pendingReplacesCurrent() bool {
	return r.Pending != nil && (!r.Pending.KeepsCurrent || r.Pending.SkipOverlap)
}

// responseTTL returns the ttl for a response. It is shortened if a restore may cause the password to be replaced before its date.
func (r *staticRole) responseTTL(req *backend.Request) time.Duration {
	ttl := r.ttl(req.CurrentTime())
	if r.isRestored(req.Lineage()) {
		return min(ttl, restoredTTL)
	}

	// The restored password may be the account's second one. If the server refuses to make it the primary one again, it is replaced when
	// the overlap ends, so clients must read then.
	if r.Former != nil && r.Former.Restored && r.formerSharesAccount() {
		untilOverlapEnds := r.Former.Until.Sub(req.CurrentTime())
		return min(ttl, max(untilOverlapEnds, restoredTTL))
	}
	return ttl
}

// ttl returns how soon a client has to read again. It is 0 for as long as a rotation is due, or may follow at any moment because the
// password is about to be tried at another connection.
func (r *staticRole) ttl(now lease.Time) time.Duration {
	if r.mustFinishRotation() || r.awaitsCheckAfterMove() {
		return 0
	}

	next := r.nextRotation(now)
	if next == never {
		return r.unplannedTTL()
	}
	return max(next.Sub(now), 0)
}

// unplannedTTL returns the ttl while no rotation is planned. An operator may request one at any time, and a client that reads twice in each
// overlap has the new password before the old one ends.
func (r *staticRole) unplannedTTL() time.Duration {
	if r.hasOverlap() {
		return min(r.Overlap/2, maxUnplannedTTL)
	}
	return maxUnplannedTTL
}

// longestTTL returns how long a client that has already read the password may keep it. If the role is paused, such a client may have
// read before the pause, and still be waiting for the schedule's date.
func (r *staticRole) longestTTL(now lease.Time) time.Duration {
	unpaused := *r
	unpaused.Schedule.Paused = false
	return max(r.ttl(now), unpaused.ttl(now))
}

// lockOutAdvice warns if a role's new settings let the next overlap end before some clients read again. Those are the clients that got
// their ttl under the settings before.
func (r *staticRole) lockOutAdvice(before *staticRole, now lease.Time) string {
	if !before.everShown() || !r.hasOverlap() {
		return ""
	}

	// A role without a schedule rotates on request, which can be right now.
	var untilRotation time.Duration
	if r.Schedule.IsSet() {
		untilRotation = r.longestTTL(now)
	}

	if before.longestTTL(now) < untilRotation+r.Overlap {
		return ""
	}
	return "clients that wait for their ttl to run out may read again only after the next overlap: make them read now"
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
	case r.pendingReplacesCurrent():
		return []string{"a rotation is not complete, and this password may no longer work: read again"}
	case r.Refused && r.Schedule.Paused:
		return []string{refusedWarning}
	case r.Refused:
		return []string{"the server refuses this password: finish any restore or replay there first, then rotate the role, " +
			"or have lease reconcile try it again"}
	}
	return nil
}
