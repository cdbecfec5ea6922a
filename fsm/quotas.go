package fsm

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/fsm/table/mounts"
	"github.com/leasehold/leasehold/fsm/table/quotas"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// applyPutQuota stores a quota, if its namespace and mount exist and its settings fit them.
func (c *core) applyPutQuota(r *Result, cmd *command.PutQuota) {
	q := quotas.FromRecord(cmd)
	if r.Err = c.mounts.CheckOpen(q.Namespace); r.Err != nil {
		return
	}

	knownKind := q.Kind == LeaseCount || q.Kind == RateLimit || (q.Kind == Storage && c.level >= feature.StorageQuotas)
	switch m, ok := c.mounts.Get(q.MountID); {
	case q.Name == "" || !knownKind:
		r.Err = lease.Errorf(lease.Invalid, "a quota needs a name and a known kind")
	case q.MountID != "" && (!ok || m.Namespace != q.Namespace):
		r.Err = lease.Errorf(lease.Invalid, "the mount of the quota is gone")
	case q.Role != "" && (q.MountID == "" || q.Path != "" || !strings.HasPrefix(m.Path, mounts.AuthPath) || c.isTokenMount(m)):
		r.Err = lease.Errorf(lease.Invalid, "a quota for a role needs the path of an auth method, and nothing below it")
	default:
		r.Err = c.quotas.Put(q, c.seq)
	}

	// The new limit may be reached already.
	if r.Err == nil && q.Kind == LeaseCount {
		c.notePressure(q)
	}
}

// governing holds the quotas that decide about a new lease. The first is the most specific one for the lease's place. The second limits all
// leases of the logins with the role of the lease's owner. Either may be nil.
type governing [2]*Quota

// QuotaUse says how much of a quota of leases is used.
type QuotaUse struct {
	*Quota
	Used int  // the number of living leases that the quota counts
	Rose bool // the quota's Pressure has just risen, which was noted in the journal of events
}

// admit returns the error of a quota that refuses a new lease, nil if all allow it. owner is the token that leases, or the new token
// itself. No quota refuses a lease that is exempt. The quotas whose pressure the lease may change are left in r, for notePressures.
func (c *core) admit(r *Result, l *lease.Lease, owner *lease.Token, exempt bool) *lease.Error {
	if !c.quotas.LimitsLeases() || outsideQuotas(l, owner) {
		return nil
	}

	r.governing = c.governing(l, owner)
	for i, q := range r.governing {
		if q == nil {
			continue
		}

		// The exact count is costly, and is needed only if this lease may take the quota out of the range in which it is relaxed.
		_, relaxedBelow := c.quotas.Marks(q)
		exactFrom := relaxedBelow - 1
		used := c.used(q, c.now, exactFrom)
		if used >= q.MaxLeases && !exempt {
			return c.quotaFull(q, l)
		}

		// A quota that is relaxed and stays so has nothing to note.
		if used < exactFrom && q.Pressure == Relaxed {
			r.governing[i] = nil
		}
	}
	return nil
}

// outsideQuotas reports whether no quota counts or refuses a lease. That holds for a token that wraps another call's response, since what
// it wraps exists already. owner may be nil.
func outsideQuotas(l *lease.Lease, owner *lease.Token) bool {
	return l.Path() == lease.WrappingPath && (owner == nil || !owner.InQuotas)
}

// quotaFull returns the error for a lease that a quota refuses. Vault's text comes first.
func (c *core) quotaFull(q *Quota, l *lease.Lease) *lease.Error {
	// The namespace exists, because its quotas are deleted with it.
	ns, _ := c.mounts.Namespace(q.Namespace)
	mountPath := c.mounts.PathOf(q.MountID)

	err := lease.Errorf(lease.Limited, "request path %q: lease count quota exceeded", l.Path()).WithCode(lease.CodeLeaseQuotaExceeded)
	err.Details = []string{fmt.Sprintf("the quota %q allows %d leases %s, and they are all in use: "+
		"revoke some or wait until they end. Whoever may update sys/quotas/lease-count/%s can raise the limit",
		q.Name, q.MaxLeases, q.Describe(ns.Path, mountPath), q.Name)}
	return err
}

