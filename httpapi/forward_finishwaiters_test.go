package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

// The quota has room when the waiter arrives and when the lock is released, and is full in between.
func TestAWaiterKeepsItsPlaceAtAFullQuota(t *testing.T) {
	for _, lose := range []bool{false, true} {
		t.Run(fmt.Sprint(lose), func(t *testing.T) {
			withFailover(t, func(t *testing.T, f *failover) {
				f.must("POST", "sys/quotas/lease-count/two", `{"path":"mutex/","max_leases":2}`)
				token := f.policyToken("app", `path "mutex/*" { capabilities = ["update"] }`)
				held := f.must("POST", "mutex/job", `{"ttl":"1m"}`).str("lease_id")
				waiter := later(func() reply { return f.ask("POST", "mutex/job", token, `{"wait":"50s"}`) })
				f.awaitWaiters(1)
				f.must("POST", "mutex/other", `{"ttl":"1m"}`)
				if lose {
					f.depose()
				}
				time.Sleep(time.Second)
				f.must("POST", "sys/leases/revoke/"+held, "")
				want(t, "the waiter", <-waiter, 200)
			})
		})
	}
}

// The lock is free and nobody else waits when the waiter is back. Its deadline is sent + waited_ms + ttl_ms.
func TestTheOnlyWaiterIsToldItsWholeWait(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		held := f.must("POST", "mutex/job", `{"ttl":"1m"}`).str("lease_id")
		waiter := later(func() reply { return f.ask("POST", "mutex/job", "root", `{"ttl":"15s","wait":"50s"}`) })
		f.awaitWaiters(1)
		f.Clock.Advance(20 * time.Second)
		f.afterwards = func() {
			if _, err := f.Lessor.RevokeLease(t.Context(), replica.Progress{}, f.Root().Hash, "", held, false); err != nil {
				t.Error(err)
			}
		}
		f.depose()
		got := <-waiter
		if want(t, "the waiter", got, 200); fmt.Sprint(got.data()["waited_ms"]) != "19800" {
			t.Errorf("got %s, want the whole wait, less 1 %%", got.text)
		}
	})
}

// The lock is free, and is kept for a waiter that is not back yet.
func TestARefusalDuringTheHandOverNamesNoRestore(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		held := f.must("POST", "mutex/job", `{"ttl":"1m"}`).str("lease_id")
		waiter := later(func() reply { return f.ask("POST", "mutex/job", "root", `{"wait":"50s"}`) })
		f.awaitWaiters(1)
		f.afterwards = func() {
			term := f.Proposer.Term()
			f.nodes["n1"].change(func(n *node) { n.leader, n.ready, n.term = "n1", true, term })
			if _, err := f.Lessor.RevokeLease(t.Context(), replica.Progress{}, f.Root().Hash, "", held, false); err != nil {
				t.Error(err)
			}
			if got := f.root("POST", "mutex/job", ""); got.status != 409 {
				t.Errorf("got %d %s, want 409", got.status, got.text)
			} else if strings.Contains(got.text, "restore") {
				t.Errorf("got %s, want a refusal that says that others wait, not one about a restore", got.text)
			}
		}
		f.depose()
		want(t, "the waiter", <-waiter, 200)
	})
}

// changingRole gives every role of the fake engine a wait, and a max_holders and a TTL that the test can change.
type changingRole struct {
	backend.API
	holders, ttl atomic.Int64
}

func (a *changingRole) Prepare(ctx context.Context, req *backend.Request) (*backend.Plan, error) {
	plan, err := a.API.Prepare(ctx, req)
	if err == nil {
		plan.Exclusive = &backend.Exclusive{Limit: int(a.holders.Load()), Wait: 50 * time.Second}
		plan.DefaultTTL, plan.MaxTTL = time.Duration(a.ttl.Load()), time.Duration(a.ttl.Load())
	}
	return plan, err
}

// waitThroughChange fills a role, changes it while a call waits, and ends one holder. The leader grants an intent, notices the change,
// and in one of the two runs is lost before it can take the intent back.
func waitThroughChange(
	t *testing.T, holders int64, change func(*changingRole), check func(*testing.T, *failover, reply), edit ...func(*http.Request),
) {
	for _, lose := range []bool{false, true} {
		t.Run(fmt.Sprint(lose), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				engine := fake.New().Spec()
				role := &changingRole{API: engine.API}
				role.holders.Store(holders)
				role.ttl.Store(int64(time.Hour))
				engine.Type, engine.API = "limited", role
				f := newFailover(t, "n2", "n1", engine)
				f.Enable("one/", "limited", lease.MountConfig{})

				var held string
				for range holders {
					held = f.must("GET", "one/creds/r", "").str("lease_id")
				}
				waiter := later(func() reply { return f.ask("GET", "one/creds/r", "root", "", edit...) })
				f.awaitWaiters(1)

				change(role)
				f.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
					if _, leaves := cmd.(*command.Leave); !leaves || !lose || f.struck.Load() {
						return lessortest.Commit
					}
					f.depose()
					return lessortest.LoseBefore
				})

				f.must("POST", "sys/leases/revoke/"+held, "")
				f.Settle()
				check(t, f, <-waiter)
			})
		})
	}
}

func shortenRole(role *changingRole) { role.ttl.Store(int64(time.Minute)) }

func TestAContinuedWaiterFollowsALoweredMaxHolders(t *testing.T) {
	lower := func(role *changingRole) { role.holders.Store(1) }
	waitThroughChange(t, 2, lower, func(t *testing.T, f *failover, got reply) {
		if got.status == 200 {
			t.Errorf("the role has max_holders=1 and %d holders: %s", f.count("one/"), got.text)
		}
	})
}

func TestAContinuedWaiterGetsNothingOfAnOutdatedRole(t *testing.T) {
	check := func(t *testing.T, _ *failover, got reply) {
		if got.status == 200 && fmt.Sprint(got.body["lease_duration"]) != "60" {
			t.Errorf("the role allows a minute, and the waiter has got %s", got.text)
		}
	}
	waitThroughChange(t, 1, shortenRole, check)
	waitThroughChange(t, 1, shortenRole, check, header("Idempotency-Key", "k"))
}
