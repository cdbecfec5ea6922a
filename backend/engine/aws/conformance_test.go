package aws_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
)

// TestConformance runs the suite for all targets. The clock advances by ten minutes at each reading, so that leases are never
// recent; other tests cover recent ones.
func TestConformance(t *testing.T) {
	backendtest.RunVirtual(t, func(t *testing.T) *backendtest.Harness {
		m := newMount(t)
		m.clock.step.Store(int64(10 * time.Minute))

		return &backendtest.Harness{
			Backend: m.engine,
			Request: func() *backend.Request { return m.request(backend.Read, "creds/full", nil) },
			Living:  m.names,
			Plant: func(f backendtest.Fault) {
				m.server.Plant(map[backendtest.Fault]awstest.Fault{
					backendtest.FailBefore:   {Kind: awstest.FailBefore},
					backendtest.FailHalf:     {Kind: awstest.FailBefore, Skip: 4},
					backendtest.LoseResponse: {Kind: awstest.Drop},
					backendtest.HangBefore:   {Kind: awstest.HangBefore},
					backendtest.HangAfter:    {Kind: awstest.HangAfter},
					backendtest.FailAfter:    {Kind: awstest.FailAfter},
					backendtest.Twice:        {Kind: awstest.Twice},
				}[f])
			},
			Also: []backendtest.Fault{backendtest.FailAfter, backendtest.Twice},
			FailAt: func(step int) func() bool {
				before := len(m.server.Calls())
				m.server.Plant(awstest.Fault{Kind: awstest.Drop, Skip: step - 1, Times: 1})
				return func() bool { return len(m.server.Calls())-before >= step }
			},
			Heal: m.server.Heal,
			Forget: func() {
				if _, err := m.handle(backend.Delete, "roles/full", nil); err != nil {
					t.Fatal(err)
				}
			},
			Secrets:       []string{m.server.Key.Secret, m.server.Key.ID},
			RenewsLocally: true,
		}
	})
}

func TestRenewTouchesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, _ := m.issue("creds/full", nil)
		m.server.Forget()
		ttl, err := m.engine.Renew(t.Context(),
			&backend.Renewal{ExternalName: l.name, TTL: time.Hour, Internal: l.internal, Store: m.store})
		if ttl != 0 || err != nil {
			t.Errorf("renew: got %v, %v; want no TTL and no error", ttl, err)
		}
		if len(m.server.Calls()) != 0 {
			t.Errorf("renew: calls = %v, want none", m.server.Calls())
		}
	})
}

// stepFaults are the ways in which one step can fail.
var stepFaults = map[string]awstest.Kind{
	"error before": awstest.FailBefore, "error after": awstest.FailAfter, "answer lost": awstest.Drop,
	"hang before": awstest.HangBefore, "hang after": awstest.HangAfter,
}

// untilHang returns a context that ends when a call hangs at the server. A timeout could end it at an earlier step, whose request
// would then be carried out after the test has moved on.
func untilHang(m *mount) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(m.Context())
	m.server.OnHang(cancel)
	return ctx, cancel
}

// TestS12_NoOrphanWhateverStepOfCreateFails checks every step of the creation of a user. After a failure or a crash there, the
// data of the intent is enough to destroy the user, and a new attempt leaves one user with one key (S12, no credential is
// forgotten).
func TestS12_NoOrphanWhateverStepOfCreateFails(t *testing.T) {
	want := []string{"CreateUser", "AttachUserPolicy", "AttachUserPolicy", "PutUserPolicy", "AddUserToGroup", "CreateAccessKey"}
	synctest.Test(t, func(t *testing.T) {
		clean := newMount(t)
		clean.server.Forget()
		clean.issue("creds/full", nil)
		if steps := clean.server.Calls(); !slices.Equal(steps, want) {
			t.Fatalf("steps of making a user: %v, want %v", steps, want)
		}
	})

	for name, kind := range stepFaults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newMount(t)
				m.clock.step.Store(int64(10 * time.Minute))

				for step := range want {
					for _, times := range []int{1, 0} { // only this step fails, or all steps from this one on
						if again := m.failCreate(kind, step, times); again != nil {
							m.mend(again)
						}
					}
				}
			})
		})
	}
}

// failCreate creates two users whose creation fails at a step. Another node destroys one; the other is returned.
func (m *mount) failCreate(kind awstest.Kind, step, times int) *testLease {
	var loans []*testLease
	for range 2 {
		l := m.prepare("creds/full", nil)
		m.server.Plant(awstest.Fault{Kind: kind, Skip: step, Times: times})
		ctx, cancel := untilHang(m)
		data, err := m.create(ctx, m.engine, l)
		cancel()
		m.server.Heal()

		if err == nil {
			m.Fatalf("step %d: create: got no error though it failed there", step)
		}
		if data != nil {
			m.Fatalf("step %d: create failed with the data %v, want none", step, data)
		}
		loans = append(loans, l)
	}

	// The leader has crashed. The next one knows only the data of the intent and the objects at the target.
	next := m.node()
	var listed []string
	for _, item := range m.inventory() {
		listed = append(listed, item.ExternalName)
		if item.ExternalName == loans[0].name {
			byItem := *loans[0]
			byItem.internal = item.Internal
			if err := m.destroy(m.Context(), next, &byItem); err != nil {
				m.Fatalf("step %d: destroy with what the inventory tells: %v", step, err)
			}
		}
	}

	if made := m.lives(loans[1].name); slices.Contains(listed, loans[1].name) != made {
		m.Fatalf("step %d: the inventory lists %v, at AWS are %v", step, listed, m.names())
	}

	if err := m.destroy(m.Context(), next, loans[0]); err != nil {
		m.Fatalf("step %d: destroy: %v", step, err)
	}
	return loans[1]
}

