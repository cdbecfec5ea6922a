package server

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
)

// registerDuties registers the leader's work with the cluster, which runs it only while this node is the leader.
func (n *Node) registerDuties() {
	scheduler := expiration.New(expiration.Config{
		State:    n.state,
		Proposer: n.cluster,
		Now:      n.cluster.Now,
		Epoch:    n.cluster.Term,
		Backends: n.backends,
		Secrets:  n.core.Barrier,
		Audit:    n.audit,
		Log:      n.log.With("component", "expiration"),
		Metrics:  n.metrics,
		Tracer:   n.tracer,
	})

	n.problems.WatchEach(health.TargetWorkFails, scheduler.Throttled)

	n.cluster.Register(scheduler.Run)
	n.cluster.Register(n.core.Periodic.Run)
	n.cluster.Register(n.core.Resealer.Run)
	n.cluster.Register(n.core.Lessor.FitHistory(n.cluster.ExhaustedLimit))

	// The remaining duties depend on the settings.
	if n.schedule != nil {
		n.cluster.Register(n.runSchedule)
	}
	if n.uploader != nil {
		n.cluster.Register(n.uploader.Run)
	}
	if n.rootToken != "" {
		n.cluster.Register(n.initializeCluster)
	}
}

// initializeCluster is the duty that initializes a new cluster with the root token of the settings.
func (n *Node) initializeCluster(ctx context.Context) error {
	err := n.core.EnsureInit(ctx, n.rootToken, n.config.ClusterName)
	switch {
	// No retry can make an invalid token valid, so the node stops.
	case lease.CodeOf(err) == lease.Invalid:
		n.machine.Fail(fmt.Errorf("the root token of the configuration cannot be used: %w", err))
	case err != nil:
		return fmt.Errorf("initialise: %w", err)
	}

	// A duty that returns early ends the leadership, so this one waits although its work is done.
	<-ctx.Done()
	return nil
}
