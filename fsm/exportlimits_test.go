package fsm

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/fsm/table/audits"
	"github.com/leasehold/leasehold/fsm/table/entries"
	"github.com/leasehold/leasehold/fsm/table/idempotency"
	"github.com/leasehold/leasehold/fsm/table/jobs"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/fsm/table/nodes"
	"github.com/leasehold/leasehold/fsm/table/quotas"
)

// shrunk is a limit with the range of values that it takes in tests.
type shrunk struct {
	value    *int
	from, to int
}

// decidingLimits take part in decisions, so they must be equal on all nodes.
var decidingLimits = map[string]shrunk{
	"countBudget":            {&countBudget, 1, 8},
	"lookFactor":             {&lookFactor, 1, 3},
	"maxFoundJobs":           {&maxFoundJobs, 1, 4},
	"maxSweep":               {&maxSweep, 1, 6},
	"maxRetry":               {&maxRetry, 1, 3},
	"keepFinishedJobs":       {&jobs.KeepFinishedJobs, 1, 3},
	"idempotencyMax":         {&idempotency.IdempotencyMax, 1, 4},
	"idempotencyForgetLimit": {&idempotency.IdempotencyForgetLimit, 1, 2},
	"entryForgetLimit":       {&entries.EntryForgetLimit, 1, 2},
	"maxQuotas":              {&quotas.MaxQuotas, 1, 4},
	"maxJoinTokens":          {&nodes.MaxJoinTokens, 1, 2},
	"maxAuditDevices":        {&audits.MaxAuditDevices, 1, 2},
	"maxAuditBytes":          {&audits.MaxAuditBytes, 10, 30},
	"keptLeaderships":        {&keptLeaderships, 1, 3},
	"eventBytes":             {&eventBytes, 100, 1000},
	"renewalBytes":           {&renewalBytes, 50, 300},
	"historyBytes":           {&historyBytes, 100, 1000},
	"chunkBytes":             {&chunkBytes, 1, 400},
	"maxWaitersOfName":       {&maxWaitersOfName, 1, 4},
	"maxWaiters":             {&maxWaiters, 2, 6},
	"lockDueStep":            {&lockDueStep, 1, 2},
	"extendStep":             {&extendStep, 1, 8},
}

// localLimits only trade memory against time, so nodes with different values must still agree.
var localLimits = map[string]shrunk{
	"drainLimit":              {&drainLimit, 1, 3},
	"maxInterned":             {&leases.MaxInterned, 1, 3},
	"maxDirectories":          {&leases.MaxDirectories, 1, 3},
	"runLength":               {&leases.RunLength, 1, 9},
	"frozenStep":              {&leases.FrozenStep, 1, 4},
	"batchLeases":             {&leases.BatchLeases, 1, 8},
	"maxBatches":              {&leases.MaxBatches, 1, 2},
	"prefetchStep":            {&leases.PrefetchStep, 1, 4},
	"prefetchFrom":            {&leases.PrefetchFrom, 1, 2},
	"maxRequestedRetries":     {&maxRequestedRetries, 1, 3},
	"maxRequestedRetriesEach": {&maxRequestedRetriesEach, 1, 2},
}

// Limits are values for limits, by their names.
type Limits map[string]int

// ShrunkLimits returns small random values of the limits that take part in decisions.
func ShrunkLimits(chance *rand.Rand) Limits { return draw(decidingLimits, chance) }

// ShrunkLocalLimits returns small random values of the limits that may differ between nodes.
func ShrunkLocalLimits(chance *rand.Rand) Limits { return draw(localLimits, chance) }

func draw(limits map[string]shrunk, chance *rand.Rand) Limits {
	values := make(Limits)
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		l := limits[name]
		values[name] = l.from + chance.IntN(l.to-l.from+1)
	}
	return values
}

// Use puts the values into effect for all states, and returns those that they replace.
func (values Limits) Use() (before Limits) {
	before = make(Limits, len(values))
	for name, value := range values {
		l, ok := decidingLimits[name]
		if !ok {
			l = localLimits[name]
		}
		before[name], *l.value = *l.value, value
	}
	return before
}

// UseIn is Use until the end of a test, which must not be a parallel one.
func (values Limits) UseIn(t testing.TB) {
	before := values.Use()
	t.Cleanup(func() { before.Use() })
}
