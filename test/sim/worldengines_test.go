package sim

import (
	"context"
	"fmt"
	"strings"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/webhook"
)

// guardSettings tries what an engine must refuse, because it would reveal a secret or strand a credential.
func (e *exercise) guardSettings() {
	kind := e.anyKind()
	e.connect(kind, nil)
	c := e.credentials(1)[0]
	connection, settings := e.target.model.Connection()
	role, roleFields := e.target.model.Role(shortRole, 0)
	connection, role = homePath+"/"+connection, homePath+"/"+role

	shown := e.get(connection).text("") + e.get(role).text("") + e.lookup(c.id()).text("")
	for _, secret := range []any{settings["password"], settings["secret_key"], roleFields["secret"], c.at("data.password")} {
		e.check(secret == nil || !strings.Contains(shown, fmt.Sprint(secret)), "reads show the secret %v", secret)
	}

	creator := e.creator()
	creator.refused(403, role, roleFields)
	creator.refused(403, connection, settings)

	switch kind {
	case "aws":
	case "webhook":
		e.put(connection, params{"allowed_hosts": "another-service"})
		e.check(!e.send("GET", ownCreds, nil).ok(), "a service is called although it is not allowed")
		e.put(connection, settings)
	default:
		other, err := targetKinds[kind].start(e.target.env, "other"+e.as.namespace, e.rng)
		e.check(err == nil, "start another %s: %v", kind, err)
		defer other.Close()
		_, elsewhere := other.Connection()
		e.check(!e.try("POST", connection, elsewhere).ok(), "a connection with leases is pointed to another server")

		e.put("sys/policies/password/digits", params{"policy": `length = 30 rule "charset" { charset = "0123456789" }`})
		e.put(connection, params{"password_policy": "digits"})
		password := e.credentials(1)[0].text("data.password")
		e.check(len(password) == 30 && strings.Trim(password, "0123456789") == "", "the password %s breaks its policy", password)
	}

	if e.target.isDatabase() {
		e.equal("the status of deleting the connection", e.try("DELETE", connection, nil).status, 409)
		e.guardStaticAccounts()
	}
}

// creator returns a copy that may create everything, and update nothing.
func (e *exercise) creator() *exercise {
	e.put("sys/policies/acl/creator", params{"policy": `path "*" { capabilities = ["create"] }`})
	return e.by(e.put(createTokenPath, params{"policies": []string{"creator"}}).token())
}

// guardStaticAccounts checks that no account gets two owners, which would lock each other out.
func (e *exercise) guardStaticAccounts() {
	create := func(role, account string) response {
		return e.send("POST", homePath+"/static-roles/"+role, params{"db_name": "main", "username": account, "rotation_period": time.Hour})
	}
	e.put(homePath+"/config/main", params{"allowed_roles": "app,first,second"})
	e.check(!create("third", staticAccounts[1]).ok(), "a static role uses a connection that does not allow it")
	first := create("first", staticAccounts[0])
	e.checkTimed(first.ok(), "%v", first)
	for _, account := range []string{staticAccounts[0], "leasehold"} {
		e.check(!create("second", account).ok(), "%s gets a second owner", account)
	}
	e.credential(e.get(homePath + "/static-creds/first"))
	e.equal("the listed rotations", e.get("sys/rotations?contains=static-roles").each("data.accounts", "role"), []string{"first"})
}

// delayRenewal holds a renewal up at the target. A lease that ends meanwhile stays ended, and any other does not outlast the
// target's own expiry. (S3, S7)
func (e *exercise) delayRenewal() {
	e.connect(pick(e.rng, []string{"postgres", "webhook"}), quickRetries(6))
	owner, outlive := e.adminToken(), e.hurry()
	fate := pick(e.rng, []string{"expires", "is revoked", "loses its token", "lives"})
	ttl := e.someDefault()
	if fate == "expires" {
		ttl = briefTTL
	}

	c := e.credential(e.by(owner).get(ownCreds + "?ttl=" + ttl.String()))
	issued, since := e.now(), time.Now()

	resume := e.target.env.Gate.Inject(target.Fault{Hang: true, WritesOnly: true, Times: 1})
	renewal := e.async("POST", "sys/leases/renew", params{"lease_id": c.id(), "increment": time.Hour})
	e.soon(dueLimit, "the target is called", func() bool { return len(e.target.writesSince(since)) > 0 })

	outlive(issued.Add(briefTTL + 2*time.Second))
	switch fate {
	case "is revoked":
		e.put(pick(e.rng, []string{"sys/leases/revoke/" + c.id(), revokeOwnCreds}), nil)
	case "loses its token":
		e.by(owner).put("auth/token/revoke-self", nil)
	}

	resume()
	r := e.known(<-renewal)
	e.checkTimed(r.ok() == (fate == "lives"), "the lease %s during its renewal: %v", fate, r) // the next leader may be faster
	if r.ok() {
		e.expectTargetExpiry(c, e.lookup(c.id()).time("data.expire_time"))
		return
	}
	e.expectDestroyed(time.Second+dueLimit, c)
}

