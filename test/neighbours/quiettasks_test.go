//go:build manual

package neighbours

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
)

// These are the kinds of calls that have a column in the table.
const (
	singleRenewal  = "renewal"
	batchedRenewal = "batch"
)

// leaseTasks are the quiet team's calls about leases. With dataTasks and loginTasks, they need each limit that the loud team can fill.
func (q *quietTeam) leaseTasks() []task {
	q.admin.mountWebhook("accounts", startService(q.b))
	q.admin.mount("locks", "lock")

	// These are other leases than the kept ones, so that the measurement does not keep those alive.
	ids := q.admin.issue("workers/measured", 41, time.Hour)
	single, batch := ids[0], client.BatchOfRenewals(time.Hour, ids[1:]...)

	return []task{
		{singleRenewal, 20 * time.Millisecond, func(ctx context.Context, c *client.Client) error {
			_, err := c.RenewLease(ctx, single, time.Hour)
			return err
		}},
		{batchedRenewal, 50 * time.Millisecond, func(ctx context.Context, c *client.Client) error {
			results, err := c.Batch(ctx, batch)
			for _, result := range results {
				err = errors.Join(err, result.Err())
			}
			return err
		}},
		{"search", time.Second, func(ctx context.Context, c *client.Client) error {
			_, err := c.SearchLeases(ctx, client.Search{Mount: "workers"}, client.SearchOptions{})
			return err
		}},
		{"events", time.Second, watchALease},
		{"credential", time.Second, useACredential},
		{"lock", time.Second, func(ctx context.Context, c *client.Client) error {
			_, err := c.Write(ctx, "locks/"+rand.Text(), fields{"ttl": "2s", "wait": "5s"})
			return err
		}},
		{"revocation job", time.Second, func(ctx context.Context, c *client.Client) error {
			prefix := "workers/" + rand.Text()
			if _, err := c.Write(ctx, prefix, fields{"ttl": "1m"}); err != nil {
				return err
			}
			_, err := c.Write(ctx, "sys/leases/revoke-prefix/"+prefix, fields{"sync": true})
			return err
		}},
	}
}

// watchALease takes a lease, opens a stream of events, and waits for the event of that lease.
func watchALease(ctx context.Context, c *client.Client) error {
	prefix := "workers/" + rand.Text()
	filter := client.EventFilter{Types: []string{client.EventIssued}, Since: time.Now().Add(-time.Second)}
	filter.Prefix = prefix

	if _, err := c.Write(ctx, prefix, fields{"ttl": "1s"}); err != nil {
		return err
	}
	for _, err := range c.Events(ctx, filter) {
		return err
	}
	return errors.New("the stream has ended without an event")
}

// useACredential has a target create, renew and destroy a credential.
func useACredential(ctx context.Context, c *client.Client) error {
	secret, err := c.Write(ctx, "accounts/creds/app", fields{"ttl": "1m"})
	if err != nil {
		return err
	}
	if _, err := c.RenewLease(ctx, secret.LeaseID, time.Minute); err != nil {
		return err
	}

	_, err = c.Write(ctx, "sys/leases/revoke", fields{"lease_id": secret.LeaseID, "sync": true})
	return err
}

// dataTasks are the quiet team's calls that store data.
func (q *quietTeam) dataTasks() []task {
	q.admin.mount("secret", "kv-v2")
	q.admin.write("secret/config", fields{"max_versions": 2})

	// The value is large enough to need the budgets for bodies and for responses.
	value := fields{"data": fields{"bundle": strings.Repeat("x", 80<<10)}}

	return []task{
		{"kv", time.Second, func(ctx context.Context, c *client.Client) error {
			if _, err := c.Write(ctx, "secret/data/certificates", value); err != nil {
				return err
			}
			_, err := c.Read(ctx, "secret/data/certificates", nil)
			return err
		}},
		{"policy", time.Second, func(ctx context.Context, c *client.Client) error {
			_, err := c.WritePolicy(ctx, "app", `path "secret/data/`+rand.Text()+`" { capabilities = ["read"] }`)
			return err
		}},
		{"wrapping", time.Second, func(ctx context.Context, c *client.Client) error {
			_, err := c.WithWrapTTL(5*time.Second).Write(ctx, "sys/wrapping/wrap", fields{"password": "secret"})
			return err
		}},
	}
}
