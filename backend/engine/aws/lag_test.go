package aws_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
	"github.com/leasehold/leasehold/internal/lease"
)

// IAM's lists lag behind: a user that was created a moment ago must be destroyed all the same.
func TestAUserIsEndedThoughListsLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.Lag(awstest.Lags{Reads: time.Hour})
		l, data := m.issue("creds/full", nil)
		if m.callerARN(data) == "" {
			t.Fatal("the key does not work")
		}
		m.end(l)
		if m.callerARN(data) != "" {
			t.Error("the key works after the user's end")
		}
	})
}

// The step after the creation may not find the new user for a while: Create waits.
func TestAUserIsMadeThoughIAMDoesNotKnowItYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.Lag(awstest.Lags{Users: 150 * time.Millisecond})
		l, _ := m.issue("creds/full", nil)
		if u := m.user(l.name); len(u.Keys) != 1 || len(u.Attached) != 2 {
			t.Errorf("made: %+v", u)
		}
		// A policy that does not exist is not waited for.
		m.write("roles/full", map[string]any{"policy_arns": "arn:aws:iam::aws:policy/Missing"})
		m.server.Lag(awstest.Lags{})
		m.engine.Hurry(time.Hour) // so that a single pause outlasts the call
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := m.create(ctx, m.engine, m.prepare("creds/full", nil))
		if code(err) != lease.Invalid || !strings.Contains(message(err), "NoSuchEntity to iam:AttachUserPolicy") || ctx.Err() != nil {
			t.Errorf("a missing policy: %v, want that error without a pause", err)
		}
	})
}

// TestS12_NoSuchUserIsNotBelievedEarly checks that "no such user" is not accepted for a recent intent: the user may still be
// created, or may exist and not yet be replicated. The pauses are long enough for the number of attempts that a mount allows
// (S12, no credential is forgotten).
func TestS12_NoSuchUserIsNotBelievedEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, _ := m.issue("creds/full", nil)
		m.server.Lag(awstest.Lags{Users: time.Hour})
		recent := m.prepare("creds/full", nil) // its user was never created
		var waited time.Duration
		attempts := 0
		for ; waited < 10*time.Minute; attempts++ {
			err := m.destroy(t.Context(), m.engine, recent)
			if err == nil {
				break
			}
			pause := backend.RequestedPause(err)
			if pause <= 0 || backend.IsPermanent(err) || !strings.Contains(err.Error(), "has no user") {
				t.Fatalf("attempt %d: got %v with a pause of %v, want to be asked again later", attempts, err, pause)
			}
			waited += pause
			m.clock.pass(pause)
		}
		if waited < 4*time.Minute+50*time.Second || waited > 6*time.Minute || attempts > 6 {
			t.Errorf("no such user: believed after %v and %d attempts, want after five minutes and six at most", waited, attempts)
		}
		// A user that was created is destroyed as soon as IAM finds it.
		m.clock.ahead.Store(0)
		if err := m.destroy(t.Context(), m.engine, l); err == nil || !m.lives(l.name) {
			t.Fatalf("a user who is not known yet: %v", err)
		}
		m.server.Lag(awstest.Lags{})
		m.end(l)
	})
}

// Otherwise the wait would open the mount's circuit breaker or keep it open, and the keys of other ended leases would work meanwhile.
func TestWaitingForAnAbsentUserIsNoFailureOfAWS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		neverCreated := m.prepare("creds/full", nil)
		if err := m.destroy(t.Context(), m.engine, neverCreated); !backend.IsWaiting(err) {
			t.Errorf("got %v, want an error that is marked as waiting", err)
		}
	})
}