// mend creates a user whose first attempt failed, and destroys it.
func (m *mount) mend(l *testLease) {
	data, err := m.create(m.Context(), m.engine, l)
	if err != nil {
		m.Fatalf("create again: %v", err)
	}

	u := m.user(l.name)
	if len(u.Keys) != 1 || u.Keys[0].ID != data["access_key"] {
		m.Fatalf("made again: keys = %v, want only %v", u.Keys, data["access_key"])
	}
	if len(u.Attached) != 2 {
		m.Fatalf("made again: attached policies = %v, want two", u.Attached)
	}
	if len(u.Groups) != 1 {
		m.Fatalf("made again: groups = %v, want one", u.Groups)
	}
	if len(u.Inline) != 1 {
		m.Fatalf("made again: inline policies = %v, want one", u.Inline)
	}

	m.end(l)
	left := m.inventory()
	if len(left) != 0 {
		m.Fatalf("the inventory lists %v, want nothing", left)
	}
	if len(m.names()) != 0 {
		m.Fatalf("users left = %v, want none", m.names())
	}
}

// TestS13_DestroyGoesOnWhereItStopped checks that a new attempt completes a destruction, whichever step failed (S13, revocation
// may be repeated).
func TestS13_DestroyGoesOnWhereItStopped(t *testing.T) {
	want := []string{
		"DeleteAccessKey", "ListAccessKeys", "ListAttachedUserPolicies", "DetachUserPolicy", "DetachUserPolicy",
		"ListUserPolicies", "DeleteUserPolicy", "ListGroupsForUser", "RemoveUserFromGroup", "DeleteUser",
	}
	synctest.Test(t, func(t *testing.T) {
		clean := newMount(t)
		l, _ := clean.issue("creds/full", nil)
		clean.server.Forget()
		clean.end(l)
		if steps := clean.server.Calls(); !slices.Equal(steps, want) {
			t.Fatalf("steps of ending a user: %v, want %v", steps, want)
		}
	})

	for name, kind := range stepFaults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newMount(t)
				m.clock.step.Store(int64(10 * time.Minute))

				for step := range want {
					l, _ := m.issue("creds/full", nil)

					m.server.Plant(awstest.Fault{Kind: kind, Skip: step, Times: 1})
					ctx, cancel := untilHang(m)
					err := m.destroy(ctx, m.engine, l)
					cancel()
					m.server.Heal()
					if err == nil || backend.IsPermanent(err) {
						t.Fatalf("step %d: got %v, want an error that is tried again", step, err)
					}

					m.end(l)
					m.end(l) // a repeated destruction succeeds
				}
			})
		})
	}
}

// Two nodes may destroy the same users at once, and other users stay.
func TestS13_RacingDestroys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.clock.step.Store(int64(10 * time.Minute))
		m.server.AddUser("someone-else")
		stays, _ := m.issue("creds/full", nil)
		other := m.node()

		for range 10 {
			l, data := m.issue("creds/full", nil)
			first, second := *l, *l
			var errs [2]error
			var wg sync.WaitGroup
			wg.Go(func() { errs[0] = m.destroy(t.Context(), m.engine, &first) })
			wg.Go(func() { errs[1] = m.destroy(t.Context(), other, &second) })

			wg.Wait()
			if errs[0] != nil && errs[1] != nil {
				t.Fatalf("both failed: %v", errors.Join(errs[:]...))
			}

			m.end(l)
			if callerARN := m.callerARN(data); callerARN != "" {
				t.Fatalf("the key of %s still works after the user's end", callerARN)
			}
		}

		if got := m.names(); !slices.Equal(got, []string{"someone-else", stays.name}) {
			t.Errorf("left are %v, want the two that nobody ended", got)
		}
	})
}

// Calls of an abandoned creation may still arrive; they must not undo the destruction.
func TestS12_LateCallsOfACreationThatWasGivenUp(t *testing.T) {
	for _, late := range []string{"AttachUserPolicy", "PutUserPolicy", "AddUserToGroup", "CreateAccessKey"} {
		t.Run(late, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMount(t)
				m.clock.step.Store(int64(10 * time.Minute))
				l := m.prepare("creds/full", nil)

				m.server.Plant(awstest.Fault{Kind: awstest.FailBefore, Action: late})
				if _, err := m.create(t.Context(), m.engine, l); err == nil {
					t.Fatal("create: got no error")
				}
				m.server.Heal()

				// The late call arrives after the user was emptied and before it is deleted.
				once := sync.Once{}
				m.server.Hook(func(action string) {
					if action == "DeleteUser" {
						once.Do(func() {
							m.server.Hook(nil)
							if _, err := m.create(t.Context(), m.node(), l); err != nil {
								t.Errorf("late: %v", err)
							}
						})
					}
				})

				l.internal = l.plan.Internal
				m.end(l)
			})
		})
	}
}

// Policies, keys and the like that somebody added by hand do not prevent the deletion, and need additional permissions only if
// they exist.
func TestWhatSomebodyAddedGoesToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.PageSize(1)
		l, _ := m.issue("creds/full", nil)
		m.server.Clutter(l.name)

		m.server.Plant(awstest.Fault{Kind: awstest.Deny, Action: "ListMFADevices"})
		err := m.destroy(t.Context(), m.engine, l)
		if backend.IsPermanent(err) {
			t.Errorf("got the permanent error %v, want one that is tried again", err)
		}
		if !strings.Contains(fmt.Sprint(err), "AccessDenied to iam:ListMFADevices") {
			t.Errorf("got %v, want what is not allowed", err)
		}

		m.server.Heal()
		m.end(l)
	})
}
