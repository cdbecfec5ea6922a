package httpapi_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/auth/jwt"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

// withFailover runs a test with the client at the follower, which the next attempt also leaves.
func withFailover(t *testing.T, test func(t *testing.T, f *failover)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, newFailover(t, "n2", "n1")) })
}

// The first leader is paused in its call to the target, and thaws after the response.
func TestS25_ALateCreationOverwritesNothing(t *testing.T) {
	for name, edit := range map[string]func(*http.Request){"plain": header("Accept", "*/*"), "own key": header("Idempotency-Key", "k")} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFailover(t, "n2", "n2")
				f.servers["n2"].Open(f.listen(), nil) // to give up the silent leader

				release := f.Fake.Hang(fake.Create)
				response := later(func() reply { return f.ask("GET", "db/creds/r", "root", "", edit) })
				synctest.Wait()
				old := f.Fake.Calls(fake.Create)[0].ExternalName

				f.afterwards = f.Fake.Heal
				f.depose()
				got := <-response
				release()
				synctest.Wait() // for the late call
				if want(t, "issue", got, 200); strings.Contains(got.text, old) {
					t.Fatalf("the credential has the name that the first leader was creating: %s", got.text)
				}

				f.Settle()
				f.Fake.Add(old, f.Clock.Wall())
				f.Clock.Advance(lessor.DefaultIntentDeadline)
				f.Settle()
				if name := f.Lease(got.str("lease_id")).ExternalName(); !strings.HasSuffix(name, "-"+path.Base(got.str("lease_id"))) {
					t.Errorf("the name %s lacks the random part of the lease %s", name, got.str("lease_id"))
				}
				if living := f.Fake.Living(); !slices.Equal(living, []string{f.Lease(got.str("lease_id")).ExternalName()}) {
					t.Errorf("the target has %v after the deadline, want only the credential of %s", living, got.text)
				}
			})
		})
	}
}

// The lock is released before any waiter is back, and the waiters come back in any order.
func TestS31_AWaiterWithoutAKeyKeepsItsPlace(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		held := f.must("POST", "mutex/job", `{"ttl":"1m"}`).str("lease_id")
		var waiters []<-chan reply
		for n := range 5 {
			waiters = append(waiters, later(func() reply { return f.ask("POST", "mutex/job", "root", `{"wait":"50s"}`) }))
			f.awaitWaiters(n + 1)
		}

		f.Clock.Advance(20 * time.Second)
		f.afterwards = func() {
			if _, err := f.Lessor.RevokeLease(t.Context(), replica.Progress{}, f.Root().Hash, "", held, false); err != nil {
				t.Error(err)
			}
		}
		f.depose()
		time.Sleep(time.Second)

		for n, waiter := range waiters {
			f.awaitWaiters(len(waiters) - n - 1)
			got := <-waiter
			if want(t, fmt.Sprint("waiter ", n), got, 200); fmt.Sprint(got.data()["waited_ms"]) != "19800" {
				t.Errorf("got %s, want the whole wait, less 1 %%", got.text)
			}
			f.must("POST", "sys/leases/revoke/"+got.str("lease_id"), "")
		}
	})
}

func TestTheWaiterOfADeadNodeGetsNothing(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		held := f.must("POST", "mutex/job", `{"ttl":"1m"}`).str("lease_id")

		ctx, die := context.WithCancel(t.Context())
		dead := later(func() reply {
			return f.root("POST", "mutex/job", `{"wait":"50s"}`, func(r *http.Request) { *r = *r.WithContext(ctx) })
		})
		f.awaitWaiters(1)
		living := later(func() reply { return f.ask("POST", "mutex/job", "root", `{"wait":"50s"}`) })
		f.awaitWaiters(2)

		f.Proposer.CrashAt(0, lessortest.Refuse)
		die()
		<-dead
		f.depose()
		time.Sleep(time.Second)

		f.must("POST", "sys/leases/revoke/"+held, "")
		f.wantCount("mutex/", 0)
		f.Clock.Advance(lease.LockHandOver)

		f.Settle()
		want(t, "the next waiter", <-living, 200)
	})
}

