package fsm_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
)

// history makes up commands that mostly fit a state. Names come from short lists, so that they meet, and are used again.
type history struct {
	*rand.Rand
	t       *testing.T
	s       *fsm.State
	now     lease.Time
	v       *fsm.View       // while a command is made up
	weights []int           // the running sums of the weights of historyCommands
	planned [][]fsm.Command // entries that come next
	saved   []byte          // an earlier snapshot, for an operator's restore
	count   int             // for names that must be new
}

// newHistory returns a history that dwells on some topics, since faults need several commands of a few kinds in a row. One in three
// begins at an older feature level and leaves what those left behind.
func newHistory(t *testing.T, chance *rand.Rand, s *fsm.State) *history {
	h := &history{Rand: chance, t: t, s: s, now: start}
	factors, sum := map[topic]int{}, 0
	for _, row := range historyCommands {
		if _, ok := factors[row.topic]; !ok {
			factors[row.topic] = oneOf(h, 0, 1, 1, 6)
		}
		sum += row.weight * max(factors[row.topic], row.topic.least())
		h.weights = append(h.weights, sum)
	}
	level := uint32(feature.Current)
	if h.IntN(3) == 0 {
		level = 1 + h.Uint32N(feature.Current)
	}
	h.planned = [][]fsm.Command{{initCommand(), &command.Epoch{Term: 1}, &command.SetFeatureLevel{Level: level},
		mountCommand(plainMount, "", "locks/", "lease"), mountCommand(targetMnt, "", "db/", "fake"),
		mountCommand(loginMount, "", "auth/up/", "login"), createNamespace("n1", "team/"), mountCommand(childMount, "n1", "db/", "fake")}}
	return h
}

// next moves the time on and returns the commands of the next entry.
func (h *history) next() (cmds []fsm.Command) {
	h.now = h.now.Add(oneOf(h, 0, 0, time.Millisecond, 700*time.Millisecond, time.Second, 5*time.Second, -time.Second))
	if h.IntN(80) == 0 {
		h.now = h.now.Add(oneOf(h, time.Minute, time.Minute, 11*time.Minute, 2*time.Hour, 25*time.Hour, 8*24*time.Hour))
	}

	if len(h.planned) == 0 && h.IntN(150) == 0 {
		h.planRestore()
	}
	if len(h.planned) > 0 {
		cmds, h.planned = h.planned[0], h.planned[1:]
		return cmds
	}

	h.s.Read(func(v *fsm.View) {
		h.v = v
		for n := oneOf(h, 1, 1, 1, 2, 4); len(cmds) < n; {
			at, _ := slices.BinarySearch(h.weights, 1+h.IntN(h.weights[len(h.weights)-1]))
			if cmd := historyCommands[at].make(h); cmd != nil && fsm.LevelOf(cmd) <= v.FeatureLevel() {
				cmds = append(cmds, h.vary(cmd))
			}
		}
	})
	return cmds
}

// vary sometimes sets a field that a command left out, so that histories also have fields which historyCommands does not know.
func (h *history) vary(cmd fsm.Command) fsm.Command {
	m := cmd.ProtoReflect()
	fields := m.Descriptor().Fields()
	if _, stops := cmd.(*command.Lineage); stops || fields.Len() == 0 || !h.exact() || !h.rarely() {
		return cmd
	}
	other := m.New()
	absurd{h.Rand, []string{"x", "n1", "ci", "db/", rootHash}}.fill(other)
	f := fields.Get(h.IntN(fields.Len()))
	if !m.Has(f) && other.Has(f) && f.Kind() != protoreflect.DoubleKind { // describeResult cannot write NaN
		m.Set(f, other.Get(f))
	}
	return cmd
}

// planRestore saves a snapshot, and may plan an operator's restore of that or of the one before.
func (h *history) planRestore() {
	snapshot := snapshotOf(h.t, h.s)
	if h.saved != nil {
		snapshot, h.saved = h.saved, snapshot
	} else {
		h.saved = snapshot
		if h.IntN(3) > 0 {
			return
		}
	}
	var epoch uint64
	var level uint32
	h.s.Read(func(v *fsm.View) { epoch, level = v.Epoch(), v.FeatureLevel() })
	for _, cmd := range restoreCommands(h.t, snapshot, h.fresh("r"), epoch, 1000) {
		h.planned = append(h.planned, []fsm.Command{cmd})
	}
	last := len(h.planned) - 1
	h.planned[last][0].(*command.CommitRestore).KeepLeases = level >= feature.KeptLeases && h.IntN(4) > 0
	if h.IntN(2) == 0 { // a commit that is not alone is not unpacked ahead
		h.planned[last] = append(h.planned[last], &command.ReleaseHold{})
	}
}

