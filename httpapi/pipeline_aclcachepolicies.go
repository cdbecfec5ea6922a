package httpapi

import (
	"context"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// maxRulesWork is how many times the size of the cache the merged rules of one token may take.
const maxRulesWork = 2

var (
	// errCompileWait is for a request that ended while it waited for policies to be compiled.
	errCompileWait  = lease.Errorf(lease.Unavailable, "this node is busy compiling the policies of this namespace: try again")
	errTooManyRules = lease.Errorf(lease.Invalid,
		"the token's policies are too large to list together on this node: ask sys/capabilities-self for single paths")
)

// cachedPolicy is one version of a stored policy. ACLs refer to it, also after the cache has dropped it.
type cachedPolicy struct {
	charge
	cache *aclCache
	// stored is weak, so that a long request does not keep the texts of policies that were replaced or deleted.
	stored weak.Pointer[fsm.Policy]

	compiled   atomic.Pointer[policy.Compiled] // nil unless the cache has it
	unreadable atomic.Bool                     // its text cannot be parsed
	mu         sync.Mutex                      // held by the request that compiles it
	outdated   bool                            // the last sweep did not find it in the state; only sweeps use the field
}

// Load implements policy.Source.
func (p *cachedPolicy) Load(ctx context.Context) *policy.Compiled {
	if compiled := p.compiled.Load(); compiled != nil {
		return compiled
	}

	// If the text is gone too, the ACL is out of date. Taking the present text instead could combine policies that never held together.
	stored := p.stored.Value()
	if stored == nil {
		return nil
	}

	_, compiled, _ := p.cache.load(ctx, stored, p.tenant)
	return compiled
}

// load returns the cache's entry for a stored policy and its compiled form, which is nil if the text cannot be parsed.
func (a *aclCache) load(ctx context.Context, stored *fsm.Policy, tenant string) (*cachedPolicy, *policy.Compiled, error) {
	entry := a.entryOf(stored, tenant)
	if compiled := entry.compiled.Load(); compiled != nil || entry.unreadable.Load() {
		return entry, compiled, nil
	}

	share, err := a.admit(ctx, tenant, stored.Namespace, workOn(stored.Text))
	if err != nil {
		return nil, nil, err
	}
	defer share.Release()

	// The lock is taken after the share, so that nobody waits for it longer than one compilation. The entry may have been dropped during
	// the wait, and another request may have compiled the policy.
	entry = a.entryOf(stored, tenant)
	entry.mu.Lock()
	defer entry.mu.Unlock()

	compiled := entry.compiled.Load()
	if compiled == nil && !entry.unreadable.Load() {
		compiled = a.compile(entry, stored)
	}
	return entry, compiled, nil
}

// entryOf returns the entry for a stored policy. It adds an empty one if there is none.
func (a *aclCache) entryOf(stored *fsm.Policy, tenant string) *cachedPolicy {
	key := weak.Make(stored)
	a.mu.RLock()
	entry := a.policies[key]
	a.mu.RUnlock()
	if entry != nil {
		return entry
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	if entry = a.policies[key]; entry == nil {
		entry = &cachedPolicy{charge: charge{tenant: tenant, size: entrySize}, cache: a, stored: key}
		a.policies[key] = entry
		a.keep(entry)
	}
	return entry
}

// workOn returns the memory that parsing and compiling a text can take. A text that is too long is refused unread.
func workOn(text string) int64 { return policy.MaxWorkFactor * int64(min(len(text), policy.MaxText)) }

// admittedKey marks the context of work that has a share of aclCache.compiling already.
type admittedKey struct{}

// admit waits until there is an amount of memory for a compilation. part names the queue within the tenant's. While the caller has the
// share, it may use an ACL only with a context that has admittedKey: otherwise it could wait for itself.
func (a *aclCache) admit(ctx context.Context, tenant, part string, work int64) (*fair.Share, error) {
	// The limit would not notice that the request has ended unless it had to wait.
	if ctx.Err() != nil {
		return nil, errCompileWait
	}
	if ctx.Value(admittedKey{}) != nil {
		return nil, nil
	}

	// The context of a read usually has no deadline.
	ctx, cancel := context.WithTimeout(ctx, budgetTimeout)
	defer cancel()

	owner := fair.Owner{Account: fair.Account{Kind: fair.Calls, Tenant: tenant}, Part: part}
	share, err := a.compiling.Acquire(ctx, owner, entrySize+work)
	if err != nil {
		return nil, errCompileWait
	}
	return share, nil
}

// withRules calls use with the merged rules of an ACL of a namespace. Merging them counts as a compilation.
func (a *aclCache) withRules(ctx context.Context, acl *policy.ACL, namespacePath string, use func([]policy.Merged)) error {
	work := policy.RulesFactor * acl.Size()
	if work > maxRulesWork*a.memory.limit {
		return errTooManyRules
	}

	share, err := a.admit(ctx, lease.Tenant(namespacePath), "rules in "+namespacePath, work)
	if err != nil {
		return err
	}
	defer share.Release()

	rules := acl.WithContext(context.WithValue(ctx, admittedKey{}, true)).Rules()
	if ctx.Err() != nil {
		return errCompileWait
	}
	use(rules)
	return nil
}

// compile compiles a stored policy into its entry, and returns it; nil if it cannot be parsed.
func (a *aclCache) compile(entry *cachedPolicy, stored *fsm.Policy) *policy.Compiled {
	parsed, err := policy.Parse(stored.Name, stored.Text)
	if err != nil {
		a.log.Error("a stored policy cannot be read: tokens that have it are denied everything",
			"policy", stored.Name, "namespace", a.state.NamespacePath(stored.Namespace), "err", err)

		// The text is kept for checkPolicies, which reports the problem until the policy is changed or deleted.
		a.unreadable.Store(storedPolicy{stored.Namespace, stored.Name}, stored.Text)
		entry.unreadable.Store(true)
		return nil
	}

	parsed.Allow = policy.Allow{Slashes: stored.AllowSlashes, Wildcards: stored.AllowWildcards}
	compiled := policy.Compile(parsed)

	a.mu.Lock()
	defer a.mu.Unlock()

	// An entry that was dropped meanwhile must stay empty, because nothing would ever empty it again.
	if a.policies[entry.stored] == entry {
		a.memory.remove(entry)
		entry.size = entrySize + compiled.Size()
		entry.compiled.Store(compiled)
		a.keep(entry)
	}
	return compiled
}
