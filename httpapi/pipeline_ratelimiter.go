package httpapi

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/ratelimit"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/quotas"
)

// rateLimiter applies the rate limit quotas to requests, at the node that the client reached. It is safe for concurrent use.
type rateLimiter struct {
	state   *fsm.State
	engines *engines.Router
	barrier *barrier.Barrier
	quotas  *quotas.Keeper
	forward *forwarder
	now     func() time.Time
	log     *slog.Logger

	refused *prometheus.CounterVec // counts refused requests by the name of the rule
	names   telemetry.Values       // limits the number of names in refused

	lastRefused atomic.Pointer[refusedClient] // whom a rule for the whole cluster has refused last; see noteRefusal

	counts   ratelimit.Counts
	counting chan struct{}             // gets an element when a request is counted, which starts exchange
	index    atomic.Pointer[rateRules] // the latest result of rules; nil before the first
}

// refusedClient is a client that a rate limit has refused.
type refusedClient struct {
	group string // the group in which the rule has counted it
	login string // the role with which its token has logged in, or else the token
}

// rateRules is the index of the rules at one state.
type rateRules struct {
	*ratelimit.Index
	changed uint64 // View.QuotasChanged of the state that the index was built from
}

func newRateLimiter(cfg *Config, forward *forwarder) *rateLimiter {
	l := &rateLimiter{state: cfg.State, engines: cfg.Core.Router, barrier: cfg.Core.Barrier, quotas: cfg.Core.QuotaKeeper,
		forward: forward, now: cfg.Now, log: cfg.Log, counting: make(chan struct{}, 1),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "quota_rate_limit_violation",
			Help: "Requests that a rate limit has refused on this node since it started."}, []string{"name"})}
	cfg.Metrics.Vault().MustRegister(l.refused)

	// A series without a name makes the metric exist before the first refusal.
	l.refused.WithLabelValues("")
	return l
}

// rules returns the index for the present state. It is rebuilt only when quotas have changed.
func (l *rateLimiter) rules() *rateRules {
	var changed uint64
	l.state.Read(func(v *fsm.View) { changed = v.QuotasChanged() })
	if x := l.index.Load(); x != nil && x.changed == changed {
		return x
	}

	x := new(rateRules)
	var names []string
	l.state.Read(func(v *fsm.View) {
		var list []*fsm.Quota
		v.Quotas(fsm.RateLimit, func(q *fsm.Quota) bool {
			list = append(list, withStoredNames(v, q))
			names = append(names, q.Name)
			return true
		})
		x.changed = v.QuotasChanged()
		x.Index = ratelimit.NewIndex(v.QuotaConfig(), list)
	})

	// The metrics of rules that no longer exist are removed.
	for _, name := range l.names.Retain(names) {
		l.refused.DeleteLabelValues(name)
	}

	// A limit that was raised must not look used up any longer.
	if l.index.Swap(x) != nil {
		l.quotas.ForgetClusterRefusals()
	}
	return x
}

// withStoredNames returns a rule with its role and path as requests have them. Earlier versions stored them as they were written.
func withStoredNames(v *fsm.View, q *fsm.Quota) *fsm.Quota {
	// Users see sys as a mount, but the state has none there.
	if q.MountID == "" && q.Path == "sys" {
		below := *q
		below.Path = "sys/*"
		return &below
	}

	m := v.Mount(q.MountID)
	if m == nil || !lease.FoldsNames(m.Path) {
		return q
	}

	folded := *q
	folded.Role = cmp.Or(lease.FoldName(q.Role), q.Role)
	folded.Path = cmp.Or(lease.FoldName(q.Path), q.Path)
	return &folded
}

// admit counts a request before its body is read, and refuses it if it exceeds a rate limit. If the body decides which rules apply, the
// request is counted later, by admitWithBody.
func (l *rateLimiter) admit(c *call) error {
	// The node that the client reached has counted a forwarded request.
	if c.item == nil && c.fromPeer {
		return nil
	}

	// An item can come here twice: when countItems counts it, and when it is carried out. It is not counted when it is carried out: it is
	// refused then if countItems has refused it.
	if it := c.item; it != nil && it.batch.counted == nil {
		if it.batch.call.rate.limitedItems.has(it.index) {
			return refuseByRate(c, l.rules())
		}
		return nil
	}

	x := l.rules()
	if x.Empty() {
		return nil
	}
	needsRole := c.route != nil && c.route.Class == backend.Login && x.NeedsRole(c.mount.ID)
	if needsRole || (x.HasScopedRules() && l.mayFollowSubject(c)) {
		c.rate.countsLater = true
		return nil
	}
	return l.take(c, x, "")
}