// oneOf returns one of the values, or the zero value if there are none.
func oneOf[T any](h *history, values ...T) (v T) {
	if len(values) == 0 {
		return v
	}
	return values[h.IntN(len(values))]
}

func (h *history) often() bool  { return h.IntN(2) == 0 }
func (h *history) rarely() bool { return h.IntN(8) == 0 }

func (h *history) fresh(prefix string) string {
	h.count++
	return fmt.Sprint(prefix, h.count)
}

func (h *history) name(prefix string, of int) string { return fmt.Sprint(prefix, h.IntN(of)) }

func (h *history) duration() int64 {
	return int64(oneOf(h, 0, time.Second, 20*time.Second, 5*time.Minute, time.Hour, time.Hour, 48*time.Hour))
}

func (h *history) epoch() uint64 {
	if h.IntN(30) == 0 {
		return h.v.Epoch() - 1
	}
	return h.v.Epoch()
}

// exact reports whether the level is one at which no index has a memory. Before, some commands were decided by one, which cannot be
// changed any more, so histories leave them out.
func (h *history) exact() bool { return h.v.FeatureLevel() >= 7 }

func (h *history) sealed() []byte { return sealedBy(1+h.Uint32N(3), h.fresh("secret")) }

func (h *history) address() []byte {
	return oneOf(h, nil, []byte{10, 0, 0, 1}, []byte{10, 1, 0, 1}, []byte{15: 1}, []byte{10: 0xff, 0xff, 10, 0, 0, 1})
}

// connection names one only at the level that allows it, or most requests for leases would be left out below that.
func (h *history) connection() string {
	if h.v.FeatureLevel() < feature.Connections {
		return ""
	}
	return oneOf(h, "", "config/a", "config/b")
}

func (h *history) pairs() map[string]string {
	return oneOf(h, nil, nil, map[string]string{"team": "a"}, map[string]string{"team": "b", "app": ""})
}

func (h *history) namespace() string { return oneOf(h, "", "", "", "", "n1", "n1", "n2") }

func (h *history) spaces() []*fsm.Namespace { return append(h.v.Namespaces(), h.v.Namespace("")) }

// mount returns a mount with one of the types, or with any; if there is none, one that does not exist.
func (h *history) mount(types ...string) *lease.Mount {
	var all []*lease.Mount
	for _, ns := range h.spaces() {
		all = append(all, h.v.Mounts(ns.ID)...)
	}
	all = slices.DeleteFunc(all, func(m *lease.Mount) bool { return len(types) > 0 && !slices.Contains(types, m.Type) })
	if len(all) == 0 {
		return &lease.Mount{ID: "m-none", Path: "none/"}
	}
	return oneOf(h, all...)
}

// lease returns a lease that meets a condition, or now and then any; if there is none, one that does not exist.
func (h *history) lease(wanted func(*lease.Lease) bool) *lease.Lease {
	var all []*lease.Lease
	anyOne := wanted == nil || h.IntN(16) == 0
	for _, ns := range h.spaces() {
		h.v.Ascend(ns.ID, "", func(l *lease.Lease) bool {
			if anyOne || wanted(l) {
				all = append(all, l)
			}
			return true
		})
	}
	if len(all) == 0 {
		return &lease.Lease{ID: "db/none", Source: new(lease.Source), Request: new(lease.Request)}
	}
	return oneOf(h, all...)
}

func (h *history) leaseIDs(wanted func(*lease.Lease) bool) (ids []string) {
	for range 1 + h.IntN(3) {
		ids = append(ids, h.lease(wanted).ID)
	}
	return ids
}

func isIntent(l *lease.Lease) bool  { return l.Status == lease.Pending }
func isEnding(l *lease.Lease) bool  { return l.Kind == lease.Target && l.Ending != nil }
func isClaimed(l *lease.Lease) bool { return l.Ending != nil && l.Ending.Claim != 0 }

