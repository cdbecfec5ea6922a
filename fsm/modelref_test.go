package fsm_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// model is the naive reference: plain maps without indexes, and no jobs that run in steps. Where the state machine is lazy, the
// model is eager: a revocation marks everything that it covers as dead at once, and the children of a dead token are found by
// looking at all tokens. The model does not know how far a sweep has come. So it asks the state machine which of the dead objects
// are gone already (sync), and accepts either answer. But nothing dead may become valid again, and nothing valid may disappear.
type model struct {
	now            lease.Time
	epoch          uint64
	waits          bool   // at this feature level, revoked intents wait for their creators
	oneJob         bool   // at this feature level, a repeated revocation of a prefix continues the open job
	shortLivedKeys bool   // at this feature level, idempotency keys may have a lifetime and an attempt number
	held           string // ID of the restore that caused the hold, "" if there is none
	leases         map[string]*mLease
	tokens         map[string]*mToken
	mounts         map[string]*mMount
	jobs           map[uint64]bool // jobs that are still marking; true: with force
	keys           map[string]mKey
	creators       map[string]*mCreator // by lease; nil below the feature level that introduced creators

	namespaces map[string]*mNamespace // by ID, without the root namespace
	policies   map[string]string      // by namespace and name
	entries    map[string]mEntry      // by mount and key
	policyAges map[string]string      // all policies of a namespace, by namespace and the version that the state returns
	tidying    uint64                 // the open tidy job
	tidied     string                 // the last lease that it has reached
	// revokedBy returns the job that, according to the state machine, sweeps a token, 0 for none.
	revokedBy func(hash string) uint64
	found     bool // at this feature level, the results of a search can be revoked
	// finds reports whether a lease meets criteria.
	finds func(id string, k *command.Criteria) bool
}

type mLease struct {
	id, namespace, mount, owner string
	kind                        lease.Kind
	pending, renewable          bool
	issued, expires             lease.Time // expires 0: never
	ttl, max, period            time.Duration
	generation                  uint64

	seq  uint64
	data string

	dead bool     // revoked in any way; this is final
	jobs []uint64 // the jobs that cover it

	// These fields are only for leases with a target that have ended.
	ending         bool
	abandoned      bool // its creator abandoned it while it was an intent
	tried          bool
	irrevocable    bool
	force          bool
	maybeForce     bool // a sweep of its token may have reached it
	attempts       int
	claim          uint64
	next           lease.Time
	nextKnown      bool       // false if a job that is marking may have changed it
	destroyAgainAt lease.Time // its credential was destroyed, and must be again at this time, since its creator may be at work
}

type mToken struct {
	hash, parent, lease, namespace string
	uses                           int
	dead                           bool
}

type mMount struct {
	namespace, path string
	defaultTTL, max time.Duration
	attempts        int
	disabled        bool
	movingTo        string

	frozen      bool
	frozenSince lease.Time
	frozenUntil lease.Time // 0: never
	reason      string
	down        map[string]lease.TargetDown // by connection
}

type mKey struct {
	body, lease string
	expires     lease.Time
	attempt     uint32
}

func newModel() *model {
	m := &model{leases: map[string]*mLease{}, tokens: map[string]*mToken{}, mounts: map[string]*mMount{},
		jobs: map[uint64]bool{}, keys: map[string]mKey{}, namespaces: map[string]*mNamespace{}, policies: map[string]string{},
		entries: map[string]mEntry{}, policyAges: map[string]string{}}
	for id, path := range map[string]string{tokenMount: "auth/token/", plainMount: "locks/", otherMount: "slots/", targetMnt: "db/",
		loginMount: "auth/up/"} {
		m.mounts[id] = &mMount{path: path}
	}
	l := &mLease{id: "auth/token/root/h" + rootHash, mount: tokenMount, owner: rootHash, kind: lease.OfToken, issued: start}
	m.leases[l.id] = l
	m.tokens[rootHash] = &mToken{hash: rootHash, lease: l.id}
	m.epoch = 1
	return m
}

func (m *model) expired(l *mLease) bool { return l.expires != 0 && l.expires <= m.now }

func (m *model) tokenLease(hash string) *mLease { return m.leases[m.tokens[hash].lease] }

// alive reports whether a token and all its ancestors are neither revoked nor expired.
func (m *model) alive(hash string) bool {
	t := m.tokens[hash]
	if t == nil || t.dead {
		return false
	}
	l := m.tokenLease(hash)
	return l != nil && !l.dead && !m.expired(l) && (t.parent == "" || m.alive(t.parent))
}

// effectiveStatus returns the status in effect.
func (m *model) effectiveStatus(l *mLease) lease.Status {
	switch {
	case l.irrevocable:
		return lease.Irrevocable
	case l.dead || l.ending || m.expired(l) || !m.alive(l.owner):
		return lease.Revoking
	case l.pending:
		return lease.Pending
	}
	return lease.Active
}

