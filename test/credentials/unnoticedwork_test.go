//go:build system

package credentials

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	takeLock     = "take a lock"
	lockNames    = 2 // in use at a time, so that clients wait for each other
	secretIDUses = 1_000_000
)

// secretID belongs to one client, and counts its logins.
type secretID struct {
	value, origin    string
	uses             int
	accepted, failed int
}

// mixedClients returns the work of clients that use leases without a target, locks and tokens.
func (r *faultRun) mixedClients() (clients []func()) {
	r.mount("jobs", fields{"type": "lease"})
	r.mount("locks", fields{"type": "lock", "config": fields{"max_lease_ttl": "10m"}})
	if got := r.repeat(1, "POST", "sys/auth/approle", `{"type":"approle"}`); got.status != http.StatusNoContent &&
		!strings.Contains(got.body, "path is already in use") {
		r.t.Fatalf("enable approle: got %v", got)
	}
	r.must(1, "POST", "auth/approle/role/app", `{"role_id":"app","token_ttl":"4h"}`)
	for i := range plainClients {
		c := r.newClient(i, 50*time.Millisecond)
		lasting := c.newSecretID(secretIDUses)
		works := []func(){
			c.useLease, c.useLock, c.useBatches, c.useToken, func() { c.logIn(lasting) }, func() { c.logIn(c.newSecretID(1)) },
		}
		clients = append(clients, func() { works[c.chance.IntN(len(works))]() })
	}
	return clients
}

// keeps decides whether something is left for the audit instead of being revoked.
func (c *plainClient) keeps() bool { return c.chance.IntN(4) == 0 }

func (c *plainClient) useLease() {
	path := "jobs/" + c.newName()
	got, _ := c.do(plainCall{kind: "issue", path: path, body: fields{"ttl": "4h"}})
	if !c.issued(path, got) {
		return
	}
	c.renewLease(got.LeaseID)
	c.lookUpLease(got.LeaseID)
	if !c.keeps() {
		c.revokeLease("revoke", got.LeaseID)
	}
}

// useLock takes other names after each fault. A grant that nobody was told of then lasts until the audit, and blocks nobody for long.
func (c *plainClient) useLock() {
	path := fmt.Sprintf("locks/round%d-%d", c.currentRound(), c.chance.IntN(lockNames))
	wait := "10s"
	if c.patient {
		wait = "50s"
	}
	got, _ := c.do(plainCall{kind: takeLock, path: path, body: fields{"ttl": "10m", "wait": wait}})
	if !c.issued(path, got) {
		return
	}
	c.locked(func() {
		if other := c.holders[path]; other != "" {
			c.t.Errorf("%s was granted while %s was held", got.LeaseID, other)
		}
		c.holders[path] = got.LeaseID
	})
	time.Sleep(c.pace)
	c.locked(func() { delete(c.holders, path) })
	c.revokeLease("release a lock", got.LeaseID)
}

// useBatches issues three leases, and then another one in a batch that renews the first and revokes the others.
func (c *plainClient) useBatches() {
	issue := func() fields { return fields{"operation": "issue", "path": "jobs/" + c.newName(), "ttl": "4h"} }
	items := []fields{issue()}
	for i, id := range c.batch(issue(), issue(), issue()) {
		if i == 0 {
			items = append(items, fields{"operation": "renew", "lease_id": id, "increment": "5h"})
		} else {
			items = append(items, fields{"operation": "revoke", "lease_id": id})
		}
	}
	for _, id := range c.batch(items...) {
		c.revokeLease("revoke", id)
	}
}

// batch returns the leases that were issued.
func (c *plainClient) batch(items ...fields) (ids []string) {
	got, _ := c.do(plainCall{kind: "batch", path: "sys/leases/batch", body: fields{"items": items}})
	if len(got.Data.Results) != len(items) {
		if got.Status == http.StatusOK {
			c.t.Errorf("a batch of %d items: got %+v", len(items), got)
		}
		got.Data.Results = slices.Repeat([]result{{Status: got.Status}}, len(items))
	}
	for i, item := range items {
		switch one := got.Data.Results[i]; item["operation"] {
		case "issue":
			if c.issued(item["path"].(string), one) {
				ids = append(ids, one.LeaseID)
			}
		case "revoke":
			c.revoked(item["lease_id"].(string), one.succeeded())
		}
	}
	return ids
}

