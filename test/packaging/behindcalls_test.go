//go:build system && release

package packaging

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// issuanceTimes is how long the target takes for each role. The slowest outlasts the default drain_time.
var issuanceTimes = map[string]time.Duration{"slow": 1500 * time.Millisecond, "slowest": 7 * time.Second}

type callRows struct{ restarts, stepDowns, waiters, others *row }

// playCalls has stock clients call without retries through rolling restarts, step-downs, and another client's errors.
func (s series) playCalls(t *testing.T, rows callRows) {
	c, balancers := s.start(t)
	mountSlowTarget(c)
	c.configure("sys/auth/approle", fields{"type": "approle"})
	c.configure("auth/approle/role/app", fields{"role_id": "app", "secret_id_num_uses": 1, "token_ttl": "1m"})
	login := mountBrokenLogin(c)

	var callers []*caller
	for _, b := range balancers {
		callers = append(callers, newCallers(c, b)...)
	}

	whileCalling(callers, rows.others, func() {
		for _, b := range balancers {
			failOnly(c, b, login, s.rounds+1)
		}
	})

	whileCalling(callers, rows.stepDowns, func() {
		whileWaiting(c, balancers, rows.waiters, func() {
			for round := range s.rounds {
				time.Sleep(2 * time.Second) // lets slow calls begin at this leader
				narrate(t, "step-down %d", round+1)
				c.stepDown()
			}
		})
	})

	whileCalling(callers, rows.restarts, func() {
		for round := range s.rounds {
			narrate(t, "rolling restart %d", round+1)
			whileWaiting(c, balancers, rows.waiters, c.restartAll)
		}
	})
}

func (c *cluster) stepDown() {
	old := c.leader()
	harness.Eventually(c.t, "another leader", func() bool {
		if err := c.nodes[old].direct.Sys().StepDown(); err != nil {
			c.t.Logf("step down: %v", err)
		}
		return c.leader() != old
	})
}

func (c *cluster) restartAll() {
	for i := range c.nodes {
		c.stop(i)
		c.start(i)
		c.awaitHealthy()
	}
}

// mountSlowTarget provides hooks/creds/ROLE for the roles of issuanceTimes.
func mountSlowTarget(c *cluster) {
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(issuanceTimes[r.URL.Path[1:]])
		w.WriteHeader(http.StatusNoContent)
	}))
	c.t.Cleanup(target.Close)
	c.configure("sys/mounts/hooks", fields{"type": "webhook"})
	c.configure("hooks/config", fields{"allowed_hosts": []string{"127.0.0.1"}, "timeout": "30s"})
	for role := range issuanceTimes {
		c.configure("hooks/roles/"+role, fields{
			"issue_url": target.URL + "/" + role, "revoke_url": target.URL + "/revoke", "secret": rand.Text(), "default_ttl": "1h",
		})
	}
}

// caller is a stock client that repeats some work.
type caller struct {
	t      *testing.T
	name   string
	send   sender
	pause  time.Duration
	work   func(*caller)
	behind balancer
	row    *row
}

func newCallers(c *cluster, b balancer) (callers []*caller) {
	for i, stock := range stockClients {
		works := []func(*caller){(*caller).quickCalls, (*caller).slowCalls}
		if i == 0 {
			works = append(works, (*caller).slowestCall)
		}
		for _, work := range works {
			callers = append(callers, &caller{t: c.t, name: stock.name, send: stock.start(c, b), pause: stock.pause, work: work, behind: b})
		}
	}
	return callers
}

// whileCalling runs do while all callers work, and waits for their last calls.
func whileCalling(callers []*caller, r *row, do func()) {
	var connected, working sync.WaitGroup
	defer working.Wait()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	for _, c := range callers {
		c.row = r
		connected.Add(1)
		working.Go(func() {
			c.call(request{Method: http.MethodGet, Path: "auth/token/lookup-self"}, hasData)
			connected.Done()
			for ctx.Err() == nil {
				c.work(c)
			}
		})
	}
	connected.Wait()
	do()
}

