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
		u := m.user(l.name)
		if len(u.Keys) != 1 {
			t.Errorf("made: keys = %v, want one", u.Keys)
		}
		if len(u.Attached) != 2 {
			t.Errorf("made: attached policies = %v, want two", u.Attached)
		}

		// A policy that does not exist is not waited for.
		m.write("roles/full", map[string]any{"policy_arns": "arn:aws:iam::aws:policy/Missing"})
		m.server.Lag(awstest.Lags{})
		m.engine.Hurry(time.Hour) // so that a single pause outlasts the call
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		_, err := m.create(ctx, m.engine, m.prepare("creds/full", nil))
		if code(err) != lease.Invalid {
			t.Errorf("a missing policy: code of %v = %v, want Invalid", err, code(err))
		}
		if !strings.Contains(message(err), "NoSuchEntity to iam:AttachUserPolicy") {
			t.Errorf("a missing policy: got %v, want NoSuchEntity to iam:AttachUserPolicy", err)
		}
		if ctx.Err() != nil {
			t.Errorf("a missing policy: the context has ended with %v, want the error without a pause", ctx.Err())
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
			switch {
			case pause <= 0:
				t.Fatalf("attempt %d: got %v with a pause of %v, want to be asked again later", attempts, err, pause)
			case backend.IsPermanent(err):
				t.Fatalf("attempt %d: got the permanent error %v, want one that is tried again", attempts, err)
			case !strings.Contains(err.Error(), "has no user"):
				t.Fatalf("attempt %d: got %v, want that there is no such user", attempts, err)
			}
			waited += pause
			m.clock.pass(pause)
		}

		if waited < 4*time.Minute+50*time.Second || waited > 6*time.Minute {
			t.Errorf("no such user: believed after %v, want after five minutes", waited)
		}
		if attempts > 6 {
			t.Errorf("no such user: believed after %d attempts, want six at most", attempts)
		}

		// A user that was created is destroyed as soon as IAM finds it.
		m.clock.ahead.Store(0)
		if err := m.destroy(t.Context(), m.engine, l); err == nil {
			t.Fatal("a user who is not known yet: got no error")
		} else if !m.lives(l.name) {
			t.Fatalf("a user who is not known yet is gone after %v, want it to stay", err)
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
		switch {
		case err == nil:
			t.Error("destroy in another account: got no error")
		case backend.IsPermanent(err):
			t.Errorf("got the permanent error %v, want one that is tried again", err)
		case !strings.Contains(err.Error(), "created in account 123456789012"):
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
			if backend.RequestedPause(err) != test.want {
				t.Errorf("asked to wait %d s: got %v with a pause of %v, want %v", test.after, err, backend.RequestedPause(err), test.want)
			}
			if backend.IsPermanent(err) {
				t.Errorf("asked to wait %d s: got the permanent error %v, want one that is tried again", test.after, err)
			}
			if !backend.IsThrottled(err) {
				t.Errorf("asked to wait %d s: got %v, want throttling", test.after, err)
			}
			m.server.Heal()
		}

		// The SDK retries exactly max_retries times.
		m.write("config/root", map[string]any{"max_retries": 1})
		m.server.Forget()
		m.server.Plant(awstest.Fault{Kind: awstest.Throttle, Times: 1})
		m.end(l)
		m.server.Heal()
		if calls := m.server.Calls(); calls[1] != "DeleteAccessKey" {
			t.Errorf("calls %v, want DeleteAccessKey repeated", calls)
		} else if calls[2] == "DeleteAccessKey" {
			t.Errorf("calls %v, want DeleteAccessKey repeated only once", calls)
		}

		m.server.Forget()
		m.server.Plant(awstest.Fault{Kind: awstest.Throttle})
		_, err := m.create(t.Context(), m.engine, m.prepare("creds/full", nil))
		if code(err) != lease.Upstream {
			t.Errorf("throttled for good: code of %v = %v, want Upstream", err, code(err))
		}
		if len(m.server.Calls()) != 2 {
			t.Errorf("throttled for good: %d calls, want 2", len(m.server.Calls()))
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
		switch {
		case err == nil:
			t.Error("a refused destruction: got no error")
		case backend.IsPermanent(err):
			t.Errorf("got %v, want an error that is tried again", err)
		case !strings.Contains(err.Error(), "AccessDenied to iam:DeleteUser"):
			t.Errorf("got %v, want AccessDenied to iam:DeleteUser", err)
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
		switch keys := m.user(l.name).Keys; {
		case len(keys) != 1 || keys[0] == lost[0]:
			t.Errorf("keys after another try: %v, want a new one alone", keys)
		case m.callerARN(data) == "":
			t.Errorf("the key of another try does not work; the keys are %v", keys)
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
				if code(err) != lease.Upstream {
					t.Errorf("create: code of %v = %v, want Upstream", err, code(err))
				} else if len(err.Error()) > 512 {
					t.Errorf("create: got %v, want an error of 512 bytes at most", err)
				}

				switch err = m.destroy(ctx, m.engine, l); {
				case err == nil:
					t.Error("destroy: got no error")
				case backend.IsPermanent(err):
					t.Errorf("destroy: got %v, want an error that is tried again", err)
				case len(err.Error()) > 256:
					t.Errorf("destroy: got %v, want an error of 256 bytes at most", err)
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
		switch {
		case err == nil:
			t.Error("destroy: got no error")
		case backend.IsPermanent(err):
			t.Errorf("destroy: got %v, want an error that is tried again", err)
		case !strings.Contains(err.Error(), "no connection to AWS for iam:DeleteAccessKey"):
			t.Errorf("destroy: got %v, want no connection for iam:DeleteAccessKey", err)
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
