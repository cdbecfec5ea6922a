package main

import (
	"context"
	"log/slog"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/internal/config"
)

const (
	// collectorFloor is the lowest limit that the garbage collector is given: below it, the node would do little but collect.
	collectorFloor = 64 << 20
	// programBytes estimates what Go's runtime does not count: the pages of the program that are in use, and the kernel's memory
	// for sockets and threads.
	programBytes = 20 << 20
	// collectorPercent is the share of the limit within which the garbage collector keeps the node.
	collectorPercent = 95
	// gapPercent is the share of the limit up to which gaps between live objects count as free. Revoked leases leave gaps that new
	// leases fill, but larger values do not.
	gapPercent = 10
	// limitInterval is the time between two readings of the limit, since that of a running container can be changed.
	limitInterval = 2 * time.Second
	// recountShare is the share of a processor that a node which is low on memory spends on finding out whether it still is.
	recountShare = 0.05
)

// memoryMeter knows the memory limit of this process, and how much of it is used. It is safe for concurrent use.
type memoryMeter struct {
	setting uint64 // 0: none
	limit   atomic.Uint64
	log     *slog.Logger
}

// openMemoryMeter finds the limit, and keeps the garbage collector within it until ctx ends.
func openMemoryMeter(ctx context.Context, c config.Config, log *slog.Logger) *memoryMeter {
	m := &memoryMeter{log: log}
	m.setting, _ = config.ParseMemoryLimit(c.MemoryLimit) // Validate has checked it
	m.followLimit()
	go m.run(ctx)
	return m
}

func (m *memoryMeter) run(ctx context.Context) {
	limits := time.NewTicker(limitInterval)
	defer limits.Stop()
	recount := time.NewTimer(time.Second)
	defer recount.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-limits.C:
			m.followLimit()
		case <-recount.C:
			// Only a collection shows what a revocation has freed, and a node that refuses writes has little other reason for one.
			now := m.read()
			if now.Low() {
				runtime.GC()
			}
			recount.Reset(max(time.Second, time.Duration(float64(now.Used)/collectorSpeed/recountShare*float64(time.Second))))
		}
	}
}

// goMemLimit is the collector's limit from GOMEMLIMIT; math.MaxInt64 if there is none.
var goMemLimit = sync.OnceValue(func() int64 { return debug.SetMemoryLimit(-1) })

// followLimit reads the limit, and passes a new one to the garbage collector.
func (m *memoryMeter) followLimit() {
	limit, source := lowestLimit(m.setting, memlimit.FromCgroup, memlimit.FromSystem)
	if limit == 0 || m.limit.Swap(limit) == limit {
		return
	}
	debug.SetMemoryLimit(min(goMemLimit(), int64(max(limit, collectorFloor)/100*collectorPercent-programBytes)))
	logMemoryLimit(m.log, limit, source)
}

// logMemoryLimit only warns of a limit that is too small. Refusing it would stop a node whose container was made smaller.
func logMemoryLimit(log *slog.Logger, limit uint64, source string) {
	log.Info("memory limit", "mib", limit>>20, "source", source)
	if limit < config.MinMemoryLimit {
		log.Warn("the memory limit is too small: once this node is full, it may stay full whatever is revoked; raise the limit",
			"mib", limit>>20, "minimum_mib", config.MinMemoryLimit>>20, "source", source)
	}
}

// lowestLimit returns the lowest of the limits that exist, and where it comes from; 0 if there is none.
func lowestLimit(setting uint64, cgroup, machine memlimit.Provider) (limit uint64, source string) {
	for _, from := range []struct {
		name string
		read memlimit.Provider
	}{{"memory_limit", memlimit.Limit(setting)}, {"cgroup", cgroup}, {"machine", machine}} {
		if bytes, err := from.read(); err == nil && bytes > 0 && (limit == 0 || bytes < limit) {
			limit, source = bytes, from.name
		}
	}
	return limit, source
}

// read returns the memory that the process needs, as of the last collection. Resident memory is no substitute: it includes garbage and
// mapped files, which both grow to the limit without harm.
func (m *memoryMeter) read() cluster.Memory {
	sample := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}, {Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(sample)
	value := func(i int) uint64 { return sample[i].Value.Uint64() }
	live, gaps, limit := value(0), value(1), m.limit.Load()
	overhead := value(2) - gaps - value(3) - value(4) - value(5) // stacks, and the runtime's own tables
	return cluster.Memory{Used: programBytes + overhead + live + gaps - min(gaps, limit/100*gapPercent), Limit: limit}
}
