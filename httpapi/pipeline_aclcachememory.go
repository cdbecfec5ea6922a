package httpapi

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	// entrySize is about how many bytes a list or a policy takes in the cache beside its content, with its place in the maps.
	entrySize = 384
	// listedSize is the same for each name of a list. It includes the empty entry that an ACL keeps of a policy that was dropped.
	listedSize = policy.PartSize + 128

	// evictionSamples is among how many entries of a tenant the largest is evicted.
	evictionSamples = 4
	// sweepInterval is how often the cache looks for entries that are of no more use.
	sweepInterval = 15 * time.Second
)

// cacheEntry is a *cachedList or a *cachedPolicy.
type cacheEntry interface{ charged() *charge }

// charge is what an entry costs, and whom. Once the entry is in the cache, aclCache.mu guards size and index.
type charge struct {
	tenant string
	size   int64 // in bytes
	index  int   // its place in tenantMemory.entries
}

func (c *charge) charged() *charge { return c }

// cacheMemory counts the bytes of the entries of an aclCache.
type cacheMemory struct {
	limit   int64 // never changes
	used    int64
	tenants map[string]*tenantMemory // those that have entries
}

// tenantMemory is the entries of one tenant.
type tenantMemory struct {
	used    int64
	entries []cacheEntry
}

func (m *cacheMemory) add(entry cacheEntry) {
	c := entry.charged()
	t := m.tenants[c.tenant]
	if t == nil {
		t = &tenantMemory{}
		m.tenants[c.tenant] = t
	}

	c.index = len(t.entries)
	t.entries = append(t.entries, entry)
	t.used += c.size
	m.used += c.size
}

func (m *cacheMemory) remove(entry cacheEntry) {
	c := entry.charged()
	t := m.tenants[c.tenant]
	t.used -= c.size
	m.used -= c.size

	// The last entry takes its place.
	last := len(t.entries) - 1
	t.entries[c.index] = t.entries[last]
	t.entries[c.index].charged().index = c.index
	t.entries = slices.Delete(t.entries, last, last+1)

	if len(t.entries) == 0 {
		delete(m.tenants, c.tenant)
	}
}

// largestTenant returns the tenant that holds most.
func (m *cacheMemory) largestTenant() (largest *tenantMemory) {
	for _, t := range m.tenants {
		if largest == nil || t.used > largest.used {
			largest = t
		}
	}
	return largest
}

// victim returns the entry to evict. It is chosen at random, because a token whose policies do not fit goes through them in the same order
// each time: the least recently used one would always be the next that it needs. Of a few it is the largest, so that small policies stay.
func (t *tenantMemory) victim() (victim cacheEntry) {
	for range evictionSamples {
		entry := t.entries[rand.IntN(len(t.entries))]
		if victim == nil || entry.charged().size > victim.charged().size {
			victim = entry
		}
	}
	return victim
}

// keep charges a new entry, and makes room at the cost of the tenant that holds most. That may evict the entry itself. The caller must
// hold mu.
func (a *aclCache) keep(entry cacheEntry) {
	m := &a.memory
	m.add(entry)

	for m.used > m.limit {
		// A tenant gives up to an eighth of what it holds before the tenants are compared again, since there may be thousands of them.
		t := m.largestTenant()
		floor := t.used - t.used/8
		for m.used > m.limit && t.used >= floor {
			a.drop(t.victim())
		}
	}
}

// drop removes an entry that the cache has. The caller must hold mu.
func (a *aclCache) drop(entry cacheEntry) {
	a.memory.remove(entry)
	switch entry := entry.(type) {
	case *cachedList:
		delete(a.lists, entry.key)
	case *cachedPolicy:
		delete(a.policies, entry.stored)
		entry.compiled.Store(nil)
	}
}

// run sweeps the cache until ctx ends.
func (a *aclCache) run(ctx context.Context) {
	for sleep.For(ctx, sweepInterval) == nil {
		a.sweep()
	}
}

// sweep drops the lists that no request has used since the last sweep, and the policies that were replaced or deleted before it. Requests
// that were running then have had time to finish.
func (a *aclCache) sweep() {
	a.mu.RLock()
	lists := slices.Collect(maps.Values(a.lists))
	policies := slices.Collect(maps.Values(a.policies))
	a.mu.RUnlock()

	// The lock is taken for each entry, because every request needs it.
	for _, list := range lists {
		if list.used.Swap(false) {
			continue
		}

		a.mu.Lock()
		if a.lists[list.key] == list {
			a.drop(list)
		}
		a.mu.Unlock()
	}

	for _, entry := range policies {
		if !entry.outdated {
			entry.outdated = !a.isCurrent(entry.stored.Value())
			continue
		}

		a.mu.Lock()
		if a.policies[entry.stored] == entry {
			a.drop(entry)
		}
		a.mu.Unlock()
	}
}

// isCurrent reports whether the state has this version of a policy. stored may be nil.
func (a *aclCache) isCurrent(stored *fsm.Policy) (current bool) {
	if stored != nil {
		a.state.Read(func(v *fsm.View) { current = v.Policy(stored.Namespace, stored.Name) == stored })
	}
	return current
}
