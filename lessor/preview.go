package lessor

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// previewSample is the number of leases that is enough to estimate the groups. If there are fewer, all of them are used.
	previewSample = 2000
	// previewSecrets is how many secrets of one token are offered to the sample. The others are only counted.
	previewSecrets = 2000
	// previewStep is about how many leases are looked at under one lock.
	previewStep     = 2000
	previewExamples = 10 // how many lease IDs a preview names
	previewGroups   = 10 // how many groups of each kind it shows
)

// Preview describes the leases that a revocation would end.
type Preview struct {
	Leases      int // the number of leases, including those that depend on tokens
	LookedAt    int // the number of leases from which the groups are estimated; they are exact if it is not less than Leases
	Undestroyed int // other leases, which have ended and whose credentials are still to be destroyed

	Mounts, Roles, Owners []Group        // the largest groups first; Owners are by display name
	Logins                []Group        // the largest groups first, by the method and role of the requester's login
	Oldest, Newest        lease.Time     // the earliest and latest issue among the leases that were visited
	Examples              []string       // the IDs of some of the leases
	Waiting               []*lease.Mount // mounts of these leases whose targets do not respond, or that are frozen
	Duration              time.Duration  // the estimated time to destroy the credentials, by earlier revocations and limits; 0 if unknown

	NearestNames []string // if a display name finds nothing: similar ones that have leases
}

// Preview returns what revoking the leases that match would end, and changes nothing. It looks at the state in short steps, so it
// is not one point in time.
func (l *Lessor) Preview(ctx context.Context, ns string, of Criteria, now lease.Time) (*Preview, error) {
	p := &previewing{now: now, out: &Preview{}, mounts: map[string]*Group{}, roles: map[mountRole]*Group{},
		owners: map[string]*Group{}, logins: map[string]*Group{}, covered: map[string]bool{}, endpoints: map[lease.Endpoint]bool{}}

	var err error
	missing := false
	l.replica.Read(func(v *fsm.View) {
		missing = of.OneLease && v.Lease(of.Prefix) == nil
		p.search.Criteria, p.search.Accessor, err = l.resolve(v, ns, of)
		p.search.Namespace, p.search.Now, p.search.Limit = ns, now, previewStep
		p.known, p.out.Undestroyed = p.total(v), p.undestroyed(v)
	})
	if err != nil {
		return nil, err
	}

	if missing {
		return &Preview{}, nil
	}

	// Without any criterion the preview would describe all leases, which no revocation can ask for.
	if p.search.Criteria == (lease.Criteria{}) && p.search.Accessor == "" {
		return nil, lease.Errorf(lease.Invalid,
			"specify what to revoke: a prefix, a mount, an accessor or another criterion of sys/leases/search")
	}

	// If the counters know the number of leases, a sample is enough for the groups. spread takes it from a range of IDs, so it cannot
	// select by role.
	if p.known > previewSample && p.search.Role == "" {
		l.replica.Read(p.spread)
	} else if err := p.countAll(ctx, l.replica.Read); err != nil {
		return nil, &lease.Error{Code: lease.Unavailable, Message: "the preview timed out: narrow it by a prefix or a mount", Err: err}
	}
	p.out.Leases = max(p.out.Leases, p.known)

	for some := range slices.Chunk(p.sample.leases, previewStep) {
		l.replica.Read(func(v *fsm.View) { p.group(v, some) })
	}
	l.replica.Read(p.finish)

	if err := l.previewRequester(ctx, ns, of, now, p.out); err != nil {
		return nil, err
	}
	return p.out, nil
}

type mountRole struct{ mountID, role string }

// previewing is one call of Preview.
type previewing struct {
	search fsm.Search
	now    lease.Time
	known  int // the number of leases, if counters know it; otherwise 0
	out    *Preview
	tokens []branch // the tokens whose dependents are still to be counted
	sample sample
	// covered says, by the hash of a token, whether its secrets depend on a lease that matches, and so are counted with that one.
	covered map[string]bool

	endpoints map[lease.Endpoint]bool // the endpoints of the leases in the sample

	mounts map[string]*Group    // the groups by mount UUID
	roles  map[mountRole]*Group // the groups by mount UUID and role
	owners map[string]*Group    // the groups by display name
	logins map[string]*Group    // the groups by method and role
}

// branch is a position in a walk through a tree of tokens: the hash of a token, and that of its last child that was visited. after is empty
// before the first child.
type branch struct{ token, after string }

// total returns the number of pending and active leases that match, if counters know it, and otherwise 0. They know it if the only
// criterion is a prefix, a mount, or a mount and one of its roles, and no token can match that other leases would end with.
func (p *previewing) total(v *fsm.View) int {
	k := p.search.Criteria
	if p.search.Accessor != "" {
		return 0
	}

	// Tokens that can have dependents have their leases below auth/, so the counters are not used for a prefix or a mount there.
	if k.Prefix != "" && k == (lease.Criteria{Prefix: k.Prefix}) && !lease.Within(k.Prefix, "auth") {
		n := v.Stats(p.search.Namespace, k.Prefix, p.now, "", 0).Tally
		return n[lease.Pending] + n[lease.Active]
	}

	m := v.Mount(k.MountID)
	if m == nil || k != (lease.Criteria{MountID: k.MountID, Role: k.Role}) || strings.HasPrefix(m.Path, "auth/") {
		return 0
	}

	n := v.MountCounts(k.MountID)
	if k.Role != "" {
		n = v.RoleCounts(k.MountID, k.Role)
	}
	return n[lease.Pending] + n[lease.Active]
}

