package fsm

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/lease"
)

// QuotaKind says what a quota limits. Each kind has its own names.
type QuotaKind uint8

const (
	LeaseCount QuotaKind = iota + 1 // how many leases may live at the same time
	RateLimit                       // how many requests may come in an interval; every node applies these itself
)

// MaxQuotas is the maximum number of quotas of both kinds together.
const MaxQuotas = 100_000

var maxQuotas = MaxQuotas

// Quota is a rule that limits leases or requests at a place: the whole cluster (no namespace, mount or path), a namespace, a mount,
// a path below it, or the logins with a role. Stored values are immutable.
type Quota struct {
	Kind        QuotaKind
	Name        string
	Namespace   string // ID
	MountID     string // "": the whole namespace, or a path outside of all mounts
	Path        string // below the mount, without slashes at its ends. Ends in * if it matches all that begin with it: RateLimit only
	Role        string // of logins at the mount
	Inheritable bool   // namespaces below use it too

	MaxLeases      int
	IncludeSecrets bool // a rule for a role also counts and limits what is leased with the tokens of its logins

	Rate, SecondaryRate     float64 // requests in each interval
	Interval, BlockInterval time.Duration
	GroupBy                 string
	Cluster                 bool // the rate holds for all nodes together
	Additive                bool // holds besides the rule that would count without it

	below string // Path with a slash at its end, "" if there is no path

	Seq      uint64   // number of the command that wrote it
	Pressure Pressure // as it was last noted in the journal of events
}

// Pressure says how full a quota is.
type Pressure uint8

const (
	Relaxed Pressure = iota
	NearlyFull
	Full
)

// Global reports whether the quota is for everything that no other quota is for.
func (q *Quota) Global() bool {
	return q.Namespace == "" && q.MountID == "" && q.Path == "" && q.Role == ""
}

// QuotaConfig holds the settings of all quotas.
type QuotaConfig struct {
	AuditRefusals       bool // write refused requests to the audit devices
	ResponseHeaders     bool
	ExemptPaths         []string // have no rate limit, in any namespace
	AbsoluteExemptPaths []string // the same, with the namespace's path before them
	WarnAt              int      // percent of a quota of leases from which on it counts as nearly full
}

const defaultWarnAt = 80

// DefaultQuotaConfig holds the settings of a cluster in which nobody changed them.
func DefaultQuotaConfig() QuotaConfig {
	return QuotaConfig{WarnAt: defaultWarnAt, ExemptPaths: []string{"sys/generate-recovery-token/attempt", "sys/generate-recovery-token/update",
		"sys/generate-root/attempt", "sys/generate-root/update", "sys/health", "sys/seal-status", "sys/unseal"}}
}

// place is what a quota is for. Two rules for the same place are only possible if one of them is additive.
type place struct {
	kind                           QuotaKind
	namespace, mountID, path, role string
	name                           string // of an additive rule
}

func (q *Quota) place() place {
	p := place{kind: q.Kind, namespace: q.Namespace, mountID: q.MountID, path: q.Path, role: q.Role}
	if q.Additive {
		p.name = q.Name
	}
	return p
}

type quotaID struct {
	kind QuotaKind
	name string
}

// quotas holds the rules, and finds those for a lease without looking at others.
type quotas struct {
	config  *QuotaConfig // nil: the defaults. Immutable
	byName  ordered.Tree[*Quota]
	byPlace map[place]*Quota
	// misspelt has the names of rules for leases whose role or path is not folded, by their folded place. Earlier versions stored
	// them as they were written.
	misspelt   map[place][]string
	ofLeases   int    // number of rules of the kind LeaseCount
	forSecrets int    // number of rules with IncludeSecrets
	changed    uint64 // number of the command that changed a rule or the settings last. Nodes may have different numbers
}

func newQuotas() quotas {
	return quotas{byPlace: make(map[place]*Quota), misspelt: make(map[place][]string), byName: ordered.NewTree(func(a, b *Quota) bool {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) < 0
	})}
}

