package backend

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/lease"
)

// The kinds of calls to a target.
const (
	CallIssue  = "issue"
	CallRenew  = "renew"
	CallRevoke = "revoke"
	CallRotate = "rotate"
	CallList   = "list"

	callRollback = "rollback" // of an issuance; it is shown as CallRevoke
)

// The results of calls to a target.
const (
	CallOK      = "ok"
	CallRefused = "refused" // the target works, but did not do what this call asked for
	CallFailed  = "failed"
	// CallCanceled says nothing about the target. It is recorded so that an earlier success does not pass for the last call.
	CallCanceled = "canceled"
)

// longWait is the time without a response after which an issuance has failed, even if its caller then leaves. Many callers give up
// before the engine does.
const longWait = 3 * time.Second

// errUnanswered is the error of such an issuance.
var errUnanswered = errors.New("the target had not responded when the caller gave up")

type contactKey struct{}

// NoteContact is called by an engine when it is about to contact its target. Work without it says nothing about the target, such as
// a renewal that needs no call, or a request for a deleted role.
func NoteContact(ctx context.Context) {
	if contacted, ok := ctx.Value(contactKey{}).(*atomic.Bool); ok {
		contacted.Store(true)
	}
}

// Observe runs work, and records its result as a mount's last call if it contacted the target.
func (l *CallLog) Observe(ctx context.Context, mountID, kind string, work func(context.Context) error) error {
	contacted, watch := new(atomic.Bool), awake.Start(ctx)
	err := work(context.WithValue(ctx, contactKey{}, contacted))
	if contacted.Load() {
		l.note(ctx, watch, mountID, kind, err)
	}
	return err
}

// NoteRotation records the outcome of a rotation, unless it was stopped by something other than the target. watch was started
// with the rotation.
func (l *CallLog) NoteRotation(ctx context.Context, watch awake.Stopwatch, mountID string, err error) {
	if own, ok := errors.AsType[*lease.Error](err); ok && own.Code != lease.Upstream {
		return
	}
	l.note(ctx, watch, mountID, CallRotate, err)
}

// note records a call that has ended with err. Of canceled calls only an issuance can count as failed, since only there a rollback
// follows that clears a target which is merely slow.
func (l *CallLog) note(ctx context.Context, watch awake.Stopwatch, mountID, kind string, err error) {
	switch {
	case err != nil && watch.MostlyPaused(): // not the target's fault
	case err == nil || !errors.Is(ctx.Err(), context.Canceled):
		l.record(mountID, kind, resultOf(err), err)
	case kind == CallIssue && watch.Elapsed() >= longWait:
		l.record(mountID, kind, CallFailed, errUnanswered)
	default:
		l.record(mountID, kind, CallCanceled, nil)
	}
}

// resultOf returns what an error says about a target that was contacted; "" if nothing.
func resultOf(err error) string {
	own, isOwn := errors.AsType[*lease.Error](err)
	switch {
	case err == nil:
		return CallOK
	case IsRefusal(err), IsPermanent(err), IsWaiting(err), IsStale(err), errors.Is(err, ErrRefused), isOwn && own.Code == lease.Invalid:
		return CallRefused
	case isOwn && own.Code != lease.Upstream:
		return ""
	}
	return CallFailed
}

// observedTarget is a Target whose calls are recorded.
type observedTarget struct {
	target Target
	calls  *CallLog
}

func (o observedTarget) Create(ctx context.Context, in *Intent) (made *Created, err error) {
	err = o.calls.Observe(ctx, in.Request.Mount.ID, CallIssue, func(ctx context.Context) error {
		made, err = o.target.Create(ctx, in)
		return err
	})
	return made, err
}

func (o observedTarget) Renew(ctx context.Context, r *Renewal) (allowed time.Duration, err error) {
	err = o.calls.Observe(ctx, r.Mount.ID, CallRenew, func(ctx context.Context) error {
		allowed, err = o.target.Renew(ctx, r)
		return err
	})
	return allowed, err
}

func (o observedTarget) Destroy(ctx context.Context, d *Destruction) error {
	kind := CallRevoke
	if d.Rollback {
		kind = callRollback
	}
	return o.calls.Observe(ctx, d.Mount.ID, kind, func(ctx context.Context) error { return o.target.Destroy(ctx, d) })
}
