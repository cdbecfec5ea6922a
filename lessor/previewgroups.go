package lessor

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// sample is some of the leases that were added, evenly spread, or all if there are few.
type sample struct {
	leases []*lease.Lease // one of every 1<<sparse leases that were added
	sparse int            // how often the sample was halved
	seen   int            // how many leases were added
}

// add offers a lease to the sample, which takes it if the number of those before it is a multiple of 1<<sparse.
func (s *sample) add(l *lease.Lease) {
	if s.seen&(1<<s.sparse-1) == 0 {
		s.leases = append(s.leases, l)
	}
	s.seen++

	// When the sample is full, every other lease is dropped, and from now on half as many are taken.
	if len(s.leases) == 2*previewSample {
		for i := range previewSample {
			s.leases[i] = s.leases[2*i]
		}
		s.leases = s.leases[:previewSample]
		s.sparse++
	}
}

// group counts some leases of the sample in their groups, and notes their endpoints.
func (p *previewing) group(v *fsm.View, some []*lease.Lease) {
	for _, l := range some {
		count(p.mounts, l.MountID, l.Status)
		p.endpoints[l.Endpoint()] = true
		if l.Role != "" {
			count(p.roles, mountRole{l.MountID, l.Role}, l.Status)
		}

		who := v.Requester(l)
		holder := who.Holder()
		holder.Role, holder.ExactName = "", false
		count(p.owners, holder, l.Status)
		count(p.logins, who.Auth+who.Role, l.Status)
		if who.DisplayName != holder.Name {
			count(p.names, who.DisplayName, l.Status)
		}
	}
}

// count counts a lease with a status in the group of a key, which it creates if necessary.
func count[K comparable](groups map[K]*Group, key K, s lease.Status) {
	g := groups[key]
	if g == nil {
		g = new(Group)
		groups[key] = g
	}
	g.Tally[s]++
}

// asMet returns a copy of a mount whose Down is set only if a lease of the sample uses a connection that is down. Other outages would not
// hold the revocation up.
func (p *previewing) asMet(m *lease.Mount) *lease.Mount {
	met := *m
	met.Down = nil
	for i, d := range m.Outages {
		if p.endpoints[lease.Endpoint{MountID: m.ID, Connection: d.Connection}] {
			met.Down = &m.Outages[i]
		}
	}
	return &met
}

// finish names the groups, and finds what may hold the revocation up.
func (p *previewing) finish(v *fsm.View) {
	out := p.out
	for id, g := range p.mounts {
		m := v.Mount(id)
		if m == nil {
			continue
		}
		g.Key = m.Path
		g.Namespace = m.Namespace
		if m = p.asMet(m); m.Down != nil || m.IsFrozen(p.now) {
			out.Waiting = append(out.Waiting, m)
		}
	}

	for key, g := range p.roles {
		g.Key = key.role
		if m := v.Mount(key.mountID); m != nil {
			g.Mount = m.Path
			g.Namespace = m.Namespace
		}
	}

	for holder, g := range p.owners {
		g.Key, g.Auth, g.AuthNamespace = holder.Name, holder.Auth, holder.Namespace
	}
	for login, g := range p.logins {
		g.Key = login
	}
	for name, g := range p.names {
		g.Key = name
	}

	out.LookedAt = len(p.sample.leases)
	out.Logins = p.largest(slices.Collect(maps.Values(p.logins)))
	out.Tokens = p.largest(slices.Collect(maps.Values(p.names)))
	out.Mounts, out.Roles, out.Owners = p.largest(slices.Collect(maps.Values(p.mounts))), p.largest(slices.Collect(maps.Values(p.roles))),
		p.largest(slices.Collect(maps.Values(p.owners)))

	// The estimate comes last, because it needs the counts of the mounts as largest has scaled them.
	slices.SortFunc(out.Waiting, func(a, b *lease.Mount) int { return strings.Compare(a.Path, b.Path) })
	out.Duration = p.estimate(v)
}

// largest returns the largest groups, as they would be if all leases had been looked at. It scales the counts of all groups in place.
func (p *previewing) largest(groups []*Group) []Group {
	top := ranking{limit: previewGroups}
	for _, g := range groups {
		if p.out.LookedAt < p.out.Leases {
			for status, n := range g.Tally {
				g.Tally[status] = int(math.Round(float64(n) * float64(p.out.Leases) / float64(p.out.LookedAt)))
			}
		}
		top.add(*g)
	}
	return top.result()
}

// estimate returns how long destroying the credentials may take at the slowest mount. The rate of a mount is that of its latest larger
// revocation, or its revoke_rate if that is lower or there was none. Mounts with neither are left out.
func (p *previewing) estimate(v *fsm.View) time.Duration {
	longest := time.Duration(0)
	for id, g := range p.mounts {
		m := v.Mount(id)
		if m == nil {
			continue
		}

		leases := float64(g.Tally.Total())
		rate := latestRate(v, m)
		if limit := m.Config.RevokeRate; limit > 0 && (rate == 0 || rate > float64(limit)) {
			rate = float64(limit)
		}
		if rate > 0 {
			longest = max(longest, time.Duration(leases/rate*float64(time.Second)))
		}
	}
	return longest
}

// enoughToMeasure is how many leases a job must have removed for its rate to tell something about its target.
const enoughToMeasure = 20

// latestRate returns how many leases a second the latest finished job for a mount, or for a path in it, has removed; 0 if there is no such
// job. Jobs that were too small to measure, or that finished while paused, do not count.
func latestRate(v *fsm.View, m *lease.Mount) (rate float64) {
	v.Jobs(func(j *lease.Job) bool {
		took := j.Finished.Sub(j.Started)
		if j.State == lease.JobFinished && j.Done >= enoughToMeasure && took > 0 && !j.Paused && j.Selector.Namespace == m.Namespace &&
			strings.HasPrefix(j.Selector.Display+"/", m.Path) {
			rate = float64(j.Done) / took.Seconds()
		}
		return rate == 0
	})
	return rate
}
