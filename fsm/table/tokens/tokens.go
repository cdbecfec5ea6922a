// Package tokens is the table of tokens, by hash, by accessor and by parent. Tokens with equal policies share one list. Whether a
// token is valid also depends on its lease and on jobs, so fsm decides that.
package tokens

import (
	"encoding/binary"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// member orders tokens within a group: their hashes below a parent, or their accessors in a namespace.
type member struct{ group, name string }

func lessMember(a, b member) bool {
	if a.group != b.group {
		return a.group < b.group
	}
	return a.name < b.name
}

// Table holds the tokens, including revoked ones that a job has not removed yet.
type Table struct {
	inOrder    ordered.Map[string, *lease.Token] // by hash, for scans and snapshots
	byHash     map[string]*lease.Token           // the same tokens, for quick lookups
	hashes     map[string]string                 // the hashes of the tokens, by accessor
	accessors  ordered.Tree[member]              // the accessors, grouped by namespace
	children   ordered.Tree[member]              // the hashes of the tokens that have a parent, grouped by the parent's hash
	policySets map[string]*policySet             // the shared lists of policies, by policyKey
	usage      *table.Usage
}

// New returns an empty table that counts the bytes of its tokens in usage.
func New(usage *table.Usage) Table {
	return Table{inOrder: ordered.NewMap[string, *lease.Token](), byHash: make(map[string]*lease.Token), hashes: make(map[string]string),
		accessors: ordered.NewTree(lessMember), children: ordered.NewTree(lessMember), policySets: make(map[string]*policySet),
		usage: usage}
}

// Len returns the number of tokens.
func (t *Table) Len() int { return len(t.byHash) }

// Get returns a token by its hash, or nil.
func (t *Table) Get(hash string) *lease.Token { return t.byHash[hash] }

// ByAccessor returns a token by its accessor, or nil.
func (t *Table) ByAccessor(accessor string) *lease.Token { return t.byHash[t.hashes[accessor]] }

// Parent returns the parent of a token, nil for an orphan. If only the parent was revoked, its children are orphans from then on,
// even if the job has not updated them yet.
func (t *Table) Parent(token *lease.Token) *lease.Token {
	if token.Parent == "" {
		return nil
	}
	if parent := t.byHash[token.Parent]; parent != nil && !parent.OrphansChildren {
		return parent
	}
	return nil
}

// Ascend calls fn with the tokens in order of hashes, beginning at from, while it returns true.
func (t *Table) Ascend(from string, fn func(*lease.Token) bool) {
	t.inOrder.Ascend(from, func(_ string, token *lease.Token) bool { return fn(token) })
}

// Accessors calls fn with a namespace's accessors that are greater than after, sorted, while it returns true.
func (t *Table) Accessors(namespace, after string, fn func(string) bool) {
	each(t.accessors, namespace, after, fn)
}

// Children calls fn with the hashes of a token's children that are greater than after, sorted, while it returns true.
func (t *Table) Children(hash, after string, fn func(string) bool) { each(t.children, hash, after, fn) }

// each calls fn with the names in a group that are greater than after, while it returns true.
func each(index ordered.Tree[member], group, after string, fn func(string) bool) {
	index.Ascend(member{group, after}, func(m member) bool { return m.group == group && (m.name == after || fn(m.name)) })
}

// FirstChild returns the child with the lowest hash of the token with this hash, nil if it has none.
func (t *Table) FirstChild(hash string) (child *lease.Token) {
	t.children.Ascend(member{group: hash}, func(m member) bool {
		if m.group == hash {
			child = t.byHash[m.name]
		}
		return false
	})
	return child
}

// Put stores a new or changed token. Hash, accessor, namespace and policies never change. The policies of a new token are replaced
// by the shared list.
func (t *Table) Put(token *lease.Token) {
	// Of what the indexes hold, only the parent can change: a token can become an orphan.
	old := t.byHash[token.Hash]
	if old == nil {
		t.hashes[token.Accessor] = token.Hash
		t.accessors.Set(member{token.Namespace, token.Accessor})
		token.Policies = t.sharePolicies(token.Policies)
		t.usage.Add(token.Namespace, table.OfLeases, Size(token))
	} else if old.Parent != token.Parent && old.Parent != "" {
		t.children.Delete(member{old.Parent, token.Hash})
	}
	if token.Parent != "" && (old == nil || old.Parent != token.Parent) {
		t.children.Set(member{token.Parent, token.Hash})
	}

	t.byHash[token.Hash] = token
	t.inOrder.Set(token.Hash, token)
}

// Remove removes a token without children.
func (t *Table) Remove(token *lease.Token) {
	delete(t.byHash, token.Hash)
	delete(t.hashes, token.Accessor)
	t.accessors.Delete(member{token.Namespace, token.Accessor})
	t.unsharePolicies(token.Policies)
	t.usage.Add(token.Namespace, table.OfLeases, -Size(token))
	t.inOrder.Delete(token.Hash)
	if token.Parent != "" {
		t.children.Delete(member{token.Parent, token.Hash})
	}
}

// policySet is a list of policies that tokens share, since many tokens have the same few lists.
type policySet struct {
	key   string // its policyKey
	list  []string
	count int // the number of tokens that have it
}

// policyKey appends an unambiguous encoding of a list of policies to buf.
func policyKey(buf []byte, list []string) []byte {
	for _, name := range list {
		buf = binary.AppendUvarint(buf, uint64(len(name)))
		buf = append(buf, name...)
	}
	return buf
}

// sharePolicies returns the shared list that is equal to list, and counts one more token for it.
func (t *Table) sharePolicies(list []string) []string {
	if len(list) == 0 {
		return nil
	}

	// The key is built on the stack, so that finding a usual list allocates nothing.
	var room [128]byte
	key := policyKey(room[:0], list)
	set := t.policySets[string(key)]
	if set == nil {
		set = &policySet{key: string(key), list: list}
		t.policySets[set.key] = set
	}
	set.count++
	return set.list
}

// unsharePolicies counts one token less for a list, and removes it with the last one.
func (t *Table) unsharePolicies(list []string) {
	var room [128]byte
	set := t.policySets[string(policyKey(room[:0], list))]
	if set == nil {
		return
	}
	if set.count--; set.count == 0 {
		delete(t.policySets, set.key)
	}
}

// Freeze freezes the tokens.
func (t *Table) Freeze() table.Frozen {
	return table.Freeze(t.inOrder, func(_ string, token *lease.Token) *command.Token { return Record(token) })
}

// Load stores a token from a snapshot.
func (t *Table) Load(m *command.Token) {
	token := FromRecord(m)
	t.shareIdentity(token)
	t.Put(token)
}

// Record converts a token for commands, snapshots and the progress of calls.
func Record(t *lease.Token) *command.Token {
	rec := &command.Token{
		Hash: t.Hash, Accessor: t.Accessor, Namespace: t.Namespace, Parent: t.Parent, LeaseId: t.LeaseID,
		Path: t.Path, DisplayName: t.DisplayName, Role: t.Role, Policies: t.Policies, Meta: table.Pairs(t.Meta),
		Created: int64(t.Created), Ttl: int64(t.TTL), ExplicitMaxTtl: int64(t.ExplicitMaxTTL), Period: int64(t.Period),
		Renewable: t.Renewable, NumUses: int32(t.NumUses), RevokedBy: t.RevokedBy, OrphansChildren: t.OrphansChildren,
		BoundCidrs: t.BoundCIDRs, Identity: identityRecord(t), InQuotas: t.InQuotas,
		Holder: table.HolderRecord(t.Holder.Value()), ExactName: t.ExactName,
	}

	if t.Login != nil {
		rec.Auth, rec.AuthRole, rec.AuthAbove = t.Login.Auth, t.Login.Role, uint32(t.LoginAbove)
	}
	if t.Groups != nil {
		rec.Groups = &command.TokenGroups{Names: t.Groups.Names, Policies: t.Groups.Policies}
	}
	return rec
}

// FromRecord undoes Record.
func FromRecord(rec *command.Token) *lease.Token {
	t := &lease.Token{
		Hash: rec.GetHash(), Accessor: rec.GetAccessor(), Namespace: rec.GetNamespace(), Parent: rec.GetParent(),
		LeaseID: rec.GetLeaseId(), Path: rec.GetPath(), DisplayName: rec.GetDisplayName(), Role: rec.GetRole(),
		Policies: rec.GetPolicies(), Meta: table.FromPairs(rec.GetMeta()), Created: lease.Time(rec.GetCreated()),
		TTL: time.Duration(rec.GetTtl()), ExplicitMaxTTL: time.Duration(rec.GetExplicitMaxTtl()),
		Period: time.Duration(rec.GetPeriod()), Renewable: rec.GetRenewable(), NumUses: int(rec.GetNumUses()),
		RevokedBy: rec.GetRevokedBy(), OrphansChildren: rec.GetOrphansChildren(), BoundCIDRs: rec.GetBoundCidrs(),
		InQuotas: rec.GetInQuotas(), Holder: table.HolderFromRecord(rec.GetHolder()).Share(), ExactName: rec.GetExactName(),
	}

	// The path takes its memory from the lease ID, which usually begins with it.
	if strings.HasPrefix(t.LeaseID, t.Path) {
		t.Path = t.LeaseID[:len(t.Path)]
	}

	t.Identity = identityFromRecord(rec.GetIdentity(), t)
	if rec.GetAuth() != "" {
		t.Login, t.LoginAbove = &lease.Login{Auth: rec.Auth, Role: rec.AuthRole}, uint8(rec.AuthAbove)
	}
	if groups := rec.GetGroups(); groups != nil {
		t.Groups = &lease.Groups{Names: groups.Names, Policies: groups.Policies}
	}
	return t
}
