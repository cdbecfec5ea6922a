package fsm

import (
	"cmp"
	"slices"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/fsm/table/quotas"
	"github.com/leasehold/leasehold/internal/lease"
)

// usesAtOnce is how many quotas QuotaUses looks at in one view.
const usesAtOnce = 200

// QuotaUses calls fn with every lease count quota, in order of names, and with the number of leases that it counts at now. It reads the
// state in steps, so that commands do not wait long however many quotas there are. The state may change between the steps.
func (s *State) QuotaUses(now lease.Time, fn func(v *View, q *Quota, used int)) {
	for after, more := "", true; more; {
		s.Read(func(v *View) {
			n := 0
			more = false
			v.c.quotas.Ascend(LeaseCount, after, func(q *Quota) bool {
				// A step begins at the last quota of the step before, which fn has seen already.
				switch {
				case q.Name == after:
					return true
				case n == usesAtOnce:
					more = true
					return false
				}

				n, after = n+1, q.Name
				fn(v, q, v.c.used(q, now, 0))
				return true
			})
		})
	}
}

// quotaSamples is the maximum number of leases that QuotaUsers looks at.
const quotaSamples = 1000

// QuotaUser is a requester whose leases a quota counts.
type QuotaUser struct {
	Namespace   string // the ID of the namespace; set only by QuotaLogins
	DisplayName string
	lease.Login
	Leases int // the number of its leases, which may be an estimate
}

// QuotaUsers returns the requesters with the most leases under a quota, at most limit of them, the largest first. If there are many leases,
// it looks only at an evenly spread sample, and the numbers are estimates.
func (v *View) QuotaUsers(q *Quota, now lease.Time, limit int) (users []QuotaUser, estimated bool) {
	return v.quotaUsersBy(q, now, limit, func(_ *lease.Lease, who lease.Requester) QuotaUser {
		// An orphan uses no quota of its creator, so it keeps its own name here.
		if who.Orphan {
			return QuotaUser{DisplayName: who.DisplayName, Login: who.Login}
		}
		return QuotaUser{DisplayName: who.Holder().Name, Login: who.Login}
	})
}

// QuotaLogins is like QuotaUsers, but groups the leases by login and namespace. Only logins without a role, such as plain tokens, are told
// apart by their display names.
func (v *View) QuotaLogins(q *Quota, now lease.Time, limit int) (logins []QuotaUser, estimated bool) {
	return v.quotaUsersBy(q, now, limit, func(l *lease.Lease, who lease.Requester) QuotaUser {
		user := QuotaUser{Namespace: l.Namespace, Login: who.Login}
		if who.Role == "" {
			user.DisplayName = who.DisplayName
		}
		return user
	})
}

// quotaUsersBy implements QuotaUsers and QuotaLogins. userOf returns the user for whom a lease is counted.
func (v *View) quotaUsersBy(q *Quota, now lease.Time, limit int,
	userOf func(*lease.Lease, lease.Requester) QuotaUser) (users []QuotaUser, estimated bool) {
	c, spans, total := v.c, v.c.spansOf(q), 0
	for _, s := range spans {
		total += s.To - s.From
	}
	step := max(1, (total+quotaSamples-1)/quotaSamples)

	// Look at every step-th lease. skip carries the rest of a step over from one span to the next.
	found, living := make(map[QuotaUser]int), 0
	skip := 0
	for _, s := range spans {
		at := s.From + skip
		for ; at < s.To; at += step {
			// Leases that have ended, and those that no quota counts, are left out.
			l := c.leases.Nth(at)
			if l.Status > lease.Active || l.Expired(now) || outsideQuotas(l, c.tokens.Get(l.Owner)) {
				continue
			}

			who := c.requester(l)
			if q.Role != "" && !c.countsForRole(q, l, who.Login) {
				continue
			}

			living++
			found[userOf(l, who)]++
		}
		skip = at - s.To
	}

	// If only a sample was counted, it is scaled up to the exact use of the quota.
	used := c.used(q, now, 0)
	for who, n := range found {
		who.Leases = n
		if step > 1 {
			who.Leases = max(1, n*used/living)
		}
		users = append(users, who)
	}

	// The names break ties, so that the result does not depend on the order of the map.
	slices.SortFunc(users, func(a, b QuotaUser) int {
		return cmp.Or(b.Leases-a.Leases, cmp.Compare(a.Auth, b.Auth), cmp.Compare(a.Role, b.Role),
			cmp.Compare(a.DisplayName, b.DisplayName), cmp.Compare(a.Namespace, b.Namespace))
	})
	return users[:min(limit, len(users))], step > 1
}

// countsForRole reports whether a quota for a role counts a living lease, which was requested with a login.
func (c *core) countsForRole(q *Quota, l *lease.Lease, login lease.Login) bool {
	role, _ := q.Names(c.foldsNames(q.MountID))
	m, ok := c.mounts.Get(q.MountID)
	if !ok || login != (lease.Login{Auth: m.Path, Role: role}) {
		return false
	}
	return c.homeOf(c.leases.Get(l.ID)) == q.Namespace
}

// spansOf returns ranges of the tree of leases that contain those which a quota counts. They may contain others too.
func (c *core) spansOf(q *Quota) []leases.Span {
	if q.Global() {
		return []leases.Span{{To: c.leases.Counts().Total()}}
	}

	// A quota for a mount counts only leases below its path, unless it includes the secrets of a role's logins, which can be in any mount.
	if m, ok := c.mounts.Get(q.MountID); ok && !q.IncludeSecrets {
		_, below := q.Names(c.foldsNames(q.MountID))
		return []leases.Span{c.leases.Below(q.Namespace, m.Path+below)}
	}

	// The namespaces below count for an inheritable quota of a namespace, and for a role's secrets, since a token may also lease there.
	spans := []leases.Span{c.leases.Below(q.Namespace, "")}
	if top, ok := c.mounts.Namespace(q.Namespace); ok && ((q.Inheritable && q.MountID == "") || q.IncludeSecrets) {
		c.mounts.EachBelow(top, func(ns *Namespace) { spans = append(spans, c.leases.Below(ns.ID, "")) })
	}
	return spans
}

// Quota returns a rule by kind and name, or nil.
func (v *View) Quota(kind QuotaKind, name string) *Quota { return v.c.quotas.Get(kind, name) }

// Quotas calls fn with the rules of one kind in order of names, while it returns true.
func (v *View) Quotas(kind QuotaKind, fn func(*Quota) bool) { v.c.quotas.Ascend(kind, "", fn) }

// QuotaConfig returns the settings of all quotas.
func (v *View) QuotaConfig() QuotaConfig { return v.c.quotas.Config() }

// QuotasChanged returns a number that changes with every change of a rule or of the settings. Nodes may return different numbers.
func (v *View) QuotasChanged() uint64 { return v.c.quotas.Changed() }

// QuotaRecord converts a quota for PutQuota.
func QuotaRecord(q *Quota) *command.PutQuota { return quotas.Record(q) }
