package expiration_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

const sessionID = "aws/creds/session/1"

// withRevokedSession returns a mount at a feature level, whose only lease is that of a session of a day that has just been revoked.
func withRevokedSession(r *rig, level uint32) *iamMount {
	iam := newIAMMount(r)
	iam.write("roles/session", map[string]any{"credential_type": "session_token"})
	iam.issue(sessionID)
	r.must(&command.SetFeatureLevel{Level: level}, &command.Revoke{Ids: []string{sessionID}, Cause: string(lease.CauseRevoked)})
	return iam
}

func TestASessionStaysListedWithoutAnAlertUntilItExpires(t *testing.T) {
	bubble(t, func(r *rig) {
		iam := withRevokedSession(r, feature.StillValid)
		stop := r.lead(2, iam.configure)
		time.Sleep(time.Hour)
		stop()
		r.lead(3, iam.configure)
		time.Sleep(22 * time.Hour)

		if l := r.lease(sessionID); l == nil || l.Status != lease.Revoking {
			r.t.Fatalf("an hour before the expiry: got %+v, want a lease that is revoking", l)
		}
		r.state.Read(func(v *fsm.View) {
			if since := v.UndestroyedSince(lease.At(time.Now())); len(since) != 0 {
				r.t.Errorf("got undestroyed credentials since %v, want none", since)
			}
		})

		r.waitGone(sessionID, time.Hour+time.Minute)
		if _, claims := proposed[*command.Claim](r); len(claims) != 2 {
			r.t.Errorf("got %d attempts, want one at the revocation and one at the expiry", len(claims))
		}
		if _, fails := proposed[*command.Fail](r); len(fails) > 0 {
			r.t.Errorf("an attempt has failed: %v", fails[0].Error)
		}
	})
}

// An older member would remove the lease while the others keep it.
func TestASessionIsRemovedAtOnceBelowItsFeatureLevel(t *testing.T) {
	bubble(t, func(r *rig) {
		iam := withRevokedSession(r, feature.StillValid-1)
		r.lead(2, iam.configure)
		r.waitGone(sessionID, time.Minute)
	})
}

// A session cannot serve as a probe, so the breaker would stay open until it expires.
func TestASessionKeepsNoBreakerOpen(t *testing.T) {
	bubble(t, func(r *rig) {
		iam := withRevokedSession(r, feature.StillValid)
		iam.issue("aws/creds/ci/1")
		r.lead(2, iam.configure)
		isDown := func() (down bool) {
			r.state.Read(func(v *fsm.View) { down = len(v.DownMounts()) > 0 })
			return down
		}

		iam.server.Plant(awstest.Fault{Kind: awstest.HangBefore})
		r.must(&command.Revoke{Ids: []string{"aws/creds/ci/1"}, Cause: string(lease.CauseRevoked)})
		time.Sleep(30 * time.Minute)
		if !isDown() {
			r.t.Fatal("the breaker has not opened")
		}

		r.must(&command.Revoke{Ids: []string{"aws/creds/ci/1"}, Cause: string(lease.CauseForce), Force: true})
		time.Sleep(5 * time.Minute)
		if isDown() {
			r.t.Error("the mount is still down, although only the session is left")
		}
	})
}
