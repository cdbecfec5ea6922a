package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/socket"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/server"
	"github.com/leasehold/leasehold/server/config"
)

// machineDialer opens a node's connections to other nodes and services. Commands use it to reach a node's key sources and its bucket, and
// to probe the members of a cluster.
var machineDialer = dial.System()

// serve runs a node until ctx ends, or until the node itself has a fatal error.
func serve(ctx context.Context, c config.Config, log *slog.Logger, reload reloader, stdout io.Writer) error {
	// SIGHUP is caught before the node opens, which can take long. Its default action would end the process.
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	defer signal.Stop(hangup)

	// A node stops for a signal or for a fatal error of its own, and ctx ends with either. healthy ends only with the error, so that
	// the stop can tell them apart, also if the error comes while the node drains after a signal.
	healthy, fail := context.WithCancelCause(context.WithoutCancel(ctx))
	defer fail(nil)
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	context.AfterFunc(healthy, func() { end(context.Cause(healthy)) })

	log = log.With("node", c.NodeID)
	relaxTimers()

	n, err := openNode(ctx, c, reload, log, fail)
	if errors.Is(err, context.Canceled) {
		// A signal came while the node waited for its seal key. That is an orderly stop.
		log.Info("stopped")
		return nil
	}
	if err != nil {
		return err
	}

	var background sync.WaitGroup
	background.Go(func() { reload.run(ctx, n, log, hangup) })
	background.Go(func() { reload.manager.watch(ctx, n) })
	defer background.Wait()

	if err := n.Announce(ctx, stdout); err != nil && ctx.Err() == nil {
		fail(err)
	}

	// The node serves in its own goroutines until it is time to stop.
	<-ctx.Done()

	reload.manager.stop(context.Cause(ctx).Error())

	// stopNode logs a fatal error itself.
	if healthy.Err() == nil {
		log.Info("stopping", "reason", context.Cause(ctx))
	}
	return stopNode(healthy, n, c.DrainTime, log)
}

// openNode starts a node on this machine. The node calls fail with a fatal error, which ends the process.
func openNode(ctx context.Context, c config.Config, reload reloader, log *slog.Logger, fail func(error)) (*server.Node, error) {
	// The garbage collector has other settings while the node loads its snapshot, so it must learn when that is over.
	opened := make(chan struct{})
	defer close(opened)
	memory := openMemoryMeter(ctx, c, log)
	delayUpTo := startHeap(disk.SnapshotSize(c.DataDir()), memory.limit.Load())
	go tuneCollector(ctx, opened, delayUpTo)

	metrics := telemetry.New(c.Telemetry.MetricsPrefix)
	metrics.AddProcess(version)
	metrics.AddLibraries()
	metrics.AddLog(droppedLogLines.Load)

	return server.Open(ctx, c, server.Machine{
		Version:    version,
		Log:        log,
		Dialer:     machineDialer,
		Listen:     socket.Listen,
		Wall:       wall,
		Memory:     memory.read,
		Metrics:    metrics,
		Backends:   all.ListWithProxy(machineDialer, c.ProxyForIssuers()),
		Fail:       fail,
		Reread:     reload.reread,
		ConfigFile: reload.file,
		SetStatus:  reload.manager.setStatus,
	})
}