// mayFollowSubject reports whether the body of a request can lead it into a namespace below the one that it names.
func (l *rateLimiter) mayFollowSubject(c *call) (may bool) {
	if c.item == nil && c.subject() != 0 && c.hasValidToken() {
		l.state.Read(func(v *fsm.View) { may = len(v.FirstNamespacesBelow(c.ns.ID, 1)) > 0 })
	}
	return may
}

// admitWithBody counts a call that admit has left for later. A login is counted by its role, which is in the body or follows from the
// client's certificate.
func (l *rateLimiter) admitWithBody(c *call) error {
	if !c.rate.countsLater {
		return nil
	}

	c.rate.countsLater = false
	if c.route.Class != backend.Login {
		return l.take(c, l.rules(), "")
	}

	ctx := backend.WithClientChain(c.ctx, c.presented())
	return l.take(c, l.rules(), l.engines.LoginRole(ctx, c.mountRequest()))
}

// find returns the rules that apply to a request, in the namespace that serves it. role is that of a login, "" for other requests.
func (l *rateLimiter) find(c *call, x *rateRules, role string) []*fsm.Quota {
	counted := c.rateLimited()
	ns := counted.ns
	c.rate.limitedIn = ns.ID

	r := ratelimit.Request{
		Namespace: ns.Path, NamespaceID: ns.ID, Path: counted.path, FullPath: counted.path, Canonical: counted.canonicalPath(), Role: role,
	}
	mount := counted.mount
	l.state.Read(func(v *fsm.View) {
		r.Above = v.NamespacesAbove(ns.ID)

		// The route table serves auth/token, but rules name it as a mount.
		if mount == nil {
			mount = v.MountOf(ns.ID, counted.path)
		}
	})
	if mount != nil {
		r.MountID = mount.ID
		r.Path = strings.Trim(strings.TrimPrefix(counted.path+"/", mount.Path), "/")
	}

	rules := x.Find(r)
	switch {
	case c.item != nil:
		return c.item.batch.withoutCounted(c, rules)
	case c.route != nil && slices.Contains(pathsOfOnCall, c.route.Path):
		return slices.DeleteFunc(rules, hasOneCount)
	}
	return rules
}

// pathsOfOnCall are those of scrapes, "status" and "operator members". They must be able to report that the cluster's rate is used up.
var pathsOfOnCall = []string{route.MetricsPath, "sys/leader", "sys/ha-status"}

// hasOneCount reports whether a rule is for the whole cluster, and has one count for all requests to which it applies.
func hasOneCount(q *fsm.Quota) bool { return q.Global() && q.GroupBy == "none" }

// noteRefusal records a refusal by a rule for the whole cluster, unless it is what such a rule is for: that of a stranger, or of a client
// that has used up its own count. A rule by address counts different clients together if a balancer hides their addresses.
func (l *rateLimiter) noteRefusal(c *call, n ratelimit.Count) {
	if !n.Rule.Global() || c.isAnonymous() {
		return
	}

	token, role := l.caller(c)
	client := refusedClient{group: n.Group, login: cmp.Or(role, token)}
	last := l.lastRefused.Swap(&client)
	sharesCount := last != nil && last.group == client.group && last.login != client.login

	if hasOneCount(n.Rule) || sharesCount {
		l.quotas.NoteClusterRefusal(errors.New("the rate limit " + n.Rule.Name + " is used up"))
	}
}

// rateLimited returns the resource whose rate limits count a call. That is the one that it names, with two exceptions.
func (c *call) rateLimited() resource {
	counted := c.resource
	switch {
	case c.isAnonymous() && (c.ns.ID != "" || !c.nsKnown):
		// The call counts as if the namespace did not exist. Otherwise anybody could use up a team's rate, and learn from the refusal that
		// the team exists.
		counted = resource{path: withoutToken(c.fullPath)}
	case c.hasValidToken():
		// The call may be moved into the namespace of its token, or into that of its subject.
		counted.ns = c.servingNamespace(c.slots.tokenNS)
	}
	return counted
}

