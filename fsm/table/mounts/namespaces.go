package mounts

import (
	"strings"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// Namespace is a tenant. The root namespace has the ID and Path "" and is not stored.
type Namespace struct {
	ID, Path string // Path is the full path, with a slash at its end
	Metadata map[string]string
	Seq      uint64 // the sequence number of the command that created it
	Tainted  uint64 // the ID of the job that revokes all its leases, 0 while the namespace is in use
}

// root is the root namespace, which always exists.
var root = &Namespace{}

// Namespace returns a namespace by its ID, which is "" for the root.
func (t *Table) Namespace(id string) (*Namespace, bool) {
	if id == "" {
		return root, true
	}
	return t.namespaces.Get(id)
}

// Namespaces returns all namespaces except the root, by ID.
func (t *Table) Namespaces() []*Namespace { return t.namespaces.Values() }

// NamespaceByPath returns a namespace by its path, with or without the last slash, or nil.
func (t *Table) NamespaceByPath(path string) *Namespace {
	path = strings.Trim(path, "/")
	if path == "" {
		return root
	}
	ns, _ := t.nsPaths.Get(path + "/")
	return ns
}

// NamespaceAt returns the deepest namespace at or below base that path begins with, and the rest of path.
func (t *Table) NamespaceAt(base *Namespace, path string) (ns *Namespace, rest string) {
	if base == nil {
		base = root
	}
	ns, rest = base, path
	if t.nsPaths.Len() == 0 {
		return ns, rest
	}

	// Each prefix of the full path that ends in a slash is tried, and the longest that is a namespace wins.
	full := base.Path + path
	if !strings.HasSuffix(full, "/") {
		full += "/"
	}
	for end := len(base.Path); end < len(full); {
		end += strings.IndexByte(full[end:], '/') + 1
		if found, ok := t.nsPaths.Get(full[:end]); ok {
			ns, rest = found, path[min(end-len(base.Path), len(path)):]
		}
	}
	return ns, rest
}

// Enclosing returns the namespace with the longest path above path, or else the root.
func (t *Table) Enclosing(path string) *Namespace {
	for end := len(path) - 1; end > 0; {
		if end = strings.LastIndexByte(path[:end], '/'); end < 0 {
			break
		}
		if ns, ok := t.nsPaths.Get(path[:end+1]); ok {
			return ns
		}
	}
	return root
}

// EachBelow calls fn with all descendants of a namespace, by path.
func (t *Table) EachBelow(top *Namespace, fn func(*Namespace)) {
	for _, ns := range table.Prefixed(t.nsPaths, top.Path) {
		if ns.ID != top.ID {
			fn(ns)
		}
	}
}

// FirstBelow returns the first namespaces below top by path, at most limit of them.
func (t *Table) FirstBelow(top *Namespace, limit int) (below []*Namespace) {
	for _, ns := range table.Prefixed(t.nsPaths, top.Path) {
		if len(below) == limit {
			break
		}
		if ns.ID != top.ID {
			below = append(below, ns)
		}
	}
	return below
}

// HasChildren reports whether there is a namespace below ns.
func (t *Table) HasChildren(ns *Namespace) bool {
	for path := range table.Prefixed(t.nsPaths, ns.Path) {
		if path != ns.Path {
			return true
		}
	}
	return false
}

// LoginNamespace returns the ID of the namespace in which the login of a token took place. If that was above the token's namespace and no
// namespace has that path, it returns the root's ID.
func (t *Table) LoginNamespace(token *lease.Token) string {
	if token.LoginAbove == 0 {
		return token.Namespace
	}

	ns, ok := t.Namespace(token.Namespace)
	if !ok {
		return token.Namespace
	}

	// Each step removes the last segment of the path.
	path := ns.Path
	for range token.LoginAbove {
		path = path[:strings.LastIndexByte(strings.TrimSuffix(path, "/"), '/')+1]
	}
	if home, ok := t.nsPaths.Get(path); ok {
		return home.ID
	}
	return ""
}

// Closing returns the namespace with this ID if it is being deleted, and nil otherwise. All leases in such a namespace are older than its
// job, and have ended. The root namespace cannot be closed.
func (t *Table) Closing(namespace string) *Namespace {
	if namespace == "" {
		return nil
	}
	if ns, ok := t.namespaces.Get(namespace); ok && ns.Tainted != 0 {
		return ns
	}
	return nil
}

// CheckOpen returns why nothing can be created in a namespace, nil if something can.
func (t *Table) CheckOpen(namespace string) *lease.Error {
	if namespace == "" {
		return nil
	}
	ns, ok := t.namespaces.Get(namespace)
	if !ok {
		return lease.Errorf(lease.NotFound, "namespace not found").WithCode(lease.CodeNamespaceNotFound)
	}
	return ns.CheckOpen()
}

// CheckOpen returns an error if the namespace is being deleted, and nil otherwise.
func (ns *Namespace) CheckOpen() *lease.Error {
	if ns.Tainted != 0 {
		return beingDeleted(ns)
	}
	return nil
}

func beingDeleted(ns *Namespace) *lease.Error {
	return lease.Errorf(lease.Conflict, "namespace %q is being deleted: wait until it is gone", ns.Path)
}

// PutNamespace adds a namespace without a token mount, or replaces the metadata of an existing one, which keeps its Seq.
func (t *Table) PutNamespace(m *command.PutNamespace, seq uint64) *lease.Error {
	switch old, known := t.namespaces.Get(m.Id); {
	case !strings.HasSuffix(m.Path, "/") || m.Id == "" || strings.Contains(m.Id, "\x00"):
		return lease.Errorf(lease.Invalid, "invalid namespace path %q", m.Path)
	case !known:
		if err := t.namespaceFree(m); err != nil {
			return err
		}
	case old.Path != m.Path:
		return lease.Errorf(lease.Conflict, "namespace %q has another path", m.Id)
	case old.Tainted != 0:
		return beingDeleted(old)
	default:
		seq = old.Seq
	}

	t.putNamespace(&Namespace{ID: m.Id, Path: m.Path, Metadata: m.Metadata, Seq: seq})
	return nil
}

// CreateNamespace adds a namespace with its token mount, or neither, and returns the mount. idInUse is as for Enable.
func (t *Table) CreateNamespace(m *command.CreateNamespace, seq uint64, idInUse bool) (*lease.Mount, *lease.Error) {
	spec := m.Namespace
	if err := t.checkNewNamespace(spec); err != nil {
		return nil, err
	}
	if m.TokenMount.GetPath() != TokenPath || m.TokenMount.GetNamespace() != spec.Id {
		return nil, lease.Errorf(lease.Invalid, "the token mount of namespace %q must be its own and at %q", spec.Path, TokenPath)
	}

	// The namespace is stored only after its mount, which may still be refused.
	ns := &Namespace{ID: spec.Id, Path: spec.Path, Metadata: spec.Metadata, Seq: seq}
	mount, err := t.Enable(ns, m.TokenMount, seq, idInUse)
	if err != nil {
		return nil, err
	}
	t.putNamespace(ns)

	// The mount's bytes can be counted only now that its namespace is known.
	return t.put(mount), nil
}

// checkNewNamespace returns why the namespace that m describes cannot be created, nil if it can.
func (t *Table) checkNewNamespace(m *command.PutNamespace) *lease.Error {
	path := m.GetPath()
	if !validPath(path) {
		return lease.Errorf(lease.Invalid, "invalid namespace path %q", path)
	}

	// Lease IDs end in a dot and the namespace's ID, so the ID itself may have no dot or slash.
	if lease.CheckPath(m.Id) != nil || strings.ContainsAny(m.Id, "/.") {
		return lease.Errorf(lease.Invalid, "invalid namespace ID %q", m.Id)
	}

	if _, taken := t.namespaces.Get(m.Id); taken {
		return lease.Errorf(lease.Conflict, "namespace ID %q is in use", m.Id)
	}
	if err := t.namespaceFree(m); err != nil {
		return err
	}

	// The namespace must be a direct child of the nearest existing one: the only slash in its name is that at the end.
	parent := t.Enclosing(path)
	name := path[len(parent.Path):]
	if at := strings.IndexByte(name, '/'); at != len(name)-1 {
		return lease.Errorf(lease.NotFound, "namespace %q not found: create it before its children", path[:len(parent.Path)+at+1])
	}

	if clash := t.clashingMount(parent.ID, name); clash != "" {
		return lease.Errorf(lease.Conflict, "path is already in use at %s", clash).WithCode(lease.CodePathInUse)
	}
	return nil
}

// namespaceFree returns why a new namespace cannot have the path in m, nil if it can.
func (t *Table) namespaceFree(m *command.PutNamespace) *lease.Error {
	if _, taken := t.nsPaths.Get(m.Path); taken {
		return lease.Errorf(lease.Conflict, "namespace %q exists", m.Path)
	}
	if parent := t.Enclosing(m.Path); parent.Tainted != 0 {
		return beingDeleted(parent)
	}
	return nil
}

func (t *Table) putNamespace(ns *Namespace) {
	t.namespaces.Set(ns.ID, ns)
	t.nsPaths.Set(ns.Path, ns)
	t.usage.PutNamespace(ns.ID, ns.Path, NamespaceSize(ns.Metadata))
}

// Close records the job that revokes all leases of a namespace. From then on, CheckOpen refuses the namespace.
func (t *Table) Close(ns *Namespace, job uint64) {
	next := *ns
	next.Tainted = job
	t.putNamespace(&next)
}

// RemoveNamespace removes a namespace without mounts and children.
func (t *Table) RemoveNamespace(id string) {
	if ns, there := t.namespaces.Delete(id); there {
		t.nsPaths.Delete(ns.Path)
	}
}
