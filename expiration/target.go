package expiration

import (
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// breakerFailures is the number of consecutive failures, over all leases of a mount, that opens its circuit breaker.
const breakerFailures = 5

// maxRequestedRetries is the maximum number of leases of one mount that wait for an attempt requested by a user.
const maxRequestedRetries = 64

// Target is what this leadership has learned about a mount's target from its attempts: the state of the mount's circuit breaker,
// and how much of its rate is used. Nothing is known about a target that is nil.
//
// While the breaker is open, one attempt is made at a time, a probe, with growing pauses. So the other leases lose none of their
// quick attempts to an outage. Probes prefer leases that were never tried, since leases that fail for reasons of their own must
// not hide that the target works for others. Such a probe need not wait for ProbeAt, unless the last failure was also of a lease
// that had never been tried. In addition to the probes, leases are tried that users name in a request, and leases that are
// revoked by force, which are removed in any case.
type Target struct {
	Open             bool
	ProbeAt          lease.Time // when the next probe may be made
	UntriedFailed    bool       // the last failure was of a lease that had never been tried
	RequestedRetries []string   // IDs of leases to be tried out of turn

	// Recovering is set when the target responds again and waiting leases are made due in steps. From and After are the position
	// of the last step; see fsm.View.Attempts.
	Recovering bool
	From       lease.Time
	After      string

	// Calls holds the start times of the attempts in the last second, if the mount has a rate.
	Calls Window
	// Credentials holds when credentials were taken away, by an attempt or a lock-out. The rate applies to it separately, so an
	// attempt after a lock-out does not count twice.
	Credentials Window

	failures int    // in a row
	pauses   int    // between probes since the breaker opened
	probe    string // ID of the lease that is being probed
	early    bool   // this probe did not wait for ProbeAt
	err      string // text of the last failure

	recovered lease.Time // only a connection that recovers after this allows an early probe
}

// verdict is what an attempt shows about the target.
type verdict uint8

const (
	inconclusive verdict = iota // nothing: the target was not reached, or its refusal does not count
	works                       // the target works
	fails                       // as far as can be known, the target does not work
)

// outcome is the result of an attempt.
type outcome struct {
	lease   *lease.Lease // as it was claimed
	mount   *lease.Mount // nil: gone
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
	switch {
	case out.verdict == works:
		t.failures = 0
		if t.Open {
			t.responded(now)
			return closed
		}
	case out.verdict == inconclusive:
		if probe {
			t.ProbeAt = now.Add(jitteredPause(conf, t.pauses, chance)) // it proved nothing: the pause does not grow
		}
	case t.Open && probe && !t.early:
		t.failed(out)
		t.pauses++
		t.ProbeAt = now.Add(retryPause(conf, t.pauses, chance, out.err))
	case t.Open:
		// Only a probe that waited for ProbeAt makes the next pause longer. So many requested attempts during a short outage do
		// not delay the recovery. A failure that is not a scheduled probe also never clears UntriedFailed, which would allow
		// another lease that was never tried to skip the pause.
		proven := t.UntriedFailed
		t.failed(out)
		t.UntriedFailed = t.UntriedFailed || proven
		t.ProbeAt = max(t.ProbeAt, now.Add(min(backend.RequestedPause(out.err), maxRequestedPause)))
	case out.lease.Status == lease.Irrevocable:
		// An irrevocable lease was expected to fail, so this is no evidence against the target.
	default:
		t.failed(out)
		if t.failures++; t.failures >= breakerFailures {
			t.Open, t.Recovering, t.recovered = true, false, now
			t.ProbeAt = now.Add(retryPause(conf, t.pauses, chance, out.err))
			return opened
		}
	}
	return none
}

func (t *Target) failed(out outcome) {
	t.UntriedFailed = out.lease.Ending.Attempts == 0
	t.err = lease.CauseText(out.err)
}

// responded closes the circuit breaker, and starts to make all waiting leases due.
func (t *Target) responded(now lease.Time) {
	*t = Target{Calls: t.Calls, Credentials: t.Credentials, Recovering: true, From: now}
}

// beginProbe records that a probe with this lease begins.
func (t *Target) beginProbe(id string, now lease.Time) { t.probe, t.early = id, now < t.ProbeAt }

// callsLeft returns how many attempts may begin at now; see Window.left.
func (t *Target) callsLeft(rate int, now lease.Time) (n int, next lease.Time) {
	if t == nil {
		return rate, 0
	}
	return t.Calls.left(rate, now)
}

// credentialsLeft returns how many more credentials may be taken away at now; see Window.left.
func (t *Target) credentialsLeft(rate int, now lease.Time) (n int, next lease.Time) {
	if t == nil {
		return rate, 0
	}
	return t.Credentials.left(rate, now)
}

// idle reports whether t holds nothing worth keeping.
func (t *Target) idle(now lease.Time) bool {
	return !t.Open && !t.Recovering && t.failures == 0 && len(t.Calls.lastSecond(now)) == 0 && len(t.Credentials.lastSecond(now)) == 0
}

// retryPause returns the pause after an attempt that failed with err: that of jitteredPause, or the one that the target requests if it
// is longer.
func retryPause(conf lease.MountConfig, failures int, chance float64, err error) time.Duration {
	if backend.IsUrgent(err) {
		failures = min(failures, 1)
	}
	return max(jitteredPause(conf, failures, chance), min(backend.RequestedPause(err), maxRequestedPause))
}