// governing returns the quotas that decide about a new lease.
func (c *core) governing(l *lease.Lease, owner *lease.Token) (g governing) {
	// A wrapping token has no login and is not below the path of its mount, so only the quotas of namespaces count it.
	if l.Path() == lease.WrappingPath {
		return governing{c.quotaOfNamespace(l.Namespace)}
	}

	at := quotas.Place{Namespace: l.Namespace, MountID: l.MountID}

	// For the lease of a token, a quota for its role is more specific than any for a path.
	if l.Kind == lease.OfToken && l.Role != "" {
		at.Role = l.Role
		g[0] = c.quotas.Strictest(at, c.foldsNames, anyQuota)
		at.Role = ""
	}
	if g[0] == nil {
		g[0] = c.quotaOfPath(at, l)
	}

	if c.quotas.IncludesSecrets() {
		g[1] = c.quotaOfHolder(l, owner)
	}

	// A quota that applies for both reasons is checked only once.
	if g[1] == g[0] {
		g[1] = nil
	}
	return g
}

func anyQuota(*Quota) bool { return true }

// foldsNames reports whether the quotas of a mount apply to a name in whatever case they spell it.
func (c *core) foldsNames(mountID string) bool {
	m, ok := c.mounts.Get(mountID)
	return ok && c.level >= feature.Names && lease.FoldsNames(m.Path)
}

// quotaOfPath returns the most specific quota for the path of a lease: a path below its mount, the mount, its namespace, an
// inheritable one of the namespaces above, or that of the cluster.
func (c *core) quotaOfPath(at quotas.Place, l *lease.Lease) *Quota {
	// The directories of the lease's ID below its mount are tried first, the longest first.
	if m, ok := c.mounts.Get(l.MountID); ok && strings.HasPrefix(l.ID, m.Path) {
		below := l.ID[len(m.Path):]
		for end := strings.LastIndexByte(below, '/'); end > 0; end = strings.LastIndexByte(below[:end], '/') {
			at.Path = below[:end]
			if q := c.quotas.Strictest(at, c.foldsNames, anyQuota); q != nil {
				return q
			}
		}
	}

	at.Path = ""
	if q := c.quotas.At(at); q != nil {
		return q
	}
	return c.quotaOfNamespace(l.Namespace)
}

// quotaOfNamespace returns the quota of a namespace, or else the nearest inheritable one above it; nil if there is none. The quota of the
// root namespace is that of the cluster.
func (c *core) quotaOfNamespace(id string) *Quota {
	for ns, _ := c.mounts.Namespace(id); ns != nil; ns = c.mounts.Enclosing(ns.Path) {
		if q := c.quotas.At(quotas.Place{Namespace: ns.ID}); q != nil && (q.Inheritable || ns.ID == id) {
			return q
		}
		if ns.ID == "" {
			break
		}
	}
	return nil
}

// quotaOfHolder returns the quota for all leases of the logins with the owner's role, in their namespace and below it; nil if there is
// none.
func (c *core) quotaOfHolder(l *lease.Lease, owner *lease.Token) *Quota {
	// A new token is not stored yet, so its login has to be worked out. That of a stored one is in the index.
	var login lease.Login
	if l.Kind == lease.OfToken {
		login = c.mounts.LoginOf(owner, l)
	} else if r := c.leases.Get(owner.LeaseID); r != nil {
		login = r.Principal().Login
	}
	if login.Role == "" {
		return nil
	}

	home := l.Namespace
	if c.level >= feature.Names {
		home = c.mounts.LoginNamespace(owner)
	}

	at := quotas.Place{Namespace: home, MountID: c.mounts.IDAt(home, login.Auth), Role: login.Role}
	return c.quotas.Strictest(at, c.foldsNames, func(q *Quota) bool { return q.IncludeSecrets })
}

// used returns how many living leases a quota counts at now, open intents included. If the result is less than enough, it is only
// an upper bound, which costs less than the exact number.
//
// The counts of paths, mounts and namespaces go by the same status as View.Stats, but see outsideQuotas. A rule for a role
// counts by stored status: a lease that has ended counts until its end has been processed.
func (c *core) used(q *Quota, now lease.Time, enough int) int {
	m, _ := c.mounts.Get(q.MountID)
	role, below := q.Names(c.foldsNames(q.MountID))
	switch {
	// A quota without a mount is for a namespace or the cluster.
	case m == nil:
		return c.usedInNamespaces(q, now, enough)

	case q.IncludeSecrets:
		living, guests := c.leases.LivingOfLogin(q.Namespace, lease.Login{Auth: m.Path, Role: role})
		if c.level < feature.Names {
			return living
		}
		return living + guests

	case q.Role != "":
		t := c.leases.RoleCounts(m.ID, role)
		return t[lease.Pending] + t[lease.Active]
	}
	return c.leases.Living(q.Namespace, m.Path, below, now, enough)
}

