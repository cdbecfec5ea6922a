package clusterapi

import (
	"context"
	"encoding/base64"
	"log/slog"
	"math"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/barrier"
)

// clockNode has the operations on log time. Both run on the leader.
type clockNode interface {
	// ClockStatus compares log time with the members' clocks. It does not set Ending, which the caller adds.
	ClockStatus(ctx context.Context) (client.ClockStatus, error)
	// ConfirmClock advances log time to from+by, but not beyond the clocks of a majority. Since from+by is a point, it can be repeated.
	ConfirmClock(ctx context.Context, from lease.Time, by time.Duration) error
}

// clockHandlers serve the paths for log time and the members' clocks.
type clockHandlers struct {
	node    clockNode
	state   *fsm.State
	barrier *barrier.Barrier
	log     *slog.Logger
}

var (
	// clockFields are not in the OpenAPI document.
	clockFields = field.NewTable(param.Duration("by", "Count the leases that would expire if log time advanced by this much; default: "+
		"the time that is waiting for confirmation."))
	clockChangeFields = field.NewTable(param.Number("log_time_ms", "Log time when the request was made, in milliseconds since 1970."),
		param.Number("by_ms", "By how many milliseconds to advance log time from there."),
		param.Text("proof", "A proof that the caller has the seal key, in base64."))
)

// clock serves sys/storage/raft/clock.
func (h *clockHandlers) clock(c route.Call) (route.Response, error) {
	in := c.Reader()
	by := in.Duration("by")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	return h.clockStatus(c, by)
}

// clockStatus responds with the status of the clocks, and counts the leases that would expire if log time advanced by the duration by. If
// that is not positive, it counts for the time that is waiting for confirmation.
func (h *clockHandlers) clockStatus(c route.Call, by time.Duration) (route.Response, error) {
	status, err := h.node.ClockStatus(c.Context())
	if err != nil {
		return route.Response{}, err
	}

	if by <= 0 {
		by = status.Unconfirmed()
	}
	h.state.Read(func(v *fsm.View) { status.Ending = v.EndingWithin(lease.At(status.LogTime), by) })
	return route.Response{MountType: route.SystemType, Data: status}, nil
}

// confirmClock serves sys/storage/raft/clock with POST. Instead of a token it requires a proof of the seal key.
func (h *clockHandlers) confirmClock(c route.Call) (route.Response, error) {
	in := c.Reader()
	r := seal.ClockRequest{LogTime: int64(in.Int("log_time_ms", 0)), By: int64(in.Int("by_ms", 0))}

	// Both numbers are milliseconds, and must not overflow when they are converted to nanoseconds.
	const most = math.MaxInt64 / int64(time.Millisecond)
	var err error
	if r.Proof, err = base64.StdEncoding.DecodeString(in.String("proof")); err != nil || len(r.Proof) == 0 ||
		r.LogTime <= 0 || r.LogTime > most || r.By <= 0 || r.By > most {
		in.Failf("log_time_ms and by_ms must be above 0, and proof must be base64: \"leasehold operator clock confirm\" builds the request")
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	if err := h.barrier.CheckClockRequest(r); err != nil {
		return route.Response{}, err
	}

	by := time.Duration(r.By) * time.Millisecond
	h.log.Warn("an operator with the seal key advances log time", "by", by, "request_id", c.ID(), "from", c.Addr())
	if err := h.node.ConfirmClock(c.Context(), lease.Time(r.LogTime*int64(time.Millisecond)), by); err != nil {
		return route.Response{}, err
	}
	return h.clockStatus(c, 0)
}