// take counts a request for all rules that apply to it, and sets the headers about rate limits. If one rule refuses the request, none
// counts it, and take returns the refusal.
func (l *rateLimiter) take(c *call, x *rateRules, role string) error {
	rules := l.find(c, x, role)
	if len(rules) == 0 {
		return nil
	}

	counts := make([]ratelimit.Count, len(rules))
	for i, q := range rules {
		counts[i] = l.count(c, q, role)
	}
	result := l.counts.Take(counts, l.now())

	// The exchange of counts with the other nodes starts only once a request has been counted.
	select {
	case l.counting <- struct{}{}:
	default:
	}

	if c.item != nil {
		c.item.noteCount(rules, result.Allowed)
	}

	h := c.w.Header()
	if x.Config().ResponseHeaders && !result.Blocked {
		h["X-Ratelimit-Limit"] = []string{strconv.Itoa(result.Limit)}
		h["X-Ratelimit-Remaining"] = []string{strconv.Itoa(result.Remaining)}
		h["X-Ratelimit-Reset"] = []string{wholeSeconds(result.Reset)}
	}
	if result.Allowed {
		return nil
	}

	h["Retry-After"] = []string{wholeSeconds(result.Reset)}
	l.refused.WithLabelValues(l.names.Bound(result.Rule.Name)).Inc()
	l.noteRefusal(c, counts[slices.Index(rules, result.Rule)])
	return refuseByRate(c, x)
}

// refuseByRate returns the error for a call that exceeds a rate limit. The call gets audit records only if the configuration of the quotas
// asks for that.
func refuseByRate(c *call, x *rateRules) error {
	if !x.Config().AuditRefusals {
		c.audit.unrecorded = true
	} else if c.item != nil {
		c.item.recordsRefusal = true
	}
	return lease.Errorf(lease.Limited, "request path %q: rate limit quota exceeded", c.rateLimited().path)
}

// wholeSeconds formats a wait in seconds, at least one. It rounds up, so that a client that waits as long does not come back too early.
func wholeSeconds(d time.Duration) string {
	return strconv.FormatInt(max(1, int64((d+time.Second-1)/time.Second)), 10)
}

// count returns the group for which a rule counts a request. Only tokens that exist have groups of their own: otherwise each guessed token
// would get a fresh count.
func (l *rateLimiter) count(c *call, q *fsm.Quota, role string) ratelimit.Count {
	n := ratelimit.Count{Rule: q, Account: c.slots.owner.Account}
	switch q.GroupBy {
	case "none":
		return n
	case "token", "entity_then_ip", "entity_then_none":
		n.Group, _ = l.caller(c)
	case "role":
		_, n.Group = l.caller(c)

		// Anybody can attempt a login, so logins have a group of their own, and cannot use up the rate of the role's tokens.
		if role != "" {
			n.Group = "login " + c.ns.Path + c.mount.Path + " " + role
		}
	default:
		n.Group = addressGroup(c)
		return n
	}

	// A request without the token or role that the rule groups by gets the secondary rate. Such requests are counted by address or, with
	// entity_then_none, all together.
	n.Secondary = n.Group == ""
	if n.Secondary && q.GroupBy != "entity_then_none" {
		n.Group = addressGroup(c)
	}
	return n
}

// clientNetwork is the length of the prefix by which an IPv6 client is counted, since it usually controls that whole network.
const clientNetwork = 64

// addressGroup returns the group of the client's address, for IPv6 that of its network.
func addressGroup(c *call) string {
	addr := c.clientAddr()
	if addr.Is6() {
		network, _ := addr.Prefix(clientNetwork)
		addr = network.Addr()
	}
	return "ip " + addr.String()
}

// caller returns the group of the request's token, and that of the role with which the token has logged in. Each is "" if there is none.
func (l *rateLimiter) caller(c *call) (token, role string) {
	secret := c.bearer()
	if secret == "" {
		return "", ""
	}
	hash, err := c.hashToken(l.barrier)
	if err != nil {
		return "", ""
	}

	l.state.Read(func(v *fsm.View) {
		t := v.Token(hash)
		if t == nil {
			return
		}
		token = "token " + hash
		login, home := v.LoginOf(t)
		if ns := v.Namespace(home); ns != nil && login.Role != "" {
			role = "role " + ns.Path + login.Auth + " " + login.Role
		}
	})
	return token, role
}
