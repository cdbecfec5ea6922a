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
	// AdmitFromReserve is AdmitGrowth for writes that must go on while others are refused. It fails only if a node is about to run out
	// of memory.
	AdmitFromReserve(bytes int) error
}

const (
	// recordBytes is a generous guess at the memory of a lease or token and its indexes, without what its command contains.
	recordBytes = 768
	// smallChange is by how many bytes a stored value may grow and still count as an update, which may use the reserve, and not as
	// new data. An example is a value that counts its uses.
	smallChange = 256
)

type reserveKey struct{}

// WithReserve returns a context whose commands may use the memory that is kept in reserve. No storage quota refuses the entries that
// they write.
func WithReserve(ctx context.Context) context.Context {
	return context.WithValue(ctx, reserveKey{}, true)
}

type removalKey struct{}

// ForRemoval returns a context whose commands are never refused for lack of memory, because they are steps of a request that frees some.
func ForRemoval(ctx context.Context) context.Context {
	return context.WithValue(ctx, removalKey{}, true)
}

// CheckMemory returns the error that a new lease would get now because memory is low.
func (r *Replica) CheckMemory() error {
	if r.Memory == nil {
		return nil
	}
	return r.Memory.AdmitGrowth(0)
}

// admit returns an error if the storage quota of a tenant or the memory of a node has no room for what cmd adds to the state. Otherwise the
// reservation, which may be nil, must be passed to releaseStorage. witness is that of the request, and may be nil.
func (r *Replica) admit(ctx context.Context, cmd fsm.Command, witness *Witness) (*reservation, error) {
	// The quota comes first, because what the memory admits counts as used for all tenants.
	res, err := r.reserveStorage(ctx, cmd, witness)
	if err != nil {
		return nil, err
	}

	if err := r.admitMemory(ctx, cmd, witness); err != nil {
		r.releaseStorage(res, err)
		return nil, err
	}
	return res, nil
}

// admitMemory returns an error if there is no memory for what cmd adds to the state.
func (r *Replica) admitMemory(ctx context.Context, cmd fsm.Command, witness *Witness) error {
	if r.Memory == nil || needsNoMemory(cmd) || ctx.Value(removalKey{}) != nil {
		return nil
	}

	bytes := recordBytes + fsm.SizeOf(cmd)
	refusal := r.Memory.AdmitGrowth(bytes)
	if refusal == nil {
		return nil
	}

	// Memory is low, but a command that makes a value smaller can only help.
	growth, replaces := r.growthOf(cmd)
	if replaces && growth < 0 {
		return nil
	}

	// Some commands may use the reserve. Among them are those of a request that has written something already, so that the request
	// is not left half done.
	smallUpdate := replaces && growth <= smallChange
	reserveGranted := ctx.Value(reserveKey{}) != nil
	if smallUpdate || reserveGranted || witness.Proposed() || r.mayUseReserve(cmd) {
		return r.Memory.AdmitFromReserve(bytes)
	}
	return refusal
}

// needsNoMemory reports whether a command is admitted however low memory is. A new command counts as growth until it is added here.
// If it stores data of a tenant, it also needs a case in fsm.View.AdditionOf.
func needsNoMemory(cmd fsm.Command) bool {
	switch cmd := cmd.(type) {
	case *command.Renew, *command.RenewToken, *command.UseToken, *command.Tick, *command.Init, *command.ExtendLeases:
		return true

	// These finish an issuance whose intent was admitted.
	case *command.Activate, *command.Complete, *command.Resume, *command.Abandon:
		return true

	// These end leases, or control how they are ended.
	case *command.Revoke, *command.RevokeToken, *command.RevokeFound, *command.OpenJob, *command.OpenTidy, *command.PaceJob,
		*command.RetryRevocations, *command.ReleaseHold, *command.LeapFences, *command.FreezeMount, *command.ThawMount,
		*command.Leave, *command.BreakLock:
		return true

	// These remove other data, or limit it.
	case *command.DeleteEntry, *command.DeletePolicy, *command.DeletePasswordPolicy, *command.DeleteQuota, *command.DeleteAudit,
		*command.DisableMount, *command.MoveMount, *command.CloseNamespace, *command.DeleteNamespace, *command.KeepHistory:
		return true

	// These belong to comparisons with targets and to changes of the seal key.
	case *command.ResumeReconcile, *command.TargetClean, *command.UseSealKey, *command.Reseal, *command.FinishSealKey:
		return true

	// The journal has a limit of its own.
	case *command.NoteRotation:
		return true

	// A swap without a value deletes the entry.
	case *command.SwapEntry:
		return len(cmd.Value) == 0
	}
	return false
}

// growthOf returns by how many bytes a command enlarges the value or policy that it replaces, and whether it replaces one.
func (r *Replica) growthOf(cmd fsm.Command) (growth int, replaces bool) {
	r.Read(func(v *fsm.View) {
		compareEntry := func(mountID, key string, value []byte) {
			old, exists := v.Entry(mountID, key)
			growth = len(value) - len(old)
			replaces = exists
		}

		switch cmd := cmd.(type) {
		case *command.PutEntry:
			compareEntry(cmd.MountId, cmd.Key, cmd.Value)
		case *command.SwapEntry:
			compareEntry(cmd.MountId, cmd.Key, cmd.Value)
		case *command.PutPolicy:
			if old := v.Policy(cmd.Namespace, cmd.Name); old != nil {
				growth = len(cmd.Text) - len(old.Text)
				replaces = true
			}
		case *command.PutPasswordPolicy:
			if old := v.PasswordPolicy(cmd.Namespace, cmd.Name); old != nil {
				growth = len(cmd.Text) - len(old.Text)
				replaces = true
			}
		}
	})
	return growth, replaces
}

// mayUseReserve reports whether a command may use the reserve because of what it does.
func (r *Replica) mayUseReserve(cmd fsm.Command) bool {
	switch cmd.(type) {
	// Operators need these to stop the growth.
	case *command.PutQuota, *command.SetQuotaConfig, *command.TuneMount:
		return true
	}
	return r.isRepeat(cmd)
}

// isRepeat reports whether a command belongs to a repeated request. That already has its lease, or its place in a queue, and so adds
// little.
func (r *Replica) isRepeat(cmd fsm.Command) bool {
	withGrant, ok := cmd.(interface{ GetGrant() *command.Grant })
	if !ok {
		return false
	}

	var knownKey bool
	if key := withGrant.GetGrant().GetIdempotency(); key != nil {
		r.Read(func(v *fsm.View) { knownKey = v.RemembersKey(key) })
	}

	acquire, _ := cmd.(*command.Acquire)
	returningWaiter := acquire.GetReplaces() != ""
	return knownKey || returningWaiter
}
