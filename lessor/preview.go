package lessor

import (
	"context"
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

	Mounts, Roles, Owners []Group        // the largest groups first; Owners are by holder
	Logins                []Group        // the largest groups first, by the method and role of the requester's login
	Tokens                []Group        // the largest groups first, by the name of the requesting token where that is not its holder's
	Oldest, Newest        lease.Time     // the earliest and latest issue among the leases that were visited
	Examples              []string       // the IDs of some of the leases
	Waiting               []*lease.Mount // mounts of these leases whose targets do not respond, or that are frozen
	Duration              time.Duration  // the estimated time to destroy the credentials, by earlier revocations and limits; 0 if unknown

	NearestNames []string // if a display name finds nothing: similar ones that have leases

	// OrphanLeases end only if the criteria include the holder's orphans. Then the other fields count them too.
	OrphanLeases   int
	Orphans        []Group // the largest groups of them first, by the name and the namespace of their orphan
	OrphansLeftOut bool    // there are others in namespaces that the OrphanCheck has denied
}

// Preview returns what revoking the leases that match would end, and changes nothing. It looks at the state in short steps, so it
// is not one point in time.
func (l *Lessor) Preview(ctx context.Context, ns string, of Criteria, now lease.Time, check OrphanCheck) (*Preview, error) {
	p := newPreviewing(now)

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

	if err := l.checkHolder(ctx, of, p.search); err != nil {
		return nil, err
	}
	if err := l.countPreview(ctx, p, check); err != nil {
		return nil, err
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

// countPreview counts the leases of a preview, and takes its sample.
func (l *Lessor) countPreview(ctx context.Context, p *previewing, check OrphanCheck) error {
	// If the counters know the number of leases, a sample is enough for the groups. spread takes it from a range of IDs, so it cannot
	// select by role.
	if p.known > previewSample && p.search.Role == "" {
		l.replica.Read(p.spread)
		return nil
	}

	s := p.search
	if err := p.countAll(ctx, l.replica.Read); err != nil {
		return err
	}
	if s.Reach == lease.WithOrphans {
		if err := l.countOrphansBelow(ctx, s, p, check); err != nil {
			return err
		}
	}
	return l.previewOrphans(ctx, s, p.out, check)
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
	// isCountedElsewhere, unless it is nil, rules out leases that the search finds.
	isCountedElsewhere func(*fsm.View, *lease.Lease) bool

	endpoints map[lease.Endpoint]bool // the endpoints of the leases in the sample

	mounts map[string]*Group       // the groups by mount UUID
	roles  map[mountRole]*Group    // the groups by mount UUID and role
	owners map[lease.Holder]*Group // the groups by holder, without its role
	logins map[string]*Group       // the groups by method and role
	names  map[string]*Group       // the groups by the name of a token that is not its holder's
}

func newPreviewing(now lease.Time) *previewing {
	return &previewing{now: now, out: &Preview{}, mounts: map[string]*Group{}, roles: map[mountRole]*Group{},
		owners: map[lease.Holder]*Group{}, logins: map[string]*Group{}, names: map[string]*Group{},
		covered: map[string]bool{}, endpoints: map[lease.Endpoint]bool{}}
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

	if ctx.Err() != nil {
		return &lease.Error{Code: lease.Unavailable, Message: "the preview timed out: narrow it by a prefix or a mount", Err: ctx.Err()}
	}
	return nil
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
		if p.isCountedElsewhere != nil && p.isCountedElsewhere(v, l) {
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