// One call is in progress when the leader is lost, and one arrives afterwards.
func TestL14_ASlowElectionIsAwaitedOnlyWithAMajority(t *testing.T) {
	for majority, statuses := range map[bool][2]int{true: {200, 200}, false: {504, 503}} {
		withFailover(t, func(t *testing.T, f *failover) {
			f.election = 3 * time.Second
			f.nodes["n2"].change(func(n *node) { n.alone = !majority })
			f.loseResponse.Store(true)
			issue := func() reply { return f.ask("POST", "plain/a", "root", "") }
			first := later(issue)
			synctest.Wait()
			f.servers["n2"].Open(f.listen(), nil)
			begin := time.Now()
			want(t, "the new call", issue(), statuses[1])
			want(t, "the call in progress", <-first, statuses[0])
			if took := time.Since(begin); !majority && took > 2*time.Second {
				t.Errorf("they were refused after %v", took)
			}
			time.Sleep(f.election)
		})
	}
}

func TestWhereTheOutcomeStaysUnknown(t *testing.T) {
	const unknown = "it may have happened"
	reload := func(f *failover) {
		if err := f.Proposer.Reload(); err != nil {
			f.t.Error(err)
		}
	}

	for name, c := range map[string]struct {
		path   string
		edit   func(*http.Request)
		during func(*failover)
	}{
		"the node has installed a snapshot": {path: "plain/a", during: reload},
		"the response is wrapped":           {path: "plain/a", edit: header("X-Vault-Wrap-TTL", "60")},
		"another write":                     {path: "sys/namespaces/blue"},
	} {
		t.Run(name, func(t *testing.T) {
			withFailover(t, func(t *testing.T, f *failover) {
				if c.edit == nil {
					c.edit = func(*http.Request) {}
				}
				if c.during != nil {
					time.AfterFunc(electionTime/2, func() { c.during(f) })
				}

				f.loseResponse.Store(true)
				before := len(f.Proposer.Commands())
				got := f.ask("POST", c.path, "root", "", c.edit)
				time.Sleep(time.Second)

				after := f.Proposer.Commands()[before:]
				_, last := after[len(after)-1].(*command.Epoch)
				if got.status != 504 {
					t.Errorf("got %d %s, want 504", got.status, got.text)
				}
				if !strings.Contains(got.text, unknown) {
					t.Errorf("got %s, want %q in it", got.text, unknown)
				}
				if !last {
					t.Errorf("the log has %v, want the new epoch last", after)
				}
			})
		})
	}
}

// The restore comes before the entry node has looked at the call's progress, or after that.
func TestACallIsNotContinuedAcrossARestore(t *testing.T) {
	for _, late := range []bool{false, true} {
		withFailover(t, func(t *testing.T, f *failover) {
			var packed bytes.Buffer
			if err := f.State.Snapshot().Pack(&packed); err != nil {
				t.Fatal(err)
			}

			restore := func() {
				synctest.Wait()
				epoch := f.Proposer.Term()
				for _, cmd := range []fsm.Command{
					&command.StageRestore{Restore: "r", Epoch: epoch, Data: packed.Bytes()},
					&command.CommitRestore{Restore: "r", Epoch: epoch, Parts: 1},
				} {
					if _, err := f.Proposer.Propose(t.Context(), cmd); err != nil {
						t.Error(err)
					}
				}
			}
			if late {
				f.afterwards = restore
			} else {
				time.AfterFunc(electionTime/2, restore)
			}

			f.loseResponse.Store(true)
			want(t, "issue", f.ask("POST", "plain/a", "root", ""), 504)
		})
	}
}

func TestASecretThatCannotBeGivenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := fake.New()
		sts := target.Spec()
		sts.Type, sts.HasItem = "sts", func([]byte) bool { return false }
		f := newFailover(t, "n2", "n1", sts, jwt.New(jwt.Options{Dialer: dialtest.New(t)}))
		f.Enable("sts/", "sts", lease.MountConfig{})
		f.loseResponse.Store(true)
		want(t, "STS", f.ask("GET", "sts/creds/r", "root", ""), 504)
		f.wantCount("sts/", 0)
		if calls := target.Calls(fake.Create); len(calls) != 1 {
			t.Errorf("got %d credentials, want one", len(calls))
		}

		f.must("POST", "sys/auth/oidc", `{"type":"jwt"}`)
		f.loseResponse.Store(true)
		want(t, "a callback", f.ask("GET", "auth/oidc/oidc/callback?state=s&code=c", "", ""), 504)
		time.Sleep(electionTime)
	})
}