// grant computes TTLs as the documentation describes them.
func (m *model) grant(l *mLease, issued lease.Time, want time.Duration) (time.Duration, bool) {
	defaultTTL, limit := m.mountTTLs(l.mount)
	if l.kind != lease.OfToken && l.max > 0 {
		limit = min(limit, l.max)
	}
	if want <= 0 {
		want = defaultTTL
	}
	ends := float64(m.now) + float64(want)
	if l.period > 0 {
		ends = float64(m.now) + min(float64(l.period), float64(limit))
	} else {
		ends = min(ends, float64(issued)+float64(limit))
	}
	if l.kind == lease.OfToken && l.max > 0 {
		ends = min(ends, float64(issued)+float64(l.max))
	}
	ttl := time.Duration(math.Round((ends-float64(m.now))/1e6)) * time.Millisecond // hides rounding errors
	return ttl, ttl > 0
}

func (m *model) mountTTLs(id string) (defaultTTL, limit time.Duration) {
	mt := m.mounts[id]
	limit = mt.max
	if limit == 0 {
		limit = 768 * time.Hour
	}
	defaultTTL = mt.defaultTTL
	if defaultTTL == 0 {
		defaultTTL = min(limit, 768*time.Hour)
	}
	return defaultTTL, limit
}

// markRevoked ends a lease for good. It is kept until job sweeps it.
func (m *model) markRevoked(l *mLease, job uint64) {
	l.dead = true
	if job != 0 {
		l.jobs = append(l.jobs, job)
	}
	m.settleNext(l)
}

// settleNext marks the time of a lease's next attempt as unknown if a job is still marking, because that job makes the lease due
// at an unknown time.
func (m *model) settleNext(l *mLease) {
	for _, job := range l.jobs {
		if _, marking := m.jobs[job]; marking && l.claim == 0 {
			l.nextKnown = false
		}
	}
}

// revokeToken ends a token, all its descendants and all their leases.
func (m *model) revokeToken(hash string, job uint64, spare bool) {
	t := m.tokens[hash]
	if t == nil {
		return
	}
	t.dead = true

	for _, l := range m.leases {
		switch {
		case l.owner != hash || l.ending: // a lease that is being revoked no longer belongs to the token
		default:
			l.maybeForce = l.maybeForce || m.jobs[job] // unless something else ends it before the sweep reaches it
			m.markRevoked(l, job)
		}
	}

	for _, child := range m.tokens {
		if child.parent == hash && spare {
			child.parent = ""
		} else if child.parent == hash {
			m.revokeToken(child.hash, job, false)
		}
	}
}

// endToken ends a token by a command of its own. There is no job if nothing depends on the token.
func (m *model) endToken(hash string, spare, force bool) {
	job := m.revokedBy(hash)
	if _, known := m.jobs[job]; job != 0 && !known {
		m.jobs[job] = force
	}
	m.revokeToken(hash, job, spare)
}

// awaitsCreator reports whether a credential may not be destroyed yet, since its creator may be at work (S8, S12).
func (m *model) awaitsCreator(l *mLease) bool {
	return (m.waits && l.pending && !l.abandoned && !l.tried && !m.expired(l)) ||
		(l.destroyAgainAt > m.now && l.attempts == 0 && l.claim == 0)
}

// end ends one lease, by request or because it has expired.
func (m *model) end(l *mLease, force bool) {
	switch l.kind {
	case lease.OfToken:
		m.endToken(l.owner, false, force)
	case lease.Plain:
		delete(m.leases, l.id)
	default:
		l.force = l.force || force
		if !l.ending || l.claim == 0 {
			l.next, l.nextKnown = m.now, true
		}
		if m.awaitsCreator(l) {
			l.next = l.expires
			if l.destroyAgainAt != 0 {
				l.next = l.destroyAgainAt
			}
		}
		l.dead, l.ending = true, true
		m.settleNext(l)
	}
}

// openJob marks everything that the selector covers.
func (m *model) openJob(job uint64, covers func(*mLease) bool, force bool) {
	m.jobs[job] = force
	for _, l := range m.leases {
		if !covers(l) {
			m.settleNext(l) // an older job may cover it
			continue
		}
		if l.kind == lease.OfToken {
			m.revokeToken(l.owner, job, false)
		} else {
			m.markRevoked(l, job)
		}
	}
}

// swept records that a job has marked all its leases: plain leases are gone, and those with a target are being revoked.
func (m *model) swept(job uint64) error {
	force := m.jobs[job]
	delete(m.jobs, job)
	for _, l := range m.leases {
		if !slices.Contains(l.jobs, job) {
			continue
		}
		if l.kind != lease.Target {
			return fmt.Errorf("job %d is swept and %s is still there", job, l.id)
		}
		l.ending = true
		l.force = l.force || (force && !l.maybeForce)
	}
	return nil
}

