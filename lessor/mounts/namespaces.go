package mounts

import (
	"context"
	"maps"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/keylock"
	"github.com/leasehold/leasehold/lessor/replica"
)

// These are the limits of namespaces.
const (
	// maxNamespacePath is the longest path of a namespace with all of its parents, in bytes.
	maxNamespacePath = 256
)

// reservedNamespaces are names that have another meaning where a path can contain a namespace.
var reservedNamespaces = map[string]bool{
	"root": true, "sys": true, "audit": true, "auth": true, "cubbyhole": true, "identity": true,
}

// Namespaces creates and deletes namespaces. It is safe for concurrent use.
type Namespaces struct {
	replica *replica.Replica
	locks   *keylock.Locks
}

// NewNamespaces returns a Namespaces.
func NewNamespaces(r *replica.Replica, locks *keylock.Locks) *Namespaces {
	return &Namespaces{r, locks}
}

// namespaceName returns name without slashes at its ends, or an error if that is not a single path segment that a namespace can have.
func namespaceName(name string) (string, error) {
	name = strings.Trim(name, "/")
	switch {
	case name == "":
		return "", lease.Invalidf("missing namespace path: name the namespace")
	case strings.Contains(name, "/"):
		return "", lease.Invalidf("namespace path %q has several segments: "+
			"create them one by one, each from within its parent", lease.Printable(name))
	case reservedNamespaces[name]:
		return "", lease.Invalidf("%q is a reserved path and cannot be used as a namespace", name)
	}

	if err := lease.CheckPath(name); err != nil {
		return "", lease.Invalidf("invalid namespace path: %v", err)
	}
	return name, nil
}

func checkNamespacePath(path string) error {
	if len(path) > maxNamespacePath {
		return lease.Invalidf("namespace path is %d bytes long, at most %d are allowed", len(path), maxNamespacePath)
	}
	return nil
}

// Put creates the namespace name below the namespace with the ID parent. If it exists, Put replaces its metadata.
func (n *Namespaces) Put(ctx context.Context, parent, name string, metadata map[string]string) (*fsm.Namespace, error) {
	name, err := namespaceName(name)
	if err != nil {
		return nil, err
	}
	if err := lease.CheckMeta(metadata); err != nil {
		return nil, err
	}

	unlock, err := n.lock(ctx, parent, name)
	if err != nil {
		return nil, err
	}
	defer unlock()

	above, old, err := n.find(parent, name)
	if err != nil {
		return nil, err
	}
	path := above.Path + name + "/"
	if err := checkNamespacePath(path); err != nil {
		return nil, err
	}

	if old != nil {
		return n.replaceMetadata(ctx, old, metadata)
	}

	// A new namespace gets its token mount with the same command.
	id, err := n.replica.RandomText(lease.NamespaceIDLen)
	if err != nil {
		return nil, err
	}
	mount, err := NewTokenMount(n.replica)
	if err != nil {
		return nil, err
	}
	mount.Namespace = id

	_, err = n.replica.Propose(ctx, &command.CreateNamespace{
		Namespace: &command.PutNamespace{Id: id, Path: path, Metadata: metadata}, TokenMount: mount,
	})
	if err != nil {
		return nil, err
	}

	// An error is ignored, because the namespace exists by now. It then works with policy.Default, which grants less.
	_, _ = n.replica.Propose(ctx, NewDefaultPolicy(id))
	return &fsm.Namespace{ID: id, Path: path, Metadata: metadata}, nil
}

// Patch changes metadata of the namespace name below parent and returns the namespace, nil if it does not exist. A nil
// value removes an entry.
func (n *Namespaces) Patch(ctx context.Context, parent, name string, change map[string]*string) (*fsm.Namespace, error) {
	name, err := namespaceName(name)
	if err != nil {
		return nil, err
	}

	unlock, err := n.lock(ctx, parent, name)
	if err != nil {
		return nil, err
	}
	defer unlock()

	_, old, err := n.find(parent, name)
	if err != nil || old == nil {
		return nil, err
	}

	metadata := maps.Clone(old.Metadata)
	if metadata == nil {
		metadata = make(map[string]string)
	}
	for key, value := range change {
		delete(metadata, key)
		if value != nil {
			metadata[key] = *value
		}
	}
	if err := lease.CheckMeta(metadata); err != nil {
		return nil, err
	}
	return n.replaceMetadata(ctx, old, metadata)
}

// lock waits until no other call changes the namespace name below parent, so that a change is based on what the last one has left.
func (n *Namespaces) lock(ctx context.Context, parent, name string) (unlock func(), err error) {
	// The calls of one parent share a limit, so that many names give a tenant no more slots than one.
	target := "namespace\x00" + parent
	return n.locks.Lock(ctx, target, target+"\x00"+name)
}

// replaceMetadata gives a namespace other metadata. The caller has read old while it holds the namespace's lock.
func (n *Namespaces) replaceMetadata(ctx context.Context, old *fsm.Namespace, metadata map[string]string) (*fsm.Namespace, error) {
	// PutNamespace creates a namespace that does not exist, so it must not be applied after the end of a deletion. The lock keeps a
	// deletion from being proposed now, and this check covers one that has been applied.
	if err := old.CheckOpen(); err != nil {
		return nil, err
	}

	_, err := n.replica.Propose(ctx, &command.PutNamespace{Id: old.ID, Path: old.Path, Metadata: metadata})
	next := *old
	next.Metadata = metadata
	return &next, err
}

// find returns the namespace with the ID parent, and its child called name or nil.
func (n *Namespaces) find(parent, name string) (above, child *fsm.Namespace, err error) {
	n.replica.Read(func(v *fsm.View) {
		if above = v.Namespace(parent); above != nil {
			child = v.NamespaceByPath(above.Path + name)
		}
	})
	if above == nil {
		return nil, nil, errNoNamespace
	}
	return above, child, nil
}

var errNoNamespace = lease.Errorf(lease.NotFound, "namespace not found").WithCode(lease.CodeNamespaceNotFound)

// Delete revokes everything in the namespace name below parent with one log entry, and returns the job that destroys it. The job is listed
// in the parent. The namespace is removed when it is empty. An unknown one is not an error; one with child namespaces is refused.
func (n *Namespaces) Delete(ctx context.Context, parent, name string) (jobID uint64, err error) {
	name, err = namespaceName(name)
	if err != nil {
		return 0, err
	}

	unlock, err := n.lock(ctx, parent, name)
	if err != nil {
		return 0, err
	}
	defer unlock()

	above, old, err := n.find(parent, name)
	if err != nil || old == nil {
		return 0, err
	}

	res, err := n.replica.Propose(ctx, &command.CloseNamespace{Id: old.ID, Parent: above.ID})
	if err != nil || res.Job == nil {
		return 0, err
	}
	return res.Job.ID, nil
}
