package hosttest

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/httphost"
)

// These are the hosts of a Rig.
const (
	Node   = "target"      // the model's host
	client = "leasehold-1" // the engine's host
)

// Kind is a model and its engine. Model starts the model on the host Node, and Engine makes the engine.
type Kind struct {
	Model  func(target.Env) httphost.Model
	Engine func(dial.Dialer) *backend.Spec
}

// Rig is a model with a connected mount, on a network of their own.
type Rig struct {
	target.Env
	*Mount
	Model  httphost.Model
	Dialer dial.Dialer
}

// Run runs a test with a new Rig, in a synctest bubble.
func (k Kind) Run(t *testing.T, test func(*testing.T, *Rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &Rig{Env: target.NewEnv(simnet.New(1))}
		r.Net.SetLatency(time.Millisecond)
		r.Model, r.Dialer = k.Model(r.Env), dialtest.Simulated(r.Net, client)
		t.Cleanup(r.Model.Close)
		r.Mount = NewMount(t, k.Engine(r.Dialer), r.Model)

		test(t, r)
	})
}

// Account returns the current state of an account in the ledger; the zero value if it does not exist.
func (r *Rig) Account(name string) target.Account {
	for _, a := range r.Ledger.Accounts(Node) {
		if a.Name == name {
			return a
		}
	}
	return target.Account{}
}

// Works reports whether a login succeeds, and fails the test if the ledger says otherwise.
func (r *Rig) Works(user, password string) bool {
	r.t.Helper()
	works := r.Model.LogIn(Node, user, password)
	if recorded := r.Account(user).Accepts(r.Model.Secret(user, password), time.Now()); recorded != works {
		r.t.Errorf("the login of %s: got %v, but the ledger says %v", user, works, recorded)
	}
	return works
}

// Probe returns the Probe of the model.
func (r *Rig) Probe() Probe {
	return Probe{Works: r.Works, Rights: func(user string) string { return r.Account(user).Rights }}
}

// RunModel checks what a model promises beyond the behaviour of a real server.
func RunModel(t *testing.T, k Kind) {
	for name, test := range map[string]func(*testing.T, *Rig){
		"the ledger names the call behind each change":   testLedger,
		"a refused call changes nothing":                 testOutcome(target.Refused),
		"a dropped call changes nothing":                 testOutcome(target.Dropped),
		"a call whose response is lost takes effect":     testOutcome(target.Lost),
		"a call that hangs takes effect afterwards":      testHang,
		"a call that hangs dies with the host":           testStopDuringHang,
		"accounts survive a kill, and sessions do not":   testRestart(false),
		"accounts survive a power cut":                   testRestart(true),
		"a fault can stop the host just before a call":   testStopBefore,
		"the own account is recorded, rotated and reset": testOwnAccount,
	} {
		t.Run(name, func(t *testing.T) { k.Run(t, test) })
	}
}

// testLedger checks that the ledger has each change of a lease with the call that made it, and that reading calls are not taken for writes.
func testLedger(t *testing.T, r *Rig) {
	first := len(r.Ledger.Changes())
	l := r.Issue()
	Must(t, r.Revoke(l))

	changes := r.Ledger.Changes()[first:]
	for _, c := range changes {
		if c.Name != l.User || c.By.From != r.Net.Host(client).IP().String() || !c.By.Writes || !slices.Contains(r.Gate.Calls(), c.By) {
			t.Errorf("got %+v, want a change of %s by a writing call of the engine", c, l.User)
		}
	}
	if !slices.ContainsFunc(changes, func(c target.Change) bool { return c.Accepts(r.Model.Secret(l.User, l.Password), c.At) }) {
		t.Errorf("got %+v, want a time at which the password worked", changes)
	}

	if l := r.Issue(); r.Works(l.User, "wrong") {
		t.Error("a wrong password works")
	}

	// An inventory must work while all writes are refused. No account has this mark, so it needs no callback.
	r.Gate.Inject(target.Fault{WritesOnly: true, Outcome: target.Refused})
	Must(t, r.engine.Inventory(t.Context(), &backend.InventoryRequest{Mount: r.mount, Store: r.store, Mark: "lh-other"}, nil))
}

