package replica

import (
	"context"
	"sync/atomic"

	"github.com/leasehold/leasehold/internal/lease"
)

// Witness is a context that notices when a command is proposed with it, or with a context that is derived from it. Work that has
// proposed nothing can be repeated.
type Witness struct {
	context.Context
	proposed atomic.Bool
	changed  atomic.Bool
}

type witnessKey struct{}

// Value implements context.Context.
func (w *Witness) Value(key any) any {
	if key == (witnessKey{}) {
		return w
	}
	return w.Context.Value(key)
}

// Proposed reports whether a command was proposed, whatever became of it. w may be nil.
func (w *Witness) Proposed() bool { return w != nil && w.proposed.Load() }

// Changed reports whether a command has taken effect, or may still do so. w may be nil.
func (w *Witness) Changed() bool { return w != nil && w.changed.Load() }

// note records the outcome of a command. w may be nil.
func (w *Witness) note(err error) {
	if w != nil && (err == nil || lease.CodeOf(err) == lease.Uncertain) {
		w.changed.Store(true)
	}
}

// witnessOf returns the innermost Witness of ctx, nil if there is none.
func witnessOf(ctx context.Context) *Witness {
	w, _ := ctx.Value(witnessKey{}).(*Witness)
	return w
}

func tellWitness(ctx context.Context) {
	if w := witnessOf(ctx); w != nil {
		w.proposed.Store(true)
	}
}
