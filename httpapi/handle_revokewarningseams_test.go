package httpapi_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/awaketest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

const sessionLeft = "a session is left"

// warnedLease is a lease whose destruction ends with a warning, once the target responds.
type warnedLease struct {
	*rig
	follower  http.Handler
	route, id string
	responds  chan struct{} // the target hangs until it is closed
	logged    bytes.Buffer  // by the leaders; read it only after they have stopped
}

// eachRevocation runs a test for the revocation of one lease, and for that of a prefix, which is a job.
func eachRevocation(t *testing.T, test func(t *testing.T, l *warnedLease)) {
	for _, route := range []string{"revoke", "revoke-prefix"} {
		t.Run(route, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &warnedLease{route: route, responds: make(chan struct{})}
				l.rig, l.follower = lockRig(t)
				l.id = l.Issue(l.Enable("db", "fake", lease.MountConfig{}), "creds/a", l.Root(), nil).Lease.ID
				l.Fake.Warn(lease.Warning{Text: sessionLeft})
				l.Fake.Inject(fake.Fault{Action: fake.Destroy, Until: l.responds})
				test(t, l)
			})
		})
	}
}

// elect begins a term, and runs the leader's scheduler until kill is called.
func (l *warnedLease) elect(ctx context.Context) (kill func()) {
	term := l.nextTerm()
	l.node.change(func(n *node) { n.leader, n.ready = n.id, true })
	scheduler := expiration.New(expiration.Config{
		State: l.State, Proposer: l.Proposer, Now: l.Clock.Now, Epoch: func() uint64 { return term },
		Backends: l.Backends, Secrets: l.Barrier, Log: slog.New(slog.NewTextHandler(&l.logged, nil)),
	})
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = scheduler.Run(ctx) })
	kill = sync.OnceFunc(func() {
		l.node.change(func(n *node) { n.leader, n.ready = "", false })
		cancel()
		running.Wait()
	})
	l.t.Cleanup(kill)
	return kill
}

// revoke sends the revocation to a follower, and returns when the call has got as far as it can.
func (l *warnedLease) revoke(edit ...func(*http.Request)) <-chan reply {
	response := later(func() reply {
		return ask(l.t, l.follower, "PUT", "sys/leases/"+l.route+"/"+l.id, lessortest.RootToken, `{"sync":true}`, edit...)
	})
	time.Sleep(time.Second)
	return response
}

func (l *warnedLease) warning() string { return "lease " + l.id + " is revoked, but " + sessionLeft }

func (l *warnedLease) wantWarning(t *testing.T, got reply) {
	t.Helper()
	want(t, "the revocation", got, 200)
	if header := got.header.Get(client.WarningHeader); header != l.warning() {
		t.Errorf("got the header %q, want %q", header, l.warning())
	}
	if !strings.Contains(got.text, l.warning()) {
		t.Errorf("got the body %s, want the warning in it", got.text)
	}
}

func (l *warnedLease) wantInHistory(t *testing.T) {
	t.Helper()
	if got := l.root("GET", "sys/leases/history/"+l.id, ""); got.data()["reason"] != sessionLeft {
		t.Errorf("got the history %s, want the warning as its reason", got.text)
	}
}

func TestACallerGetsTheWarningFromTheNextLeader(t *testing.T) {
	eachRevocation(t, func(t *testing.T, l *warnedLease) {
		kill := l.elect(t.Context())
		response := l.revoke()
		kill()
		close(l.responds)
		l.elect(t.Context())
		l.wantWarning(t, <-response)
		l.wantInHistory(t)
		if calls := l.Fake.Calls(fake.Destroy); len(calls) != 2 {
			t.Errorf("got %d calls to the target, want one of each leader", len(calls))
		}
	})
}