// testOutcome returns the test for an issuance whose writes all have this outcome.
func testOutcome(outcome target.Outcome) func(*testing.T, *Rig) {
	return func(t *testing.T, r *Rig) {
		stop := r.Gate.Inject(target.Fault{WritesOnly: true, Outcome: outcome})
		l, err := r.TryIssue()
		if err == nil {
			t.Fatal("the issue succeeded")
		}
		stop()

		// A write whose response was lost has left something behind, which the engine must be able to list and destroy.
		if outcome == target.Lost {
			r.WantListed(l)
			Must(t, r.Revoke(l))
		}
		r.WantListed()
	}
}

// issueThatHangs starts an issuance whose first write hangs, and returns its lease when the engine has given up. The write still hangs
// then.
func issueThatHangs(t *testing.T, r *Rig) *Lease {
	r.Gate.Inject(target.Fault{WritesOnly: true, Times: 1, Hang: true})
	l, err := r.TryIssue()
	if err == nil {
		t.Fatal("the issue succeeded")
	}

	r.WantListed()
	return l
}

func testHang(t *testing.T, r *Rig) {
	l := issueThatHangs(t, r)
	r.Gate.Heal()
	r.WantListed(l)
}

func testStopDuringHang(t *testing.T, r *Rig) {
	issueThatHangs(t, r)
	r.Model.Stop(Node, false)
	r.Model.Start(Node)
	r.Gate.Heal()
	time.Sleep(time.Second)
	r.WantListed()
}

// testRestart returns the test for a restart after a kill, or after a power cut.
func testRestart(power bool) func(*testing.T, *Rig) {
	return func(t *testing.T, r *Rig) {
		l := r.Issue()

		// The login opens a session, if the target has them.
		r.Works(l.User, l.Password)

		// Stop and Start are called twice, because the second call must do nothing.
		r.Model.Stop(Node, power)
		r.Model.Stop(Node, power)
		if r.Model.LogIn(Node, l.User, l.Password) || r.Account(l.User).Sessions != 0 {
			t.Errorf("a stopped host accepts a login or has a session: %+v", r.Account(l.User))
		}

		time.Sleep(time.Second)
		r.Model.Start(Node)
		r.Model.Start(Node)
		if got := r.Ledger.Outages(); len(got) != 1 || got[0].Until.Sub(got[0].From) != time.Second {
			t.Errorf("got the outages %v, want one of a second", got)
		}
		if !r.Works(l.User, l.Password) {
			t.Error("the credential does not work after the restart")
		}

		time.Sleep(time.Second)
		Must(t, r.Revoke(l))

		// The test ends with a stopped host, because Close must also end the engine's connections to a host without power.
		r.Model.Stop(Node, power)
	}
}

func testStopBefore(t *testing.T, r *Rig) {
	r.Gate.Inject(target.Fault{WritesOnly: true, Times: 1, Before: func(target.Call) { r.Model.Stop(Node, false) }})
	if _, err := r.TryIssue(); err == nil {
		t.Fatal("the issue succeeded")
	}

	r.Model.Start(Node)
	r.WantListed()
}

func testOwnAccount(t *testing.T, r *Rig) {
	// only returns the own account, and fails the test if the ledger has any other.
	only := func() target.Account {
		t.Helper()
		accounts := r.Ledger.Accounts(Node)
		if len(accounts) != 1 || accounts[0].Name != r.Model.OwnAccount() || !r.Model.IsOwnAccount(accounts[0].Name) {
			t.Fatalf("got the accounts %+v, want only %s", accounts, r.Model.OwnAccount())
		}
		return accounts[0]
	}

	first := only()
	if path := r.Model.RotatePath(); path != "" {
		r.Write(path, map[string]any{})
		rotated := only()
		if slices.Equal(rotated.Secrets, first.Secrets) || !r.Model.IsOwnAccount(first.Name) {
			t.Errorf("got %+v after the rotation of %+v, want another secret of the own account", rotated, first)
		}

		r.Model.ResetOwnAccount()
		if slices.Equal(only().Secrets, rotated.Secrets) {
			t.Error("the rotated secret works after a reset")
		}
		r.Write(r.Model.Connection())
	}

	if l := r.Issue(); r.Model.IsOwnAccount(l.User) {
		t.Errorf("%s counts as the own account", l.User)
	}
}
