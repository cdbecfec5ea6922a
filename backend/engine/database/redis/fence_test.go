package redis_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/redis"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/test/sim/target"
	model "github.com/leasehold/leasehold/test/sim/target/redis"
)

// fencedNode is a simulated node with the user "app", whose password is "first".
type fencedNode struct {
	t     *testing.T
	env   target.Env
	model *model.Model
}

func newFencedNode(t *testing.T) *fencedNode {
	env := target.NewEnv(simnet.New(1))
	m, err := model.New(env, model.Options{Users: []model.User{{Name: "app", Password: "first"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Close)
	return &fencedNode{t, env, m}
}

// set changes the user's password from a host.
func (n *fencedNode) set(ctx context.Context, host, password string, retain bool, commit func() error) error {
	account := n.model.Account()
	d := redis.Open(redis.Config{
		Dialer: dialtest.Simulated(n.env.Net, host), Addrs: []string{n.model.Addr("redis-1")}, MaxOpen: 1, MaxIdle: 1,
		Account: redis.Account{Username: account.Name, Passwords: []string{account.Password}},
	})
	defer d.Close()
	login := dialect.Credential{Username: "app", Password: password}
	return d.SetPassword(ctx, &dialect.PasswordChange{Credential: login, Retain: retain, Commit: commit})
}

func (n *fencedNode) hashes() []string {
	accounts := n.env.Ledger.Accounts("redis-1")
	return accounts[slices.IndexFunc(accounts, func(a target.Account) bool { return a.Name == "app" })].Secrets
}

func stillLeads() error { return nil }

// Each write of the old leader in turn hangs at the node until the next leader has set another password.
func TestADeposedLeadersLateWriteChangesNoPassword(t *testing.T) {
	for name, c := range map[string]struct{ oldRetains, newRetains bool }{
		"both replace":        {},
		"the old leader adds": {oldRetains: true},
		"the new leader adds": {newRetains: true},
	} {
		for write := range 2 {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := newFencedNode(t)

					release := n.env.Gate.Inject(target.Fault{WritesOnly: true, Skip: write, Times: 1, Hang: true})
					leadership, depose := context.WithCancel(t.Context())
					done := make(chan struct{})
					go func() {
						defer close(done)
						_ = n.set(t.Context(), "old", "stale", c.oldRetains, leadership.Err)
					}()
					time.Sleep(time.Second)

					depose()
					if err := n.set(t.Context(), "new", "shown", c.newRetains, stillLeads); err != nil {
						t.Error(err)
					}

					release()
					<-done
					for password, want := range map[string]bool{"shown": true, "stale": false, "first": c.newRetains} {
						if got := n.model.LogIn("redis-1", "app", password); got != want {
							t.Errorf("after write %d was late, %q logs in: %v, want %v", write, password, got, want)
						}
					}
				})
			})
		}
	}
}

func TestALateWriteCannotUseTheMarkersOfALaterChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFencedNode(t)
		release := n.env.Gate.Inject(target.Fault{WritesOnly: true, Skip: 1, Times: 1, Hang: true})
		ctx, depose := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, depose)
		_ = n.set(ctx, "old", "stale", false, stillLeads)

		releaseWhenMarked := func() error {
			if slices.Contains(n.hashes(), strings.Repeat("0", 64)) {
				release()
				synctest.Wait()
			}
			return nil
		}
		err := errors.Join(n.set(t.Context(), "new", "second", false, stillLeads), n.set(t.Context(), "new", "third", true, releaseWhenMarked))
		switch got := n.hashes(); {
		case err != nil:
			t.Errorf("set the passwords: %v", err)
		case len(got) != 2:
			t.Errorf("got the hashes %.6s, want those of the second and the third password", got)
		case !n.model.LogIn("redis-1", "app", "second"):
			t.Errorf("the second password does not log in; the hashes are %.6s", got)
		}
	})
}

// The command is sent again, and finds its markers gone. A refusal would make the rotation drop a password that is in force.
func TestAChangeWhoseResponseIsLostSucceedsAndLeavesNoMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFencedNode(t)
		n.env.Gate.Inject(target.Fault{WritesOnly: true, Skip: 1, Times: 1, Outcome: target.Lost})
		err := n.set(t.Context(), "leader", "second", true, stillLeads)
		switch got := n.hashes(); {
		case err != nil:
			t.Errorf("set the password: %v", err)
		case len(got) != 2:
			t.Errorf("got the hashes %.6s, want those of the first and the second password", got)
		case !n.model.LogIn("redis-1", "app", "second"):
			t.Errorf("the second password does not log in; the hashes are %.6s", got)
		}
	})
}
