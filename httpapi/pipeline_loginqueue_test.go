package httpapi_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// slowMethod is an auth method whose logins wait, like those that call an external service. It lets everybody in.
type slowMethod struct {
	*userpass.Backend
	release chan struct{}
	inside  atomic.Int32
}

func (s *slowMethod) Spec() *backend.Spec {
	spec := s.Backend.Spec()
	spec.Type, spec.Auth.Login = "slow", s.Login
	return spec
}

func (s *slowMethod) Login(context.Context, *backend.Request) (*backend.LoginPlan, error) {
	s.inside.Add(1)
	defer s.inside.Add(-1)
	<-s.release
	return &backend.LoginPlan{Role: "ann", LoginLimits: backend.LoginLimits{TTL: time.Hour}}, nil
}

// TestLoginsTakeTurns checks that only a few of many concurrent logins are processed at once, that none is refused, and
// that logins at other mounts do not wait.
func TestLoginsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const logins, atOnce = 40, 8
		slow := &slowMethod{Backend: userpass.New(), release: make(chan struct{})}
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{userpass.New(), slow}})
		for _, method := range []string{"slow", "userpass"} {
			want(t, "enable "+method, r.root("POST", "sys/auth/"+method, `{"type":"`+method+`"}`), 204)
			want(t, "a user", r.root("POST", "auth/"+method+"/users/ann", `{"password":"correct horse","token_ttl":"1h"}`), 204)
		}

		var wg sync.WaitGroup
		responses := make(chan reply, logins)
		for range logins {
			wg.Go(func() { responses <- r.call("POST", "auth/slow/login/ann", "", `{"password":"correct horse"}`) })
		}
		synctest.Wait()

		want(t, "a login elsewhere", r.call("POST", "auth/userpass/login/ann", "", `{"password":"correct horse"}`), 200)
		if n := slow.inside.Load(); n != atOnce {
			t.Errorf("%d logins are worked on at once, want %d", n, atOnce)
		}

		close(slow.release)
		wg.Wait()
		for range logins {
			want(t, "a login that waited", <-responses, 200)
		}
	})
}