// usedInNamespaces computes used for a quota of the cluster or of a namespace. Its cost grows with the number of namespaces only if the
// whole cluster has enough leases or more.
func (c *core) usedInNamespaces(q *Quota, now lease.Time, enough int) int {
	if all := c.leases.Counts()[lease.Pending] + c.leases.Counts()[lease.Active]; all < enough {
		return all
	}
	if !q.Inheritable {
		return c.leases.Living(q.Namespace, "", "", now, enough)
	}

	top, ok := c.mounts.Namespace(q.Namespace)
	if !ok {
		return 0
	}

	// The cheap upper bounds are added up first. The exact counts are needed only if that sum reaches enough.
	sum := func(enough int) int {
		n := c.leases.Living(top.ID, "", "", now, enough)
		c.mounts.EachBelow(top, func(ns *Namespace) { n += c.leases.Living(ns.ID, "", "", now, enough) })
		return n
	}
	if bound := sum(math.MaxInt); bound < enough {
		return bound
	}
	return sum(0)
}

// notePressures calls notePressure for the quotas that admit has left in r, once the lease is stored. It puts those that are nearly or
// entirely full into r.Quotas.
func (c *core) notePressures(r *Result) {
	for _, q := range r.governing {
		if q == nil {
			continue
		}
		if use := c.notePressure(q); use != nil {
			r.Quotas = append(r.Quotas, use)
		}
	}
	r.governing = governing{}
}

// notePressure notes in the journal of events that a quota has become nearly or entirely full, and returns its use if it is either. The
// same pressure is noted again only if the use has been a tenth below the warning mark meanwhile, or the quota was written again.
func (c *core) notePressure(q *Quota) *QuotaUse {
	warnAt, calm := c.quotas.Marks(q)
	used := c.used(q, c.now, calm)

	now := Relaxed
	switch {
	case used >= q.MaxLeases:
		now = Full
	case used >= warnAt:
		now = NearlyFull
	}

	// A lower pressure is recorded only once the use has fallen well below the mark. Otherwise a quota near it would cause an event with
	// every other lease.
	rose := now > q.Pressure
	if rose || (now < q.Pressure && used < calm) {
		q = c.quotas.SetPressure(q, now)
	}
	if rose {
		c.noteEvent(&journal.Record{Seq: c.seq, Time: c.now, Kind: journal.Quota, ID: q.Name, Namespace: q.Namespace, Role: q.Role,
			Mount: c.mounts.PathOf(q.MountID), Error: fmt.Sprintf("%d of %d leases", used, q.MaxLeases)})
	}

	if now == Relaxed {
		return nil
	}
	return &QuotaUse{Quota: q, Used: used, Rose: rose}
}

// QuotaUse returns how many living leases a quota counts at now, open intents included. Its cost does not depend on their number.
func (v *View) QuotaUse(q *Quota, now lease.Time) int { return v.c.used(q, now, 0) }

// QuotaRefusal says why a lease would be refused.
type QuotaRefusal struct {
	Quota     string       // the name of the quota that is full
	Err       *lease.Error // the error for the lease
	Governing []string     // the names of all quotas that decide about the lease, full or not
}

// QuotaRefuses returns why a quota would refuse a lease of token at now, or nil. Of the lease only the ID, Namespace, Path, MountID, Role
// and Kind are used.
func (v *View) QuotaRefuses(l *lease.Lease, token *lease.Token, now lease.Time) *QuotaRefusal {
	c := v.c
	if !c.quotas.LimitsLeases() || outsideQuotas(l, token) {
		return nil
	}

	// A token that does not exist yet gets the mount and the login that applyCreateToken would give it. The arguments are not changed.
	if l.Kind == lease.OfToken {
		own, t := *l, *token
		if own.MountID == "" {
			if m, ok := c.tokenMount(l.Namespace); ok {
				own.MountID = m.ID
			}
		}
		c.inheritLogin(&t)
		l, token = &own, &t
	}

	g := c.governing(l, token)
	full := slices.IndexFunc(g[:], func(q *Quota) bool { return q != nil && c.used(q, now, q.MaxLeases) >= q.MaxLeases })
	if full < 0 {
		return nil
	}

	refusal := &QuotaRefusal{Quota: g[full].Name, Err: c.quotaFull(g[full], l)}
	for _, q := range g {
		if q != nil {
			refusal.Governing = append(refusal.Governing, q.Name)
		}
	}
	return refusal
}
