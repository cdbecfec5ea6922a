// Package policies has the tables of the policies of all namespaces: Table holds the ACL policies, and a Texts the password policies.
package policies

import (
	"cmp"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
)

// Policy is the text of a policy.
type Policy struct {
	Namespace, Name, Text string
	Version               uint64 // sequence number of the command that wrote it
	// These say whether the values of its templates may contain "/", and "*" or "+".
	AllowSlashes, AllowWildcards bool
}

// Texts holds policies by namespace and name.
type Texts struct {
	byName ordered.Map[string, *Policy] // by table.Key(namespace, name)
	usage  *table.Usage
}

// NewTexts returns an empty table that counts the bytes of its policies in usage.
func NewTexts(usage *table.Usage) Texts {
	return Texts{byName: ordered.NewMap[string, *Policy](), usage: usage}
}

// recordBytes is the memory of a policy without its name and its text.
const recordBytes = 192

// Size estimates the memory of a stored policy.
func Size(name, text string) int { return recordBytes + len(name) + len(text) }

// Get returns a policy, or nil.
func (t *Texts) Get(namespace, name string) *Policy {
	p, _ := t.byName.Get(table.Key(namespace, name))
	return p
}

// Names returns the names of a namespace's policies, sorted.
func (t *Texts) Names(namespace string) (names []string) {
	for _, p := range table.Prefixed(t.byName, table.Key(namespace, "")) {
		names = append(names, p.Name)
	}
	return names
}

// Put stores a policy.
func (t *Texts) Put(p *Policy) {
	if old, replaced := t.byName.Set(table.Key(p.Namespace, p.Name), p); replaced {
		t.usage.Add(old.Namespace, table.OfPolicies, -Size(old.Name, old.Text))
	}
	t.usage.Add(p.Namespace, table.OfPolicies, Size(p.Name, p.Text))
}

// Delete removes a policy, and reports whether it was there.
func (t *Texts) Delete(namespace, name string) bool {
	old, there := t.byName.Delete(table.Key(namespace, name))
	if there {
		t.usage.Add(namespace, table.OfPolicies, -Size(name, old.Text))
	}
	return there
}

// DropNamespace removes the policies of a namespace.
func (t *Texts) DropNamespace(id string) {
	for _, name := range t.Names(id) {
		t.Delete(id, name)
	}
}

// Freeze freezes the policies.
func (t *Texts) Freeze() table.Frozen {
	return table.Freeze(t.byName, func(_ string, p *Policy) *command.Policy {
		return &command.Policy{Namespace: p.Namespace, Name: p.Name, Text: p.Text, Version: p.Version,
			AllowSlashes: p.AllowSlashes, AllowWildcards: p.AllowWildcards}
	})
}

// Load stores a policy from a snapshot.
func (t *Texts) Load(m *command.Policy) {
	t.Put(&Policy{Namespace: m.Namespace, Name: m.Name, Text: m.Text, Version: m.Version,
		AllowSlashes: m.AllowSlashes, AllowWildcards: m.AllowWildcards})
}

// Table holds the ACL policies. Every change raises the version of its namespace, so that parsed policies can be cached.
type Table struct {
	Texts
	versions map[string]uint64 // sequence number of the last change, by namespace
	floor    uint64            // the version of the namespaces that are not in versions
}

// New returns an empty table that counts the bytes of its policies in usage.
func New(usage *table.Usage) Table {
	return Table{Texts: NewTexts(usage), versions: make(map[string]uint64)}
}

// Version returns a number that changes whenever a policy of the namespace is written or deleted.
func (t *Table) Version(namespace string) uint64 { return cmp.Or(t.versions[namespace], t.floor) }

// Put stores a policy. Its version becomes that of its namespace.
func (t *Table) Put(p *Policy) {
	t.Texts.Put(p)
	t.versions[p.Namespace] = p.Version
}

// Delete removes a policy if it exists. seq is the sequence number of the command, and becomes the version of the namespace.
func (t *Table) Delete(namespace, name string, seq uint64) {
	if t.Texts.Delete(namespace, name) {
		t.versions[namespace] = seq
	}
}

// DropNamespace removes the policies of a namespace. seq is the sequence number of the command.
func (t *Table) DropNamespace(id string, seq uint64) {
	t.Texts.DropNamespace(id)

	// The floor is raised, so that the namespace has a new version if its ID is used again.
	delete(t.versions, id)
	t.floor = seq
}

// Begin prepares for a snapshot whose last command was seq. That becomes the version of all namespaces, because a snapshot does not say
// when policies were deleted.
func (t *Table) Begin(seq uint64) { t.floor = seq }
