package replica

import (
	"context"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
)

// Memory decides whether the nodes have memory for more state. Its errors are a *lease.Error with the code Unavailable.
type Memory interface {
	// AdmitGrowth returns an error if the state must not grow by so many bytes.
	AdmitGrowth(bytes int) error
	// AdmitFromReserve is the same for writes that must go on while others are refused. It fails only if a node is about to run out.
	AdmitFromReserve(bytes int) error
}

const (
	// recordBytes is a generous guess at the memory of a lease or token and its indexes, without what its command contains.
	recordBytes = 768
	// smallChange is by how many bytes a stored value may grow and still count as changed and not as new. Counting a use is
	// such a change.
	smallChange = 256
)

type reserveKey struct{}

// WithReserve returns a context whose commands may use the memory that is kept in reserve.
func WithReserve(ctx context.Context) context.Context {
	return context.WithValue(ctx, reserveKey{}, true)
}

type removalKey struct{}

// ForRemoval returns a context whose commands are never refused, because they are steps of a request that frees memory.
func ForRemoval(ctx context.Context) context.Context {
	return context.WithValue(ctx, removalKey{}, true)
}

// CheckMemory returns the error that a new lease would get now for want of memory.
func (r *Replica) CheckMemory() error {
	if r.Memory == nil {
		return nil
	}
	return r.Memory.AdmitGrowth(0)
}

// admit returns an error if there is no memory for what cmd adds to the state. Every write of a request passes here.
// witness is that of the request, nil if there is none: a request that has written something is not left half done.
func (r *Replica) admit(ctx context.Context, cmd fsm.Command, witness *Witness) error {
	if r.Memory == nil || needsNoMemory(cmd) || ctx.Value(removalKey{}) != nil {
		return nil
	}
	bytes := recordBytes + fsm.SizeOf(cmd)
	err := r.Memory.AdmitGrowth(bytes)
	if err == nil {
		return nil
	}
	switch growth, replaces := r.growthOf(cmd); {
	case replaces && growth < 0:
		return nil
	case replaces && growth <= smallChange, ctx.Value(reserveKey{}) != nil, witness != nil && witness.Proposed(), r.mayUseReserve(cmd):
		return r.Memory.AdmitFromReserve(bytes)
	}
	return err
}

// needsNoMemory lists the commands that are never refused. A new command counts as growth until it is added here.
func needsNoMemory(cmd fsm.Command) bool {
	switch m := cmd.(type) {
	case *command.Renew, *command.RenewToken, *command.UseToken, *command.Tick, *command.Init, *command.ExtendLeases:
	case *command.Activate, *command.Complete, *command.Resume, *command.Abandon: // finish an issue that was admitted
	case *command.Revoke, *command.RevokeToken, *command.RevokeFound, *command.OpenJob, *command.OpenTidy, *command.PaceJob,
		*command.RetryRevocations, *command.ReleaseHold, *command.LeapFences, *command.FreezeMount, *command.ThawMount:
	case *command.DeleteEntry, *command.DeletePolicy, *command.DeleteQuota, *command.DeleteAudit, *command.DisableMount,
		*command.MoveMount, *command.CloseNamespace, *command.DeleteNamespace, *command.KeepHistory:
	case *command.ResumeReconcile, *command.TargetClean, *command.UseSealKey, *command.Reseal, *command.FinishSealKey:
	case *command.Leave, *command.BreakLock, *command.DeletePasswordPolicy:
	case *command.NoteRotation: // the journal has a limit of its own
	case *command.SwapEntry:
		return len(m.Value) == 0
	default:
		return false
	}
	return true
}

// growthOf returns by how many bytes a command enlarges the value or policy that it replaces, and whether it replaces one.
func (r *Replica) growthOf(cmd fsm.Command) (growth int, replaces bool) {
	r.Read(func(v *fsm.View) {
		entry := func(mountID, key string, value []byte) {
			old, exists := v.Entry(mountID, key)
			growth, replaces = len(value)-len(old), exists
		}
		switch m := cmd.(type) {
		case *command.PutEntry:
			entry(m.MountId, m.Key, m.Value)
		case *command.SwapEntry:
			entry(m.MountId, m.Key, m.Value)
		case *command.PutPolicy:
			if old := v.Policy(m.Namespace, m.Name); old != nil {
				growth, replaces = len(m.Text)-len(old.Text), true
			}
		case *command.PutPasswordPolicy:
			if old := v.PasswordPolicy(m.Namespace, m.Name); old != nil {
				growth, replaces = len(m.Text)-len(old.Text), true
			}
		}
	})
	return growth, replaces
}

// mayUseReserve reports whether a command is a means against growth, or repeats a request whose lease exists.
func (r *Replica) mayUseReserve(cmd fsm.Command) (may bool) {
	switch m := cmd.(type) {
	case *command.PutQuota, *command.SetQuotaConfig, *command.TuneMount:
		may = true
	case interface{ GetGrant() *command.Grant }:
		acquire, _ := cmd.(*command.Acquire)
		returns := acquire.GetReplaces() != ""
		r.Read(func(v *fsm.View) { may = v.RemembersKey(m.GetGrant().GetIdempotency()) || returns })
	}
	return may
}