// undestroyed returns the number of leases that have ended and are still there, if a prefix or a mount is the only criterion. Such a
// revocation tries them again, and with force forgets them.
func (p *previewing) undestroyed(v *fsm.View) int {
	k := p.search.Criteria

	// A mount alone is treated as the prefix that is its path.
	if m := v.Mount(k.MountID); m != nil && k.Prefix == "" {
		k.Prefix, k.MountID = m.Path, ""
	}

	if p.search.Accessor != "" || k.Prefix == "" || k != (lease.Criteria{Prefix: k.Prefix}) {
		return 0
	}
	n := v.Stats(p.search.Namespace, k.Prefix, p.now, "", 0).Tally
	return n[lease.Revoking] + n[lease.Irrevocable]
}

// spread fills the sample with leases from the whole range of a mount or a prefix. total has made sure that no other leases depend on
// these.
func (p *previewing) spread(v *fsm.View) {
	v.Spread(&p.search, previewSample, func(l *lease.Lease) {
		if l.Status != lease.Pending && v.EndsByItself(l, &p.search.Criteria) {
			p.add(l)
		}
	})
}

// countAll goes through all leases that match, and those that depend on them. If counters know how many there are, it stops when the sample
// is large enough.
func (p *previewing) countAll(ctx context.Context, read func(func(*fsm.View))) error {
	// Cancelling ends the goroutine of find after an early return.
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	for leases := range find(ctx, p.search, read) {
		read(func(v *fsm.View) { p.addFound(v, leases) })
		for len(p.tokens) > 0 && ctx.Err() == nil {
			read(p.descend)
		}
		if p.known > 0 && p.sample.seen >= previewSample {
			return nil
		}
	}
	return ctx.Err()
}

// find runs a search in a goroutine, and sends the leases of each step on the channel that it returns. So it looks for the next ones while
// the caller works. The channel is closed at the end of the search, or early if ctx ends. A caller that stops reading must cancel ctx.
func find(ctx context.Context, s fsm.Search, read func(func(*fsm.View))) <-chan []*lease.Lease {
	steps := make(chan []*lease.Lease, 1)
	go func() {
		defer close(steps)
		for more := true; more; {
			var found fsm.Found
			read(func(v *fsm.View) { found = v.Search(&s) })
			s.After, more = found.Next, found.More
			select {
			case steps <- found.Leases:
			case <-ctx.Done():
				return
			}
		}
	}()
	return steps
}

// addFound counts and adds the leases that a search has found, unless they have ended or depend on a token that matches too. descend counts
// the latter with that token.
func (p *previewing) addFound(v *fsm.View, leases []*lease.Lease) {
	for _, l := range leases {
		if p.isCovered(v, l) || !v.EndsByItself(l, &p.search.Criteria) {
			continue
		}
		p.out.Leases++
		p.add(l)

		// What depends on a token ends with it, whether or not it matches.
		if l.Kind == lease.OfToken {
			p.tokens = append(p.tokens, branch{token: l.Owner})
		}
	}
}

// maxCovered bounds the memory of previewing.covered.
const maxCovered = 1 << 17

// isCovered reports whether a lease is a secret that is counted with a token above it. The answer is the same for all secrets of a token,
// and is cached.
func (p *previewing) isCovered(v *fsm.View, l *lease.Lease) bool {
	if l.Kind == lease.OfToken {
		return false
	}
	covered, known := p.covered[l.Owner]
	if !known {
		covered = v.DependsOnMatch(l, &p.search.Criteria)
		if len(p.covered) < maxCovered {
			p.covered[l.Owner] = covered
		}
	}
	return covered
}

// descend counts about previewStep more of the leases that depend on p.tokens: their secrets, their descendants, and the secrets of those.
func (p *previewing) descend(v *fsm.View) {
	for left := previewStep; left > 0 && len(p.tokens) > 0; left-- {
		at := len(p.tokens) - 1
		of := p.tokens[at]

		// A token's secrets are counted before its first child.
		if of.after == "" {
			p.out.Leases += v.EachSecret(of.token, previewSecrets, func(l *lease.Lease) {
				p.add(l)
				left--
			})
		}

		v.ChildrenAfter(of.token, of.after, func(child string) bool {
			p.tokens[at].after = child
			p.tokens = append(p.tokens, branch{token: child})
			p.out.Leases++
			if l := v.Lease(v.Token(child).LeaseID); l != nil {
				p.add(l)
			}
			left--
			return left > 0
		})

		// A token is done once it has no further children.
		if len(p.tokens) == at+1 {
			p.tokens = p.tokens[:at]
		}
	}
}

// add notes the issue time of a lease, and offers it to the examples and the sample. It does not count the lease.
func (p *previewing) add(l *lease.Lease) {
	out := p.out
	if out.Oldest == 0 || l.IssueTime < out.Oldest {
		out.Oldest = l.IssueTime
	}
	out.Newest = max(out.Newest, l.IssueTime)

	if len(out.Examples) < previewExamples {
		out.Examples = append(out.Examples, l.ID)
	}
	p.sample.add(l)
}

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
		count(p.owners, who.DisplayName, l.Status)
		count(p.logins, who.Auth+who.Role, l.Status)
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

	for name, g := range p.owners {
		g.Key = name
	}
	for login, g := range p.logins {
		g.Key = login
	}

	out.LookedAt = len(p.sample.leases)
	out.Logins = p.largest(slices.Collect(maps.Values(p.logins)))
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