// sync removes the dead objects that the state machine has removed, and returns an error for every other difference in what
// exists.
func (m *model) sync(v *fsm.View) error {
	for id, l := range m.leases {
		if v.Lease(id) != nil {
			continue
		}
		if !l.dead {
			return fmt.Errorf("%s of kind %d is gone, but was not dead", id, l.kind)
		}
		if l.kind == lease.Target {
			return fmt.Errorf("%s is gone, but its secret at the target was not destroyed", id)
		}
		delete(m.leases, id)
		if l.kind == lease.OfToken {
			delete(m.tokens, l.owner)
		}
	}
	return m.syncConfig(v)
}

// compare checks all visible properties of leases and tokens.
func (m *model) compare(v *fsm.View) error {
	if got := v.Counts().Total(); got != len(m.leases) {
		return fmt.Errorf("%d leases, want %d", got, len(m.leases))
	}

	for id, want := range m.leases {
		l := v.Lease(id)
		if got, want := v.EffectiveStatus(l, m.now), m.effectiveStatus(want); got != want {
			return fmt.Errorf("%s is %s, want %s", id, got, want)
		}
		if !want.dead {
			switch {
			case l.ExpireTime != want.expires:
				return fmt.Errorf("%s expires at %s, want %s", id, l.ExpireTime, want.expires)
			case uint64(l.Generation) != want.generation:
				return fmt.Errorf("%s has generation %d, want %d", id, l.Generation, want.generation)
			case l.Renewable != want.renewable:
				return fmt.Errorf("%s is renewable: %v, want %v", id, l.Renewable, want.renewable)
			case l.IssueTime != want.issued:
				return fmt.Errorf("%s was issued at %s, want %s", id, l.IssueTime, want.issued)
			}
		}

		if e := l.Ending; want.ending {
			switch {
			case e == nil:
				return fmt.Errorf("%s is not ending, want %+v", id, want)
			case e.Attempts != want.attempts:
				return fmt.Errorf("%s has had %d attempts, want %d", id, e.Attempts, want.attempts)
			case e.Claim != want.claim:
				return fmt.Errorf("%s has the claim %d, want %d", id, e.Claim, want.claim)
			case want.nextKnown && e.NextAttempt != want.next:
				return fmt.Errorf("%s has its next attempt at %s, want %s", id, e.NextAttempt, want.next)
			}
		}
		if !want.dead && l.Ending != nil {
			return fmt.Errorf("%s is ending and nobody asked for it", id)
		}
	}

	for hash := range m.tokens {
		t := v.Token(hash)
		if got, want := t != nil && v.TokenAlive(t, m.now), m.alive(hash); got != want {
			return fmt.Errorf("token %s alive: %v, want %v", hash, got, want)
		}
	}
	if got := v.TokenCount(); got != len(m.tokens) {
		return fmt.Errorf("%d tokens, want %d", got, len(m.tokens))
	}

	if err := m.compareJobs(v); err != nil {
		return err
	}
	return m.compareConfig(v)
}

func (m *model) newLease(g *command.Grant, kind lease.Kind) *mLease {
	ttl := g.Ttl
	if ttl <= 0 {
		ttl = g.DefaultTtl
	}
	return &mLease{id: g.Id, namespace: g.Namespace, mount: g.MountId, owner: g.Owner, kind: kind, renewable: g.Renewable,
		ttl: time.Duration(ttl), max: time.Duration(g.MaxTtl)}
}

// refused returns why a grant must fail, "" if it must not. repeated is the lease of a known key.
func (m *model) refused(g *command.Grant) (reason, repeated string) {
	mt := m.mounts[g.MountId]
	switch {
	case mt == nil || mt.namespace != g.Namespace:
		return "route entry not found", ""
	case m.unusable(mt):
		return "tainted", ""
	case !m.alive(g.Owner):
		return "permission denied", ""
	}

	if g.Idempotency != nil {
		if k, ok := m.keys[string(g.Idempotency.Key)]; ok && k.expires > m.now {
			if k.body != string(g.Idempotency.Body) {
				return "used for another request", ""
			}
			if m.shortLivedKeys && g.Idempotency.Attempt != 0 {
				if g.Idempotency.Attempt < k.attempt {
					return "a later call", ""
				}
				k.attempt = g.Idempotency.Attempt
				m.keys[string(g.Idempotency.Key)] = k
			}
			if l := m.leases[k.lease]; l != nil && m.effectiveStatus(l) <= lease.Active {
				return "", k.lease
			}
			return m.whyEnded(k.lease), ""
		}
	}

	if !strings.HasPrefix(g.Id, mt.path) {
		return "does not begin with", ""
	}
	if m.leases[g.Id] != nil {
		return "is in use", ""
	}
	return "", ""
}
