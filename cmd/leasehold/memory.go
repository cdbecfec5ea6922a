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
	"github.com/leasehold/leasehold/server/config"
)

const (
	// collectorFloor replaces a lower memory limit when the garbage collector's limit is computed. With less, the node would do little but
	// collect.
	collectorFloor = 64 << 20
	// programBytes estimates what Go's runtime does not count: the pages of the program that are in use, and the kernel's memory
	// for sockets and threads.
	programBytes = 20 << 20
	// collectorPercent is the share of the limit within which the garbage collector tries to keep the node, including programBytes.
	collectorPercent = 95

	// gapPercent is the share of the limit up to which gaps between live objects count as free. Revoked leases leave gaps that new leases
	// fill, but that are too small for larger values.
	gapPercent = 10

	// limitInterval is the time between two readings of the limit, since that of a running container can be changed.
	limitInterval = 2 * time.Second
	// recountShare is about the largest share of a processor that a node which is low on memory spends on finding out whether it still is.
	recountShare = 0.05
)

// memoryMeter knows the memory limit of this process, and how much of it is used. It is safe for concurrent use.
type memoryMeter struct {
	setting uint64        // the setting memory_limit, in bytes; 0 if it is not set
	limit   atomic.Uint64 // the limit in force, in bytes; 0 if none is known
	log     *slog.Logger
}

// openMemoryMeter finds the limit and passes it to the garbage collector. Until ctx ends, it follows changes of the limit.
func openMemoryMeter(ctx context.Context, c config.Config, log *slog.Logger) *memoryMeter {
	m := &memoryMeter{log: log}

	// Reading the settings has already refused a limit that does not parse.
	m.setting, _ = config.ParseMemoryLimit(c.MemoryLimit)

	m.followLimit()
	go m.run(ctx)
	return m
}

// run reads the limit every limitInterval, and collects garbage while the node is low on memory.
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

			// The larger the heap, the longer a collection takes, and the longer the pause that keeps them within recountShare.
			collectionSeconds := float64(now.Used) / collectorSpeed
			pause := time.Duration(collectionSeconds / recountShare * float64(time.Second))
			recount.Reset(max(time.Second, pause))
		}
	}
}

// goMemLimit returns the collector's limit from GOMEMLIMIT; math.MaxInt64 if there is none. It is read once, before followLimit replaces
// it.
var goMemLimit = sync.OnceValue(func() int64 { return debug.SetMemoryLimit(-1) })

// followLimit reads the limit, and passes a new one to the garbage collector.
func (m *memoryMeter) followLimit() {
	limit, source := lowestLimit(m.setting, memlimit.FromCgroup, memlimit.FromSystem)
	if limit == 0 {
		return
	}
	previous := m.limit.Swap(limit)
	if previous == limit {
		return
	}

	// The runtime does not count programBytes, so they are taken off its limit. A lower GOMEMLIMIT stays in force.
	collectorLimit := int64(max(limit, collectorFloor)/100*collectorPercent - programBytes)
	debug.SetMemoryLimit(min(goMemLimit(), collectorLimit))
	logMemoryLimit(m.log, limit, source)
}

// logMemoryLimit logs a new limit, and warns if it is too small. Refusing such a limit would stop a node whose container was made smaller.
func logMemoryLimit(log *slog.Logger, limit uint64, source string) {
	log.Info("memory limit", "mib", limit>>20, "source", source)
	if limit < config.MinMemoryLimit {
		log.Warn("the memory limit is too small: once this node is full, it may stay full whatever is revoked; raise the limit",
			"mib", limit>>20, "minimum_mib", config.MinMemoryLimit>>20, "source", source)
	}
}

// lowestLimit returns the lowest of the limits that exist, and where it comes from; 0 if there is none.
func lowestLimit(setting uint64, cgroup, machine memlimit.Provider) (limit uint64, source string) {
	providers := []struct {
		name string
		read memlimit.Provider
	}{
		{"memory_limit", memlimit.Limit(setting)},
		{"cgroup", cgroup},
		{"machine", machine},
	}

	// A limit that cannot be read, as without a cgroup, counts as not set.
	for _, provider := range providers {
		bytes, err := provider.read()
		if err != nil || bytes == 0 {
			continue
		}
		if limit == 0 || bytes < limit {
			limit = bytes
			source = provider.name
		}
	}
	return limit, source
}

// read returns the memory that the process needs, as of the last collection. Resident memory is no substitute: it includes garbage and
// mapped files, which both grow to the limit without harm.
func (m *memoryMeter) read() cluster.Memory {
	// One reading takes all values, since they are subtracted from each other.
	sample := []metrics.Sample{
		{Name: heapLive},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: heapObjects},
		{Name: heapFree},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(sample)

	live := sample[0].Value.Uint64()
	gaps := sample[1].Value.Uint64()
	total := sample[2].Value.Uint64()
	objects := sample[3].Value.Uint64()
	free := sample[4].Value.Uint64()
	released := sample[5].Value.Uint64()

	// The memory outside the heap holds the stacks and the runtime's own tables.
	overhead := total - gaps - objects - free - released

	limit := m.limit.Load()
	reusableGaps := min(gaps, limit/100*gapPercent)
	return cluster.Memory{Used: programBytes + overhead + live + gaps - reusableGaps, Limit: limit}
}
