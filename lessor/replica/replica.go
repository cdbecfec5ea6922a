// Package replica provides this node's copy of the replicated state and what is needed to change it: the proposer, log time
// and randomness. The packages of lessor read and write through it.
package replica

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"strings"
	"sync/atomic"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// Proposer appends commands to the log. The error is a *lease.Error: Unavailable if the command is not in the log and never
// will be, Uncertain if it may be, otherwise the state machine's own error.
type Proposer interface {
	Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error)
}

// Clock returns this node's log time.
type Clock func() lease.Time

// Replica gives access to the replicated state. It is safe for concurrent use. All fields but Memory must be set.
type Replica struct {
	State    *fsm.State
	Proposer Proposer
	Now      Clock
	Rand     io.Reader // safe for concurrent use
	Memory   Memory    // nil: no limit

	lastCall atomic.Uint64 // see NewCallID
}

// Read calls f with a view of the state, which is valid until f returns.
func (r *Replica) Read(f func(*fsm.View)) { r.State.Read(f) }

// Propose appends a command to the log and returns the result of applying it. The error is a *lease.Error, see Proposer.
func (r *Replica) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	witness := witnessOf(ctx)
	if err := r.admit(ctx, cmd, witness); err != nil {
		return fsm.Result{}, err
	}
	tellWitness(ctx)
	in := attemptOf(ctx)
	res, err := r.Proposer.Propose(ctx, in.step(cmd))
	witness.note(err)
	in.note(err)
	if err != nil {
		return res, lease.AsError(err)
	}
	return res, nil
}

// ProposeAll appends commands to the log in their order and returns their results, each with its own Err, as from Propose. A
// Proposer that can put them into few entries does so.
func (r *Replica) ProposeAll(ctx context.Context, cmds []fsm.Command) []fsm.Result {
	admitted := make([]fsm.Command, 0, len(cmds))
	var refused []fsm.Result // by position; nil if all are admitted
	for i, cmd := range cmds {
		err := r.admit(ctx, fsm.Unwrap(cmd), nil) // each belongs to a request of its own
		if err == nil {
			admitted = append(admitted, cmd)
			continue
		}
		if refused == nil {
			refused = make([]fsm.Result, len(cmds))
		}
		refused[i].Err, _ = errors.AsType[*lease.Error](lease.AsError(err))
	}
	results := r.proposeAll(ctx, admitted)
	witness, in := witnessOf(ctx), attemptOf(ctx)
	for i := range results {
		witness.note(results[i].Failure())
		in.note(results[i].Failure())
	}
	if refused == nil {
		return results
	}
	for i := range refused {
		if refused[i].Err == nil {
			refused[i], results = results[0], results[1:]
		}
	}
	return refused
}

func (r *Replica) proposeAll(ctx context.Context, cmds []fsm.Command) []fsm.Result {
	if len(cmds) == 0 {
		return nil
	}
	tellWitness(ctx)
	if p, ok := r.Proposer.(interface {
		ProposeAll(ctx context.Context, cmds []fsm.Command) []fsm.Result
	}); ok {
		return p.ProposeAll(ctx, cmds)
	}
	results := make([]fsm.Result, len(cmds))
	for i, cmd := range cmds {
		res, err := r.Proposer.Propose(ctx, cmd)
		if err != nil {
			res.Err, _ = errors.AsType[*lease.Error](lease.AsError(err))
		}
		results[i] = res
	}
	return results
}

// Measure starts to measure the duration of a request in log time. Calling end records it.
func (r *Replica) Measure(s *telemetry.Sample) (end func()) {
	begin := r.Now()
	return func() { s.Observe(max(r.Now().Sub(begin), 0)) }
}

// FeatureLevel returns the cluster's feature level.
func (r *Replica) FeatureLevel() (level uint32) {
	r.Read(func(v *fsm.View) { level = v.FeatureLevel() })
	return level
}

// ClientAddress returns the address of a client for a command that creates a lease. It is empty if it is unknown, or as long as
// some member would not understand it.
func (r *Replica) ClientAddress(a netip.Addr) []byte {
	if !a.IsValid() || r.FeatureLevel() < feature.Requesters {
		return nil
	}
	return a.Unmap().AsSlice()
}

// TokenWarnings returns a warning if a token above l cannot live as long as l.
func (r *Replica) TokenWarnings(l *lease.Lease, now lease.Time) []string {
	var end lease.Time
	r.Read(func(v *fsm.View) { end = v.TokenEnd(l) })
	return l.TokenWarnings(now, end)
}

// CheckLevel returns an error if some member does not support the command.
func (r *Replica) CheckLevel(cmd fsm.Command) error {
	if needs := fsm.LevelOf(cmd); r.FeatureLevel() < needs {
		return fsm.FeatureLevelTooLow(needs)
	}
	return nil
}

// AwaitLevel returns an error if some member does not support a feature level. A Proposer that can tell that the level is
// about to be raised, as in a new cluster, waits for that.
func (r *Replica) AwaitLevel(ctx context.Context, needs uint32) error {
	if needs <= r.FeatureLevel() {
		return nil
	}
	if p, ok := r.Proposer.(interface {
		AwaitLevel(ctx context.Context, needs uint32) error
	}); ok {
		return p.AwaitLevel(ctx, needs)
	}
	return fsm.FeatureLevelTooLow(needs)
}

// Restored returns the ID of the restore that the state descends from, and whether the hold after it is still active.
func (r *Replica) Restored() (lineage string, held bool) {
	r.Read(func(v *fsm.View) { lineage, held = v.Lineage(), v.RestoreHold() != nil })
	return lineage, held
}

// Lineage returns the IDs of the last restore and the last recovery in the history of the state.
func (r *Replica) Lineage() (lineage string) {
	r.Read(func(v *fsm.View) { lineage = v.Lineage() + "/" + v.Identity().Recovery })
	return lineage
}

// ShortClusterID returns the part of the cluster's ID that external names contain, so that several clusters can share one
// target.
func (r *Replica) ShortClusterID() string {
	var id string
	r.Read(func(v *fsm.View) { id = v.Cluster().ID })
	return ShortID(id)
}

// ShortID returns the short form of a cluster's ID.
func ShortID(clusterID string) string {
	short, _, _ := strings.Cut(clusterID, "-")
	return short
}
