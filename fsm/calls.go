package fsm

import (
	"context"
	"sync"
	"sync/atomic"
)

// Step says for which call of a client a command is proposed.
type Step struct {
	Call uint64 // the ID of the call, chosen by the node that the client reached; never 0
	Term uint64 // the raft term of the leader that serves the call; the command is refused in any other
	Item uint32 // in a batch, the position of the item, counted from 1; otherwise 0
}

// InCall is a command that is a step of a call.
type InCall struct {
	Command
	Step
}

// Unwrap returns a command without its Step, if it has one.
func Unwrap(cmd Command) Command {
	if in, ok := cmd.(*InCall); ok {
		return in.Command
	}
	return cmd
}

// calls collects the committed steps of the calls that this node follows, so that it can have them continued after a failover. It is
// not part of the replicated state.
type calls struct {
	count atomic.Int64 // the size of followed, so that Apply need not take the lock while that is empty

	mu       sync.Mutex               // guards the fields below, and progress, lost and items of each FollowedCall
	followed map[uint64]*FollowedCall // the calls that are followed, by Step.Call
	epoch    uint64                   // the epoch of the last entry whose steps are recorded
	terms    map[uint64]openTerm      // the terms for which DuringTerm was called and that have not ended, by number
}

// openTerm is a term whose end somebody waits for.
type openTerm struct {
	ctx context.Context    // the context that DuringTerm returns
	end context.CancelFunc // ends ctx
}

// FollowedCall collects the committed steps of one call.
type FollowedCall struct {
	ID uint64 // the Step.Call of the call's commands

	state    *State
	progress CallProgress
	lost     bool // the progress is unknown or useless: the state was replaced, or a step cannot be continued

	// items holds the steps of a batch's items that have not been added to the field progress yet. They are added only when Progress is
	// called, since few batches are ever interrupted.
	items []itemStep
}

// itemStep is a step of an item of a batch.
type itemStep struct {
	cmd    *decoded
	result *Result
}

// add adds a step that took effect to the call's progress. The caller holds calls.mu.
func (f *FollowedCall) add(d *decoded, r *Result) {
	continuable := f.progress.add(d.step.Item, d.cmd, r)
	if !continuable {
		f.lost = true
	}
}

// FollowCall begins to collect the steps of a call. It must be called before the first step is proposed, and the caller must call Stop.
func (s *State) FollowCall(id uint64) *FollowedCall {
	f := &FollowedCall{ID: id, state: s}

	cs := &s.calls
	cs.mu.Lock()
	defer cs.mu.Unlock()

	if cs.followed == nil {
		cs.followed = make(map[uint64]*FollowedCall)
	}
	cs.followed[id] = f
	cs.count.Add(1)
	return f
}

// Stop ends the collection of the call's steps. It must be called only once.
func (f *FollowedCall) Stop() {
	cs := &f.state.calls
	cs.mu.Lock()
	defer cs.mu.Unlock()

	delete(cs.followed, f.ID)
	cs.count.Add(-1)
}

// Progress returns what the call has done so far. It has all steps of a term once the context of DuringTerm has ended for that term.
// known is false if this node may have missed a step, or if the call cannot be continued.
func (f *FollowedCall) Progress() (progress *CallProgress, known bool) {
	// The lineage is read first. A restore that comes after this is noticed either below, through f.lost, or by the next leader, whose
	// lineage then differs.
	var lineage string
	f.state.Read(func(v *View) { lineage = v.Lineage() })

	f.state.calls.mu.Lock()
	defer f.state.calls.mu.Unlock()

	for _, step := range f.items {
		f.add(step.cmd, step.result)
	}
	f.items = nil

	progress = f.progress.clone()
	progress.Lineage = lineage
	return progress, !f.lost
}

// DuringTerm returns a context that ends when this node has applied the Epoch of a later term. From then on no step of the given term
// takes effect.
func (s *State) DuringTerm(term uint64) context.Context {
	cs := &s.calls
	cs.mu.Lock()
	defer cs.mu.Unlock()

	// All callers share the context of a term.
	t, ok := cs.terms[term]
	if ok {
		return t.ctx
	}

	// A term that is over already gets a context that has ended, and is not stored.
	t.ctx, t.end = context.WithCancel(context.Background())
	if term < cs.epoch {
		t.end()
		return t.ctx
	}

	if cs.terms == nil {
		cs.terms = make(map[uint64]openTerm)
	}
	cs.terms[term] = t
	return t.ctx
}

// record adds the commands of an entry that took effect to the followed calls whose steps they are.
func (cs *calls) record(cmds []decoded, results []Result) {
	if cs.count.Load() == 0 {
		return
	}

	cs.mu.Lock()
	defer cs.mu.Unlock()

	var f *FollowedCall
	for i := range cmds {
		d := &cmds[i]
		r := &results[i]

		// Consecutive commands of one call, such as those of a batch, need only one lookup.
		sameCall := i > 0 && d.step.Call == cmds[i-1].step.Call
		if !sameCall {
			f = cs.followed[d.step.Call]
		}
		if f == nil || r.Err != nil {
			continue
		}

		if d.step.Item == 0 {
			f.add(d, r)
		} else {
			f.items = append(f.items, itemStep{cmd: d, result: r})
		}
	}
}

// beginEpoch ends the terms before an epoch.
func (cs *calls) beginEpoch(epoch uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()

	cs.epoch = epoch
	for term, t := range cs.terms {
		if term < epoch {
			t.end()
			delete(cs.terms, term)
		}
	}
}

// markLost is called when the state is replaced. The progress of all followed calls is unknown then: a snapshot hides the steps that
// it covers, and a restore undoes them.
func (cs *calls) markLost() {
	cs.mu.Lock()
	defer cs.mu.Unlock()

	for _, f := range cs.followed {
		f.lost = true
	}
}
