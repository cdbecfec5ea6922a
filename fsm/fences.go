package fsm

import (
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// leapPause is the minimum time between two leaps of the fencing indexes, in case a target refuses every index.
const leapPause = 24 * time.Hour

// fenceLeap is the last leap of the fencing indexes.
type fenceLeap struct {
	seq uint64     // number of commands after the leap; 0: there was none
	at  lease.Time // log time
}

// applyLeapFences makes the number of commands, from which fencing indexes are made, leap ahead, as after the restore of another
// cluster's snapshot: nobody knows how far the lost part of the history had come. If it returns no error, the attempt should be
// repeated with a new index: either the indexes leap now (Count is set), or they did after the refused index was assigned.
func (c *core) applyLeapFences(r *Result, m *command.LeapFences) {
	switch {
	case m.Id != "" && c.leases.ClaimedBy(m.Id, m.Claim) == nil:
		r.Err = lease.ErrChanged
	case m.Claim <= c.leap.seq:
	case (c.leap.at != 0 && c.now < c.leap.at.Add(leapPause)) || c.seq > 1<<62:
		r.Err = lease.Errorf(lease.Limited, "fencing indexes were already advanced: the target refuses for another reason")
	default:
		c.seq += foreignGap
		c.leap = fenceLeap{c.seq, c.now}
		r.Count = 1
	}
}
