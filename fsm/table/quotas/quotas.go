// Package quotas is the table of the rules that limit leases, requests and stored data, and of their settings. A place has at most one rule
// of each kind, besides additive ones, and that rule is found without a scan. Counting the leases that a rule limits is up to fsm.
package quotas

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// Max is the maximum number of quotas of all kinds together.
const Max = 100_000

// MaxQuotas is Max, except in tests.
var MaxQuotas = Max

// Place is where a quota applies. Its fields are those of Quota.
type Place struct{ Namespace, MountID, Path, Role string }

// slot identifies the one rule that a place can have of a kind. Additive rules each have a slot of their own.
type slot struct {
	Place
	kind Kind
	name string // the name of an additive rule; "" for others
}

func (q *Quota) slot() slot {
	s := slot{Place: Place{q.Namespace, q.MountID, q.Path, q.Role}, kind: q.Kind}
	if q.Additive {
		s.name = q.Name
	}
	return s
}

// Table holds the rules and their settings.
type Table struct {
	config *Config              // the settings; nil while they are the defaults. The value is never changed
	byName ordered.Tree[*Quota] // by (Kind, Name)
	bySlot map[slot]*Quota
	// misspelt has the names of the LeaseCount rules whose role or path is not in the form of lease.FoldName, by their folded place.
	// Earlier versions stored rules as they were written, even for mounts that fold names.
	misspelt   map[slot][]string
	maxBytes   map[string]int64 // the limits of the rules of the kind Storage, by name
	ofLeases   int              // number of rules of the kind LeaseCount
	forSecrets int              // number of rules with IncludeSecrets
	changed    uint64           // the number that Changed returns
}

// New returns a table with no rules and the default settings.
func New() Table {
	less := func(a, b *Quota) bool { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) < 0 }
	return Table{byName: ordered.NewTree(less), bySlot: make(map[slot]*Quota), misspelt: make(map[slot][]string),
		maxBytes: make(map[string]int64)}
}

// Get returns a rule, or nil.
func (t *Table) Get(kind Kind, name string) *Quota {
	q, _ := t.byName.Get(&Quota{Kind: kind, Name: name})
	return q
}

// Ascend calls fn with the rules of a kind by name, beginning at from, while it returns true.
func (t *Table) Ascend(kind Kind, from string, fn func(*Quota) bool) {
	t.byName.Ascend(&Quota{Kind: kind, Name: from}, func(q *Quota) bool { return q.Kind == kind && fn(q) })
}

// LimitsLeases reports whether any rule is of the kind LeaseCount.
func (t *Table) LimitsLeases() bool { return t.ofLeases > 0 }

// LimitsStorage reports whether any rule is of the kind Storage.
func (t *Table) LimitsStorage() bool { return len(t.maxBytes) > 0 }

// MaxBytes returns the limit of the Storage rule with a name, 0 if there is none.
func (t *Table) MaxBytes(name string) int64 { return t.maxBytes[name] }

// IncludesSecrets reports whether any rule has IncludeSecrets.
func (t *Table) IncludesSecrets() bool { return t.forSecrets > 0 }

// Changed returns the sequence number of the last command that changed a rule or the settings. After a snapshot was loaded it is at least
// that of the snapshot, so nodes may have different numbers.
func (t *Table) Changed() uint64 { return t.changed }

// At returns the quota of leases for exactly this place, or nil.
func (t *Table) At(p Place) *Quota { return t.bySlot[slot{Place: p, kind: LeaseCount}] }

// Strictest returns the LeaseCount rule for a place, or nil, among those for which wanted is true. If the mount folds names, it considers
// all spellings of the place, and returns the rule with the lowest MaxLeases.
func (t *Table) Strictest(p Place, folds func(mountID string) bool, wanted func(*Quota) bool) (found *Quota) {
	if q := t.At(p); q != nil && wanted(q) {
		found = q
	}

	for _, name := range t.misspelt[slot{Place: p, kind: LeaseCount}] {
		q := t.Get(LeaseCount, name)
		// A rule with another spelling applies only if its mount folds names, so that Names changes them.
		role, below := q.Names(folds(q.MountID))
		if (role != q.Role || below != q.below) && wanted(q) && (found == nil || q.MaxLeases < found.MaxLeases) {
			found = q
		}
	}
	return found
}

// Marks returns the number of leases at which a quota is nearly full, and the number below which it is relaxed again.
func (t *Table) Marks(q *Quota) (warnAt, calm int) {
	percent := defaultWarnAt
	if t.config != nil {
		percent = t.config.WarnAt
	}

	// The percentage is rounded up.
	warnAt = max(1, (q.MaxLeases*percent+99)/100)
	return warnAt, warnAt - warnAt/10
}

// Put stores a rule that the command seq writes. It refuses one whose path or limits are invalid, whose place another rule has, or that
// would be one more than MaxQuotas.
func (t *Table) Put(q *Quota, seq uint64) *lease.Error {
	switch other := t.bySlot[q.slot()]; {
	case q.Kind == LeaseCount && ((q.MountID == "" && q.Path != "") || strings.Contains(q.Path, "*")):
		return lease.Errorf(lease.Invalid, "invalid mount path %q", q.Path)
	case q.Kind == LeaseCount && q.MaxLeases <= 0:
		return lease.Errorf(lease.Invalid, "'max_leases' is invalid")
	case q.Kind == RateLimit && (!(q.Rate > 0) || q.Interval <= 0 || q.BlockInterval < 0):
		return lease.Errorf(lease.Invalid, "'rate' is invalid")
	case q.Kind == Storage && q.MaxBytes <= 0:
		return lease.Errorf(lease.Invalid, "'max_bytes' is invalid")
	case other != nil && other.Name != q.Name:
		return lease.Errorf(lease.Invalid, "quota rule with similar properties exists under the name %q", other.Name)
	case t.byName.Len() >= MaxQuotas && t.Get(q.Kind, q.Name) == nil:
		return lease.Errorf(lease.Limited, "there are %d quotas: delete some first", MaxQuotas)
	}

	q.Seq, q.Pressure, t.changed = seq, Relaxed, seq
	t.put(q)
	return nil
}

