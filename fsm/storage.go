package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/fsm/table/entries"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/fsm/table/locks"
	"github.com/leasehold/leasehold/fsm/table/mounts"
	"github.com/leasehold/leasehold/fsm/table/policies"
	"github.com/leasehold/leasehold/fsm/table/tokens"
)

// RootTenant is the name of the root namespace as a tenant. No other namespace can have it.
const RootTenant = "root"

// TenantStorage estimates what a tenant stores, in bytes of a node's memory. No command depends on it.
type TenantStorage struct {
	Name     string // the name of its namespace, or RootTenant; also that of its quota of the kind Storage
	Leases   int64  // leases, tokens, wrapped responses, and the waiters of locks
	Mounts   int64  // mounts with all that they store, and namespaces
	Policies int64  // ACL policies and password policies
	Limit    int64  // what its quota allows; 0 if it has none
}

// Total returns all bytes of the tenant.
func (s TenantStorage) Total() int64 { return s.Leases + s.Mounts + s.Policies }

// TenantStorages returns what each tenant stores, the largest first. Its cost depends only on the number of tenants.
func (s *State) TenantStorages() (all []TenantStorage) {
	s.Read(func(v *View) {
		v.c.usage.Tenants(func(path string, bytes table.Bytes) { all = append(all, v.c.tenantStorage(path, bytes)) })
	})

	slices.SortFunc(all, func(a, b TenantStorage) int {
		return cmp.Or(cmp.Compare(b.Total(), a.Total()), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// TenantStorage returns what the tenant of a namespace stores. It is the zero value if there is no namespace with this ID.
func (v *View) TenantStorage(namespace string) TenantStorage {
	path, bytes, ok := v.c.usage.OfTenant(namespace)
	if !ok {
		return TenantStorage{}
	}
	return v.c.tenantStorage(path, bytes)
}

func (c *core) tenantStorage(path string, bytes table.Bytes) TenantStorage {
	name := cmp.Or(strings.TrimSuffix(path, "/"), RootTenant)
	return TenantStorage{Name: name, Leases: bytes[table.OfLeases], Mounts: bytes[table.OfMounts], Policies: bytes[table.OfPolicies],
		Limit: c.quotas.MaxBytes(name)}
}

// LimitsStorage reports whether any tenant has a quota of the kind Storage.
func (v *View) LimitsStorage() bool { return v.c.quotas.LimitsStorage() }

// Addition estimates what a command stores, in the bytes of TenantStorage.
type Addition struct {
	Namespace string // the ID of the namespace whose tenant is charged
	Bytes     int    // the size of what it stores
	Replaced  int    // the size of what that replaces; 0 if it is new
}

// AdditionOf returns what a command would store if it were applied now. ok is false if it stores nothing that belongs to a tenant.
func (v *View) AdditionOf(cmd Command) (a Addition, ok bool) {
	c := v.c
	switch cmd := cmd.(type) {
	case *command.Issue:
		return Addition{Namespace: cmd.Grant.GetNamespace(), Bytes: leases.GrantSize(cmd.Grant)}, true
	case *command.Reserve:
		bytes := leases.GrantSize(cmd.Grant) + len(cmd.ExternalName) + len(cmd.Internal)
		return Addition{Namespace: cmd.Grant.GetNamespace(), Bytes: bytes}, true
	case *command.Acquire:
		bytes := max(locks.WaiterSize(cmd), leases.GrantSize(cmd.Grant)+len(cmd.Internal))
		return Addition{Namespace: cmd.Grant.GetNamespace(), Bytes: bytes}, true
	case *command.Activate:
		return c.additionOfCredential(cmd.Id, cmd.Internal)
	case *command.Complete:
		return c.additionOfCredential(cmd.Id, cmd.Internal)
	case *command.CreateToken:
		t := tokens.FromRecord(cmd.Token)
		bytes := tokens.Size(t) + leases.GrantSize(&command.Grant{Id: t.LeaseID, Data: cmd.Data})
		return Addition{Namespace: t.Namespace, Bytes: bytes}, true

	case *command.PutEntry:
		return c.additionOfEntry(cmd.MountId, cmd.Key, cmd.Value)
	case *command.SwapEntry:
		return c.additionOfEntry(cmd.MountId, cmd.Key, cmd.Value)
	case *command.PutPolicy:
		return additionOfPolicy(&c.policies.Texts, cmd.Namespace, cmd.Name, cmd.Text), true
	case *command.PutPasswordPolicy:
		return additionOfPolicy(&c.passwordPolicies, cmd.Namespace, cmd.Name, cmd.Text), true

	case *command.EnableMount:
		return Addition{Namespace: cmd.Namespace, Bytes: mounts.Size(cmd.Description, cmd.Options)}, true
	case *command.TuneMount:
		if m, ok := c.mounts.Get(cmd.Id); ok {
			return Addition{m.Namespace, mounts.Size(cmd.Description, cmd.Options), mounts.Size(m.Description, m.Options)}, true
		}
	case *command.PutNamespace:
		if ns, ok := c.mounts.Namespace(cmd.Id); ok {
			return Addition{ns.ID, mounts.NamespaceSize(cmd.Metadata), mounts.NamespaceSize(ns.Metadata)}, true
		}
	case *command.CreateNamespace:
		// A namespace directly below the root is a new tenant, which has no quota yet.
		if parent := c.mounts.Enclosing(cmd.Namespace.GetPath()); parent.ID != "" {
			return Addition{Namespace: parent.ID, Bytes: mounts.NamespaceSize(cmd.Namespace.GetMetadata()) + mounts.Size("", nil)}, true
		}
	}
	return Addition{}, false
}

// additionOfCredential returns the addition of a command that gives a lease what its target has returned.
func (c *core) additionOfCredential(leaseID string, internal []byte) (Addition, bool) {
	r := c.leases.Get(leaseID)
	if r == nil {
		return Addition{}, false
	}
	return Addition{r.Lease.Namespace, len(internal), len(r.Lease.Internal())}, true
}

func (c *core) additionOfEntry(mountID, key string, value []byte) (Addition, bool) {
	m, ok := c.mounts.Get(mountID)
	if !ok {
		return Addition{}, false
	}

	a := Addition{Namespace: m.Namespace, Bytes: entries.Size(key, value)}
	if old, _, exists := c.entries.Get(mountID, key, c.now); exists {
		a.Replaced = entries.Size(key, old)
	}
	return a, true
}

func additionOfPolicy(texts *policies.Texts, namespace, name, text string) Addition {
	a := Addition{Namespace: namespace, Bytes: policies.Size(name, text)}
	if old := texts.Get(namespace, name); old != nil {
		a.Replaced = policies.Size(name, old.Text)
	}
	return a
}
