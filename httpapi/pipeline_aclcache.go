package httpapi

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// These are limits of the cache.
const (
	maxLists       = 1 << 16 // lists of policy names
	maxACLRules    = 1 << 20 // rules of compiled sets, after merging
	maxParsedRules = 1 << 19 // rules of parsed policies
)

// aclCache caches compiled policies. Every request with a token uses it, so a lookup must be cheap even for a token with a thousand
// policies. All tokens with equal policies share one list in the state, and the address of that list finds the compiled set, which is valid
// until the namespace's policies change. Sets that are no longer used are evicted. The values of templates are not compiled in, so the
// cache does not grow with the number of logins.
type aclCache struct {
	state      *fsm.State
	log        *slog.Logger
	unreadable sync.Map // the texts of the policies that could not be parsed, by storedPolicy

	mu         sync.RWMutex                              // guards the fields below
	lists      map[listKey]listed                        // the set for each list of names, by the list's address
	generation int                                       // generation of sets when lists was created
	sets       recentlyUsed[string, *aclSet]             // by namespace and names, since a list may be dropped and created again
	parsed     recentlyUsed[*fsm.Policy, *policy.Policy] // parsed policies, by the address of the stored one
}

// listKey identifies a list of names by its address.
type listKey struct {
	namespace string  // the ID of the namespace whose policies the names refer to
	first     *string // the address of the first name
	count     int     // the number of names
}

// listed is the entry for a list's address. It keeps the list alive, so that no other list can get the same address.
type listed struct {
	names []string
	set   *aclSet
}

// aclSet holds the compiled policies for one list of names.
type aclSet struct {
	key string                   // its key in aclCache.sets
	mu  sync.Mutex               // held by the caller that compiles the set; others with the same list wait
	now atomic.Pointer[compiled] // the latest result; nil until the set is compiled
}

// compiled is the result of compiling an aclSet.
type compiled struct {
	age   uint64        // View.PolicyVersion at which it was last known to be current
	texts []*fsm.Policy // the policies it was compiled from, in order of names; nil for one that is not stored
	acl   *policy.ACL   // nil if one of the policies cannot be parsed
}

