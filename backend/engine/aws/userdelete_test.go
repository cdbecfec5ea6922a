package aws_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
)

// admin is a policy that the root key may not attach in these tests. It sorts before the policies of fullRole.
const admin = "arn:aws:iam::aws:policy/AdministratorAccess"

// documentOf returns a policy with this number of characters.
func documentOf(length int) string {
	return strings.Replace(document, "s3:Get", "s3:Get"+strings.Repeat("x", length-len(document)), 1)
}

// refusedRoles are changes to fullRole with which IAM refuses a step of the creation.
var refusedRoles = map[string]struct {
	change map[string]any
	deny   []string // the actions that the root key lacks
	want   string   // a part of the request's error
}{
	"the ARN of a role as a policy": {
		change: map[string]any{"policy_arns": []any{readOnly, roleARN}}, want: "InvalidInput to iam:AttachUserPolicy"},
	"a forbidden policy": {
		change: map[string]any{"policy_arns": []any{readOnly, admin}}, want: "AccessDenied to iam:AttachUserPolicy"},
	"a forbidden group": {
		change: map[string]any{"iam_groups": "staff,admins"}, want: "AccessDenied to iam:AddUserToGroup"},
	"no permission for inline policies": {
		deny: []string{"PutUserPolicy", "DeleteUserPolicy"}, want: "AccessDenied to iam:PutUserPolicy"},
	"an inline policy that is too long": {
		change: map[string]any{"policy_document": documentOf(2049)}, want: "LimitExceeded to iam:PutUserPolicy"},
	"the ARN of a role as the boundary": {
		change: map[string]any{"permissions_boundary_arn": roleARN}, want: "InvalidInput to iam:CreateUser"},
	"a forbidden boundary, which is also a policy": {
		change: map[string]any{"permissions_boundary_arn": admin, "policy_arns": admin}, want: "AccessDenied to iam:CreateUser"},
	"no permission to create users, and the ARN of a role as a policy": {
		change: map[string]any{"policy_arns": roleARN}, deny: []string{"CreateUser"}, want: "AccessDenied to iam:CreateUser"},
}

// IAM refuses to remove from a user what it has refused to give it. That must not keep the user, nor count as a failure of AWS: five of
// those open the mount's circuit breaker, which delays the end of keys that work.
func TestS12_ARefusedRequestLeavesNoUser(t *testing.T) {
	for name, c := range refusedRoles {
		for state, lags := range map[string]awstest.Lags{"current lists": {}, "lagging lists": {Reads: time.Hour}} {
			t.Run(name+", "+state, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m := newMount(t)
					m.write("roles/full", c.change)
					m.server.Lag(lags)
					m.server.Forbid(admin, "admins")
					for _, action := range c.deny {
						m.server.Plant(awstest.Fault{Kind: awstest.Deny, Action: action})
					}

					l := m.prepare("creds/full", nil)
					if _, err := m.create(t.Context(), m.engine, l); !strings.Contains(message(err), c.want) {
						t.Fatalf("create: got %v, want %q", err, c.want)
					}

					// If the user was never created, the lease waits until that can be believed.
					if !m.lives(l.name) {
						if err := m.destroy(t.Context(), m.engine, l); !backend.IsWaiting(err) {
							t.Errorf("destroy at once: got %v, want an error that is marked as waiting", err)
						}
						m.clock.pass(time.Hour)
					}
					m.end(l)
				})
			})
		}
	}
}

// refusedUser returns the lease of a user that has got the policy readOnly, after which IAM has refused to attach admin.
func (m *mount) refusedUser() *testLease {
	m.Helper()
	m.write("roles/refused", map[string]any{"credential_type": "iam_user", "policy_arns": []any{readOnly, admin}})
	m.server.Forbid(admin)

	l := m.prepare("creds/refused", nil)
	if _, err := m.create(m.Context(), m.engine, l); err == nil {
		m.Fatal("create: got no error")
	} else if !m.lives(l.name) {
		m.Fatalf("create: got %v and the users %q, want the user %s", err, m.names(), l.name)
	}
	return l
}

// Denied calls show in the account's logs, where they may raise alarms.
func TestOnlyListedPoliciesAreDetachedAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l := m.refusedUser()
		m.server.Forget()
		m.end(l)

		want := []string{
			"ListAccessKeys", "ListAttachedUserPolicies", "DetachUserPolicy", "ListUserPolicies", "ListGroupsForUser", "DeleteUser",
		}
		if got := m.server.Calls(); !slices.Equal(got, want) {
			t.Errorf("got the calls %v, want %v", got, want)
		}
	})
}

// The manual's policy for the root key denies the calls about passwords and devices.
func TestLaggingListsCauseNoSearchForExtras(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.Lag(awstest.Lags{Reads: time.Hour})
		l, _ := m.issue("creds/full", nil)
		m.end(l)

		if calls := m.server.Calls(); slices.Contains(calls, "DeleteLoginProfile") {
			t.Errorf("got the calls %v, want none for a password", calls)
		}
	})
}

func TestARefusedPolicyDoesNotKeepWhatSomebodyAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l := m.refusedUser()
		m.server.Clutter(l.name)

		// The error names the permission that is really missing.
		m.server.Plant(awstest.Fault{Kind: awstest.Deny, Action: "ListMFADevices"})
		if err := m.destroy(t.Context(), m.engine, l); !strings.Contains(fmt.Sprint(err), "AccessDenied to iam:ListMFADevices") {
			t.Errorf("got %v, want the denial of the list of devices", err)
		}

		m.server.Heal()
		m.end(l)
	})
}

// A policy that the root key has attached and may no longer detach does keep the user, whether or not IAM lists it.
func TestAPolicyThatCannotBeDetachedFailsTheDeletion(t *testing.T) {
	for want, lags := range map[string]awstest.Lags{"AccessDenied to iam:DetachUserPolicy": {}, "DeleteConflict": {Reads: time.Minute}} {
		synctest.Test(t, func(t *testing.T) {
			m := newMount(t)
			m.server.Lag(lags)
			l, data := m.issue("creds/full", nil)
			m.server.Forbid(readOnly)

			err := m.destroy(t.Context(), m.engine, l)
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("with %+v: got %v, want %q", lags, err, want)
			}
			if backend.IsPermanent(err) {
				t.Errorf("with %+v: got the permanent error %v, want another attempt", lags, err)
			}
			if m.callerARN(data) != "" {
				t.Errorf("with %+v: the key still works", lags)
			}

			m.server.Forbid()
			m.end(l)
		})
	}
}

// Throttling has the status of a refusal, but the call would succeed later, and the leader must learn to slow down.
func TestThrottlingOfAnUnlistedPolicyIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.Lag(awstest.Lags{Reads: time.Hour})
		l, _ := m.issue("creds/full", nil)
		m.server.Plant(awstest.Fault{Kind: awstest.Throttle, Action: "DetachUserPolicy"})

		if err := m.destroy(t.Context(), m.engine, l); !backend.IsThrottled(err) {
			t.Errorf("got %v, want throttling", err)
		}
	})
}