func (h *history) claim() (id string, claim uint64) {
	l := h.lease(isClaimed)
	if l.Ending == nil {
		return l.ID, 0
	}
	return l.ID, l.Ending.Claim
}

// token returns the hash of a token that is not the root token, if there is one.
func (h *history) token() string {
	return h.lease(func(l *lease.Lease) bool { return l.Kind == lease.OfToken && l.Owner != rootHash }).Owner
}

func (h *history) job(states ...lease.JobState) *lease.Job {
	var all []*lease.Job
	h.v.Jobs(func(j *lease.Job) bool {
		if slices.Contains(states, j.State) {
			all = append(all, j)
		}
		return true
	})
	return oneOf(h, all...)
}

// prefix returns a beginning of a lease's ID, by whole segments.
func (h *history) prefix(l *lease.Lease) string {
	all := []string{l.ID}
	for i := range l.ID {
		if l.ID[i] == '/' {
			all = append(all, l.ID[:i], l.ID[:i], l.ID[:i+1])
		}
	}
	if h.IntN(20) > 0 { // the root token stays, as a rule
		all = slices.DeleteFunc(all, func(prefix string) bool { return strings.HasPrefix("auth/token/", prefix) })
	}
	if h.rarely() {
		return oneOf(h, all...) + "/"
	}
	return oneOf(h, all...)
}

func (h *history) grant(types ...string) *command.Grant {
	m, role := h.mount(types...), oneOf(h, "", "ro", "ro", "rw")
	path := m.Path + oneOf(h, "creds/"+role+"x", "creds/"+role+"x", "a", "a/b")
	g := &command.Grant{Id: path + "/" + h.name("", 12), Namespace: m.Namespace, MountId: m.ID, Path: path, Role: role,
		Owner: oneOf(h, rootHash, h.token(), h.token()), Ttl: h.duration(), DefaultTtl: h.duration(), MaxTtl: oneOf(h, 0, h.duration()),
		Renewable: !h.rarely(), Data: oneOf(h, nil, h.sealed()), Labels: h.pairs(), Address: h.address(), QuotaExempt: h.rarely(),
		Connection: h.connection()}
	if h.IntN(3) == 0 {
		g.Idempotency = &command.Idempotency{Key: []byte(h.name("key", 8)), Body: []byte(oneOf(h, "a", "a", "a", "b")),
			Ttl: oneOf(h, 0, h.duration()), Attempt: h.Uint32N(3)}
	}
	return g
}

func (h *history) createToken() fsm.Command {
	hash := h.name("t", 16)
	if h.rarely() {
		return wrapToken(hash, h.namespace(), time.Minute, string(h.sealed()))
	}
	m, role := h.mount("token", "login"), oneOf(h, "", "ci", "ci", "ops")
	cmd := loginToken(hash, m.Namespace, m.ID, m.Path+"create"+oneOf(h, "", "/v1", "/v2"), time.Duration(h.duration()))
	cmd.Address, cmd.MaxTtl, cmd.QuotaExempt = h.address(), oneOf(h, 0, h.duration()), h.rarely()
	t := cmd.Token
	t.Role, t.DisplayName, t.NumUses, t.Period = role, oneOf(h, "", "ann", "bot"), oneOf[int32](h, 0, 0, 1, 2), oneOf(h, 0, 0, h.duration())
	t.Policies, t.BoundCidrs = oneOf(h, nil, []string{"a"}, []string{"a", "b"}), oneOf(h, nil, []string{"10.0.0.0/8"})
	if m.Type == "token" {
		cmd.MountId, t.Parent = "", oneOf(h, "", rootHash, h.token(), h.token())
		if t.Parent == "" && h.v.FeatureLevel() >= feature.Holders {
			cmd.Creator = h.token()
		}
	} else if h.v.FeatureLevel() >= feature.Templates {
		t.Identity = &command.TokenIdentity{MountId: m.ID, Name: t.DisplayName, Meta: []*command.Pair{{Key: "role", Value: role}}}
	}
	return cmd
}

func (h *history) roleLimits() *command.RoleLimits {
	return oneOf(h, nil, &command.RoleLimits{MaxTtl: h.duration(), Period: oneOf(h, 0, h.duration())})
}

// mortal returns any lease but that of the root token, without which little more would happen.
func (h *history) mortal() *lease.Lease {
	return h.lease(func(l *lease.Lease) bool { return l.Kind != lease.OfToken || l.Owner != rootHash })
}

