package httpapi

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

const (
	// aclCacheShare is the divisor for the part of the node's memory that the cache may take.
	aclCacheShare = 8
	// compileShare is the same for compilations in progress. With the reserve of their limit, they also have an eighth.
	compileShare = 10
	// largeListShare is the divisor for the part of the cache above which a token's policies may have to be compiled again and again.
	largeListShare = 16
)

// aclCache compiles each stored policy once, and keeps an ACL for each list of policy names. Every request with a token uses it, so a
// lookup must be cheap even for a token with a thousand policies. All tokens with equal policies share one list in the state, and the
// address of that list finds the ACL, which is valid until the namespace's policies change.
//
// An ACL keeps neither its compiled policies nor their texts in memory: it asks the cache for them at each check. So the cache's limit
// holds whatever requests are running, and a token's policies need not fit into it. The values of templates are not compiled in, so the
// cache does not grow with the number of logins.
type aclCache struct {
	state      *fsm.State
	log        *slog.Logger
	compiling  *fair.Limit // the memory of compilations in progress, in bytes
	unreadable sync.Map    // the texts of the policies that could not be parsed, by storedPolicy

	mu       sync.RWMutex // guards the fields below
	lists    map[listKey]*cachedList
	policies map[weak.Pointer[fsm.Policy]]*cachedPolicy // by the address of the stored policy, which each write changes
	memory   cacheMemory
}

// newACLCache returns an empty cache. memoryLimit is that of the node, or 0 if it is unknown.
func newACLCache(state *fsm.State, log *slog.Logger, memoryLimit uint64) *aclCache {
	if memoryLimit == 0 {
		memoryLimit = assumedMemory
	}

	return &aclCache{
		state:     state,
		log:       log,
		compiling: fair.New(fair.Config{Size: int64(memoryLimit / compileShare)}),
		lists:     make(map[listKey]*cachedList),
		policies:  make(map[weak.Pointer[fsm.Policy]]*cachedPolicy),
		memory:    cacheMemory{limit: int64(memoryLimit / aclCacheShare), tenants: make(map[string]*tenantMemory)},
	}
}

// listKey identifies a list of names by its address. It keeps the list alive, so that no other list can get the same address, not even in a
// restored state, where the same version can mean other policies.
type listKey struct {
	namespace string  // the ID of the namespace whose policies the names refer to
	first     *string // the address of the first name
	count     int     // the number of names
}

// cachedList is the ACL for one list of names.
type cachedList struct {
	charge
	key     listKey
	version uint64      // View.PolicyVersion at which the ACL was current
	acl     *policy.ACL // nil if one of the policies cannot be parsed
	large   bool        // its policies take a large part of the cache, or more
	used    atomic.Bool // a request has asked for it since the last sweep
}

// get returns the compiled policies of a token. They are never older than the state in which the token was looked up. A nil ACL grants
// nothing. It fails only if ctx ends while policies have to be compiled.
func (a *aclCache) get(ctx context.Context, t *lease.Token) (*policy.ACL, error) {
	if len(t.Policies) == 0 {
		return nil, nil
	}

	list, err := a.list(ctx, t)
	if err != nil {
		return nil, err
	}

	// The checks of a large list may have to compile much, which must end with the request. Others are spared the allocation.
	acl := list.acl
	if list.large {
		acl = acl.WithContext(ctx)
	}
	return a.forLogin(acl, t), nil
}

// forLogin gives an ACL the values of a token for its templates.
func (a *aclCache) forLogin(acl *policy.ACL, t *lease.Token) *policy.ACL {
	if !acl.Templated() || t.Identity == nil {
		return acl
	}

	// Templates are not filled in for a token that has outlived its auth method. A new method at the same path knows other clients.
	var mount *lease.Mount
	a.state.Read(func(v *fsm.View) { mount = v.Mount(t.Identity.MountID()) })
	if mount == nil {
		return acl
	}

	// A template may name an auth method by its path, which is unambiguous only within the token's namespace.
	login := policy.Login{Identity: t.Identity, Accessor: mount.Accessor}
	if mount.Namespace == t.Namespace {
		login.Path = mount.Path
	}
	return acl.For(login)
}

