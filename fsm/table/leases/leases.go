// Package leases is the table of leases. It finds them by ID, by path, by token, by requester, by age and by the time at which they are
// due. It counts them by mount, role, path, token, requester and time without a scan. Insert, Replace and Remove keep these indexes and
// counts up to date. A lease's ID, namespace, mount, role, owner and kind never change.
package leases

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm/dueindex"
	"github.com/leasehold/leasehold/fsm/hashindex"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/prefixtree"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// Record is a stored lease with its positions in the indexes. It stays the same while the lease changes. Its field Lease is the
// current value, and only Replace may set it.
type Record struct {
	dueindex.Entry

	ownPrev, ownNext *Record // the neighbours in the owner's list, which is ordered by Seq

	runs [allSeries]*run // the runs that hold it, in the series of all leases and in that of its principal

	node *prefixtree.Node // the node of the prefix tree that counts the lease
}

// Key implements hashindex.Keyed.
func (r *Record) Key() string { return r.Lease.ID }

// Principal returns the principal under which the lease is counted and listed.
func (r *Record) Principal() *Principal { return r.runs[ofPrincipal].series.by }

// Lookups answer what the indexes need to know from outside the table.
type Lookups struct {
	Token          func(hash string) *lease.Token       // returns a token by its hash, or nil
	Mount          func(id string) (*lease.Mount, bool) // returns a mount by its UUID
	Requester      func(*lease.Lease) lease.Requester   // returns who requested a lease
	LoginNamespace func(*lease.Token) string            // returns the ID of the namespace of a token's login
	RemembersPaths func() bool                          // reports whether RememberedPath may still be called
}

// Table holds the leases. It must not be copied after its first use.
type Table struct {
	lookups Lookups
	sealed  *table.SealedCounts // counts the sealed values of the leases
	usage   *table.Usage        // counts their bytes
	shared  leaseParts          // the sources and requests that equal leases share
	loader  loader              // used only while a snapshot is read

	byID        *hashindex.Index[*Record]
	tree        leaseTree                  // by (namespace, ID)
	due         dueindex.Index             // by the time of their end or of their next attempt
	irrevocable ordered.Tree[*lease.Lease] // by (ExpireTime, ID)
	claimed     map[string]struct{}        // IDs of the leases for which an attempt is running
	owners      map[string]*owned          // the secrets that have not ended, by token hash
	issued      series                     // all leases, in the order of their creation
	principals  principals                 // by who requested them
	guests      guests                     // leases in a namespace below that of their login
	rolePaths   rolePaths                  // the directories in which each role has leases

	counts   counters
	prefixes *prefixtree.Tree // counts leases by the paths of their IDs
}

// New returns an empty table that counts the sealed values of its leases in sealed, and their bytes in usage.
func New(lookups Lookups, sealed *table.SealedCounts, usage *table.Usage) Table {
	return Table{
		lookups:     lookups,
		sealed:      sealed,
		usage:       usage,
		byID:        hashindex.New[*Record](),
		tree:        leaseTree{records: ordered.NewTree(lessRecord)},
		due:         dueindex.New(),
		irrevocable: ordered.NewTree(expiresFirst),
		claimed:     make(map[string]struct{}),
		owners:      make(map[string]*owned),
		principals:  newPrincipals(),
		guests:      guests{home: make(map[*Record]string), balance: make(map[loginKey]int), present: make(map[loginKey]int)},
		rolePaths:   newRolePaths(),
		counts:      newCounters(),
		prefixes:    prefixtree.New(),
	}
}

// expiresFirst orders leases by (ExpireTime, ID).
func expiresFirst(a, b *lease.Lease) bool {
	if a.ExpireTime != b.ExpireTime {
		return a.ExpireTime < b.ExpireTime
	}
	return a.ID < b.ID
}

// Get returns the record of a lease of any namespace, or nil.
func (t *Table) Get(id string) *Record { return t.byID.Get(id) }

// Insert stores a lease whose ID is new, and that is newer than all others.
func (t *Table) Insert(l *lease.Lease) {
	r := t.add(l)
	t.tree.insert(r)
	t.link(r)
}

// add makes the record of a lease, and puts it into the indexes that can take leases in any order, except those by ID. It is separate
// from link because a snapshot does not have the leases in the order of their creation.
func (t *Table) add(l *lease.Lease) *Record {
	r := &Record{Entry: dueindex.Entry{Lease: l}}
	t.counts.add(l, 1)
	t.countSealed(l, 1)
	t.countBytes(l, 1)
	t.notePath(l)
	t.indexStatus(l)
	t.due.Add(&r.Entry)
	return r
}