// SetPressure records how full a quota is, and returns the new value of the quota. That does not count for Changed.
func (t *Table) SetPressure(q *Quota, p Pressure) *Quota {
	next := *q
	next.Pressure = p
	t.put(&next)
	return &next
}

// Delete removes a rule. seq is the sequence number of the command.
func (t *Table) Delete(kind Kind, name string, seq uint64) {
	t.remove(kind, name)
	t.changed = seq
}

// DropMount removes the rules of a mount. seq is the sequence number of the command.
func (t *Table) DropMount(id string, seq uint64) {
	t.drop(seq, func(q *Quota) bool { return q.MountID == id })
}

// DropNamespace removes the rules of a namespace. seq is the sequence number of the command.
func (t *Table) DropNamespace(id string, seq uint64) {
	t.drop(seq, func(q *Quota) bool { return q.Namespace == id })
}

func (t *Table) drop(seq uint64, gone func(*Quota) bool) {
	for _, q := range t.byName.Items() {
		if gone(q) {
			t.Delete(q.Kind, q.Name, seq)
		}
	}
}

// put stores a rule in place of the one with its kind and name, which may have had another place.
func (t *Table) put(q *Quota) {
	t.remove(q.Kind, q.Name)
	t.byName.Set(q)
	t.bySlot[q.slot()] = q
	t.count(q, 1)
}

func (t *Table) remove(kind Kind, name string) {
	if q, there := t.byName.Delete(&Quota{Kind: kind, Name: name}); there {
		delete(t.bySlot, q.slot())
		t.count(q, -1)
	}
}

// count adds a rule to the counts and to misspelt if delta is 1, and takes it out if delta is -1.
func (t *Table) count(q *Quota, delta int) {
	if q.IncludeSecrets {
		t.forSecrets += delta
	}

	switch {
	case q.Kind == Storage && delta > 0:
		t.maxBytes[q.Name] = q.MaxBytes
	case q.Kind == Storage:
		delete(t.maxBytes, q.Name)
	}

	if q.Kind != LeaseCount {
		return
	}
	t.ofLeases += delta

	// A rule whose role or path is not in its folded form is also listed under that form, where Strictest looks for it. A role of white
	// space alone is not: folded, it would stand for the whole mount.
	at := q.slot()
	if at.Path, at.Role = lease.FoldName(q.Path), lease.FoldName(q.Role); at == q.slot() || (q.Role != "" && at.Role == "") {
		return
	}
	if t.misspelt[at] = table.KeepSorted(t.misspelt[at], q.Name, delta > 0); len(t.misspelt[at]) == 0 {
		delete(t.misspelt, at)
	}
}

// Config returns the settings.
func (t *Table) Config() Config {
	if t.config == nil {
		return DefaultConfig()
	}
	return *t.config
}

// Configure changes the settings that the command has and keeps the others, so that two changes at the same time do not
// undo each other.
func (t *Table) Configure(m *command.SetQuotaConfig, seq uint64) *lease.Error {
	conf := t.Config()

	if m.AuditRefusals != nil {
		conf.AuditRefusals = *m.AuditRefusals
	}
	if m.ResponseHeaders != nil {
		conf.ResponseHeaders = *m.ResponseHeaders
	}
	if m.ExemptPaths != nil {
		conf.ExemptPaths = m.ExemptPaths.Paths
	}
	if m.AbsoluteExemptPaths != nil {
		conf.AbsoluteExemptPaths = m.AbsoluteExemptPaths.Paths
	}
	if m.WarnAt != nil {
		if *m.WarnAt < 1 || *m.WarnAt > 100 {
			return lease.Errorf(lease.Invalid, "'warn_at' must be a percentage from 1 to 100, got %d", *m.WarnAt)
		}
		conf.WarnAt = int(*m.WarnAt)
	}

	t.config, t.changed = &conf, seq
	return nil
}

// Freeze freezes the rules.
func (t *Table) Freeze() table.Frozen {
	rules := ordered.CopyTree(t.byName)
	return table.Frozen{Records: func(yield func(proto.Message) bool) { rules.Scan(func(q *Quota) bool { return yield(Record(q)) }) }}
}

// Begin prepares for a snapshot whose last command was seq.
func (t *Table) Begin(seq uint64) { t.changed = seq }

// Load stores a rule from a snapshot.
func (t *Table) Load(m *command.PutQuota) { t.put(FromRecord(m)) }

// FreezeConfig freezes the settings, if they were changed.
func (t *Table) FreezeConfig() table.Frozen {
	c := t.config
	if c == nil {
		return table.List()
	}
	return table.List(&command.SetQuotaConfig{AuditRefusals: &c.AuditRefusals, ResponseHeaders: &c.ResponseHeaders,
		ExemptPaths: &command.Paths{Paths: c.ExemptPaths}, AbsoluteExemptPaths: &command.Paths{Paths: c.AbsoluteExemptPaths},
		WarnAt: new(uint32(c.WarnAt))})
}

// LoadConfig stores the settings from a snapshot, which were checked when they were written.
func (t *Table) LoadConfig(m *command.SetQuotaConfig) { t.Configure(m, t.changed) }
