package sim

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
)

var clientOperations = []operation{
	{name: "lease", times: 12, share: 90, run: func(a *actor) { a.hold(a.anyMount(), shortRole) }},
	{name: "keep a lease", times: 8, share: 90, run: onMount((*actor).keep)},
	{name: "lease for long", times: 5, share: 70, run: func(a *actor) { a.issue(a.anyMount(), longRole) }},
	{name: "wait for max_holders", times: 12, share: 40, run: func(a *actor) { a.hold(a.anyMount(), soloRole) }},
	{name: "lease without a key or retries", times: 8, share: 40, run: onMount((*actor).holdPlainly)},
	{name: "revoke a lease", times: 4, share: 40, run: func(a *actor) { a.withCredential(a.revoke) }},
	{name: "look a lease up", times: 6, share: 30, run: func(a *actor) { a.withCredential(a.lookUp) }},
	{name: "revoke a prefix", times: 3, share: 25, run: (*actor).revokeSomePrefix},
	{name: "revoke many", times: 1, share: 30, run: onMount((*actor).revokeMany)},
	{name: "revoke a search", times: 2, share: 10, run: (*actor).revokeSearch},
}

// issue asks for a credential with one of the mount's tokens, and logs in with it. It returns nil if it gets none.
func (a *actor) issue(m *mount, role string) *judge.Credential {
	t := a.anyToken(m)
	if t == nil || !slices.Contains(m.roles, role) {
		return nil
	}
	return a.issueAs(t, m, role)
}

func (a *actor) issueAs(t *token, m *mount, role string) *judge.Credential {
	path := a.pathOf(m) + "/creds/" + role
	secret, r := a.askForCredential(t, m, path)
	if !r.ok() {
		return nil
	}
	return a.received(t, m, path, secret, r.Call, r.Call)
}

func roleIn(path string) string { return path[strings.LastIndex(path, "/")+1:] }

func (a *actor) askForCredential(t *token, m *mount, path string) (secret *api.Secret, r reply) {
	query := url.Values{}
	if roleIn(path) == soloRole {
		query.Set("wait", "10s")
	}
	r = a.call(caller{t.secret, m.namespace}, "read "+path+" as "+t.name, func(ctx context.Context, c *api.Client) (err error) {
		secret, err = c.Read(ctx, path, query)
		return err
	})
	return secret, r
}

// received records a credential, and logs in with it. Its issuance may span several calls, the last of which has returned it.
func (a *actor) received(t *token, m *mount, path string, secret *api.Secret, issuance, last judge.Call) *judge.Credential {
	user, password := m.model.Credential(secret.Data)
	c := &judge.Credential{
		Mount: m.Name, Role: roleIn(path), Token: t.name, LeaseID: secret.LeaseID, User: user, Hash: m.model.Secret(user, password),
		Issue: issuance, Terms: []judge.Term{{Call: last, TTL: time.Duration(secret.LeaseDuration) * time.Second}},
	}
	a.record(func(h *judge.History) { h.Credentials = append(h.Credentials, c) })
	a.granted(last, t, m, path, c.Role == soloRole)
	a.audit.expect(secret.RequestID, password)
	a.tell("%s is %s, for %d s", c.LeaseID, user, secret.LeaseDuration)
	a.logIn(m, user, password)
	return c
}

// logIn opens a session at each node that accepts the password.
func (a *actor) logIn(m *mount, user, password string) {
	for _, node := range m.Nodes {
		m.model.LogIn(node, user, password)
	}
}

// hold is the life of an application: it gets a credential, renews it a few times, and then revokes it or just stops.
func (a *actor) hold(m *mount, role string) {
	c := a.issue(m, role)
	if c == nil {
		return
	}
	for range a.rng.IntN(3) {
		a.wait(time.Second, 7*time.Second)
		a.renew(m, c)
	}
	if !a.chance(3) {
		a.wait(0, 4*time.Second)
		a.revoke(m, c)
	}
}

// holdPlainly is hold by a program that leaves it to its node to finish a call.
func (a *actor) holdPlainly(m *mount) {
	a.plain = true
	a.hold(m, pick(a.rng, []string{shortRole, shortRole, soloRole}))
}

// keep is an application that renews in time, so that its credential must work for several TTLs. It stops with the busy time.
func (a *actor) keep(m *mount) {
	c := a.issue(m, shortRole)
	if c == nil {
		return
	}
	var term judge.Term
	a.record(func(*judge.History) { term = c.Terms[0] })
	for range 4 + a.rng.IntN(6) {
		due := term.Sent + term.TTL*time.Duration(50+a.rng.IntN(30))/100
		if due > a.begin+busyTime {
			return
		}
		time.Sleep(due - a.since())
		switch next := a.renew(m, c); next.Outcome {
		case judge.OK:
			term = next
		case judge.Refused:
			return
		}
	}
}

