package fsm

import (
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table/quotas"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// checkQuotas compares the use of every quota with a count of all leases.
func (c *core) checkQuotas(fail *failures) {
	c.quotas.Ascend(LeaseCount, "", func(q *Quota) bool {
		at := quotas.Place{Namespace: q.Namespace, MountID: q.MountID, Path: q.Path, Role: q.Role}
		if !q.Additive && c.quotas.At(at) != q {
			fail.add("quota %q is not found by its place", q.Name)
		}
		want := c.naiveUse(q, c.now)
		for _, enough := range []int{0, 1, want, want + 1, 1000} {
			if got := c.used(q, c.now, enough); got < want || (got > want && got >= enough) {
				fail.add("%+v counts %d, want %d (enough: %d)", *q, got, want, enough)
			}
		}
		return true
	})
}

// naiveUse counts the leases of a quota by looking at all of them.
func (c *core) naiveUse(q *Quota, now lease.Time) (n int) {
	role, below := q.Names(c.foldsNames(q.MountID))
	ofLogins := q.IncludeSecrets && q.MountID != ""
	for _, r := range c.byIssue() {
		l := r.Lease
		in := c.naivelyIn(q, l.Namespace)
		// Only logins with a role are followed into other namespaces. The API refuses such a quota without one.
		// The root namespace is below none, although histories also give its leases to tokens of other namespaces.
		if t := c.tokens.Get(l.Owner); t != nil && ofLogins && role != "" && c.level >= feature.Names && l.Namespace != "" {
			in = c.mounts.LoginNamespace(t) == q.Namespace
		}

		byStatus := l.Ending == nil
		byTime := c.naiveStatus(l, now-now%lease.Time(time.Second)) <= lease.Active
		m, _ := c.mounts.Get(l.MountID)
		switch {
		case !in, l.Path() == lease.WrappingPath && (q.MountID != "" || outsideQuotas(l, c.tokens.Get(l.Owner))):
		case ofLogins:
			of, _ := c.mounts.Get(q.MountID)
			if byStatus && c.requester(l).Login == (lease.Login{Auth: of.Path, Role: role}) {
				n++
			}
		case q.Role != "":
			if byStatus && l.MountID == q.MountID && l.Role == role {
				n++
			}
		case byTime && (q.MountID == "" || (l.MountID == q.MountID && strings.HasPrefix(l.ID+"/", m.Path+below))):
			n++
		}
	}
	return n
}

// naivelyIn reports whether a quota is for a namespace.
func (c *core) naivelyIn(q *Quota, namespace string) bool {
	of, _ := c.mounts.Namespace(q.Namespace)
	ns, _ := c.mounts.Namespace(namespace)
	return ns == of || (q.Inheritable && q.MountID == "" && strings.HasPrefix(ns.Path, of.Path))
}

// NaiveQuotaFull reports whether a quota refuses what a command would lease at now. It looks at all quotas and all leases.
func (v *View) NaiveQuotaFull(cmd Command, now lease.Time) bool {
	c := v.c
	l, login := &lease.Lease{Source: new(lease.Source), Request: new(lease.Request)}, lease.Login{}
	grant := func(g *command.Grant) {
		l.ID, l.Namespace, l.MountID = g.Id, g.Namespace, g.MountId
		if t := c.tokens.Get(g.Owner); t != nil {
			login = c.requester(c.leases.Get(t.LeaseID).Lease).Login
		}
	}

	switch m := cmd.(type) {
	case *command.Issue:
		grant(m.Grant)
	case *command.Reserve:
		grant(m.Grant)
	case *command.CreateToken:
		if m.Token.Path == lease.WrappingPath {
			return false
		}
		l.ID, l.Namespace, l.MountID, l.Kind = m.Token.LeaseId, m.Token.Namespace, m.MountId, lease.OfToken
		if m.MountId == "" {
			mount, _ := c.tokenMount(l.Namespace)
			l.MountID = mount.ID
		} else if mount, ok := c.mounts.Get(m.MountId); ok {
			login = lease.Login{Auth: mount.Path, Role: m.Token.Role}
		}
		if inherited := c.inheritedLogin(m.Token.Parent); inherited != nil {
			login = *inherited
		}
		l.Role = m.Token.Role
	default:
		return false
	}

	if _, ok := c.mounts.Namespace(l.Namespace); !ok {
		return false
	}

	full := func(q *Quota) bool { return c.naiveUse(q, now) >= q.MaxLeases }
	var rules []*Quota
	holder := false
	v.Quotas(LeaseCount, func(q *Quota) bool {
		of, _ := c.mounts.Get(q.MountID)
		below := q.MountID == "" || (q.MountID == l.MountID && strings.HasPrefix(l.ID, strings.TrimSuffix(of.Path+q.Path, "/")+"/"))
		if c.naivelyIn(q, l.Namespace) && below && (q.Role == "" || (l.Kind == lease.OfToken && q.Role == l.Role)) {
			rules = append(rules, q)
		}
		if q.IncludeSecrets && q.Namespace == l.Namespace && login == (lease.Login{Auth: of.Path, Role: q.Role}) {
			holder = holder || full(q)
		}
		return true
	})

	if len(rules) == 0 {
		return holder
	}

	specific := func(q *Quota) int {
		n := len(q.Namespace) + 100*len(q.Path)
		if ns, _ := c.mounts.Namespace(q.Namespace); ns != nil {
			n += len(ns.Path)
		}
		if q.MountID != "" {
			n += 50
		}
		if q.Role != "" {
			n += 10_000
		}
		return n
	}
	return holder || full(slices.MaxFunc(rules, func(a, b *Quota) int { return specific(a) - specific(b) }))
}
