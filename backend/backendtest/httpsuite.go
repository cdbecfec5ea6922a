package backendtest

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// RunHTTP runs the part of the suite for backends that call their target by HTTP, with HTTP/1.1 and HTTP/2: the target throttles, or
// its connections are lost without a reset. open is called inside each test's synctest bubble, and puts the target behind the front. Of
// the harness, only Backend, Request and Living are needed.
func RunHTTP(t *testing.T, open func(t *testing.T, front *Front) *Harness) {
	for _, protocol := range []string{"HTTP1.1", "HTTP2"} {
		run := func(t *testing.T, test func(*rig, *Front)) {
			synctest.Test(t, func(t *testing.T) {
				front := &Front{Dialer: dialtest.InMemory(), t: t, http2: protocol == "HTTP2"}
				r := newRig(t, open(t, front))
				// Calls get the default time limit of a revocation, which decides how long a lost connection can hold one up.
				r.virtual, r.deadline = true, lease.MountConfig{}.WithDefaults().RevokeTimeout
				test(r, front)
			})
		}

		t.Run("throttling/"+protocol, func(t *testing.T) { run(t, testThrottling) })
		t.Run("lost connections/"+protocol, func(t *testing.T) { run(t, testLostConnections) })
	}
}

// testThrottling checks that Destroy tells throttling from an outage, and passes on the pause that the target requests.
func testThrottling(r *rig, front *Front) {
	r.calls = backend.NewCallLog(func() lease.Time { return 1 }, func(_, _ string) bool { return true })
	c := r.prepare()
	r.must("create", r.create(c))

	for _, test := range []struct {
		refusal
		throttled bool          // whether the error must be marked by backend.Throttled
		pause     time.Duration // the pause that it must request
		result    string        // the result that the call log must show
	}{
		{refusal{http.StatusTooManyRequests, ""}, true, 0, backend.CallRefused},
		{refusal{http.StatusTooManyRequests, "7"}, true, 7 * time.Second, backend.CallRefused},
		// A requested pause is limited to an hour.
		{refusal{http.StatusTooManyRequests, "86400"}, true, time.Hour, backend.CallRefused},
		// A 503 counts as throttling only if it requests a short pause.
		{refusal{http.StatusServiceUnavailable, "7"}, true, 7 * time.Second, backend.CallFailed},
		{refusal{http.StatusServiceUnavailable, "600"}, false, 10 * time.Minute, backend.CallFailed},
		{refusal{http.StatusServiceUnavailable, ""}, false, 0, backend.CallFailed},
	} {
		front.refusal.Store(&test.refusal)
		err := r.destroy(c)
		if err == nil || backend.IsPermanent(err) || backend.IsWaiting(err) {
			r.Errorf("%+v: got %v, want an error that is neither permanent nor a wait", test.refusal, err)
		}
		if throttled, pause := backend.IsThrottled(err), backend.RequestedPause(err); throttled != test.throttled || pause != test.pause {
			r.Errorf("%+v: got throttled %t and a pause of %v, want %t and %v", test.refusal, throttled, pause, test.throttled, test.pause)
		}
		if last, _ := r.calls.Last(observedMount); last.Result != test.result {
			r.Errorf("%+v: the last call is %q, want %q", test.refusal, last.Result, test.result)
		}
	}

	// None of the refused calls has reached the target.
	front.refusal.Store(nil)
	r.wantLiving(c, 1)
	r.must("destroy", r.destroy(c))
	r.wantLiving(c, 0)
}

// testLostConnections checks that calls stop failing within a minute after all connections were lost.
func testLostConnections(r *rig, front *Front) {
	var worst time.Duration

	// The calls resume after pauses of different lengths. That matters because a lost connection that is still in the pool can cost a call
	// its whole deadline.
	for _, quiet := range []time.Duration{0, 9 * time.Second, 19 * time.Second, 39 * time.Second, 59 * time.Second} {
		// With HTTP/1.1, concurrent calls leave several connections in the pool.
		pooled := r.createTogether(4)
		front.loseConnections()
		lostAt := time.Now()
		time.Sleep(quiet)

		for _, c := range pooled {
			for r.destroy(c) != nil {
				worst = max(worst, time.Since(lostAt))
				if worst > time.Minute {
					r.Fatalf("with calls from %v after the loss on, one has failed %v after it", quiet, worst)
				}
			}
			r.wantLiving(c, 0)
		}
	}

	if worst == 0 {
		r.Errorf("no call met a lost connection: this test proves nothing")
	}
	r.Logf("the last call failed %v after the connections were lost", worst.Round(time.Second))
}

// createTogether creates n credentials at the same time.
func (r *rig) createTogether(n int) []*credential {
	r.Helper()
	var credentials []*credential
	var creates []func() error
	for range n {
		c := r.prepare()
		credentials = append(credentials, c)
		creates = append(creates, func() error { return r.create(c) })
	}

	r.must("create", errors.Join(together(creates...)...))
	return credentials
}