func (a *actor) renew(m *mount, c *judge.Credential) judge.Term {
	ttl := time.Duration(6+a.rng.IntN(10)) * time.Second
	r := a.call(m.root(), "renew "+c.LeaseID+" by "+ttl.String(), func(ctx context.Context, client *api.Client) error {
		secret, err := client.RenewLease(ctx, c.LeaseID, ttl)
		if err == nil {
			ttl = time.Duration(secret.LeaseDuration) * time.Second
		}
		return err
	})
	term := judge.Term{Call: r.Call, TTL: ttl}
	a.record(func(*judge.History) { c.Terms = append(c.Terms, term) })
	return term
}

// withCredential does something to a random credential, whether it lives or not.
func (a *actor) withCredential(do func(*mount, *judge.Credential)) {
	m := a.anyMount()
	if list := a.credentialsOf(m); len(list) > 0 {
		do(m, pick(a.rng, list))
	}
}

func (w *world) credentialsOf(m *mount) []*judge.Credential {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.facts.Credentials), func(c *judge.Credential) bool { return c.Mount != m.Name })
}

func (w *world) ended(e judge.Ending) {
	w.record(func(h *judge.History) { h.Endings = append(h.Endings, e) })
}

func only(c *judge.Credential) func(*judge.Credential) bool {
	return func(other *judge.Credential) bool { return other == c }
}

func issuedBelow(m *mount, prefix string) func(*judge.Credential) bool {
	return func(c *judge.Credential) bool { return c.Mount == m.Name && strings.HasPrefix(c.LeaseID, prefix+"/") }
}

func describeRevocation(how api.Revocation) string {
	if how == api.Waiting {
		return " and wait"
	}
	return ""
}

func (a *actor) revoke(m *mount, c *judge.Credential) {
	how := api.Revocation(!a.chance(3))
	r := a.call(m.root(), "revoke "+c.LeaseID+describeRevocation(how), func(ctx context.Context, client *api.Client) error {
		return client.RevokeLease(ctx, c.LeaseID, how)
	})
	a.ended(judge.Ending{Call: r.partial(), Covers: only(c), Confirmed: how == api.Waiting})
}

// lookUp notes a lease that is reported as gone, which it may only be after its credential was destroyed. (S15)
func (a *actor) lookUp(m *mount, c *judge.Credential) {
	r := a.call(m.root(), "look up "+c.LeaseID, func(ctx context.Context, client *api.Client) error {
		_, err := client.LookupLease(ctx, c.LeaseID)
		return err
	})
	if r.status() == http.StatusBadRequest {
		r.Outcome = judge.OK
		a.ended(judge.Ending{Call: r.Call, Covers: only(c), Confirmed: true, Observed: true})
	}
}

func (a *actor) revokeSomePrefix() {
	m := a.anyMount()
	prefix := a.pathOf(m) + pick(a.rng, []string{"", "/creds/" + pick(a.rng, m.roles)})
	a.revokePrefix(m, prefix, api.RevokeOptions{How: api.Revocation(a.chance(2)), Force: a.chance(6)})
}

func (a *actor) revokePrefix(m *mount, prefix string, o api.RevokeOptions) bool {
	o.Prefix = true
	what := "revoke below " + prefix + describeRevocation(o.How)
	if o.Force {
		what += ", by force"
		a.record(func(*judge.History) { m.orphans = true })
	}
	r := a.call(m.root(), what, func(ctx context.Context, c *api.Client) error {
		_, err := c.Revoke(ctx, prefix, o)
		return err
	})
	a.ended(judge.Ending{Call: r.partial(), Covers: issuedBelow(m, prefix), Confirmed: o.How == api.Waiting, Forced: o.Force})
	return r.ok()
}

func (a *actor) revokeSearch() {
	m, how := a.anyMount(), api.Revocation(a.chance(2))
	path, role := a.pathOf(m), pick(a.rng, m.roles)
	r := a.call(m.root(), "revoke the role "+role+" of "+path+describeRevocation(how), func(ctx context.Context, c *api.Client) error {
		_, err := c.RevokeSearch(ctx, api.Search{Prefix: path, Role: role}, how)
		return err
	})
	a.ended(judge.Ending{Call: r.partial(), Covers: issuedBelow(m, path+"/creds/"+role), Confirmed: how == api.Waiting})
}
