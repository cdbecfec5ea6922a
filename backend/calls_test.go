package backend_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/awaketest"
)

func TestL16_APauseIsNoFailedCall(t *testing.T) {
	for _, paused := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			ctx := awake.NewContext(t.Context(), awaketest.Clock(paused))
			calls := backend.NewCallLog(func() lease.Time { return 1 }, func(_, _ string) bool { return true })
			for mount, err := range map[string]error{"fails": context.DeadlineExceeded, "works": nil} {
				_ = calls.Observe(ctx, mount, backend.CallIssue, func(ctx context.Context) error {
					backend.NoteContact(ctx)
					time.Sleep(time.Minute)
					return err
				})
			}

			if _, failed := calls.Last("fails"); failed == paused {
				t.Errorf("paused %v: the failure was recorded: %v, want %v", paused, failed, !paused)
			}
			if _, worked := calls.Last("works"); !worked {
				t.Errorf("paused %v: the success was not recorded", paused)
			}
		})
	}
}

func TestCallsWhoseCallersLeave(t *testing.T) {
	// A step is five calls of a kind, whose callers leave after a time. With 0 they end at once, with err.
	type step struct {
		kind       string
		leaveAfter time.Duration
		err        error
	}
	const rollback = "rollback"
	patient, impatient := step{backend.CallIssue, 5 * time.Second, nil}, step{backend.CallIssue, time.Second, nil}
	failing := step{backend.CallIssue, 0, errors.New("connection refused")}

	for name, tt := range map[string]struct {
		steps []step
		want  string
		down  bool
	}{
		"the target hangs":                  {[]step{patient}, "issue failed", true},
		"callers are impatient":             {[]step{impatient}, "issue canceled", false},
		"some callers are impatient":        {[]step{patient, impatient}, "issue failed", true},
		"the target is only slow":           {[]step{patient, {rollback, 0, nil}}, "revoke ok", false},
		"the rollbacks fail":                {[]step{impatient, {rollback, 0, context.DeadlineExceeded}}, "revoke failed", true},
		"the leader changes":                {[]step{{backend.CallRevoke, 20 * time.Second, nil}}, "revoke canceled", false},
		"a rollback hides no real failures": {[]step{failing, impatient, {rollback, 0, nil}}, "issue failed", true},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := backend.NewCallLog(func() lease.Time { return 1 }, func(_, _ string) bool { return true })

			for _, s := range append([]step{{kind: backend.CallIssue}}, tt.steps...) {
				for range 5 {
					ctx, leave := context.WithCancel(t.Context())
					_ = calls.Observe(ctx, "m", s.kind, func(ctx context.Context) error {
						backend.NoteContact(ctx)
						if s.leaveAfter == 0 {
							return s.err
						}
						time.Sleep(s.leaveAfter)
						leave()
						return ctx.Err()
					})
					leave()
				}
			}

			last, _ := calls.Last("m")
			if last.Kind+" "+last.Result != tt.want {
				t.Errorf("%s: last call = %+v, want %q", name, last, tt.want)
			}
			if down, _ := calls.Down(&lease.Mount{ID: "m"}); (down != nil) != tt.down {
				t.Errorf("%s: outage = %v; want one: %v", name, down, tt.down)
			}
		})
	}
}

func TestEachConnectionHasItsOwnFailures(t *testing.T) {
	newLog := func() *backend.CallLog {
		return backend.NewCallLog(func() lease.Time { return 1 }, func(_, connection string) bool {
			return !strings.HasPrefix(connection, "gone")
		})
	}
	calls, follower := newLog(), newLog()

	call := func(err error, connections ...string) {
		_ = calls.Observe(t.Context(), "m", backend.CallList, func(ctx context.Context) error {
			for _, connection := range connections {
				backend.NoteContactAt(ctx, connection)
			}
			return err
		})
	}
	wantDown := func(when string, want ...string) {
		t.Helper()
		follower.Merge(calls.Share(0))
		for _, log := range []*backend.CallLog{calls, follower} {
			down, got := log.Down(&lease.Mount{ID: "m"})
			if !slices.Equal(got, want) {
				t.Errorf("%s: connections that are down = %v, want %v", when, got, want)
			}
			if (down != nil) != (want != nil) {
				t.Errorf("%s: outage = %v; want one: %v", when, down, want != nil)
			}
		}
	}

	stopped := errors.New("connection refused")
	for range 5 {
		wantDown("before the fifth failure")
		call(stopped, "a", "b")
		call(stopped, "gone")
		call(nil, "a")
	}
	wantDown("after five failures", "b")

	calls.NoteCheck(t.Context(), awake.Start(t.Context()), "m", "b", lease.Errorf(lease.Invalid, "cannot verify"))
	wantDown("after a failed check", "b")

	for i := range 1000 {
		call(nil, fmt.Sprint("gone", i))
	}
	if kept := strings.Count(string(calls.Share(0)), "gone"); kept > 64 {
		t.Errorf("at least %d deleted connections are kept", kept)
	}
	wantDown("after pruning", "b")

	calls.NoteCheck(t.Context(), awake.Start(t.Context()), "m", "b", nil)
	wantDown("after a check")
}

func TestOpenBreakersCountAsDownUnlessTheirConnectionIsGone(t *testing.T) {
	calls := backend.NewCallLog(func() lease.Time { return 1 }, func(_, connection string) bool { return connection != "gone" })
	m := &lease.Mount{ID: "m", Outages: []lease.TargetDown{{Connection: "gone", Since: 1}}}
	down, connections := calls.Down(m)
	if down != nil {
		t.Errorf("a connection that is gone: outage = %v, want none", down)
	}
	if connections != nil {
		t.Errorf("a connection that is gone: %v are down, want none", connections)
	}

	m.Outages = append(m.Outages, lease.TargetDown{Connection: "x", Since: 3}, lease.TargetDown{Connection: "y", Since: 2})
	down, connections = calls.Down(m)
	if down == nil || down.Since != 2 {
		t.Errorf("outage = %v, want the oldest, since 2", down)
	}
	if !slices.Equal(connections, []string{"y", "x"}) {
		t.Errorf("%v are down, want y and then x", connections)
	}
}
