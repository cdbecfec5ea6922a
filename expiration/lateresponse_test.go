package expiration_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// Other commands can change the state before a proposal returns. These tests check that metrics and events describe what the
// proposed command did.

// slowExpire delays only the responses to Expire, so that those to later commands overtake them.
type slowExpire struct{ expiration.Proposer }

func (p slowExpire) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	res, err := p.Proposer.Propose(ctx, cmd)
	if _, ok := cmd.(*command.Expire); ok {
		time.Sleep(time.Second)
	}
	return res, err
}

// leadWithSlowExpire starts a scheduler, and returns its metrics and events.
func (r *rig) leadWithSlowExpire() (*telemetry.Registry, *journal) {
	reg, j := telemetry.New(""), new(journal)
	r.lead(2, func(c *expiration.Config) { c.Metrics, c.Audit, c.Proposer = reg, j, slowExpire{c.Proposer} })
	return reg, j
}

// wantExpiries checks how many leases were counted as expired, and how many of them as destroyed.
func wantExpiries(t *testing.T, reg *telemetry.Registry, mount string, ended, destroyed uint64) {
	t.Helper()
	labels := map[string]string{"mount": mount, "cause": "expired", "result": "destroyed"}
	for family, want := range map[string]uint64{
		"leasehold_expiry_ended_seconds":     ended,
		"leasehold_expiry_lag_seconds":       destroyed,
		"leasehold_expiry_destroyed_seconds": destroyed,
		"leasehold_revocations_total":        destroyed,
	} {
		if got, _ := readSample(t, reg, family, labels); got.count != want {
			t.Errorf("%s of %s counts %d, want %d", family, mount, got.count, want)
		}
	}
}

func TestACredentialDestroyedBeforeTheResponseCountsOnce(t *testing.T) {
	bubble(t, func(r *rig) {
		reg, _ := r.leadWithSlowExpire()
		r.target("a/creds/1", time.Second)
		time.Sleep(5 * time.Second)
		wantExpiries(t, reg, "a/", 1, 1)
	})
}

func TestALeaseRevokedJustBeforeExpireDoesNotCountAsExpired(t *testing.T) {
	bubble(t, func(r *rig) {
		reg, _ := r.leadWithSlowExpire()
		r.setRefuse(func(cmd fsm.Command) error {
			if _, ok := cmd.(*command.Expire); ok {
				r.apply(&command.Revoke{Ids: []string{"locks/x/1"}, Cause: string(lease.CauseRevoked)})
			}
			return nil
		})
		r.issue("locks/x/1", time.Second)
		time.Sleep(5 * time.Second)
		wantExpiries(t, reg, "locks/", 0, 0)
	})
}

func TestAnAbandonedIntentDoesNotCountAsExpired(t *testing.T) {
	bubble(t, func(r *rig) {
		reg, _ := r.leadWithSlowExpire()
		r.must(reserve("a/creds/1", time.Hour))
		r.waitGone("a/creds/1", time.Hour)
		time.Sleep(5 * time.Second)
		wantExpiries(t, reg, "a/", 0, 0)
	})
}

const tokenLease = "auth/token/create/ht"

// createToken creates the token "t" with the lease tokenLease.
func createToken(ttl time.Duration) *command.CreateToken {
	return &command.CreateToken{Ttl: int64(ttl), Token: &command.Token{Hash: "t", Accessor: "acc-t", Parent: root, LeaseId: tokenLease}}
}

func TestS16_ATokenSweptBeforeTheResponseIsRecordedInOrder(t *testing.T) {
	bubble(t, func(r *rig) {
		reg, j := r.leadWithSlowExpire()
		owned := grant("locks/x/1", time.Hour)
		owned.Owner = "t"
		r.must(createToken(time.Second), &command.Issue{Grant: owned})
		time.Sleep(5 * time.Second)
		if got, want := j.of(tokenLease), "revoking/token-expired revoked/token-expired"; got != want {
			t.Errorf("recorded %q, want %q", got, want)
		}
		wantExpiries(t, reg, "auth/token/", 1, 0)
	})
}

func TestS16_ATokenWhoseIDIsReusedBeforeTheResponseIsRecordedAsGone(t *testing.T) {
	bubble(t, func(r *rig) {
		reg, j := r.leadWithSlowExpire()
		r.must(createToken(time.Second))
		r.waitGone(tokenLease, time.Minute)
		r.must(createToken(time.Hour))
		time.Sleep(5 * time.Second)
		if got, want := j.of(tokenLease), "revoked/expired"; got != want {
			t.Errorf("recorded %q, want %q", got, want)
		}
		wantExpiries(t, reg, "auth/token/", 1, 1)
	})
}

// A mount is removed or moved together with its last lease.
func TestS16_AnEndIsRecordedWithTheMountThatTheLeaseHad(t *testing.T) {
	for name, cmd := range map[string]fsm.Command{
		"the mount is disabled": &command.DisableMount{Id: "locks"},
		"the mount is moved":    &command.MoveMount{Id: "locks", Path: "elsewhere/"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				reg, j := r.leadWithSlowExpire()
				r.issue("locks/x/expired", time.Second)
				r.issue("locks/x/swept", time.Hour)
				r.waitGone("locks/x/expired", time.Minute)

				r.must(cmd)
				time.Sleep(5 * time.Second)
				for _, id := range []string{"locks/x/expired", "locks/x/swept"} {
					if got := j.last(id).Mount.Path; got != "locks/" {
						t.Errorf("%s is recorded with the mount %q, want locks/", id, got)
					}
				}

				labels := map[string]string{"mount": "locks/", "cause": "expired", "result": "destroyed"}
				if got, _ := readSample(t, reg, "leasehold_revocations_total", labels); got.count != 1 {
					t.Errorf("the next scrape counts %d expiries at locks/, want 1", got.count)
				}
				for _, family := range []string{"revocations_total", "expiry_destroyed_seconds", "revoke_duration_seconds"} {
					if _, found := readSample(t, reg, "leasehold_"+family, labels); found {
						t.Errorf("a later scrape still has %s of locks/", family)
					}
				}
			})
		})
	}
}

func TestASweepIsRecordedIfLeadershipEndsDuringAnExpire(t *testing.T) {
	bubble(t, func(r *rig) {
		j := new(journal)
		stop := r.lead(2, func(c *expiration.Config) { c.Audit, c.Proposer = j, slowExpire{c.Proposer} })
		r.issue("locks/x/1", time.Second)
		r.issue("locks/y/1", time.Hour)
		r.waitGone("locks/x/1", time.Minute)
		r.must(&command.OpenJob{Selector: &command.Selector{Kind: 1, Value: "locks/y"}, Cause: "revoke-prefix"})
		r.waitGone("locks/y/1", time.Minute)
		time.Sleep(100 * time.Millisecond)
		stop()
		if got, want := j.of("locks/y/1"), "revoked/revoke-prefix"; got != want {
			t.Errorf("got the events %q, want %q", got, want)
		}
	})
}
