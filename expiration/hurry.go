package expiration

import (
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	hangAfter      = 5 * time.Second // a call that fails after this time has hung, as at the timeout of a connection
	hurriedTimeout = time.Second
	hurriedPerHang = 30
)

// hurry shortens the attempts of a forced revocation at an endpoint that hangs. Its leases are dropped whatever the result, and
// waiting for each would take half an hour for a thousand.
//
// A call that is cut short leaves a credential behind and shows nothing about the target. So only calls that had the full time
// count, each for a fixed number of short ones. After these, a target that has come back slow can show that it works.
type hurry struct {
	left      int        // short attempts
	responded lease.Time // when a call last showed that the target works
}

// hurries reports whether the attempt at l that begins now is a short one.
func (r *run) hurries(l *lease.Lease) bool {
	if !l.Ending.Force {
		return false
	}
	h := r.hurry[l.Endpoint()]
	short := h.left > 0
	h.left = max(h.left-1, 0)
	r.hurry[l.Endpoint()] = h
	return short
}

// noteHang updates the hurry of an endpoint after an attempt that began at begun.
func (r *run) noteHang(out outcome, begun lease.Time) {
	e, now := out.lease.Endpoint(), r.Now()
	h, forcing := r.hurry[e]
	if !forcing {
		return
	}
	if out.verdict == works {
		h = hurry{responded: now}
	} else if out.verdict == fails && out.hung && out.lease.Ending.Force && begun >= h.responded {
		h.left += hurriedPerHang
	}
	r.hurry[e] = h
}

// forgetHurry forgets the endpoints at which nothing is being forced, since an earlier hang says nothing about the next revocation.
func (r *run) forgetHurry(now lease.Time, v *fsm.View) {
	for e := range r.hurry {
		forcing := r.busy.Calls[e] > 0
		v.Forced(e, now, func(*lease.Lease) bool {
			forcing = true
			return false
		})
		if !forcing {
			delete(r.hurry, e)
		}
	}
}
