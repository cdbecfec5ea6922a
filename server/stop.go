package server

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/internal/sleep"
)

// Drain prepares Close so that no client notices it. It hands leadership over, and then serves for drain_time more, while balancers
// and clients move to other nodes. It stops waiting when ctx ends.
func (n *Node) Drain(ctx context.Context) {
	n.handOver(ctx)
	n.api.Drain()
	n.drained.Store(true)
	if n.config.Dev || n.config.DrainTime == 0 {
		return
	}
	n.log.Info("draining: a second signal skips this", "drain_time", n.config.DrainTime)
	sleep.For(ctx, n.config.DrainTime)
	n.handOver(ctx) // it may have been elected again
}

// handOver makes another node the leader, if this one leads. The end of ctx only cuts the wait for running calls short.
func (n *Node) handOver(ctx context.Context) {
	n.cluster.DeclineLeadership()
	if n.cluster.CanStepDown() {
		// Closing the cluster tries once more, and logs it if no node takes over.
		_ = n.api.HandOver(ctx, func() error { return n.cluster.StepDown(context.WithoutCancel(ctx)) })
	}
}

// Close refuses new connections, finishes the current requests until ctx ends, and closes the stores. A node that still leads, as
// after a fatal error, first transfers leadership at once.
func (n *Node) Close(ctx context.Context) error {
	if n.cluster.CanStepDown() {
		_ = n.cluster.StepDown(ctx) // as in handOver
	}
	if err := n.api.Close(ctx); err != nil { // a slow client is no failure of this node
		n.log.Warn("requests that still ran were cut off", "err", err)
	}
	err := errors.Join(n.closeCluster(ctx), n.backends.Close())
	n.closeTracer(ctx)
	return errors.Join(err, n.audit.Close())
}

// closeCluster leaves a snapshot for the next start only if the stop is an orderly one.
func (n *Node) closeCluster(ctx context.Context) error {
	if n.drained.Load() {
		return n.cluster.CloseWithSnapshot(ctx)
	}
	return n.cluster.Close()
}
