package expiration_test

import (
	"crypto/rand"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/aws"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// callsPerUser is what the deletion of a user with one key and one policy takes: four lists, and three deletions.
const callsPerUser = 7

// The real engine revokes many users at once, with a mount's defaults, at an IAM that allows only so many calls.
func TestL17_ManyUsersAtAThrottlingIAM(t *testing.T) {
	users := testsize.Pick(30, 300)
	for _, limit := range testsize.Pick([]rateLimit{{10, 10}}, []rateLimit{{10, 10}, {10, 1}, {2, 4}}) {
		t.Run(fmt.Sprintf("%d calls a second, %d at once", limit.perSecond, limit.burst), func(t *testing.T) {
			bubble(t, func(r *rig) {
				iam := newIAMMount(r)
				for i := range users {
					iam.issue(id("aws/creds/ci", i))
				}
				r.lead(2, iam.configure)
				iam.server.Forget()
				iam.server.Limit(limit.perSecond, limit.burst)

				begun := time.Now()
				for i := range users {
					r.must(&command.Revoke{Ids: []string{id("aws/creds/ci", i)}, Cause: string(lease.CauseRevoked)})
				}
				least := time.Duration(users*callsPerUser) * time.Second / time.Duration(limit.perSecond)
				for r.leases() > 0 {
					if irrevocable := r.counts("aws").Of(lease.Irrevocable); irrevocable > 0 {
						r.t.Fatalf("after %v, %d of the %d leases left are irrevocable, want none", time.Since(begun), irrevocable, r.leases())
					}
					if time.Since(begun) > 2*least {
						r.t.Fatalf("after %v, %d leases are left, want none after %v", time.Since(begun), r.leases(), 2*least)
					}
					time.Sleep(time.Second)
				}

				if left := iam.server.Users(); len(left) != 0 {
					r.t.Errorf("IAM still has the users %v", left)
				}
				r.t.Logf("%d users were gone after %v and %d calls; the rate allows %v",
					users, time.Since(begun), len(iam.server.Calls()), least)
			})
		})
	}
}

// Force has no second attempt, so its throttled calls are repeated.
func TestForceOutlastsAThrottledCallToIAM(t *testing.T) {
	bubble(t, func(r *rig) {
		iam := newIAMMount(r)
		iam.issue("aws/creds/ci/1")
		r.lead(2, iam.configure)
		iam.server.Plant(awstest.Fault{Kind: awstest.Throttle, Times: 1})

		r.must(&command.Revoke{Ids: []string{"aws/creds/ci/1"}, Cause: string(lease.CauseForce), Force: true})
		r.waitGone("aws/creds/ci/1", time.Minute)
		if left := iam.server.Users(); len(left) != 0 {
			t.Errorf("IAM still has the users %v", left)
		}
	})
}

// The attempt that is running when force arrives is the lease's last.
func TestForceDuringAThrottledAttemptLeavesNoUser(t *testing.T) {
	bubble(t, func(r *rig) {
		iam := newIAMMount(r)
		iam.issue("aws/creds/ci/1")
		r.lead(2, iam.configure)
		iam.server.Plant(awstest.Fault{Kind: awstest.Throttle, Times: 2})

		r.must(&command.Revoke{Ids: []string{"aws/creds/ci/1"}, Cause: string(lease.CauseRevoked)})
		time.Sleep(20 * time.Millisecond)
		r.must(&command.Revoke{Ids: []string{"aws/creds/ci/1"}, Cause: string(lease.CauseForce), Force: true})

		r.waitGone("aws/creds/ci/1", time.Minute)
		if left := iam.server.Users(); len(left) != 0 {
			r.t.Errorf("IAM still has the users %v", left)
		}
	})
}

// A revocation with sync=true would return the error of a failed attempt.
func TestTwoThrottledCallsToIAMFailNoAttempt(t *testing.T) {
	bubble(t, func(r *rig) {
		iam := newIAMMount(r)
		iam.issue("aws/creds/ci/1")
		r.lead(2, iam.configure)
		iam.server.Plant(awstest.Fault{Kind: awstest.Throttle, Times: 2})

		r.must(&command.Revoke{Ids: []string{"aws/creds/ci/1"}, Cause: string(lease.CauseRevoked)})
		r.waitGone("aws/creds/ci/1", time.Minute)
		if _, fails := proposed[*command.Fail](r); len(fails) > 0 {
			r.t.Errorf("an attempt has failed: %v", fails[0].Error)
		}
	})
}

type rateLimit struct{ perSecond, burst int }

// iamMount is the mount "aws/" of a rig, with a simulated IAM that is 50 ms away.
type iamMount struct {
	secrets
	rig    *rig
	server *awstest.Server
	engine *aws.Backend
	store  backend.Store
}

func newIAMMount(r *rig) *iamMount {
	network := simnet.New(1)
	network.SetLatency(50 * time.Millisecond)
	r.t.Cleanup(func() { time.Sleep(time.Second) }) // lets the last messages arrive, which end their readers
	dialer := dialtest.Simulated(network, "node")

	m := &iamMount{rig: r, store: backendtest.NewStore(), engine: aws.New(aws.Options{Dialer: dialer})}
	m.server = awstest.NewAccount(dialer.Listen(r.t), awstest.Account)
	r.t.Cleanup(m.server.Close)
	r.t.Cleanup(func() { m.engine.Close() })

	r.must(mount("aws", "aws/", "aws"))
	m.write("config/root", map[string]any{
		"access_key": m.server.Key.ID, "secret_key": m.server.Key.Secret, "iam_endpoint": m.server.URL, "sts_endpoint": m.server.URL,
	})
	m.write("roles/ci", map[string]any{"credential_type": "iam_user", "policy_arns": "arn:aws:iam::aws:policy/ReadOnlyAccess"})
	return m
}

func (m *iamMount) Store(string) backend.Store { return m.store }

// configure makes a scheduler use the mount's engine and settings, with real jitter.
func (m *iamMount) configure(cfg *expiration.Config) {
	cfg.Backends, cfg.Secrets, cfg.Rand = backend.NewRegistry(m.engine), m, m.rig.chance
}

func (m *iamMount) request(path string, params map[string]any) *backend.Request {
	return &backend.Request{
		Mount: m.rig.mount("aws"), Operation: backend.Write, Path: path, Params: params, Store: m.store, Now: now(), Random: rand.Reader,
	}
}

func (m *iamMount) write(path string, params map[string]any) {
	if _, err := m.engine.Handle(m.rig.t.Context(), m.request(path, params)); err != nil {
		m.rig.t.Fatalf("write %s: %v", path, err)
	}
}

// issue creates a user and its lease.
func (m *iamMount) issue(leaseID string) {
	t, req := m.rig.t, m.request(path.Dir(strings.TrimPrefix(leaseID, "aws/")), nil)
	plan, err := m.engine.Prepare(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}

	intent := reserve(leaseID, 24*time.Hour)
	intent.ExternalName = rand.Text()
	made, err := m.engine.Create(t.Context(),
		&backend.Intent{ExternalName: intent.ExternalName, Internal: plan.Internal, Request: req, TTL: 24 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}

	intent.Internal = append([]byte("sealed:"), made.Internal...)
	m.rig.must(intent, &command.Activate{Id: leaseID})
}

// chance draws a number in [0, 1) from the test's seed.
func (r *rig) chance() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rng.Float64()
}
