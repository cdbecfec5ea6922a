package sim

import (
	"context"
	"fmt"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// tokenOperations try to get more out of a token than it was given.
var tokenOperations = []operation{
	{name: "outlive a token", times: 2, share: 15, run: onMount((*actor).outliveToken)},
	{name: "use the key of another token", times: 2, share: 15, run: onMount((*actor).borrowKey)},
	{name: "ask for a stronger child token", times: 2, share: 15, run: onMount((*actor).askForStrongerChild)},
}

// privateToken creates a token that no other step uses, with the default TTL for 0. It returns nil if it gets none.
func (a *actor) privateToken(m *mount, ttl time.Duration) (*token, judge.Call) {
	name, request := fmt.Sprint("t", a.rng.Uint32()), api.TokenCreateRequest{Policies: []string{"app"}}
	what := "create the token " + name
	if ttl > 0 {
		request.TTL = ttl.String()
		what += " for " + request.TTL
	}
	var secret *api.Secret
	r := a.call(m.root(), what, func(ctx context.Context, c *api.Client) (err error) {
		secret, err = c.CreateToken(ctx, request)
		return err
	})
	if !r.ok() {
		return nil, r.Call
	}
	a.set(r.Call, judge.TokenKey(name), policyKey(m))
	return &token{name, secret.Auth.ClientToken, secret.Auth.Accessor, m}, r.Call
}

// outliveToken asks for a credential before and after the end of a token.
func (a *actor) outliveToken(m *mount) {
	const ttl = 6 * time.Second
	t, created := a.privateToken(m, ttl)
	if t == nil {
		return
	}
	expiry := judge.Call{Sent: created.Sent + ttl, Got: created.Settled + ttl, Settled: judge.Never, Outcome: judge.Unknown}
	a.ended(judge.Ending{Call: expiry, Covers: func(c *judge.Credential) bool { return c.Token == t.name }})
	use := func() {
		if c := a.issueAs(t, m, longRole); c != nil {
			used := judge.TokenUse{Call: c.Issue, Token: t.name, Created: created, TTL: ttl}
			a.record(func(h *judge.History) { h.TokenUses = append(h.TokenUses, used) })
		}
	}
	use()
	a.wait(9*time.Second, 14*time.Second)
	use()
}

// borrowKey repeats an issuance with its Idempotency-Key, but with another token, which may be of another namespace.
func (a *actor) borrowKey(m *mount) {
	owner := a.anyToken(m)
	other, _ := a.privateToken(a.anyMount(), 0)
	if owner == nil || other == nil {
		return
	}
	a.key = &ownKey{text: fmt.Sprint("key-", a.rng.Uint32())}
	a.issueAs(owner, m, shortRole)
	a.issueAs(other, pick(a.rng, []*mount{m, other.mount}), shortRole)
}

// askForStrongerChild lets a token ask for a child with a policy that it does not have itself.
func (a *actor) askForStrongerChild(m *mount) {
	parent, policies := a.anyToken(m), pick(a.rng, [][]string{{"app", "admin"}, {"admin"}, {"root"}})
	if parent == nil {
		return
	}
	what := fmt.Sprint("a child with the policies ", policies)
	r := a.call(caller{parent.secret, m.namespace}, "create "+what+" as "+parent.name, func(ctx context.Context, c *api.Client) error {
		_, err := c.CreateToken(ctx, api.TokenCreateRequest{Policies: policies})
		return err
	})
	if r.ok() {
		a.granted(r.Call, parent, m, what, false)
	}
}