// useToken gives every other token just the two uses that it needs, so that it is refused if one is charged twice.
func (c *plainClient) useToken() {
	origin := c.newName()
	got, ok := c.do(plainCall{kind: "create a token", path: "auth/token/create",
		body: fields{"policies": []string{"default"}, "ttl": "4h", "num_uses": 2 * c.chance.IntN(2), "meta": fields{"origin": origin}}})
	if !ok {
		c.excuse(origin, got)
		return
	}
	c.useSelf(got)
}

func (c *plainClient) useSelf(created result) {
	token, accessor := created.Auth.Token, created.Auth.Accessor
	if token == "" {
		c.t.Errorf("got %+v, want a token", created)
		return
	}
	if accessor == "" {
		c.t.Errorf("got %+v, want an accessor", created)
		return
	}

	c.hold(accessor)
	got, ok := c.do(plainCall{kind: "renew-self", path: "auth/token/renew-self", token: token})
	if ok && got.Auth != created.Auth {
		c.t.Errorf("renew-self: got %+v, want %+v", got.Auth, created.Auth)
	}
	if !c.keeps() {
		_, ok := c.do(plainCall{kind: "revoke-self", path: "auth/token/revoke-self", token: token})
		c.revoked(accessor, ok)
	}
}

// newSecretID is not a call that a node finishes, so it is repeated and not counted. It returns nil if it fails.
func (c *plainClient) newSecretID(uses int) *secretID {
	node, leave := c.entries.enter(c.number)
	defer leave()
	s := &secretID{origin: c.newName(), uses: uses}
	r := c.repeat(node, "POST", "auth/approle/role/app/secret-id", fmt.Sprintf(`{"num_uses":%d,"metadata":%q}`,
		uses, `{"origin":"`+s.origin+`"}`))
	var got result
	if err := json.Unmarshal([]byte(r.body), &got); err != nil || got.Data.SecretID == "" {
		c.t.Errorf("create a secret ID: got %v (%v), want a secret ID", r, err)
		return nil
	}
	s.value = got.Data.SecretID
	c.locked(func() { c.secretIDs = append(c.secretIDs, s) })
	return s
}

func (c *plainClient) logIn(s *secretID) {
	if s == nil {
		return
	}
	got, ok := c.do(plainCall{kind: "log in", path: "auth/approle/login", body: fields{"role_id": "app", "secret_id": s.value}})
	if !ok {
		s.failed++
		c.excuse(s.origin, got)
		return
	}
	s.accepted++
	c.useSelf(got)
}

// loginClients returns the work of clients that lease logins at a target. Each has a role of its own. A login is tried and revoked
// when the leader that may have begun to create it runs again, which is two faults later at the latest.
func (r *faultRun) loginClients(e *engine, pace time.Duration) (clients []func()) {
	trying := make(chan struct{}, 8) // the server has few connections beside the pools of three nodes
	for i := range plainClients + keyedClients {
		c, role := r.newClient(i, pace/2), fmt.Sprint("c", i)
		e.role(role, 4*time.Hour)

		var mine []*credential
		var rounds []int
		clients = append(clients, func() {
			if login := c.leaseLogin(e.path + "/creds/" + role); login != nil {
				mine, rounds = append(mine, login), append(rounds, c.currentRound())
				if c.chance.IntN(3) == 0 {
					c.renewLease(login.id)
				}
				c.lookUpLease(login.id)
			}

			if len(mine) > 0 && rounds[0]+2 <= c.currentRound() {
				trying <- struct{}{}
				e.wantLogin(c.t, mine[0], true)
				<-trying
				c.revokeLease("revoke", mine[0].id)
				mine, rounds = mine[1:], rounds[1:]
			}
		})
	}
	return clients
}

func (c *plainClient) leaseLogin(path string) *credential {
	call := plainCall{kind: "issue", method: "GET", path: path}
	if c.number >= plainClients {
		call.kind, call.key = "issue with an Idempotency-Key", c.newName()
	}
	got, _ := c.do(call)
	if !c.issued(path, got) {
		return nil
	}
	login := &credential{id: got.LeaseID, username: got.Data.Username, password: got.Data.Password}
	c.locked(func() { c.logins[login.id] = login })
	return login
}
