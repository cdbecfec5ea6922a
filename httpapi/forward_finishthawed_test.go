package httpapi_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// replaceUnnoticed elects n2. n1 learns of it only when thaw is called, as after a pause.
func (f *failover) replaceUnnoticed() (thaw func()) {
	f.nodes["n1"].change(func(n *node) { n.leader, n.ready = "", false })
	f.Proposer.Elect()
	term := f.Proposer.Term()
	f.nodes["n2"].change(func(n *node) { n.leader, n.ready, n.term = "n2", true, term })
	return func() { f.nodes["n1"].change(func(n *node) { n.leader, n.term = "n2", term }) }
}

func wantSecretKept(t *testing.T, f *failover, target *fake.Backend, delivered reply, thaw func(), first <-chan reply) {
	t.Helper()
	want(t, "the repeat", delivered, 200)
	before := len(target.Calls(fake.Create))
	thaw()
	late := <-first
	if len(target.Calls(fake.Create)) != before {
		t.Errorf("the client holds %v; the call that it gave up then got %d %v", delivered.data(), late.status, late.data())
	}
}

// The call waits for max_holders at the leader, which is paused. Its client repeats the key at the next leader and gets a password.
func TestS25_AThawedWaiterKeepsThePasswordOfARepeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := fake.New()
		engine := target.Spec()
		role := &changingRole{API: engine.API}
		role.holders.Store(1)
		role.ttl.Store(int64(time.Hour))
		engine.Type, engine.API = "limited", role
		f := newFailover(t, "n2", "n2", engine)
		f.Enable("one/", "limited", lease.MountConfig{})

		key := header("Idempotency-Key", "k")
		held := f.must("GET", "one/creds/r", "").str("lease_id")
		first := later(func() reply { return f.root("GET", "one/creds/r", "", key) })
		f.awaitWaiters(1)

		thaw := f.replaceUnnoticed()
		second := later(func() reply { return f.ask("GET", "one/creds/r", "root", "", key) })
		synctest.Wait()

		f.must("POST", "sys/leases/revoke/"+held, "")
		f.Settle()
		wantSecretKept(t, f, target, <-second, thaw, first)
	})
}

// The leader is paused while it proposes a command of the call, which is never committed.
func TestS25_AThawedProposerKeepsThePasswordOfARepeat(t *testing.T) {
	for name, isRepeat := range map[string]bool{"nothing was committed": false, "a repeat, after its Reserve": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFailover(t, "n2", "n2")
				key, commits := header("Idempotency-Key", "k"), 0
				if isRepeat {
					want(t, "the call whose response was lost", f.root("GET", "db/creds/r", "", key), 200)
					commits = 1
				}

				f.Proposer.Fault(func(fsm.Command) lessortest.Outcome {
					if commits--; commits >= 0 {
						return lessortest.Commit
					}
					f.nodes["n1"].change(func(n *node) { n.leader, n.ready = "", false })
					return lessortest.LoseBefore
				})
				first := later(func() reply { return f.root("GET", "db/creds/r", "", key) })
				synctest.Wait()
				f.Proposer.Fault(nil)

				thaw := f.replaceUnnoticed()
				wantSecretKept(t, f, f.Fake, f.ask("GET", "db/creds/r", "root", "", key), thaw, first)
			})
		})
	}
}

// A keyed call reaches a node just after the leader was lost, and is held there. Its client gives up (unseen, as behind a balancer),
// repeats the key at the next leader and gets a password. Then the first node learns of the new leader.
func TestS25_AHeldCallKeepsThePasswordOfARepeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n2", "n2")
		key := header("Idempotency-Key", "k")
		f.nodes["n1"].change(func(n *node) { n.leader, n.ready = "", false })
		first := later(func() reply { return f.root("GET", "db/creds/r", "", key) })
		time.Sleep(time.Second)
		thaw := f.replaceUnnoticed()
		wantSecretKept(t, f, f.Fake, f.ask("GET", "db/creds/r", "root", "", key), thaw, first)
	})
}