// list returns what all tokens with the policies of t have in common.
func (a *aclCache) list(ctx context.Context, t *lease.Token) (*cachedList, error) {
	var version uint64
	a.state.Read(func(v *fsm.View) { version = v.PolicyVersion(t.Namespace) })

	key := listKey{t.Namespace, &t.Policies[0], len(t.Policies)}
	a.mu.RLock()
	list := a.lists[key]
	a.mu.RUnlock()

	if list == nil || list.version != version {
		var err error
		if list, err = a.join(ctx, key, t.Policies); err != nil {
			return nil, err
		}
		list = a.addList(list)
	}

	// Reading first keeps the processors from taking the flag from each other.
	if !list.used.Load() {
		list.used.Store(true)
	}
	return list, nil
}

// join makes the ACL for a list of names from the policies in the state. A policy that is neither stored nor built in grants nothing. A
// policy that cannot be parsed (for example from a newer version) may contain a deny, so the whole list then grants nothing.
func (a *aclCache) join(ctx context.Context, key listKey, names []string) (*cachedList, error) {
	list := &cachedList{key: key}
	texts := make([]*fsm.Policy, len(names))
	a.state.Read(func(v *fsm.View) {
		list.version = v.PolicyVersion(key.namespace)
		list.tenant = lease.Tenant(v.NamespacePath(key.namespace))
		for i, name := range names {
			texts[i] = v.Policy(key.namespace, name)
		}
	})

	list.size = entrySize
	for _, name := range names {
		list.size += listedSize + int64(len(name))
	}

	parts := make([]policy.Part, 0, len(names))
	for i, name := range names {
		if builtin := builtinPolicy(name, texts[i]); builtin != nil {
			parts = append(parts, builtin.Part(builtin))
			continue
		}
		if texts[i] == nil {
			continue
		}

		entry, compiled, err := a.load(ctx, texts[i], list.tenant)
		if err != nil {
			return nil, err
		}
		if compiled == nil {
			return list, nil
		}
		parts = append(parts, compiled.Part(entry))
	}

	list.acl = policy.Join(parts)
	list.large = list.acl.Size() > a.memory.limit/largeListShare
	return list, nil
}

// addList caches a list, and returns it. If another request has cached the same meanwhile, it returns that one.
func (a *aclCache) addList(list *cachedList) *cachedList {
	a.mu.Lock()
	defer a.mu.Unlock()

	if earlier := a.lists[list.key]; earlier != nil {
		if earlier.version == list.version {
			return earlier
		}
		a.drop(earlier)
	}

	a.lists[list.key] = list
	a.keep(list)
	return list
}

// These are the policies that are not stored. All caches share them.
var (
	rootPolicy     = policy.Compile(policy.Root())
	defaultPolicy  = compileBuiltin(policy.DefaultName, policy.Default)
	wrappingPolicy = compileBuiltin(policy.WrappingName, policy.ResponseWrapping)
)

func compileBuiltin(name, text string) func() *policy.Compiled {
	return sync.OnceValue(func() *policy.Compiled {
		p, err := policy.Parse(name, text)
		if err != nil {
			panic("the built-in policy " + name + " cannot be parsed: " + err.Error())
		}
		return policy.Compile(p)
	})
}

// builtinPolicy returns the built-in policy that a name stands for, nil if there is none. stored is the state's policy of that name.
func builtinPolicy(name string, stored *fsm.Policy) *policy.Compiled {
	switch {
	case name == policy.RootName:
		return rootPolicy
	case name == policy.WrappingName:
		return wrappingPolicy()
	case name == policy.DefaultName && stored == nil:
		return defaultPolicy()
	}
	return nil
}

// storedPolicy identifies a policy by the ID of its namespace and its name.
type storedPolicy struct{ namespace, name string }

// checkPolicies returns an error that names the policies that could not be parsed and have not been changed or deleted since.
func (a *aclCache) checkPolicies() error {
	var names []string
	for key, text := range a.unreadable.Range {
		var stored *fsm.Policy
		at := key.(storedPolicy)
		a.state.Read(func(v *fsm.View) { stored = v.Policy(at.namespace, at.name) })

		// A policy that was deleted or rewritten is no longer a problem, as far as is known.
		if stored == nil || stored.Text != text {
			a.unreadable.CompareAndDelete(key, text)
			continue
		}

		// Other namespaces often have a policy of the same name.
		if at.namespace == "" {
			names = append(names, at.name)
		} else {
			names = append(names, at.name+" in the namespace "+a.state.NamespacePath(at.namespace))
		}
	}

	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return errors.New(strings.Join(names, ", "))
}