// blockSlot checks that a lease counts towards max_holders until its credential is destroyed, and that a failed issuance does not.
func (e *exercise) blockSlot() {
	e.connect("webhook", quickRetries(1+5*e.rng.IntN(2)))
	limit := 1 + e.rng.IntN(2)
	list := e.credentials(limit)
	e.putRole(params{"max_holders": limit})
	e.refused(409, ownCreds, nil)
	repair := e.override("revoke", webhook.Override{Status: pick(e.rng, []int{409, 500})})
	e.refused(400, "sys/leases/revoke", params{"lease_id": list[0].id(), "sync": true})
	e.refused(409, ownCreds, params{"wait": "1s"})
	repair()

	// A retry leaves out a lease whose attempt is running, and that attempt may be the last before the lease is irrevocable.
	e.soon(dueLimit, "the lease is retried", func() bool {
		retried := e.put("sys/leases/retry", params{"mount": homePath}).number("data.lease_count")
		return retried == 1 || !e.lookup(list[0].id()).ok()
	})
	e.expectDestroyed(time.Second+dueLimit, list[0])

	repair = e.override("issue", webhook.Override{Status: 422})
	refusal := e.try("POST", ownCreds, nil)
	e.checkTimed(refusal.status == 400, "the service refuses: %v", refusal)
	repair()
	won := len(e.race(3, "POST", ownCreds, params{"wait": "2s"}))
	e.check(won <= 1, "%d callers get one slot", won)
	e.checkTimed(won == 1, "nobody gets the free slot")
}

// readEvents compares the events that a token sees with what has happened to its own leases.
func (e *exercise) readEvents() {
	e.put("sys/policies/acl/watcher", params{"policy": `path "sys/leases/events" { capabilities = ["read"] }
path "` + plainPath + `/*" { capabilities = ["update"] }`})
	watcher := e.by(e.put(createTokenPath, params{"policies": []string{"watcher"}}).token())
	filter := api.EventFilter{Types: []string{"issued", "renewed", "revoked"}, Since: e.now().Add(-time.Minute)}
	filter.Prefix = plainPath + "/a"

	id := watcher.put(filter.Prefix, params{"ttl": time.Hour}).id()
	watcher.put(filter.Prefix+"b", nil)
	foreign := params{"lease_id": e.put(filter.Prefix, nil).id()}
	watcher.refused(400, "sys/leases/renew", foreign)
	e.put("sys/leases/revoke", foreign)
	watcher.put("sys/leases/renew", params{"lease_id": id})
	e.put("sys/leases/revoke", params{"lease_id": id})

	ctx, cancel := context.WithTimeout(e.ending, clientTimeout)
	defer cancel()
	for _, want := range filter.Types { // each from a new stream, which continues the last one
		client, _ := e.client(watcher.as)
		got := ""
		for event, err := range client.Events(ctx, filter) {
			if err == nil {
				got, filter.After, filter.Since = event.Type+" "+event.LeaseID, event.ID, time.Time{}
			}
			if event.Type != "gap" { // skip the gap that an earlier restore has left
				break
			}
		}
		e.checkTimed(got != "" && got != "gap ", "there is no event %s", want)
		e.equal("the next event", got, want+" "+id)
	}

	e.equal("the history", watcher.pages("sys/leases/history?prefix="+plainPath, "data.leases", "lease_id"), []string{id})
}