// get returns the compiled policies of a token. They are never older than the state in which the token was looked up.
func (a *aclCache) get(t *lease.Token) *policy.ACL {
	acl := a.shared(t)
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

// shared returns the ACL that all tokens with the policies of t have in common, with its templates not filled in. A nil ACL grants nothing.
func (a *aclCache) shared(t *lease.Token) *policy.ACL {
	if len(t.Policies) == 0 {
		return nil
	}

	var age uint64
	a.state.Read(func(v *fsm.View) { age = v.PolicyVersion(t.Namespace) })

	key := listKey{t.Namespace, &t.Policies[0], len(t.Policies)}
	a.mu.RLock()
	set := a.lists[key].set
	a.mu.RUnlock()

	if set == nil {
		// The list is new. It may come from a restored state, in which the same age can mean other policies.
		return a.compile(a.addList(key, t.Policies), t, false)
	}

	if c := set.now.Load(); c != nil && c.age == age {
		return c.acl
	}
	return a.compile(set, t, true)
}

// compile brings a set up to date with the policies in the state, and returns its ACL. trusted means that the set's age can be compared
// with the state's: it cannot if the state may have been restored since the set was compiled.
func (a *aclCache) compile(set *aclSet, t *lease.Token, trusted bool) *policy.ACL {
	set.mu.Lock()
	defer set.mu.Unlock()

	last := set.now.Load()
	next := &compiled{}
	a.state.Read(func(v *fsm.View) {
		// Another request may have compiled the set while this one waited for the lock.
		next.age = v.PolicyVersion(t.Namespace)
		if trusted && last != nil && last.age == next.age {
			return
		}

		next.texts = make([]*fsm.Policy, len(t.Policies))
		for i, name := range t.Policies {
			next.texts[i] = v.Policy(t.Namespace, name)
		}
	})

	switch {
	case next.texts == nil:
		// The set is current, so no texts were read.
		return last.acl
	case last != nil && sameTexts(last.texts, next.texts):
		// The policies of this set have not changed.
		next.acl = last.acl
	default:
		next.acl = a.compileTexts(t.Namespace, t.Policies, next.texts)
	}

	set.now.Store(next)
	a.setWeight(set, 1+len(next.texts)+next.acl.Len())
	return next.acl
}

// sameTexts reports whether two versions of a list of policies have the same texts and settings. The lists have the same length.
func sameTexts(a, b []*fsm.Policy) bool {
	for i := range a {
		if a[i] != b[i] && (a[i] == nil || b[i] == nil || a[i].Text != b[i].Text || allowedBy(a[i]) != allowedBy(b[i])) {
			return false
		}
	}
	return true
}

// allowedBy returns which special characters a policy allows in the values of its templates.
func allowedBy(p *fsm.Policy) policy.Allow {
	return policy.Allow{Slashes: p.AllowSlashes, Wildcards: p.AllowWildcards}
}

// compileTexts compiles policies into one ACL. A policy that is neither stored nor built in grants nothing. A policy that cannot be parsed
// (for example from a newer version) may contain a deny, so the whole set then grants nothing.
func (a *aclCache) compileTexts(namespace string, names []string, texts []*fsm.Policy) *policy.ACL {
	list := make([]*policy.Policy, len(names))
	for i, name := range names {
		p, err := a.parse(name, texts[i])
		if err != nil {
			a.log.Error("a stored policy cannot be read: tokens that have it are denied everything",
				"policy", name, "namespace", a.state.NamespacePath(namespace), "err", err)

			// The text is kept for checkPolicies, which reports the problem until the policy is changed or deleted.
			if texts[i] != nil {
				a.unreadable.Store(storedPolicy{namespace, name}, texts[i].Text)
			}
			return nil
		}
		list[i] = p
	}
	return policy.NewACL(list...)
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

// addList maps a list's address to the set for its names, and returns that set. It creates one if there is none.
func (a *aclCache) addList(key listKey, names []string) *aclSet {
	// Each part of the set's key is preceded by its length, so that different lists cannot have the same key.
	text := append(binary.AppendUvarint(nil, uint64(len(key.namespace))), key.namespace...)
	for _, name := range names {
		text = binary.AppendUvarint(text, uint64(len(name)))
		text = append(text, name...)
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	// The limits are set on first use, so that the cache needs no constructor.
	if a.sets.limit == 0 {
		a.sets.limit, a.parsed.limit = maxACLRules, maxParsedRules
	}

	set, ok := a.sets.get(string(text))
	if !ok {
		set = &aclSet{key: string(text)}
		a.sets.put(set.key, set, 1+len(names))
	}

	// The lists are dropped first, so that the new entry is not dropped with them.
	a.dropLists()
	a.lists[key] = listed{names, set}
	return set
}

// setWeight updates the weight of a set after it was compiled. That may evict other sets.
func (a *aclCache) setWeight(set *aclSet, weight int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sets.put(set.key, set, weight)
	a.dropLists()
}

// dropLists clears the lists if there are too many, or if some may refer to an evicted set. Their sets are then found again by the names.
// It also creates the map on first use. The caller must hold mu.
func (a *aclCache) dropLists() {
	if a.lists == nil || a.generation != a.sets.generation || len(a.lists) >= maxLists {
		a.lists, a.generation = make(map[listKey]listed), a.sets.generation
	}
}

// parse returns the parsed form of a policy, from the cache if possible. stored is nil if the state has no policy of that name. The result
// is then a built-in policy, or nil.
func (a *aclCache) parse(name string, stored *fsm.Policy) (*policy.Policy, error) {
	switch {
	case name == policy.RootName:
		return policy.Root(), nil
	case name == policy.WrappingName:
		return policy.Parse(name, policy.ResponseWrapping)
	case stored == nil && name == policy.DefaultName:
		return policy.Parse(name, policy.Default)
	case stored == nil:
		return nil, nil
	}

	a.mu.Lock()
	p, ok := a.parsed.get(stored)
	a.mu.Unlock()
	if ok {
		return p, nil
	}

	// The lock is not held while the text is parsed, so two calls may both do that.
	p, err := policy.Parse(name, stored.Text)
	if err != nil {
		return nil, err
	}
	p.Allow = allowedBy(stored)

	a.mu.Lock()
	defer a.mu.Unlock()
	a.parsed.put(stored, p, 1+len(p.Rules))
	return p, nil
}

// recentlyUsed is a map with eviction: when the values added or used since the last eviction weigh half the limit, the next put removes all
// others. It is not safe for concurrent use.
type recentlyUsed[K comparable, V any] struct {
	limit             int              // about the most that all values together may weigh
	current, previous map[K]weighed[V] // the values used since the last eviction, and in the period before it
	weight            int              // weight of current
	generation        int              // number of evictions
}

// weighed is a value with the weight that it counts for.
type weighed[V any] struct {
	value  V
	weight int
}

// get returns the value of a key, and keeps it from being removed by the next eviction. That may itself cause one.
func (k *recentlyUsed[K, V]) get(key K) (V, bool) {
	if w, ok := k.current[key]; ok {
		return w.value, true
	}

	w, ok := k.previous[key]
	if ok {
		k.put(key, w.value, w.weight)
	}
	return w.value, ok
}

// put adds or replaces the value of a key.
func (k *recentlyUsed[K, V]) put(key K, value V, weight int) {
	if k.weight >= k.limit/2 {
		k.previous, k.current, k.weight = k.current, nil, 0
		k.generation++
	}

	if k.current == nil {
		k.current = make(map[K]weighed[V])
	}

	// A value that is replaced no longer counts. For a new key, the old weight is 0.
	k.weight += weight - k.current[key].weight
	k.current[key] = weighed[V]{value, weight}
}