// link puts a record into the index by ID, and into those that must get the leases in the order of their creation.
func (t *Table) link(r *Record) {
	l := r.Lease
	t.byID.Set(r)
	r.node = t.prefixes.Add(l, t.groupOf(l))
	t.addToOwner(r)
	t.issued.append(r)

	owner := t.lookups.Token(l.Owner)
	p := t.principalOf(l, owner)
	p.include(r)

	if owner == nil {
		return
	}
	t.addGuest(r, owner)

	// A token shares equal strings with its principal and its lease, to save memory. It may still be changed here, because it is as new
	// as its lease, and no reader has it yet.
	if l.Kind == lease.OfToken {
		owner.DisplayName = shared(p.displayName, owner.DisplayName)
		owner.Role = shared(l.Role, owner.Role)
	}
}

// Replace stores a new value of r's lease.
func (t *Table) Replace(r *Record, l *lease.Lease) {
	old := r.Lease

	t.counts.move(old, l)

	secretsChanged := !bytes.Equal(old.Internal(), l.Internal()) || old.Data != l.Data
	if secretsChanged {
		t.countSealed(old, -1)
		t.countSealed(l, 1)
	}
	if secretsChanged || old.ExternalName() != l.ExternalName() {
		t.countBytes(old, -1)
		t.countBytes(l, 1)
	}

	if old.Status != l.Status {
		r.Principal().add(old, -1)
		r.Principal().add(l, 1)
	}

	// It is the due index that sets r.Lease. Before that, the tree must save the old value for the snapshots that are being written.
	t.unindexStatus(old)
	t.tree.changing(r)
	t.due.Replace(&r.Entry, l)
	r.node = t.prefixes.Replace(r.node, old, l, t.groupOf(l))
	t.indexStatus(l)

	// These two indexes hold only leases that have not ended.
	if old.Ending == nil && l.Ending != nil {
		t.removeFromOwner(r)
		t.guests.remove(r)
	}
}

// Remove deletes a lease. r keeps its last value.
func (t *Table) Remove(r *Record) {
	l := r.Lease

	t.due.Remove(&r.Entry)
	t.removeFromOwner(r)
	t.issued.remove(r)
	t.guests.remove(r)
	t.principals.remove(r)
	t.unindexStatus(l)

	// forgetPath reads the count of the role, so that is updated first.
	t.counts.add(l, -1)
	t.forgetPath(l)
	t.countSealed(l, -1)
	t.countBytes(l, -1)

	t.prefixes.Remove(r.node, l)
	t.tree.remove(r)
	t.byID.Delete(l.ID)
}

// indexStatus adds a lease to the irrevocable ones and to the claimed ones, if it belongs there.
func (t *Table) indexStatus(l *lease.Lease) {
	if l.Status == lease.Irrevocable {
		t.irrevocable.Set(l)
	}
	if isClaimed(l) {
		t.claimed[l.ID] = struct{}{}
	}
}

// unindexStatus undoes indexStatus.
func (t *Table) unindexStatus(l *lease.Lease) {
	if l.Status == lease.Irrevocable {
		t.irrevocable.Delete(l)
	}
	if isClaimed(l) {
		delete(t.claimed, l.ID)
	}
}

// isClaimed reports whether an attempt to revoke a lease is running.
func isClaimed(l *lease.Lease) bool { return l.Ending != nil && l.Ending.Claim != 0 }

// Irrevocable calls fn with the irrevocable leases, by (ExpireTime, ID), while it returns true.
func (t *Table) Irrevocable(fn func(*lease.Lease) bool) { t.irrevocable.Scan(fn) }

// IrrevocableFrom calls fn with the irrevocable leases from the position of first on, while it returns true. first itself need not be
// irrevocable any more.
func (t *Table) IrrevocableFrom(first *lease.Lease, fn func(*lease.Lease) bool) {
	t.irrevocable.Ascend(first, fn)
}

// Claimed returns the IDs of the leases for which an attempt is running, sorted.
func (t *Table) Claimed() []string { return slices.Sorted(maps.Keys(t.claimed)) }

// ClaimedBy returns the record of a lease if its running attempt is claim, and nil otherwise. This keeps the results of older attempts
// from changing anything.
func (t *Table) ClaimedBy(id string, claim uint64) *Record {
	rec := t.byID.Get(id)
	if rec == nil || !isClaimed(rec.Lease) || rec.Lease.Ending.Claim != claim {
		return nil
	}
	return rec
}

// Due has the read-only methods of dueindex.Index.
type Due interface {
	Next(thawed func(mountID string, due lease.Time) lease.Time) lease.Time
	Undrained(now lease.Time) bool
	Mounts(now lease.Time, places ...dueindex.Place) []string
	Endpoints(mountID string) []lease.Endpoint
	Scan(place dueindex.Place, key lease.Endpoint, now lease.Time, fn func(*lease.Lease) bool) bool
	Ascend(place dueindex.Place, key lease.Endpoint, from lease.Time, after string, fn func(*lease.Lease) bool)
	AscendUnforced(key lease.Endpoint, from lease.Time, after string, fn func(*lease.Lease) bool)
	Descend(place dueindex.Place, key lease.Endpoint, now lease.Time, fn func(*lease.Lease) bool)
	EachAttempt(fn func(*lease.Lease) bool)
	EachEnded(now lease.Time, fn func(*lease.Lease) bool)
	EndsAfter(at lease.Time, id string, limit int) []*lease.Lease
	EndsBefore(at lease.Time, id string, limit int) []*lease.Lease
	EndsUntil(at lease.Time, id string, until lease.Time, limit int) []*lease.Lease
}

