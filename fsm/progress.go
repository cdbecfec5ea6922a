package fsm

import (
	"cmp"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// Progress is what the committed steps of a call have done, or those of one item of a batch.
type Progress struct {
	Used    *lease.Token // the caller's token, if the call has taken one of its uses
	Swapped []Swapped    // the values of mounts that the call has replaced, as a login does

	// LeaseID is that of the lease or token that the call has created or asked for. The state says what has become of it.
	LeaseID string
	Asked   lease.Time  // when the call first asked for a lease; never changes once set
	Granted bool        // the lease has existed, and the call has not given it up; implies a LeaseID
	Fence   lease.Fence // the fencing index that its last Resume or Complete has left on the lease; 0 if there was none

	Done *Result // the result of the step after which only the response is missing
	// RevokedIn is the ID of the namespace in which that step has revoked a lease, nil if the step was no Revoke. The call need not have
	// named that namespace.
	RevokedIn *string
}

// Swapped is a value of a mount that a call has replaced.
type Swapped struct {
	MountID, Key string
	Before       []byte // the sealed value from before; nil if there was none
}

// CallProgress is the Progress of a call and of its items.
type CallProgress struct {
	Lineage string // the lineage of the state in which the steps were committed
	Route   string // the route that the call's path led to; set by the node that follows it
	Spent   bool   // the call has ended its token after the last use

	own   Progress            // the progress of the call itself, which is item 0
	items map[uint32]Progress // the progress of the items with a step that took effect, by Step.Item
	begun bool                // own or items were written; never reset
}

// Begun reports whether any step has taken effect. p may be nil.
func (p *CallProgress) Begun() bool { return p != nil && p.begun }

// HasItems reports whether a step of an item has taken effect. p may be nil.
func (p *CallProgress) HasItems() bool { return p != nil && len(p.items) > 0 }

// Of returns the progress of an item of a batch, or of the call itself if item is 0. p may be nil.
func (p *CallProgress) Of(item uint32) Progress {
	switch {
	case p == nil:
		return Progress{}
	case item == 0:
		return p.own
	}
	return p.items[item]
}

// LeaseIDs returns the LeaseID of the call and of each item that has one.
func (p *CallProgress) LeaseIDs() (ids []string) {
	for _, item := range append(slices.Sorted(maps.Keys(p.items)), 0) {
		if id := p.Of(item).LeaseID; id != "" {
			ids = append(ids, id)
		}
	}
	return ids
}

// put stores the progress of an item, or of the call itself if item is 0.
func (p *CallProgress) put(item uint32, of Progress) {
	p.begun = true
	if item == 0 {
		p.own = of
		return
	}

	if p.items == nil {
		p.items = make(map[uint32]Progress)
	}
	p.items[item] = of
}

// clone returns a copy that later steps do not change.
func (p *CallProgress) clone() *CallProgress {
	other := *p
	other.items = maps.Clone(p.items)
	return &other
}

// add notes a step that took effect, and reports whether the call can be continued after it.
func (p *CallProgress) add(item uint32, cmd Command, r *Result) bool {
	// Ending a token after its last use belongs to the whole call. If Count is zero, somebody else had revoked the token before.
	if m, ok := cmd.(*command.RevokeToken); ok && lease.Cause(m.Cause) == lease.CauseTokenSpent {
		if r.Count > 0 {
			p.Spent = true
		}
		return true
	}

	progress := p.Of(item)
	continuable := progress.add(cmd, r)
	p.put(item, progress)
	return continuable
}

// add notes a step that took effect, and reports whether the call can be continued after it. That is not so after a command that is not
// listed here.
func (p *Progress) add(cmd Command, r *Result) (continuable bool) {
	switch m := cmd.(type) {
	case *command.Renew:
		// A final Renew records the target's refusal. By itself it does not complete the call, but after a committed shortening it has the
		// newer lease.
		if !m.Final || p.Done != nil {
			p.Done = r
		}

	case *command.RenewToken, *command.OpenJob, *command.RevokeFound:
		p.Done = r

	case *command.Issue:
		p.Done = r
		p.ask(m.GetGrant().GetId(), r)

	case *command.CreateToken:
		p.Done = r
		p.ask(r.Lease.ID, r)

	case *command.Reserve:
		p.ask(m.GetGrant().GetId(), r)

	case *command.Acquire:
		p.ask(m.GetGrant().GetId(), r)

	case *command.Revoke:
		p.RevokedIn = &m.Namespace
		return p.revoke(lease.Cause(m.Cause), r)

	case *command.RevokeToken:
		return p.revoke(lease.Cause(m.Cause), r)

	case *command.UseToken:
		p.Used = r.Token

	case *command.SwapEntry:
		// Clones share the slice, so the append must copy it.
		p.Swapped = append(slices.Clip(p.Swapped), *r.Replaced)

	case *command.Resume:
		p.Granted = p.LeaseID != ""
		p.Fence = r.Lease.Fence.AfterResume()

	case *command.Complete:
		p.Granted = p.LeaseID != ""
		p.Fence = r.Lease.Fence

	case *command.Abandon, *command.Leave:
		p.Granted = false

	default:
		return false
	}
	return true
}

// ask notes a request for a lease, unless that lease belongs to an earlier call with the same Idempotency-Key.
func (p *Progress) ask(id string, r *Result) {
	if r.Repeated {
		return
	}

	p.LeaseID = id
	p.Granted = r.Lease != nil
	p.Fence = 0
	p.Asked = cmp.Or(p.Asked, r.Now)
}

// revoke notes a revocation. With any cause but a client's request, the call has taken back what it had created, and cannot be continued.
func (p *Progress) revoke(cause lease.Cause, r *Result) (continuable bool) {
	p.Done = r
	return cause == lease.CauseRevoked || cause == lease.CauseTokenRevoked
}