func (qs *quotas) settings() QuotaConfig {
	if qs.config == nil {
		return DefaultQuotaConfig()
	}
	return *qs.config
}

// warnAt returns QuotaConfig.WarnAt.
func (qs *quotas) warnAt() int {
	if qs.config == nil {
		return defaultWarnAt
	}
	return qs.config.WarnAt
}

func (qs *quotas) get(id quotaID) *Quota {
	q, _ := qs.byName.Get(&Quota{Kind: id.kind, Name: id.name})
	return q
}

func (qs *quotas) put(q *Quota) {
	qs.remove(quotaID{q.Kind, q.Name})
	qs.byName.Set(q)
	qs.byPlace[q.place()] = q
	qs.count(q, 1)
}

func (qs *quotas) remove(id quotaID) {
	if q, there := qs.byName.Delete(&Quota{Kind: id.kind, Name: id.name}); there {
		delete(qs.byPlace, q.place())
		qs.count(q, -1)
	}
}

func (qs *quotas) count(q *Quota, delta int) {
	if q.Kind == LeaseCount {
		qs.ofLeases += delta
		qs.noteSpelling(q, delta > 0)
	}
	if q.IncludeSecrets {
		qs.forSecrets += delta
	}
}

func (qs *quotas) noteSpelling(q *Quota, present bool) {
	at := q.place()
	if at.path, at.role = lease.FoldName(q.Path), lease.FoldName(q.Role); at == q.place() || q.Role != "" && at.role == "" {
		return
	}
	if qs.misspelt[at] = keepSorted(qs.misspelt[at], q.Name, present); len(qs.misspelt[at]) == 0 {
		delete(qs.misspelt, at)
	}
}

// removeWhere removes the rules of a mount or namespace that is gone.
func (qs *quotas) removeWhere(seq uint64, gone func(*Quota) bool) {
	var ids []quotaID
	qs.byName.Scan(func(q *Quota) bool {
		if gone(q) {
			ids = append(ids, quotaID{q.Kind, q.Name})
		}
		return true
	})
	for _, id := range ids {
		qs.remove(id)
		qs.changed = seq
	}
}

func (c *core) applyPutQuota(r *Result, m *command.PutQuota) {
	q := quotaFromRecord(m)
	if r.Err = c.checkQuota(q); r.Err != nil {
		return
	}
	q.Seq, q.Pressure = c.seq, Relaxed
	c.quotas.put(q)
	c.quotas.changed = c.seq
	if q.Kind == LeaseCount {
		c.notePressure(q)
	}
}

func (c *core) checkQuota(q *Quota) *lease.Error {
	if err := c.checkNamespaceOpen(q.Namespace); err != nil {
		return err
	}
	m, ok := c.mounts.Get(q.MountID)
	other := c.quotas.byPlace[q.place()]
	switch {
	case q.Name == "" || q.Kind != LeaseCount && q.Kind != RateLimit:
		return lease.Errorf(lease.Invalid, "a quota needs a name and a known kind")
	case q.MountID != "" && (!ok || m.Namespace != q.Namespace):
		return lease.Errorf(lease.Invalid, "the mount of the quota is gone")
	case q.Role != "" && (q.MountID == "" || q.Path != "" || !strings.HasPrefix(m.Path, authPath) || c.isTokenMount(m)):
		return lease.Errorf(lease.Invalid, "a quota for a role needs the path of an auth method, and nothing below it")
	case q.Kind == LeaseCount && (q.MountID == "" && q.Path != "" || strings.Contains(q.Path, "*")):
		return lease.Errorf(lease.Invalid, "invalid mount path %q", q.Path)
	case q.Kind == LeaseCount && q.MaxLeases <= 0:
		return lease.Errorf(lease.Invalid, "'max_leases' is invalid")
	case q.Kind == RateLimit && (!(q.Rate > 0) || q.Interval <= 0 || q.BlockInterval < 0):
		return lease.Errorf(lease.Invalid, "'rate' is invalid")
	case other != nil && other.Name != q.Name:
		return lease.Errorf(lease.Invalid, "quota rule with similar properties exists under the name %q", other.Name)
	case c.quotas.byName.Len() >= maxQuotas && c.quotas.get(quotaID{q.Kind, q.Name}) == nil:
		return lease.Errorf(lease.Limited, "there are %d quotas: delete some first", maxQuotas)
	}
	return nil
}

