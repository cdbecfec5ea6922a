package table

import "github.com/leasehold/leasehold/internal/lease"

// UsageKind is a class of stored data.
type UsageKind uint8

const (
	OfLeases   UsageKind = iota // leases, tokens, wrapped responses, and the waiters of locks
	OfMounts                    // mounts with all that they store, and namespaces
	OfPolicies                  // ACL policies and password policies
	usageKinds
)

// Bytes estimates the memory of stored data, by kind.
type Bytes [usageKinds]int64

// Usage estimates how much memory the data of each tenant takes. The tables report every change to it, so that reading it needs no scan. It
// is derived from the records, and no command may depend on it: the estimate may change from one release to the next.
type Usage struct {
	tenants    map[string]*account // by path
	namespaces map[string]*account // by ID
	mounts     map[string]*account // by UUID
}

// account holds the bytes of a mount, a namespace or a tenant. They are included in those of its parent.
type account struct {
	bytes    Bytes
	parent   *account // the namespace of a mount, or the tenant of a namespace; nil for a tenant
	children int      // the number of accounts that have it as their parent
	record   int      // the part of bytes that the record of the mount or namespace itself takes
	tenant   string   // the path of the tenant
}

// NewUsage returns the usage of a state that has only the root namespace.
func NewUsage() *Usage {
	u := &Usage{tenants: make(map[string]*account), namespaces: make(map[string]*account), mounts: make(map[string]*account)}
	u.PutNamespace("", "", 0)
	return u
}

// Add adds bytes, which may be negative, to a namespace. It does nothing if the namespace is gone.
func (u *Usage) Add(namespace string, kind UsageKind, bytes int) {
	u.namespaces[namespace].add(kind, int64(bytes))
}

// AddToMount adds bytes, which may be negative, to a mount. It does nothing if the mount is gone.
func (u *Usage) AddToMount(id string, bytes int) { u.mounts[id].add(OfMounts, int64(bytes)) }

// PutNamespace records a new or changed namespace, whose own record has so many bytes.
func (u *Usage) PutNamespace(id, path string, bytes int) {
	if u.namespaces[id] == nil {
		tenant := lease.Tenant(path)
		if u.tenants[tenant] == nil {
			u.tenants[tenant] = &account{tenant: tenant}
		}
		u.namespaces[id] = u.tenants[tenant].newChild()
	}
	u.namespaces[id].setRecord(bytes)
}

// PutMount records a new or changed mount, whose own record has so many bytes. It does nothing if the namespace is not recorded.
func (u *Usage) PutMount(id, namespace string, bytes int) {
	parent := u.namespaces[namespace]
	if parent == nil {
		return
	}

	if u.mounts[id] == nil {
		u.mounts[id] = parent.newChild()
	}
	u.mounts[id].setRecord(bytes)
}

// DropMount forgets a mount with all its bytes. Its entries so stop counting at once, although they are removed in steps.
func (u *Usage) DropMount(id string) {
	if a := u.mounts[id]; a != nil {
		a.leaveParent()
		delete(u.mounts, id)
	}
}

// DropNamespace forgets a namespace without mounts, and its tenant if that has no other.
func (u *Usage) DropNamespace(id string) {
	a := u.namespaces[id]
	if a == nil {
		return
	}

	a.leaveParent()
	delete(u.namespaces, id)
	if a.parent.children == 0 {
		delete(u.tenants, a.tenant)
	}
}

// OfTenant returns the path and the bytes of the tenant that a namespace belongs to, and whether the namespace exists.
func (u *Usage) OfTenant(namespace string) (path string, bytes Bytes, ok bool) {
	a := u.namespaces[namespace]
	if a == nil {
		return "", Bytes{}, false
	}
	return a.tenant, a.parent.bytes, true
}

// Tenants calls fn with the path and the bytes of each tenant, in no particular order.
func (u *Usage) Tenants(fn func(path string, bytes Bytes)) {
	for path, a := range u.tenants {
		fn(path, a.bytes)
	}
}

// add adds bytes to an account, which may be nil, and to those above it.
func (a *account) add(kind UsageKind, bytes int64) {
	for ; a != nil; a = a.parent {
		a.bytes[kind] += bytes
	}
}

func (a *account) setRecord(bytes int) {
	a.add(OfMounts, int64(bytes-a.record))
	a.record = bytes
}

func (a *account) newChild() *account {
	a.children++
	return &account{parent: a, tenant: a.tenant}
}

// leaveParent takes the bytes of an account out of those above it.
func (a *account) leaveParent() {
	for kind, bytes := range a.bytes {
		a.parent.add(UsageKind(kind), -bytes)
	}
	a.parent.children--
}

// These are the bytes that collections of strings take beside the text.
const (
	listItemBytes = 24
	mapBytes      = 256
	mapItemBytes  = 64
)

// ListBytes estimates the memory of a list of strings.
func ListBytes(list []string) (bytes int) {
	for _, text := range list {
		bytes += listItemBytes + len(text)
	}
	return bytes
}

// MapBytes estimates the memory of a map of strings.
func MapBytes(m map[string]string) int {
	if len(m) == 0 {
		return 0
	}

	bytes := mapBytes
	for key, value := range m {
		bytes += mapItemBytes + len(key) + len(value)
	}
	return bytes
}
