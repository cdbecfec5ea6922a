package cluster

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// maxGroupCommands is how many commands of one caller are proposed together. It may be more than maxBatchCommands, since they
// need only one entry then. More would delay the commands of others, and the reads that wait while an entry is applied.
const maxGroupCommands = 512

// ProposeAll appends commands to the log in their order, in as few entries as possible. Each Result has its own Err, as from
// Propose: a refused command does not affect the others.
func (n *Node) ProposeAll(ctx context.Context, cmds []fsm.Command) []fsm.Result {
	if err := n.refusesWrites(); err != nil {
		results := make([]fsm.Result, len(cmds))
		setErr(results, err)
		return results
	}
	ctx, span := telemetry.Begin(ctx, "propose all")
	defer span.End(false)
	return n.proposer.proposeAll(ctx, cmds)
}

// refusesWrites returns why this node cannot propose anything now, nil if it can.
func (n *Node) refusesWrites() error {
	switch {
	case n.term.Load() != nil && n.stores.Full():
		return errDiskFull
	case n.term.Load() != nil:
		return nil
	case n.IsLeader():
		return errNotReady
	}
	return errNotLeader
}

// group is a part of the commands of one caller that is proposed together.
type group struct {
	prop    *proposal
	results []*fsm.Result // where the results of its commands belong
}

// proposeAll has at most maxOutstanding groups in the queue at a time, so that other callers get their turn between them.
func (p *proposer) proposeAll(ctx context.Context, cmds []fsm.Command) []fsm.Result {
	results := make([]fsm.Result, len(cmds))
	groups := p.groups(ctx, cmds, results)
	for i := range groups {
		if i >= maxOutstanding {
			p.collect(ctx, groups[i-maxOutstanding])
		}
		err := ctx.Err()
		if err != nil {
			err = notQueued(err)
		} else {
			err = p.enqueue(groups[i].prop)
		}
		if err != nil {
			groups[i].prop.done <- outcome{err: err}
		}
	}
	for _, g := range groups[max(len(groups)-maxOutstanding, 0):] {
		p.collect(ctx, g)
	}
	return results
}

// groups encodes the commands and divides them into groups. A command that cannot be proposed is in none of them, and has the
// reason in its result.
func (p *proposer) groups(ctx context.Context, cmds []fsm.Command, results []fsm.Result) []group {
	var groups []group
	var level uint32 // that the cluster is known to have
	for i, cmd := range cmds {
		if needs := fsm.LevelOf(cmd); needs > level {
			if err := p.awaitLevel(ctx, needs); err != nil {
				results[i].Err = asRefusal(err)
				continue
			}
			level = needs
		}
		framed, err := encode(cmd)
		if err != nil {
			results[i].Err = asRefusal(err)
			continue
		}
		last := len(groups) - 1
		if last < 0 || len(groups[last].results) == maxGroupCommands || groups[last].prop.size+len(framed) > maxBatchBytes {
			capacity := min(len(cmds)-i, maxGroupCommands)
			groups = append(groups, group{
				prop:    &proposal{framed: make([][]byte, 0, capacity), done: make(chan outcome, 1)},
				results: make([]*fsm.Result, 0, capacity),
			})
			last++
		}
		g := &groups[last]
		g.prop.framed, g.prop.size = append(g.prop.framed, framed), g.prop.size+len(framed)
		g.results = append(g.results, &results[i])
	}
	return groups
}

// collect waits for the outcome of a group.
func (p *proposer) collect(ctx context.Context, g group) {
	o := p.await(ctx, g.prop)
	for i, to := range g.results {
		if o.err != nil {
			to.Err = asRefusal(o.err)
		} else {
			*to = o.results[i]
		}
	}
}

// asRefusal returns err in the form for a Result.
func asRefusal(err error) *lease.Error {
	refused, _ := errors.AsType[*lease.Error](lease.AsError(err))
	return refused
}

func setErr(results []fsm.Result, err error) {
	for i := range results {
		results[i].Err = asRefusal(err)
	}
}

func commandsIn(batch []*proposal) (count int) {
	for _, prop := range batch {
		count += len(prop.framed)
	}
	return count
}

func encode(cmd fsm.Command) ([]byte, error) {
	framed, err := fsm.EncodeCommand(cmd)
	if err != nil {
		return nil, &lease.Error{Code: lease.Internal, Message: "the command cannot be encoded", Err: err}
	}
	if len(framed) > maxBatchBytes {
		return nil, lease.Errorf(lease.TooLarge, "the request makes a log entry of %d bytes, at most %d are allowed",
			len(framed), maxBatchBytes)
	}
	return framed, nil
}

// await waits for the outcome of a queued proposal. If ctx ends first, the proposal is withdrawn or its outcome is unknown.
func (p *proposer) await(ctx context.Context, prop *proposal) outcome {
	select {
	case o := <-prop.done:
		return o
	case <-ctx.Done():
	}
	if prop.stage.CompareAndSwap(waiting, withdrawn) {
		return outcome{err: notQueued(ctx.Err())}
	}
	select {
	case o := <-prop.done: // both were ready, and the actual outcome is better than an unknown one
		return o
	default:
		return outcome{err: proposalError(ctx.Err())}
	}
}
