package fsm

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
)

// failures collects what a check finds.
type failures []error

func (f *failures) add(format string, args ...any) { *f = append(*f, fmt.Errorf(format, args...)) }

// lists reports whether an index calls its function with name.
func lists(index func(group, after string, fn func(string) bool), group, name string) (found bool) {
	index(group, name[:len(name)-1], func(other string) bool {
		found = other == name
		return other < name
	})
	return found
}

func (c *core) checkTokens(fail *failures) {
	shared := map[string]*string{}
	c.tokens.Ascend("", func(t *lease.Token) bool {
		if c.tokens.Get(t.Hash) != t {
			fail.add("token %s is not found by its hash", t.Hash)
		}
		if c.tokens.ByAccessor(t.Accessor) != t {
			fail.add("token %s is not found by its accessor", t.Hash)
		}
		if !lists(c.tokens.Accessors, t.Namespace, t.Accessor) {
			fail.add("token %s is not among the accessors of its namespace", t.Hash)
		}
		if t.Parent != "" && c.tokens.Get(t.Parent) == nil {
			fail.add("token %s outlives its parent", t.Hash)
		} else if t.Parent != "" && !lists(c.tokens.Children, t.Parent, t.Hash) {
			fail.add("token %s is not among the children of its parent", t.Hash)
		}

		key := fmt.Sprintf("%q", t.Policies)
		if len(t.Policies) > 0 {
			if shared[key] = cmp.Or(shared[key], &t.Policies[0]); shared[key] != &t.Policies[0] {
				fail.add("token %s has a list of policies of its own: %s", t.Hash, key)
			}
		}

		r := c.leases.Get(t.LeaseID)
		switch {
		case r == nil:
			fail.add("token %s has no lease", t.Hash)
		case r.Lease.Kind != lease.OfToken:
			fail.add("token %s: its lease is of kind %v, want that of a token", t.Hash, r.Lease.Kind)
		case r.Lease.Owner != t.Hash:
			fail.add("token %s: its lease belongs to %s", t.Hash, r.Lease.Owner)
		case r.Lease.Namespace != t.Namespace:
			fail.add("token %s: its lease is in namespace %q, want %q", t.Hash, r.Lease.Namespace, t.Namespace)
		case (t.RevokedBy != 0) != (r.Lease.Ending != nil):
			fail.add("token %s: revoked by %d, its lease is %s", t.Hash, t.RevokedBy, r.Lease.Status)
		}
		if t.RevokedBy != 0 && !c.jobs.IsSweeping(t.RevokedBy) {
			fail.add("token %s is a tombstone of job %d, which sweeps no more", t.Hash, t.RevokedBy)
		}
		return true
	})

	for _, l := range c.allLeases() {
		if t := c.tokens.Get(l.Owner); l.Kind == lease.OfToken && (t == nil || t.LeaseID != l.ID) {
			fail.add("%s is the lease of no token", l.ID)
		}
	}
}

func (c *core) allLeases() (all []*lease.Lease) {
	c.leases.Ascend("", "", func(l *lease.Lease) bool {
		all = append(all, l)
		return true
	})
	return all
}

func (c *core) checkMounts(fail *failures) {
	c.mounts.Each(func(m *lease.Mount) {
		if c.mounts.IDAt(m.Namespace, m.Path) != m.ID {
			fail.add("mount %s is not at its path", m.ID)
		}
		if _, ok := c.mounts.Namespace(m.Namespace); !ok {
			fail.add("mount %s is in namespace %q, which is gone", m.ID, m.Namespace)
		}
		if m.Tainted != 0 && !c.jobs.IsSweeping(m.Tainted) && c.leases.MountCounts(m.ID).Total() == 0 {
			fail.add("mount %s is empty, disabled and still there", m.ID)
		}
		switch other := c.mounts.IDAt(m.Namespace, m.MovingTo); {
		case m.MovingTo != "" && m.Tainted == 0:
			fail.add("mount %s moves to %s and is not tainted", m.ID, m.MovingTo)
		case m.MovingTo != "" && other != "":
			fail.add("mount %s moves to %s, and %q is there", m.ID, m.MovingTo, other)
		}
	})

	for _, l := range c.allLeases() {
		if m, ok := c.mounts.Get(l.MountID); !ok {
			fail.add("%s has lost its mount", l.ID)
		} else if l.Kind != lease.OfToken && !strings.HasPrefix(l.ID, m.Path) {
			fail.add("%s does not begin with the path of its mount, %s", l.ID, m.Path)
		}
	}
}

// checkSealed recounts the values that are outdated.
func (c *core) checkSealed(fail *failures) {
	change, outdated := c.cluster.SealChange, 0
	count := func(value []byte) {
		if version := seal.KeyVersion(value); change != nil && version != 0 && version < change.DataKey {
			outdated++
		}
	}

	for _, e := range records[*command.Entry](c.entries.Freeze()) {
		count(e.Value)
	}
	for _, d := range c.audits.All() {
		count(d.Key)
	}
	for _, l := range c.allLeases() {
		count(l.Internal())
		count([]byte(l.Data))
	}
	for _, w := range c.locks.Waiters() {
		count(w.Request.Grant.Data)
		count(w.Request.Internal)
	}

	switch {
	case c.sealed.Outdated() != outdated:
		fail.add("%d values are outdated, want %d", c.sealed.Outdated(), outdated)
	case change != nil && (change.Clear != 0) != (outdated == 0):
		fail.add("%d values are outdated, but the change of the seal key is %+v", outdated, change)
	}
}

// checkNamespaces checks that everything belongs to an existing namespace, and that no closed namespace is empty.
func (c *core) checkNamespaces(fail *failures) {
	held := map[string]int{}
	for _, l := range c.allLeases() {
		held[l.Namespace]++
		if _, ok := c.mounts.Namespace(l.Namespace); !ok {
			fail.add("%s is in namespace %q, which is gone", l.ID, l.Namespace)
		}
	}

	for _, ns := range c.mounts.Namespaces() {
		if path := strings.Trim(ns.Path, "/") + "/"; path == ns.Path && path != "/" && c.mounts.NamespaceByPath(path) != ns {
			fail.add("namespace %s is not at its path %q", ns.ID, ns.Path)
		}
		if ns.Tainted != 0 && !c.jobs.IsSweeping(ns.Tainted) && held[ns.ID] == 0 {
			fail.add("namespace %s is closed, empty and still there", ns.ID)
		}
		if ns.Tainted != 0 && c.mounts.HasChildren(ns) {
			fail.add("namespace %s is closed and has children", ns.ID)
		}
	}

	for _, p := range records[*command.Policy](c.policies.Freeze()) {
		if _, ok := c.mounts.Namespace(p.Namespace); !ok {
			fail.add("policy %q is in namespace %q, which is gone", p.Name, p.Namespace)
		}
		if version := c.policies.Version(p.Namespace); version < p.Version {
			fail.add("policy %q was written by %d, those of its namespace are said to be of %d", p.Name, p.Version, version)
		}
	}
}

func (c *core) checkCreators(fail *failures) {
	for _, m := range records[*command.Creator](c.keys.FreezeCreators()) {
		done := m.Until == 0 && m.EarlierUntil == 0 && len(m.Key) == 0
		switch r := c.leases.Get(m.LeaseId); {
		case r == nil:
			fail.add("a creator is remembered whose lease is gone: %v", m)
		case done:
			fail.add("a creator is remembered that is done: %v", m)
		case len(m.Key) > 0 && r.Lease.Status == lease.Active:
			fail.add("a creator is remembered with its key although its lease is active: %v", m)
		}
	}
}
