package webhook_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	engine "github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/httphost"
	"github.com/leasehold/leasehold/test/sim/target/httphost/hosttest"
	"github.com/leasehold/leasehold/test/sim/target/webhook"
)

func newEngine(dialer dial.Dialer) *backend.Spec {
	return engine.New(engine.Options{Dialer: dialer}).Spec()
}

func kind(opts webhook.Options) hosttest.Kind {
	return hosttest.Kind{Model: func(env target.Env) httphost.Model { return webhook.New(env, hosttest.Node, opts) }, Engine: newEngine}
}

func serviceOf(t *testing.T, r *hosttest.Rig) *service {
	return &service{T: t, mount: r.Mount, setup: r.Model.(*webhook.Model).Setup, dialer: r.Dialer, probe: r.Probe()}
}

func TestModel(t *testing.T) { hosttest.RunModel(t, kind(webhook.Options{})) }

func TestContract(t *testing.T) {
	for name, test := range contract {
		t.Run(name, func(t *testing.T) {
			kind(webhook.Options{}).Run(t, func(t *testing.T, r *hosttest.Rig) { test(serviceOf(t, r)) })
		})
	}
}

func TestALateIssueAfterARestart(t *testing.T) {
	for ignore, want := range map[bool]int{false: 409, true: 200} {
		kind(webhook.Options{IgnoreFencing: ignore}).Run(t, func(t *testing.T, r *hosttest.Rig) {
			s := serviceOf(t, r)
			s.call(forLease("revoke", "lh-late-a", 2), 410)
			r.Model.Stop(hosttest.Node, true)
			r.Model.Start(hosttest.Node)
			s.call(forLease("issue", "lh-late-a", 1), want)
		})
	}
}

func TestAPasswordExpiresOnlyIfThatIsEnforced(t *testing.T) {
	for _, enforce := range []bool{false, true} {
		kind(webhook.Options{EnforceExpiry: enforce}).Run(t, func(t *testing.T, r *hosttest.Rig) {
			l := r.Issue()
			time.Sleep(30 * time.Minute)
			hosttest.Must(t, r.Renew(l))
			time.Sleep(59 * time.Minute)
			if !r.Works(l.User, l.Password) {
				t.Errorf("EnforceExpiry=%v: the password does not work before the renewed end", enforce)
			}
			time.Sleep(time.Minute)
			if got := r.Works(l.User, l.Password); got == enforce {
				t.Errorf("EnforceExpiry=%v: the login after the end: got %v, want %v", enforce, got, !enforce)
			}
		})
	}
}