func (c *core) applyDeleteQuota(_ *Result, m *command.DeleteQuota) {
	c.quotas.remove(quotaID{QuotaKind(m.Kind), m.Name})
	c.quotas.changed = c.seq
}

// applySetQuotaConfig changes the settings that the command has and keeps the others, so that two changes at the same time do not
// undo each other.
func (c *core) applySetQuotaConfig(r *Result, m *command.SetQuotaConfig) {
	conf := c.quotas.settings()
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
			r.Err = lease.Errorf(lease.Invalid, "'warn_at' must be a percentage from 1 to 100, got %d", *m.WarnAt)
			return
		}
		conf.WarnAt = int(*m.WarnAt)
	}
	c.quotas.config, c.quotas.changed = &conf, c.seq
}

// record returns the settings for a snapshot, nil if nobody changed them.
func (qc *QuotaConfig) record() *command.SetQuotaConfig {
	if qc == nil {
		return nil
	}
	warnAt := uint32(qc.WarnAt)
	return &command.SetQuotaConfig{AuditRefusals: &qc.AuditRefusals, ResponseHeaders: &qc.ResponseHeaders, WarnAt: &warnAt,
		ExemptPaths: &command.Paths{Paths: qc.ExemptPaths}, AbsoluteExemptPaths: &command.Paths{Paths: qc.AbsoluteExemptPaths}}
}

// QuotaRecord converts a quota for PutQuota.
func QuotaRecord(q *Quota) *command.PutQuota {
	return &command.PutQuota{Kind: uint32(q.Kind), Name: q.Name, Namespace: q.Namespace, MountId: q.MountID, Path: q.Path, Role: q.Role,
		Inheritable: q.Inheritable, MaxLeases: uint64(max(q.MaxLeases, 0)), IncludeSecrets: q.IncludeSecrets,
		Rate: q.Rate, SecondaryRate: q.SecondaryRate, Interval: int64(q.Interval), BlockInterval: int64(q.BlockInterval),
		GroupBy: q.GroupBy, Cluster: q.Cluster, Additive: q.Additive, Seq: q.Seq, Pressure: uint32(q.Pressure)}
}

func quotaFromRecord(m *command.PutQuota) *Quota {
	below := m.Path
	if below != "" {
		below += "/"
	}
	return &Quota{below: below, Kind: QuotaKind(min(m.Kind, math.MaxUint8)), Name: m.Name, Namespace: m.Namespace, MountID: m.MountId, Path: m.Path, Role: m.Role,
		Inheritable: m.Inheritable, MaxLeases: int(min(m.MaxLeases, math.MaxInt32)), IncludeSecrets: m.IncludeSecrets,
		Rate: m.Rate, SecondaryRate: m.SecondaryRate, Interval: time.Duration(m.Interval), BlockInterval: time.Duration(m.BlockInterval),
		GroupBy: m.GroupBy, Cluster: m.Cluster, Additive: m.Additive, Seq: m.Seq, Pressure: Pressure(min(m.Pressure, uint32(Full)))}
}

// Quota returns a rule by kind and name, or nil.
func (v *View) Quota(kind QuotaKind, name string) *Quota { return v.c.quotas.get(quotaID{kind, name}) }

// Quotas calls fn with the rules of one kind by name.
func (v *View) Quotas(kind QuotaKind, fn func(*Quota) bool) {
	v.c.quotas.byName.Ascend(&Quota{Kind: kind}, func(q *Quota) bool { return q.Kind == kind && fn(q) })
}

// QuotaConfig returns the settings of all quotas.
func (v *View) QuotaConfig() QuotaConfig { return v.c.quotas.settings() }

// QuotasChanged returns a number that changes with every change of a rule or of the settings. Nodes may return different numbers.
func (v *View) QuotasChanged() uint64 { return v.c.quotas.changed }
