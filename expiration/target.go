package expiration

import (
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// breakerFailures is the number of consecutive failures, over all leases of an endpoint, that opens its circuit breaker.
const breakerFailures = 5

// maxRequestedRetries is the maximum number of leases of one endpoint that wait for a requested retry.
const maxRequestedRetries = 64

// maxFailedPaths limits Target.FailedPaths and throttle.paths.
const maxFailedPaths = 64

// Target is what this leadership has learned about a lease.Endpoint from its attempts: the state of its circuit breaker, and whether it
// throttles. An endpoint that has had no trouble has no Target.
//
//	closed ── breakerFailures in a row ──► Open ── the target responds ──► Recovering ── all leases are due ──► closed
//
// While the breaker is open, one attempt is made at a time, a probe, with growing pauses. So the other leases lose none of their
// quick attempts to an outage. Probes prefer leases that were never tried, since leases that fail for reasons of their own must
// not hide that the target works for others. For the same reason they take turns among the leases' paths, which may be roles at
// different servers if the endpoint names no connection. In addition to the probes, leases are tried for which a retry was requested
// (see fsm.State.TakeRequestedRetries), and leases that are revoked by force, which are removed in any case.
type Target struct {
	Open             bool       // the circuit breaker is open
	ProbeAt          lease.Time // when the next probe may be made
	RequestedRetries []string   // IDs of leases to be tried out of turn
	FailedPaths      []string   // the paths of the leases whose attempts failed or were throttled, the latest last

	// EarlyProbe allows one probe before ProbeAt, with a lease that was never tried. It is set when the pause was caused by a lease that
	// had failed before, and that may fail for a reason of its own.
	EarlyProbe bool

	// Recovering is set when the target responds again and waiting leases are made due in steps. From and After are the position
	// of the last step; see fsm.View.Attempts.
	Recovering bool
	From       lease.Time
	After      string

	failures     int    // the number of failures in a row
	pauses       int    // how often the pause between probes has doubled since the breaker opened
	probeID      string // ID of the lease that is being probed
	probeIsEarly bool   // that probe did not wait for ProbeAt
	lastError    string // text of the last failure

	recoveredAt lease.Time // a connection has to recover after this time to end the pause; see probeRecovered
	quietUntil  lease.Time // the end of the pause that the target has requested
	openedAt    lease.Time // when the breaker opened; 0 if an earlier leader has opened it

	throttle throttle
}

// breakerChange is the effect of an attempt on a circuit breaker.
type breakerChange uint8

const (
	breakerUnchanged breakerChange = iota
	breakerOpened
	breakerClosed
)

// noteAttempt updates t after an attempt. jitter is a random number in [0, 1), for the pause before the next probe.
func (t *Target) noteAttempt(now lease.Time, result attemptResult, jitter float64) breakerChange {
	wasProbe := t.probeID == result.lease.ID
	if wasProbe {
		t.probeID = ""
	}

	t.throttle.noteAttempt(now, result)

	switch result.health {
	case healthUp:
		return t.noteUp(now, result, wasProbe)
	case healthDown:
		return t.noteDown(now, result, wasProbe, jitter)
	case healthThrottled:
		// ProbeAt stays as it is: the throttle has set a pause of its own.
		t.noteFailedPath(result.lease)
	case healthUnknown:
		if wasProbe {
			t.noteInconclusiveProbe(now, result, jitter)
		}
	}
	return breakerUnchanged
}

// noteUp updates t after an attempt which shows that the target works.
func (t *Target) noteUp(now lease.Time, result attemptResult, wasProbe bool) breakerChange {
	// If the call was already under way when the breaker opened, the failures are the newer evidence.
	if t.Open && !wasProbe && result.begun <= t.openedAt {
		return breakerUnchanged
	}

	t.failures = 0
	t.FailedPaths = nil
	if !t.Open {
		return breakerUnchanged
	}

	t.closeBreaker(now)
	return breakerClosed
}

// noteDown updates t after an attempt which suggests that the target does not work.
func (t *Target) noteDown(now lease.Time, result attemptResult, wasProbe bool, jitter float64) breakerChange {
	// An irrevocable lease was expected to fail, so it is no reason to open the breaker.
	if !t.Open && result.lease.Status == lease.Irrevocable {
		return breakerUnchanged
	}

	t.noteFailure(now, result)
	conf := result.mount.Config.WithDefaults()
	triedBefore := result.lease.Ending.Attempts > 0

	// Only a probe that waited for ProbeAt makes the next pause longer. So a large number of requested attempts during a short
	// outage does not delay the recovery.
	if t.Open {
		if wasProbe && !t.probeIsEarly {
			t.pauses++
			t.scheduleProbe(now.Add(retryPause(conf, t.pauses, jitter, result.err)), triedBefore)
		} else {
			t.scheduleProbe(max(t.ProbeAt, t.quietUntil), t.EarlyProbe && triedBefore)
		}
		return breakerUnchanged
	}

	t.failures++
	if t.failures < breakerFailures {
		return breakerUnchanged
	}

	t.Open = true
	t.Recovering = false
	t.openedAt = now
	t.recoveredAt = now
	t.scheduleProbe(now.Add(retryPause(conf, t.pauses, jitter, result.err)), triedBefore)
	return breakerOpened
}

// noteInconclusiveProbe updates t after a probe that showed nothing about the target.
func (t *Target) noteInconclusiveProbe(now lease.Time, result attemptResult, jitter float64) {
	t.noteFailedPath(result.lease)
	if t.probeIsEarly {
		return
	}

	// The next probe has to wait too, but since this one proved nothing, the pause does not grow.
	pause := jitteredPause(result.mount.Config.WithDefaults(), t.pauses, jitter)
	triedBefore := result.lease.Ending.Attempts > 0
	t.scheduleProbe(now.Add(pause), triedBefore)
}

// scheduleProbe sets the time of the next probe, and whether one with an untried lease may come before it.
func (t *Target) scheduleProbe(at lease.Time, allowEarly bool) {
	t.ProbeAt = at
	t.EarlyProbe = allowEarly
}

// noteFailure remembers the error and the path of a failed attempt, and the pause that the target has requested, if any.
func (t *Target) noteFailure(now lease.Time, result attemptResult) {
	t.lastError = lease.CauseText(result.err)
	t.noteFailedPath(result.lease)

	requested := min(backend.RequestedPause(result.err), maxRequestedPause)
	t.quietUntil = max(t.quietUntil, now.Add(requested))
}

// noteFailedPath moves the path of a lease to the end of FailedPaths, and forgets the oldest paths if there are too many.
func (t *Target) noteFailedPath(l *lease.Lease) {
	failed := l.Path()
	others := slices.DeleteFunc(t.FailedPaths, func(p string) bool { return p == failed })
	t.FailedPaths = append(others, failed)

	excess := max(len(t.FailedPaths)-maxFailedPaths, 0)
	t.FailedPaths = t.FailedPaths[excess:]
}

// probeRank ranks a lease as a probe, the lowest first: 0 if its path is not in FailedPaths, otherwise higher for a more recent failure.
func (t *Target) probeRank(l *lease.Lease) int { return slices.Index(t.FailedPaths, l.Path()) + 1 }

// closeBreaker forgets the outage, and starts the walk that makes all waiting leases due. The walk begins at now, since the leases before
// that are due already. The throttle is kept.
func (t *Target) closeBreaker(now lease.Time) {
	*t = Target{Recovering: true, From: now, throttle: t.throttle}
}

// beginProbe records that a probe with this lease begins. It uses up EarlyProbe, whatever its result will be.
func (t *Target) beginProbe(id string, now lease.Time) {
	t.probeID = id
	t.probeIsEarly = now < t.ProbeAt
	t.EarlyProbe = false
}

// idle reports whether t holds nothing worth keeping.
func (t *Target) idle() bool {
	return !t.Open && !t.Recovering && t.failures == 0 && t.throttle.until == 0
}
