package expiration

import (
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// breakerFailures is the number of consecutive failures, over all leases of an endpoint, that opens its circuit breaker.
const breakerFailures = 5

// maxRequestedRetries is the maximum number of leases of one endpoint that wait for an attempt requested by a user.
const maxRequestedRetries = 64

// maxFailedPaths limits Target.FailedPaths.
const maxFailedPaths = 64

// Target is what this leadership has learned about a lease.Endpoint from its attempts: the state of its circuit breaker, and
// whether it throttles. Nothing is known about a target that is nil.
//
// While the breaker is open, one attempt is made at a time, a probe, with growing pauses. So the other leases lose none of their
// quick attempts to an outage. Probes prefer leases that were never tried, since leases that fail for reasons of their own must
// not hide that the target works for others. For the same reason they take turns among the leases' paths, which may be roles at
// different servers if the endpoint names no connection. In addition to the probes, leases are tried that users name in a request,
// and leases that are revoked by force, which are removed in any case.
type Target struct {
	Open             bool
	ProbeAt          lease.Time // when the next probe may be made
	RequestedRetries []string   // IDs of leases to be tried out of turn
	FailedPaths      []string   // of the leases whose attempts failed or were throttled, the latest last

	// EarlyProbe allows one probe before ProbeAt, with a lease that was never tried. It is set when the pause is due to a lease that
	// had failed before.
	EarlyProbe bool

	// Recovering is set when the target responds again and waiting leases are made due in steps. From and After are the position
	// of the last step; see fsm.View.Attempts.
	Recovering bool
	From       lease.Time
	After      string

	failures int    // in a row
	pauses   int    // between probes since the breaker opened
	probe    string // ID of the lease that is being probed
	early    bool   // this probe did not wait for ProbeAt
	err      string // text of the last failure

	recovered  lease.Time // only a connection that recovers after this ends the pause
	quietUntil lease.Time // the end of the pause that the target has requested
	openedAt   lease.Time // 0 if an earlier leader has opened the breaker

	throttle throttle
}

// verdict is what an attempt shows about the target.
type verdict uint8

const (
	inconclusive verdict = iota // nothing: the target was not reached, or its refusal does not count
	works                       // the target works
	fails                       // as far as can be known, the target does not work
	throttled                   // the target gets too many calls, which shows neither
)

// outcome is the result of an attempt.
type outcome struct {
	lease   *lease.Lease // as it was claimed
	mount   *lease.Mount // nil: gone
	begun   lease.Time
	verdict verdict
	err     error
}

// change is the effect of an outcome on a circuit breaker.
type change uint8

const (
	none change = iota
	opened
	closed
)

// noteOutcome updates t after an attempt. chance is the random number for the jitter.
func (t *Target) noteOutcome(now lease.Time, out outcome, chance float64) change {
	probe := t.probe == out.lease.ID
	if probe {
		t.probe = ""
	}
	conf := out.mount.Config.WithDefaults()
	scheduled, triedBefore := probe && !t.early, out.lease.Ending.Attempts > 0
	t.throttle.noteOutcome(now, out)

	switch {
	case out.verdict == works && t.Open && !probe && out.begun <= t.openedAt:
		// The call was already under way when the breaker opened, so the failures are the newer evidence.
	case out.verdict == throttled:
		t.noteFailedPath(out.lease) // the throttle alone decides when the next attempt or probe begins
	case out.verdict == works:
		t.failures, t.FailedPaths = 0, nil
		if t.Open {
			t.responded(now)
			return closed
		}
	case out.verdict == inconclusive:
		if probe {
			t.noteFailedPath(out.lease)
		}
		if scheduled {
			t.pause(now.Add(jitteredPause(conf, t.pauses, chance)), triedBefore) // it proved nothing: the pause does not grow
		}
	case t.Open && scheduled:
		t.failed(now, out)
		t.pauses++
		t.pause(now.Add(retryPause(conf, t.pauses, chance, out.err)), triedBefore)
	case t.Open:
		// Only a probe that waited for ProbeAt makes the next pause longer. So many requested attempts during a short outage do
		// not delay the recovery.
		t.failed(now, out)
		t.pause(max(t.ProbeAt, t.quietUntil), t.EarlyProbe && triedBefore)
	case out.lease.Status == lease.Irrevocable:
		// An irrevocable lease was expected to fail, so this is no evidence against the target.
	default:
		t.failed(now, out)
		if t.failures++; t.failures >= breakerFailures {
			t.Open, t.Recovering = true, false
			t.openedAt, t.recovered = now, now
			t.pause(now.Add(retryPause(conf, t.pauses, chance, out.err)), triedBefore)
			return opened
		}
	}
	return none
}

func (t *Target) pause(until lease.Time, earlyProbe bool) {
	t.ProbeAt, t.EarlyProbe = until, earlyProbe
}

func (t *Target) failed(now lease.Time, out outcome) {
	t.err = lease.CauseText(out.err)
	t.quietUntil = max(t.quietUntil, now.Add(min(backend.RequestedPause(out.err), maxRequestedPause)))
	t.noteFailedPath(out.lease)
}

func (t *Target) noteFailedPath(l *lease.Lease) {
	failed := l.Path()
	t.FailedPaths = append(slices.DeleteFunc(t.FailedPaths, func(p string) bool { return p == failed }), failed)
	t.FailedPaths = t.FailedPaths[max(len(t.FailedPaths)-maxFailedPaths, 0):]
}

// turn ranks a lease as a probe: 0 if no attempt has failed at its path, and the higher, the more recently one has.
func (t *Target) turn(l *lease.Lease) int { return slices.Index(t.FailedPaths, l.Path()) + 1 }

// responded closes the circuit breaker, and starts to make all waiting leases due.
func (t *Target) responded(now lease.Time) {
	*t = Target{Recovering: true, From: now, throttle: t.throttle}
}

// beginProbe records that a probe with this lease begins. It uses up EarlyProbe, whatever its outcome will be.
func (t *Target) beginProbe(id string, now lease.Time) {
	t.probe, t.early, t.EarlyProbe = id, now < t.ProbeAt, false
}

// idle reports whether t holds nothing worth keeping.
func (t *Target) idle() bool {
	return !t.Open && !t.Recovering && t.failures == 0 && t.throttle == throttle{}
}

// retryPause returns the pause after an attempt that failed with err: that of jitteredPause, or the one that the target requests if it
// is longer.
func retryPause(conf lease.MountConfig, failures int, chance float64, err error) time.Duration {
	// The endpoint's throttle sets the pace. If the lease's own pause grew too, the unluckiest lease would outlast the others by minutes.
	if backend.IsThrottled(err) {
		return max(jitteredPause(conf, 0, chance), min(backend.RequestedPause(err), backend.MaxThrottlePause))
	}

	if backend.IsUrgent(err) {
		failures = min(failures, 1)
	}
	return max(jitteredPause(conf, failures, chance), min(backend.RequestedPause(err), maxRequestedPause))
}