func hasData(s *vault.Secret) bool   { return len(s.Data) > 0 }
func hasLease(s *vault.Secret) bool  { return s.LeaseID != "" }
func hasToken(s *vault.Secret) bool  { return s.Auth != nil }
func isWrapped(s *vault.Secret) bool { return s.WrapInfo != nil }

func put(path string, body fields) request {
	return request{Method: http.MethodPut, Path: path, Body: body}
}

// call makes and counts a call, and returns nil if it failed. complete checks the response, unless it is nil.
func (c *caller) call(r request, complete func(*vault.Secret) bool) *vault.Secret {
	secret, err := c.send(r)
	if err == nil && complete != nil && (secret == nil || !complete(secret)) {
		err = fmt.Errorf("incomplete response: %+v", secret)
	}
	c.row.note(c.t, c.behind, fmt.Sprintf("%s: %s %s (wrapped: %t)", c.name, r.Method, r.Path, r.WrapTTL != ""), err)
	time.Sleep(c.pause)
	if err != nil {
		return nil
	}
	return secret
}

// wrapped asks for a wrapped response, and unwraps it.
func (c *caller) wrapped(r request, complete func(*vault.Secret) bool) {
	r.WrapTTL = "5m"
	if secret := c.call(r, isWrapped); secret != nil {
		c.call(put("sys/wrapping/unwrap", fields{"token": secret.WrapInfo.Token}), complete)
	}
}

func (c *caller) quickCalls() {
	if secret := c.call(put("slots/stock", fields{"ttl": "10m"}), hasLease); secret != nil {
		lease := fields{"lease_id": secret.LeaseID}
		c.call(put("sys/leases/renew", lease), hasLease)
		c.call(put("sys/leases/lookup", lease), hasData)
		c.call(put("sys/leases/revoke", lease), nil)
	}
	if secret := c.call(put("auth/approle/role/app/secret-id", fields{}), hasData); secret != nil {
		c.wrapped(put("auth/approle/login", fields{"role_id": "app", "secret_id": secret.Data["secret_id"]}), hasToken)
	}
}

func (c *caller) slowCalls() {
	issue := request{Method: http.MethodGet, Path: "hooks/creds/slow"}
	c.wrapped(issue, hasLease)
	c.call(issue, hasLease)
}

func (c *caller) slowestCall() {
	c.call(request{Method: http.MethodGet, Path: "hooks/creds/slowest"}, hasLease)
}

// whileWaiting runs do while package client and the command lock wait for a lock. Then it frees the lock, and each must get it.
func whileWaiting(c *cluster, balancers []balancer, r *row, do func()) {
	t, name := c.t, "locks/"+rand.Text()
	var done sync.WaitGroup
	defer done.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	first, err := balancers[0].ownClient(t).Lock(name, client.LockConfig{TTL: time.Minute}).Acquire(ctx)
	if err != nil {
		t.Fatal(err)
	}

	for _, b := range balancers {
		lock, p := b.ownClient(t).Lock(name, client.LockConfig{}), startProcess(ctx, t, b.cli(t, "lock", name, "--", "true"))
		done.Go(func() {
			r.note(t, b, "a waiter of client", lock.Do(ctx, func(context.Context, *client.HeldLock) error { return nil }))
		})
		done.Go(func() { r.note(t, b, "a waiter of lock", p.wait()) })
	}
	harness.Eventually(t, "all wait", func() bool { return waiters(c.nodes[0].direct, name) == json.Number(fmt.Sprint(2*len(balancers))) })

	do()
	if err := errors.Join(first.Err(), first.Release()); err != nil {
		t.Errorf("the holder before the waiters: %v", err)
	}

	defer time.AfterFunc(harness.WaitLimit, cancel).Stop()
	done.Wait()
}
