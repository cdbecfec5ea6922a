package rabbitmq_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend"
	engine "github.com/leasehold/leasehold/backend/engine/rabbitmq"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/httphost"
	"github.com/leasehold/leasehold/test/sim/target/httphost/hosttest"
	"github.com/leasehold/leasehold/test/sim/target/rabbitmq"
)

var kind = hosttest.Kind{
	Model:  func(env target.Env) httphost.Model { return rabbitmq.New(env, hosttest.Node) },
	Engine: func(dialer dial.Dialer) *backend.Spec { return engine.New(engine.Options{Dialer: dialer}).Spec() },
}

func TestModel(t *testing.T) { hosttest.RunModel(t, kind) }

func TestContract(t *testing.T) {
	for name, test := range contract {
		t.Run(name, func(t *testing.T) {
			kind.Run(t, func(t *testing.T, r *hosttest.Rig) {
				test(&broker{
					T: t, mount: r.Mount, url: r.Model.(*rabbitmq.Model).URL, dialer: r.Dialer,
					logIn:    func(user, password string) bool { return r.Model.LogIn(hosttest.Node, user, password) },
					rights:   r.Probe().Rights,
					sessions: func(user string, _ int) int { return r.Account(user).Sessions },
				})
			})
		})
	}
}