// revokeFound revokes by some of the properties of one lease.
func (h *history) revokeFound() fsm.Command {
	l, k := h.mortal(), new(command.Criteria)
	who := h.v.Requester(l)
	for range oneOf(h, 1, 1, 2) {
		oneOf(h,
			func() { k.Prefix = h.prefix(l) },
			func() { k.MountId, k.Role = l.MountID, cmp.Or(l.Role, "ci") },
			func() { k.MountId, k.Role = l.MountID, cmp.Or(l.Role, "ci") },
			func() { k.Role = cmp.Or(l.Role, "ro") },
			func() { k.Owner = h.token() },
			func() { k.DisplayName = cmp.Or(who.DisplayName, "ann") },
			func() { k.Auth, k.AuthRole = cmp.Or(who.Auth, "auth/up/"), oneOf(h, "", who.Role) },
			func() { k.Address = oneOf(h, "10.0.0.0/16", "10.1.0.1/8", "::/0") },
			func() { k.Label, k.LabelValue = "team", l.Labels()["team"] },
		)()
	}

	if h.v.FeatureLevel() >= feature.Holders && (k.DisplayName != "" || k.Auth != "") {
		k.Reach = uint32(oneOf(h, lease.WithoutOrphans, lease.WithOrphans, lease.OnlyOrphans))
		k.AuthNamespace = oneOf(h, "", who.Holder().Namespace)
		if k.DisplayName != "" {
			k.DisplayName = cmp.Or(who.Holder().Name, "ann")
		}
	}

	cmd := &command.RevokeFound{Namespace: l.Namespace, Criteria: k, Cause: "revoked", Display: "search", Force: h.IntN(20) == 0}
	if k.Reach == uint32(lease.WithOrphans) {
		for _, ns := range h.v.NamespacesBelow(l.Namespace) {
			cmd.OrphansIn = append(cmd.OrphansIn, ns.ID)
		}
	}
	if h.exact() || k.MountId == "" {
		cmd.AtMost = oneOf[uint64](h, 0, 1, 1, 2, 10)
	}
	return cmd
}

func (h *history) enableMount() fsm.Command {
	id, kind := h.name("m", 3), oneOf(h, "lease", "fake", "fake", "login")
	if !h.exact() {
		id = h.fresh("old")
	}
	path := oneOf(h, "db/", "locks/", "x/", "x/y/", "team/")
	if kind == "login" {
		path = oneOf(h, "auth/up/", "auth/down/")
	}
	cmd := mountCommand(id, h.namespace(), path, kind)
	cmd.Options, cmd.Config = h.pairs(), h.mountConfig()
	return cmd
}

func (h *history) mountConfig() *command.MountConfig {
	return oneOf(h, nil, &command.MountConfig{MaxTtl: int64(time.Hour), RevokeAttempts: 1 + h.Int32N(2)})
}

func (h *history) putQuota() fsm.Command {
	q := &fsm.Quota{Kind: fsm.LeaseCount, Name: h.name("q", 4), MaxLeases: 1 + h.IntN(12), Inheritable: h.often(), Namespace: h.namespace()}
	switch h.IntN(5) {
	case 0:
		q.Kind, q.Rate, q.Interval, q.Additive = fsm.RateLimit, 1.5, time.Second, h.often()
	case 1:
		m := h.mount("login")
		q.Namespace, q.MountID, q.Role, q.IncludeSecrets = m.Namespace, m.ID, oneOf(h, "ci", "CI", "ops"), h.often()
	case 2, 3:
		m := h.mount()
		q.Namespace, q.MountID, q.Path = m.Namespace, m.ID, oneOf(h, "", "", "creds", "a", "a/b")
	}
	return fsm.QuotaRecord(q)
}

func (h *history) reseal() fsm.Command {
	cmd := new(command.Reseal)
	if change := h.v.Cluster().SealChange; change != nil {
		h.v.EachOutdated(fsm.SealedCursor{}, oneOf(h, 3, 1000), func(s fsm.SealedValue) bool {
			cmd.Values = append(cmd.Values, &command.Resealed{Kind: uint32(s.Kind), Id: s.ID, Key: s.Key, Seen: []byte(seal.Mark(s.Value)),
				Value: sealedBy(change.DataKey, h.fresh("again"))})
			return true
		})
	}
	return cmd
}