func TestWithoutALeaderARevocationFailsAndItsRetryGetsTheWarning(t *testing.T) {
	eachRevocation(t, func(t *testing.T, l *warnedLease) {
		kill := l.elect(t.Context())
		begun := time.Now()
		response := l.revoke()
		kill()
		want(t, "the call that has lost its leader", <-response, 504)
		want(t, "a call without a leader", <-l.revoke(), 503)
		if took := time.Since(begun); took > 2*time.Minute {
			t.Errorf("the two calls took %s", took)
		}

		l.elect(t.Context())
		response = l.revoke()
		close(l.responds)
		l.wantWarning(t, <-response)
		l.wantInHistory(t)
	})
}

// The next leader finds the lease gone, so it has nothing to log.
func TestALeaderThatIsLostWhileItRecordsTheWarningLogsIt(t *testing.T) {
	eachRevocation(t, func(t *testing.T, l *warnedLease) {
		kill := l.elect(t.Context())
		response := l.revoke()
		l.Proposer.FailOn(&command.Finish{}, lessortest.LoseAfter)
		close(l.responds)
		synctest.Wait()
		kill()
		kill = l.elect(t.Context())
		l.wantWarning(t, <-response)
		l.wantInHistory(t)
		kill()
		if logged := l.logged.String(); !strings.Contains(logged, fmt.Sprintf("warning=%q", sessionLeft)) {
			t.Errorf("no leader has logged the warning:\n%s", logged)
		}
	})
}

func TestTheWarningOutlastsAPauseOfTheLeader(t *testing.T) {
	paused := func(t *testing.T) context.Context { return awake.NewContext(t.Context(), awaketest.Clock(true)) }

	t.Run("the call to the target times out", func(t *testing.T) {
		eachRevocation(t, func(t *testing.T, l *warnedLease) {
			l.elect(paused(t))
			response := l.revoke()
			time.Sleep(lease.MountConfig{}.WithDefaults().RevokeTimeout)
			close(l.responds)
			l.Clock.Advance(10 * time.Minute)
			l.wantWarning(t, <-response)
			l.wantInHistory(t)
		})
	})

	t.Run("the request times out too", func(t *testing.T) {
		eachRevocation(t, func(t *testing.T, l *warnedLease) {
			l.elect(paused(t))
			want(t, "the call during the pause", <-l.revoke(), 504)
			close(l.responds)
			l.Clock.Advance(10 * time.Minute)
			time.Sleep(10 * time.Minute)
			l.wantInHistory(t)
			if l.route == "revoke" { // a prefix no longer covers the lease
				l.wantWarning(t, <-l.revoke())
			}
		})
	})
}

func TestAWrappedRevocationKeepsItsWarning(t *testing.T) {
	for name, c := range map[string]struct {
		minor, wrappingFails bool
		status               int
	}{
		"the warning is wrapped":        {status: 200},
		"a minor one has no body":       {status: 204, minor: true},
		"the wrapping loses its leader": {status: 504, wrappingFails: true},
	} {
		t.Run(name, func(t *testing.T) {
			eachRevocation(t, func(t *testing.T, l *warnedLease) {
				l.Fake.Warn(lease.Warning{Text: sessionLeft, Minor: c.minor})
				l.elect(t.Context())

				response := l.revoke(header("X-Vault-Wrap-TTL", "1m"))
				if c.wrappingFails {
					l.Proposer.CrashAt(1, lessortest.Refuse) // after the end of the lease
				}
				close(l.responds)

				got := <-response
				want(t, "the revocation", got, c.status)
				if header := got.header.Get(client.WarningHeader); header != l.warning() {
					t.Errorf("got the header %q, want %q", header, l.warning())
				}

				if c.status != 200 {
					return
				}
				info, _ := got.body["wrap_info"].(map[string]any)
				opened := l.call("POST", "sys/wrapping/unwrap", fmt.Sprint(info["token"]), "")
				if !strings.Contains(opened.text, l.warning()) {
					t.Errorf("got %s and then %d %s, want the warning in the wrapped response", got.text, opened.status, opened.text)
				}
			})
		})
	}
}