// Due returns the index of leases by the time at which they end or are due for an attempt.
func (t *Table) Due() Due { return &t.due }

// Drain sorts up to limit leases that will soon be due.
func (t *Table) Drain(now lease.Time, limit int) { t.due.Drain(now, limit) }

// countSealed adds delta to the counts of a lease's two sealed values.
func (t *Table) countSealed(l *lease.Lease, delta int) {
	t.sealed.Add(l.Internal(), delta)
	t.sealed.Add([]byte(l.Data), delta)
}

// EachSealed calls fn with the sealed values of the leases from a position on, while it returns true.
func (t *Table) EachSealed(from table.Position, fn func(table.Position, table.SealedValue) bool) {
	t.Ascend(from.Namespace, from.Key, func(l *lease.Lease) bool {
		at := table.Position{Namespace: l.Namespace, Key: l.ID}
		return fn(at, table.SealedValue{Kind: table.SealedInternal, ID: l.ID, Value: l.Internal()}) &&
			fn(at, table.SealedValue{Kind: table.SealedData, ID: l.ID, Value: []byte(l.Data)})
	})
}

// Living returns how many leases below a path are pending or active at now, as quotas count them. A result below enough is only an
// upper bound: see prefixtree.Tree.Living.
func (t *Table) Living(namespace, mount, below string, now lease.Time, enough int) int {
	return t.prefixes.Living(namespace, mount, below, now.Second(), enough)
}

// EndingUntil returns how many active leases expire after the second of now, and not after the second of last.
func (t *Table) EndingUntil(now, last lease.Time) int {
	return t.prefixes.ActiveEnding(now.Second(), last.Second())
}

// Stats returns the counts of leases below the path of a query. It also counts the lease whose ID is exactly that path.
func (t *Table) Stats(q prefixtree.Query) prefixtree.Stats {
	if r := t.Get(q.Path); r != nil && r.Lease.Namespace == q.Namespace {
		q.Lease, q.Node = r.Lease, r.node
	}
	return t.prefixes.Stats(q)
}

// DropNamespace forgets a namespace that has no leases.
func (t *Table) DropNamespace(id string) { t.prefixes.DropNamespace(id) }

// groupOf returns the group of the prefix tree that counts a lease.
func (t *Table) groupOf(l *lease.Lease) prefixtree.Group {
	if l.Status >= lease.Revoking {
		return prefixtree.Ending
	}
	if m, ok := t.lookups.Mount(l.MountID); ok && strings.HasPrefix(l.ID, m.Path) {
		return prefixtree.InMount
	}
	if owner := t.lookups.Token(l.Owner); owner != nil && owner.InQuotas && l.Kind == lease.OfToken {
		return prefixtree.InQuotas
	}
	return prefixtree.OutsideMount
}

// Cover makes the counts by path treat the leases of a new job as ended, without visiting them. It does nothing unless the job selects a
// prefix, a namespace or a mount.
func (t *Table) Cover(sel lease.Selector) {
	switch sel.Kind {
	case lease.SelectPrefix:
		t.detachPath(sel.Namespace, sel.Value)
	case lease.SelectNamespace:
		t.detachPath(sel.Value, "")
	case lease.SelectMount:
		if m, ok := t.lookups.Mount(sel.Value); ok {
			t.prefixes.Detach(m.Namespace, prefixtree.InMount, strings.TrimSuffix(m.Path, "/"))
		}
	}
}

// detachPath makes the prefix tree count the leases at and below a path as ended.
func (t *Table) detachPath(namespace, path string) {
	t.prefixes.Detach(namespace, prefixtree.InMount, path)
	t.prefixes.Detach(namespace, prefixtree.OutsideMount, path)
	t.prefixes.Detach(namespace, prefixtree.InQuotas, path)

	// The path may also be exactly the ID of a lease.
	r := t.byID.Get(path)
	if path == "" || r == nil || r.Lease.Namespace != namespace {
		return
	}

	// While a snapshot is loaded, that lease may not be counted yet. Then it is newer than the job: its ID was used again.
	if r.node != nil {
		r.node = t.prefixes.DetachLease(r.node, r.Lease)
	}
}

// Check returns what is wrong with the indexes that callers cannot examine. It is for tests, since it looks at every lease.
func (t *Table) Check(thawed func(mountID string, due lease.Time) lease.Time, namespaceExists func(id string) bool) error {
	entries := make(map[string]*dueindex.Entry, t.byID.Len())
	for id, r := range t.byID.All() {
		entries[id] = &r.Entry
	}
	return errors.Join(t.due.Check(entries, thawed), t.prefixes.Check(namespaceExists))
}