// A node whose clock is wrong must not forget a user that IAM has not replicated yet.
func TestS11_NoSuchUserIsNotBelievedEarlyByAWrongClock(t *testing.T) {
	for name, c := range map[string]struct{ atIssue, atRevocation, repeatAfter time.Duration }{
		"behind at the issue":                {atIssue: -time.Hour},
		"ahead at the revocation":            {atRevocation: time.Hour},
		"a late repeat has created the user": {repeatAfter: 2 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMount(t)
				m.clock.ahead.Store(int64(c.atIssue))
				l := m.prepare("creds/full", nil)
				time.Sleep(c.repeatAfter)
				l.req.Now = lease.At(time.Now())
				if _, err := m.create(t.Context(), m.engine, l); err != nil {
					t.Fatal(err)
				}
				m.server.Lag(awstest.Lags{Users: time.Hour})
				m.clock.ahead.Store(int64(c.atRevocation))
				destroyAfter := func(d time.Duration) error {
					return m.engine.Destroy(t.Context(), &backend.Destruction{
						ExternalName: l.name, Attempt: 1, Internal: l.internal, Store: m.store, Now: l.req.Now.Add(d),
					})
				}
				if err := destroyAfter(4 * time.Minute); backend.RequestedPause(err) == 0 {
					t.Errorf("after four minutes: got %v, want to be asked again later", err)
				}
				if err := destroyAfter(5 * time.Minute); err != nil {
					t.Errorf("after five minutes: %v", err)
				}
			})
		})
	}
}

// If config/root is changed to another account, the users of the former account must not count as gone.
func TestAnotherAccountProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, _ := m.issue("creds/full", nil)
		m.clock.pass(time.Hour)
		other := awstest.NewAccount(m.dialer.Listen(t), "210987654321")
		defer other.Close()
		m.point(other)
		err := m.destroy(t.Context(), m.engine, l)
		if err == nil || backend.IsPermanent(err) || !strings.Contains(err.Error(), "created in account 123456789012") {
			t.Errorf("got %v, want the account that it was made in", err)
		}
		m.point(m.server)
		m.end(l)
	})
}

// This node's clock may differ from AWS's, so the TTL of STS credentials is computed with AWS's clock.
func TestTheEndOfSTSCredentialsIsReckonedByTheClockOfAWS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, skew := range []time.Duration{-3 * time.Hour, 3 * time.Hour} {
			m := newMount(t)
			m.server.Skew(skew)
			l := m.prepare("creds/deploy", nil)
			made, err := m.engine.Create(t.Context(), &backend.Intent{
				ExternalName: l.name, TTL: 20 * time.Minute, Internal: l.internal, Request: l.req,
			})
			if err != nil {
				t.Fatalf("skew %v: %v", skew, err)
			}
			if made.TTL < 20*time.Minute-2*time.Second || made.TTL > 20*time.Minute+time.Second {
				t.Errorf("skew %v: the credentials live %v, want 20 minutes", skew, made.TTL)
			}
		}
	})
}

func TestThrottling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, _ := m.issue("creds/full", nil)
		for _, test := range []struct {
			after int
			want  time.Duration
		}{{0, 0}, {7, 7 * time.Second}, {100_000, time.Hour}} {
			m.server.Plant(awstest.Fault{Kind: awstest.Throttle, After: test.after})
			err := m.destroy(t.Context(), m.engine, l)
			if backend.RequestedPause(err) != test.want || backend.IsPermanent(err) || !backend.IsThrottled(err) {
				t.Errorf("asked to wait %d s: got %v with a pause of %v, want %v", test.after, err, backend.RequestedPause(err), test.want)
			}
			m.server.Heal()
		}
		// The SDK retries exactly max_retries times.
		m.write("config/root", map[string]any{"max_retries": 1})
		m.server.Forget()
		m.server.Plant(awstest.Fault{Kind: awstest.Throttle, Times: 1})
		m.end(l)
		m.server.Heal()
		if calls := m.server.Calls(); calls[1] != "DeleteAccessKey" || calls[2] == "DeleteAccessKey" {
			t.Errorf("calls %v, want the first one twice", calls)
		}
		m.server.Forget()
		m.server.Plant(awstest.Fault{Kind: awstest.Throttle})
		_, err := m.create(t.Context(), m.engine, m.prepare("creds/full", nil))
		if code(err) != lease.Upstream || len(m.server.Calls()) != 2 {
			t.Errorf("throttled for good: %v after %d calls, want an error after 2", err, len(m.server.Calls()))
		}
	})
}

// Permissions can be restored: no refusal by AWS ends the attempts.
func TestARefusedDestructionIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, _ := m.issue("creds/full", nil)
		m.server.Plant(awstest.Fault{Kind: awstest.Deny, Action: "DeleteUser"})
		err := m.destroy(t.Context(), m.engine, l)
		if err == nil || backend.IsPermanent(err) || !strings.Contains(err.Error(), "AccessDenied to iam:DeleteUser") {
			t.Errorf("got %v, want an error that is tried again", err)
		}
		m.server.Heal()
		m.end(l)
	})
}