func TestS26_AttemptsAreAuditedUnderOneID(t *testing.T) {
	for _, entry := range []string{"n1", "n2"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFailover(t, entry, "n1")
			file := f.auditFile()

			f.loseAt(0, lessortest.LoseAfter)
			got := f.must("POST", "auth/token/create", `{"ttl":"1h"}`)

			lines, text := auditLines(t, file)
			var kinds []string
			for _, line := range lines {
				if line.Request.ID == got.str("request_id") {
					kinds = append(kinds, fmt.Sprint(line.Type, " ", line.Error != ""))
				}
			}
			if !slices.Equal(kinds, []string{"request false", "response true", "request false", "response false"}) {
				t.Errorf("at %s the call has the records %q", entry, kinds)
			}

			if bytes.Contains(text, []byte(f.tokenIn(got))) {
				t.Error("the audit log has the token")
			}
			for _, cmd := range f.Proposer.Commands() {
				if encoded, _ := fsm.EncodeCommand(cmd); bytes.Contains(encoded, []byte(f.tokenIn(got))) {
					t.Errorf("%T has the token", cmd)
				}
			}
		})
	}
}

func TestS26_WhatAnEarlierAttemptCreatedIsRevokedIfItCannotBeAudited(t *testing.T) {
	for path, prefix := range map[string]string{"auth/token/create": "auth/token/create/", "plain/a": "plain/", "mutex/job": "mutex/"} {
		withFailover(t, func(t *testing.T, f *failover) {
			f.enableCollector(`"socket_type":"tcp"`)
			f.loseResponse.Store(true)
			f.afterwards = func() {
				f.collector.stop()
				f.exhaust()
			}
			want(t, path, f.ask("POST", path, "root", `{"ttl":"1m"}`), 500)
			f.wantCount(prefix, 0)
		})
	}
}

func TestARateLimitCountsAContinuedCallOnce(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		f.must("POST", "sys/quotas/rate-limit/two", `{"path":"plain/","rate":2,"interval":"1h"}`)
		f.loseAt(0, lessortest.LoseAfter)
		for _, status := range []int{200, 200, 429} {
			want(t, "issue", f.ask("POST", "plain/a", "root", ""), status)
		}
	})
}

func TestAContinuedCallIsAuthorizedAgainUnlessItWasCommitted(t *testing.T) {
	for outcome, status := range map[lessortest.Outcome]int{lessortest.LoseBefore: 403, lessortest.LoseAfter: 200} {
		withFailover(t, func(t *testing.T, f *failover) {
			token := f.policyToken("app", `path "plain/*" { capabilities = ["update"] }`)
			f.loseAt(0, outcome)
			f.afterwards = func() {
				if err := f.Policies.Delete(t.Context(), "", "app"); err != nil {
					t.Error(err)
				}
			}
			want(t, "issue", f.ask("POST", "plain/a", token, ""), status)
		})
	}
}

func TestT6_AClientCannotClaimProgress(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		chosen := header("X-Leasehold-New-Token", "lhs.chosen")
		got := f.ask("POST", "auth/token/create", "root", `{"ttl":"1h"}`, header("X-Leasehold-Call", "1 1 4"), chosen)
		if want(t, "create", got, 200); f.tokenIn(got) == "lhs.chosen" {
			t.Error("the client has chosen the secret")
		}
	})
}

// The last connection attempt to the old leader ends after the wait. By then there is a new one, which must be asked.
func TestALeaderThatIsElectedDuringAConnectionAttemptIsAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n2", "n2")
		f.nodes["n2"].change(func(n *node) { n.peers = map[string]string{"n1": f.network.Host("n1").IP().String() + ":8300"} })
		f.network.Cut("n2", "n1")
		time.AfterFunc(httpapi.DefaultForwardHold-150*time.Millisecond, f.depose)
		want(t, "the call", f.ask("POST", "plain/job", "root", `{"ttl":"1h"}`), 200)
		f.wantCount("plain/", 1)
	})
}
