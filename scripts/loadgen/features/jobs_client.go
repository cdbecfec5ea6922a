package features

import (
	"context"
	"errors"
	"net/http"
	"time"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/scripts/loadgen/api"
)

// goClients are package client and Vault's client. They are linked into this program, so they are compared with each other whatever the
// peer is. Both call Leasehold's leader, and so decode the same responses.
type goClients struct {
	ours   *client.Client
	vaults *vault.Client
}

// connect creates the clients, and has them make their handshakes.
func (g *goClients) connect(c *call) (err error) {
	address, token := c.variables["leader"], c.variables["token"]
	g.ours, err = client.New(client.Config{Address: address, Token: token, TLS: client.TLSConfig{CACert: c.variables["ca"]}})
	if err != nil {
		return err
	}

	// What the client has taken from the user's variables is replaced.
	transport := &http.Transport{TLSClientConfig: c.side.setting.ClientTLS(), ForceAttemptHTTP2: true}
	g.vaults, err = vault.NewClient(&vault.Config{Address: address, HttpClient: &http.Client{Transport: transport}, Timeout: callTimeout})
	if err != nil {
		return err
	}
	g.vaults.ClearNamespace()
	g.vaults.SetToken(token)

	_, oursErr := g.ours.LookupSelf(c.ctx)
	_, vaultsErr := g.vaults.Auth().Token().LookupSelfWithContext(c.ctx)
	return errors.Join(oursErr, vaultsErr)
}

// goCall makes a step of a call in Go, whose result is the answer.
func goCall(f func(*call) (any, error)) step {
	return func(c *call) (err error) {
		c.answer, err = f(c)
		return err
	}
}

func clientJobs(z sizes, kv kvData) []job {
	g := new(goClients)
	jobs := append(g.sharedJobs(kv), g.ownJobs(z)...)

	connected := &fixture{"Go clients", g.connect}
	for i := range jobs {
		jobs[i].name, jobs[i].meter, jobs[i].needs = "client: "+jobs[i].name, inThisProcess, append(jobs[i].needs, connected)
	}
	return jobs
}

// sharedJobs are those that both clients have.
func (g *goClients) sharedJobs(kv kvData) []job {
	vaults := func(f func(*call) (any, error)) *alternative { return &alternative{"Vault's client", goCall(f)} }

	read := func(s secret, calls int) job {
		return job{name: "read " + s.size, calls: calls, clients: 4, needs: needs(kv.v1.mounted), check: kv.v1.returned(s),
			do:     goCall(func(c *call) (any, error) { return g.ours.Read(c.ctx, "kv1/"+s.key, nil) }),
			versus: vaults(func(c *call) (any, error) { return g.vaults.Logical().ReadWithContext(c.ctx, "kv1/"+s.key) })}
	}
	write := func(s secret, calls int) job {
		path := func(c *call) string { return "kv1/new/" + c.variables["key"] }
		return job{name: "write " + s.size, calls: calls, clients: 4, needs: needs(kv.v1.mounted), check: kv.v1.stores("new/$key", s),
			do:     goCall(func(c *call) (any, error) { return g.ours.Write(c.ctx, path(c), s.value) }),
			versus: vaults(func(c *call) (any, error) { return g.vaults.Logical().WriteWithContext(c.ctx, path(c), s.value) })}
	}

	return []job{
		read(kv.small, 400), read(kv.large, 20), write(kv.small, 150), write(kv.large, 8),

		{name: "list " + number(kv.v1.keys) + " keys", calls: 5, clients: 1, needs: needs(kv.v1.mounted, kv.v1.filled),
			do:     goCall(func(c *call) (any, error) { return g.ours.List(c.ctx, "kv1/many", client.Page{}) }),
			versus: vaults(func(c *call) (any, error) { return g.vaults.Logical().ListWithContext(c.ctx, "kv1/many") }),
			check:  counts("data.keys", kv.v1.keys)},
		{name: "renew a lease", calls: 150, clients: 4, needs: needs(leaseEngine), given: issueLease,
			do: goCall(func(c *call) (any, error) { return g.ours.RenewLease(c.ctx, c.variables["lease"], 6*time.Hour) }),
			versus: vaults(func(c *call) (any, error) {
				return g.vaults.Sys().RenewWithContext(c.ctx, c.variables["lease"], 6*3600)
			}),
			check: leaseIsRenewed},
	}
}

// ownJobs are those that Vault's client lacks.
func (g *goClients) ownJobs(z sizes) []job {
	leases, n := searched(z)
	search := goCall(func(c *call) (any, error) {
		return g.ours.SearchLeases(c.ctx, client.Search{Prefix: "names/many"}, client.SearchOptions{})
	})

	return own(noPeer, leaseEngine, []job{
		{name: "search, a page of " + number(min(n, 1000)), calls: 5, clients: 1, needs: needs(leases),
			do: search, check: counts("data.leases", min(n, 1000))},
		{name: "take and release a lock", calls: 80, clients: 4, needs: needs(lockEngine), do: g.lock, check: leaseIsGone},
		{name: "start and stop a Keeper, with a handover", calls: 60, clients: 4,
			do: g.keep, check: all(has("lease_id"), keepLease, leaseIsGone)},
	})
}

// lock takes and releases a lock, whose lease is $lease.
func (g *goClients) lock(c *call) error {
	held, err := g.ours.Lock("mutexes/"+c.variables["id"], client.LockConfig{}).Acquire(c.ctx)
	if err != nil {
		return err
	}
	c.variables["lease"] = held.Lease().ID
	return held.Release()
}

// keep runs a Keeper until it has handed a lease over, which is the answer.
func (g *goClients) keep(c *call) error {
	keeper, err := g.ours.Keep(c.ctx, client.KeeperConfig{
		Fetch: func(ctx context.Context, with *client.Client) (*client.Secret, error) {
			return with.Write(ctx, "names/kept", api.Fields{"ttl": "1h"})
		},
		Handover: func(next *client.Secret, _ time.Duration) (time.Duration, error) {
			c.answer = next
			return time.Minute, nil
		},
	})
	if err != nil {
		return err
	}
	return keeper.Stop()
}
