package aws_test

import (
	"os"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	engine "github.com/leasehold/leasehold/backend/engine/aws"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/aws"
	"github.com/leasehold/leasehold/test/sim/target/httphost"
	"github.com/leasehold/leasehold/test/sim/target/httphost/hosttest"
)

func TestMain(m *testing.M) {
	os.Unsetenv("HTTP_PROXY")
	os.Unsetenv("http_proxy")
	m.Run()
}

func kind(opts aws.Options) hosttest.Kind {
	return hosttest.Kind{
		Model:  func(env target.Env) httphost.Model { return aws.New(env, hosttest.Node, opts) },
		Engine: func(dialer dial.Dialer) *backend.Spec { return engine.New(engine.Options{Dialer: dialer}).Spec() },
	}
}

func TestContract(t *testing.T) {
	kind(aws.Options{}).Run(t, func(t *testing.T, r *hosttest.Rig) { hosttest.RunEngine(t, r.Mount, r.Probe()) })
}

func TestModel(t *testing.T) { hosttest.RunModel(t, kind(aws.Options{})) }

func TestListsLagBehindAndKeysDoNot(t *testing.T) {
	const lag = 2 * time.Second
	kind(aws.Options{Lag: lag}).Run(t, func(t *testing.T, r *hosttest.Rig) {
		l := r.Issue()
		if !r.Works(l.User, l.Password) {
			t.Error("a new key does not work")
		}
		time.Sleep(lag)
		hosttest.Must(t, r.Revoke(l))
		if r.Works(l.User, l.Password) {
			t.Error("a deleted key works")
		}
		r.WantListed(l)
		time.Sleep(lag)
		r.WantListed()
	})
}
