package sql_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

// static is an account that all servers of the tests have.
var static = sql.User{Name: "shop", Password: "first"}

const node = "db"

// simulated is a model on a network of its own.
type simulated struct {
	t       *testing.T
	flavour sql.Flavour
	env     target.Env
	dialer  dial.Dialer
	model   *sql.Model
}

func eachFlavour(t *testing.T, run func(*testing.T, *simulated)) {
	for _, flavour := range []sql.Flavour{sql.Postgres, sql.MySQL} {
		t.Run(flavour.String(), func(t *testing.T) { withFlavour(t, flavour, run) })
	}
}

func withFlavour(t *testing.T, flavour sql.Flavour, run func(*testing.T, *simulated)) {
	synctest.Test(t, func(t *testing.T) {
		env := target.NewEnv(simnet.New(1))
		model := sql.New(env, sql.Options{Name: node, Flavour: flavour, Users: []sql.User{static}})
		t.Cleanup(model.Close)
		run(t, &simulated{t, flavour, env, dialtest.Simulated(env.Net, "leasehold"), model})
	})
}

func (s *simulated) lastChange(name string) target.Change {
	for _, change := range slices.Backward(s.env.Ledger.Changes()) {
		if change.Name == name {
			return change
		}
	}
	return target.Change{Gone: true}
}

func (s *simulated) account(name string) target.Account { return s.lastChange(name).Account }

// wantLogin asks both the model and the ledger.
func (s *simulated) wantLogin(user, password string, want bool) {
	s.t.Helper()
	if got := s.model.LogIn(node, user, password); got != want {
		s.t.Errorf("the model accepts %s with %q: %v, want %v", user, password, got, want)
	}
	if got := s.account(user).Accepts(target.Hash(password), time.Now()); got != want {
		s.t.Errorf("the ledger accepts %s with %q: %v, want %v", user, password, got, want)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