// TestASecondKeyIsNotMadeBecauseAResponseWasLost checks that the SDK does not repeat CreateAccessKey, as it does other calls,
// after a lost response.
func TestASecondKeyIsNotMadeBecauseAResponseWasLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.write("config/root", map[string]any{"max_retries": 3})
		l := m.prepare("creds/full", nil)
		m.server.Plant(awstest.Fault{Kind: awstest.Drop, Action: "CreateAccessKey", Times: 1})
		if _, err := m.create(t.Context(), m.engine, l); err == nil {
			t.Fatal("create: got no error though the key's secret is lost")
		}
		lost := m.user(l.name).Keys
		if len(lost) != 1 {
			t.Fatalf("%d keys were made, want one", len(lost))
		}
		data, err := m.create(t.Context(), m.engine, l)
		if err != nil {
			t.Fatal(err)
		}
		if keys := m.user(l.name).Keys; len(keys) != 1 || keys[0] == lost[0] || m.callerARN(data) == "" {
			t.Errorf("keys after another try: %v, want a new one alone", keys)
		}
		// Other calls are repeated, even if they were carried out.
		m.server.Plant(awstest.Fault{Kind: awstest.Drop, Action: "CreateUser", Times: 1})
		m.issue("creds/full", nil)
	})
}

// The size of a response and the time to read it are limited, whatever AWS sends (T24, malicious targets).
func TestT24_MaliciousResponses(t *testing.T) {
	for name, kind := range map[string]awstest.Kind{
		"no answer that is understood": awstest.Garbage, "an answer without an end": awstest.Flood, "a redirect": awstest.Redirect,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMount(t)
				l, _ := m.issue("creds/full", nil)
				m.server.Plant(awstest.Fault{Kind: kind})
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				begin := time.Now()
				_, err := m.create(ctx, m.engine, m.prepare("creds/deploy", nil))
				if code(err) != lease.Upstream || len(err.Error()) > 512 {
					t.Errorf("create: got %v, want a short error", err)
				}
				if err = m.destroy(ctx, m.engine, l); err == nil || backend.IsPermanent(err) || len(err.Error()) > 256 {
					t.Errorf("destroy: got %v, want a short error that is tried again", err)
				}
				if time.Since(begin) > 5*time.Second {
					t.Errorf("it took %v", time.Since(begin))
				}
				m.server.Heal()
				m.end(l)
			})
		})
	}
}

// A failed connection is reported like other errors, without the path of the endpoint.
func TestNoConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, _ := m.issue("creds/full", nil)
		m.server.Close()
		err := m.destroy(t.Context(), m.engine, l)
		if err == nil || backend.IsPermanent(err) || !strings.Contains(err.Error(), "no connection to AWS for iam:DeleteAccessKey") {
			t.Errorf("destroy: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Nanosecond)
		defer cancel()
		if err := m.destroy(ctx, m.engine, l); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after the deadline: %v", fmt.Sprint(err))
		}
	})
}

// Under a policy for one path, IAM denies every call about a user that it does not know.
func TestADeniedUserIsLookedForInTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.Restrict("/leased/")
		m.server.PageSize(1)
		m.server.Lag(awstest.Lags{Users: 100 * time.Millisecond})
		l, _ := m.issue("creds/full", nil)
		m.server.Lag(awstest.Lags{})
		never := m.prepare("creds/full", nil)
		wantError := func(what string, l *testLease, text string) {
			t.Helper()
			if err := m.destroy(t.Context(), m.engine, l); err == nil || !strings.Contains(err.Error(), text) {
				t.Errorf("%s: got %v, want an error with %q", what, err, text)
			}
		}
		wantError("a user who may still appear", never, "has no user")
		m.clock.pass(time.Hour)
		m.end(never)

		m.server.Restrict("/elsewhere/")
		wantError("a user who exists, on the last page", l, "AccessDenied")
		m.server.Restrict("/leased/")
		m.end(l)
		for kind, text := range map[awstest.Kind]string{awstest.Deny: "iam:ListUsers is needed", awstest.Garbage: "iam:ListUsers"} {
			m.server.Plant(awstest.Fault{Kind: kind, Action: "ListUsers"})
			wantError("without a list", l, text)
			m.server.Heal()
		}
		m.end(l)
	})
}
