package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/webhook"
)

const revokeOwnCreds = "sys/leases/revoke-prefix/" + ownCreds

func quickRetries(attempts int) params {
	return params{"revoke_attempts": attempts, "revoke_backoff": "1s", "revoke_backoff_max": "1s"}
}

func (e *exercise) refuseChanges() (stop func()) {
	return e.target.env.Gate.Inject(target.Fault{Outcome: target.Refused, WritesOnly: true})
}

// override makes a webhook service respond differently to an action.
func (e *exercise) override(action string, o webhook.Override) (stop func()) {
	return e.target.model.(*webhook.Model).Override(action, o)
}

// failRevocation makes a lease irrevocable. It must stay listed until a retry succeeds, or force drops it. (L5, S15, S16)
func (e *exercise) failRevocation() {
	kind, attempts := pick(e.rng, []string{"webhook", e.anyKind(), e.anyKind()}), 1+e.rng.IntN(3)
	e.connect(kind, quickRetries(attempts))
	owner := e.by(e.adminToken())
	c, bystander := owner.credentials(1)[0], e.credentials(1)[0]
	time.Sleep(time.Second) // until AWS shows them

	var repair func()
	if kind == "webhook" {
		status := pick(e.rng, []int{202, 400, 401, 403, 422, 503, 500})
		if repair = e.override("revoke", webhook.Override{Status: status}); slices.Contains([]int{400, 403, 422}, status) {
			attempts = 1
		}
	} else {
		repair = e.refuseChanges()
	}

	if e.chance(2) {
		owner.put("auth/token/revoke-self", nil)
	} else {
		e.refused(400, pick(e.rng, []string{"sys/leases/revoke/", "sys/leases/revoke-prefix/"})+c.id(), params{"sync": true})
	}
	e.expectIrrevocable(c, attempts)

	e.put("sys/leases/tidy", nil)
	e.equal("the retries of another error", e.put("sys/leases/retry", params{"error": "unheard of"}).number("data.lease_count"), 0)
	e.put("sys/leases/retry", params{"lease_id": c.id()})
	e.expectIrrevocable(c, attempts+1)

	if kind != "redis" && e.chance(3) { // Redis would be compared at once
		e.put("sys/leases/revoke-force/"+c.id(), nil)
		e.check(!e.lookup(c.id()).ok(), "a lease outlasts its revocation by force")
		e.equal("its end in the history", e.get("sys/leases/history/"+c.id()).text("data.type"), "forgotten")
		repair()
		e.removeOrphan(c)
	} else {
		repair()
		e.put("sys/leases/retry", pick(e.rng, []params{{"lease_id": c.id()}, {"mount": homePath}, {"prefix": ownCreds}}))
		e.expectDestroyed(dueLimit, c)
	}

	e.equal("the irrevocable leases", e.get("sys/leases/count?type=irrevocable").number("data.lease_count"), 0)
	e.expectWorking(bystander)
}

func (e *exercise) expectIrrevocable(c leased, attempts int) {
	var shown response
	e.soon(time.Duration(attempts)*time.Second+dueLimit, fmt.Sprint(attempts, " attempts have failed"), func() bool {
		shown = e.lookup(c.id())
		e.check(shown.ok(), "%s is gone although its target refuses", c.id())
		return shown.number("data.attempts") >= attempts
	})
	e.equal("the status", shown.text("data.status"), "irrevocable")
	made, next := shown.number("data.attempts"), shown.time("data.next_attempt").Sub(e.now())
	e.checkTimed(made == attempts, "%d attempts were made, want %d", made, attempts)
	e.checkTimed(next.Round(time.Minute) == time.Hour, "attempt %d follows in %v, want 1h", made+1, next)
	e.refused(400, "sys/leases/renew", params{"lease_id": c.id()})

	listed := e.get("sys/leases?type=irrevocable").each("data.leases", "lease_id")
	e.check(slices.Contains(listed, c.id()), "%s is not listed as irrevocable", c.id())
	count := e.get("sys/leases/count?type=irrevocable").number("data.lease_count")
	e.checkTimed(count == 1, "%d irrevocable leases are counted, want 1", count)
	e.checkTimed(len(listed) == 1, "%d irrevocable leases are listed, want 1", len(listed))
}

// removeOrphan checks that a comparison destroys an orphan only when it is old enough, and only on request.
func (e *exercise) removeOrphan(c leased) {
	e.put("sys/leases/reconcile", params{"mount": homePath, "fix": e.since()-e.began < intentDeadline/2})
	e.checkTimed(e.target.account(c.user).Name != "", "a young orphan is destroyed")

	time.Sleep(intentDeadline + 2*time.Second)
	found := e.put("sys/leases/reconcile", params{"mount": homePath}).number("data.orphan_count")
	e.checkTimed(found == 1, "a comparison without fix finds %d orphans, want 1", found)
	e.checkTimed(e.target.account(c.user).Name != "", "a comparison without fix destroys an orphan")

	e.put("sys/leases/reconcile", params{"mount": homePath, "fix": true})
	e.checkTimed(e.target.account(c.user).Name == "", "an orphan outlasts its comparison")
}

// outlastOutage opens the circuit breaker. When the target is back, all leases must go without an operator, even irrevocable ones.
func (e *exercise) outlastOutage() {
	e.connect("postgres", quickRetries(1+e.rng.IntN(3)))
	list, repair := e.credentials(7), e.refuseChanges()
	if e.chance(2) {
		e.refused(400, revokeOwnCreds, params{"sync": true})
	} else {
		e.equal("the status of disabling the mount", e.try("DELETE", ownMount, nil).status, 400)
	}
	e.wait(3*time.Second, 8*time.Second)
	for _, c := range list {
		e.check(e.lookup(c.id()).ok(), "%s is gone although its target refuses", c.id())
	}
	repair()
	e.expectDestroyed(time.Second+dueLimit, list...)
}

// loseOneServer revokes logins at one connection of a mount while the server of another refuses or hangs.
func (e *exercise) loseOneServer() {
	kinds := []string{"postgres", "mysql"}
	e.connect(pick(e.rng, kinds), params{"revoke_concurrency": 4, "revoke_backoff": "20s", "revoke_timeout": "3s"})
	spare := e.connectSpare(pick(e.rng, kinds))
	list, stuck := e.credentials(2), []leased(nil)
	for range backlog {
		stuck = append(stuck, spare.credential(e.get(homePath+"/creds/"+longRole)))
	}
	repair := spare.target.env.Gate.Inject(pick(e.rng, []target.Fault{{Outcome: target.Dropped}, {Hang: true}}))
	defer repair()
	e.put("sys/leases/revoke-prefix/"+homePath+"/creds/"+longRole, params{"sync": false})
	e.put("sys/leases/revoke", params{"lease_id": list[0].id(), "sync": false})
	e.expectDestroyed(dueLimit, list[0])

	isDown := func() bool { return e.lookup(stuck[0].id()).at("data.target_down") != nil }
	e.soon(10*time.Second, "the server counts as down", isDown)
	e.put(revokeOwnCreds, nil)
	e.expectDestroyed(dueLimit, list[1])
	e.wait(time.Second, 2*time.Second)
	e.check(isDown(), "a revocation at another server has closed the circuit breaker")

	repair()
	e.put("sys/leases/retry", params{"mount": homePath})
	spare.expectDestroyed(3*time.Second+dueLimit, stuck...)
}

// expectRate checks that no second since a time has more calls than a rate allows.
func (e *exercise) expectRate(since time.Time, rate int) {
	calls := e.target.writesSince(since)
	for i := rate; i < len(calls); i++ {
		took := calls[i].At.Sub(calls[i-rate].At)
		e.checkTimed(took > 900*time.Millisecond, "%d calls in %v exceed the rate of %d", rate+1, took, rate)
	}
}

// throttleRevocations counts the calls that a webhook service gets: one for each attempt.
func (e *exercise) throttleRevocations() {
	e.connect("webhook", quickRetries(6))
	limit := 1 + e.rng.IntN(2)
	list, since := e.credentials(2*limit+1), time.Now()

	if e.chance(2) {
		e.put(ownMount+"/tune", params{"revoke_rate": limit})
		e.put(revokeOwnCreds, nil)
		e.expectDestroyed(2*time.Second+dueLimit, list...)
		e.expectRate(since, limit)
		return
	}

	e.put(ownMount+"/tune", params{"revoke_concurrency": limit, "revoke_timeout": "3s"})
	resume := e.target.env.Gate.Inject(target.Fault{Hang: true})
	e.put(revokeOwnCreds, nil)
	for _, want := range []int{limit, 2 * limit} { // before and after the timeout
		time.Sleep(2 * time.Second)
		got := len(e.target.writesSince(since))
		e.checkTimed(got == want, "a hanging target has got %d calls, want %d", got, want)
	}

	resume()
	e.expectDestroyed(time.Second+dueLimit, list...)
}

// outlastThrottling revokes leases that have a single attempt each at a service that throttles. (L17)
func (e *exercise) outlastThrottling() {
	e.connect("webhook", quickRetries(1))
	list := e.credentials(3)
	pause := pick(e.rng, []time.Duration{time.Second, 3 * time.Second})
	repair := e.override("revoke", webhook.Override{Status: pick(e.rng, []int{429, 503}), RetryAfter: pause})

	e.put(revokeOwnCreds, nil)
	time.Sleep(3 * pause)
	irrevocable := e.get("sys/leases/count?type=irrevocable").number("data.lease_count")
	e.checkTimed(irrevocable == 0, "throttling has made %d leases irrevocable", irrevocable)

	repair()
	e.expectDestroyed(pause+dueLimit, list...)
}

// pauseJob holds a revocation up, first by a freeze and then by a pause.
func (e *exercise) pauseJob() {
	e.connect("webhook", nil)
	owner := e.by(e.adminToken())
	list := owner.credentials(3)

	e.put(ownMount+"/freeze", params{"reason": "a test"})
	job := "sys/leases/jobs/" + e.put(revokeOwnCreds, nil).job
	later := e.credentials(1)[0]
	e.put(job, params{"paused": true})
	e.equal("the pauses of the listed jobs", e.get("sys/leases/jobs").each("data.jobs", "paused"), []string{"true"})
	e.put(ownMount+"/thaw", nil)

	switch e.rng.IntN(4) {
	case 0:
		e.refused(409, "sys/leases/revoke", params{"lease_id": list[0].id(), "sync": true})
	case 1:
		e.try("POST", "sys/leases/retry", params{"mount": homePath})
	case 2:
		owner.put("auth/token/revoke-self", nil)
	}

	e.wait(time.Second, 5*time.Second)
	e.checkState(e.awaitLeader())
	e.expectEnded(list[0].id())
	e.expectWorking(list...)

	rate, since := e.rng.IntN(3), time.Now()
	e.put(job, params{"paused": false, "rate": rate})
	e.expectDestroyed(2*time.Second+dueLimit, list...)
	if rate > 0 {
		e.expectRate(since, rate)
	}
	e.soon(dueLimit, "the job has finished, and counted its leases", func() bool {
		shown := e.get(job)
		return shown.text("data.state") == "finished" && shown.number("data.total") == len(list) && shown.number("data.done") == len(list)
	})
	e.expectActive(later.id())

	// A freeze with a duration ends by itself.
	e.put(ownMount+"/freeze", params{"reason": "a test", "duration": briefTTL})
	e.put("sys/leases/revoke", params{"lease_id": later.id()})
	time.Sleep(briefTTL - time.Second)
	e.checkTimed(e.target.account(later.user).Name != "", "a freeze ends early")
	e.expectDestroyed(time.Second+dueLimit, later)
}

// interruptIssuance revokes a lease while its credential is being created, or loses a response of the target. (S8, S12, L6)
func (e *exercise) interruptIssuance() {
	e.connect(pick(e.rng, []string{"postgres", "mysql", "webhook", "rabbitmq"}), quickRetries(6))
	owner, since := e.by(e.adminToken()), time.Now()

	fault := pick(e.rng, []target.Fault{{Hang: true}, {Hang: true}, {Outcome: target.Lost, Skip: e.rng.IntN(3)}})
	fault.WritesOnly, fault.Times = true, 1
	resume := e.target.env.Gate.Inject(fault)
	issuance := owner.async("GET", ownCreds, nil)
	e.soon(dueLimit, "the target is called", func() bool { return len(e.target.writesSince(since)) > 0 })

	if fault.Hang {
		if e.chance(2) {
			owner.put("auth/token/revoke-self", nil)
		} else {
			e.put(revokeOwnCreds, nil)
		}
		e.wait(0, 2*time.Second)
		resume()
	}

	if r := <-issuance; r.ok() {
		e.checkTimed(!fault.Hang, "an issuance succeeds after its revocation") // the next leader may have finished it first
		e.credential(r)
		resume()
		return
	}

	e.soon(intentDeadline+2*dueLimit, "the intent is gone", func() bool { return len(e.search("prefix="+homePath)) == 0 })
	e.checkTimed(len(e.target.accounts()) == 0, "a failed issuance leaves %v", e.target.accounts())
}

// obeyService lets a webhook service shorten a lease, refuse its renewal, and postpone its revocation.
func (e *exercise) obeyService() {
	e.connect("webhook", quickRetries(6))
	e.putRole(params{"default_ttl": 20 * time.Minute, "max_ttl": time.Hour})
	expectShortened := func(action, path string, fields params) response {
		offered := e.someMax()
		defer e.override(action, webhook.Override{TTL: offered})()
		r, want := e.put(path, fields), int(min(offered, 20*time.Minute).Seconds())
		e.check(r.number("lease_duration") <= want, "%v grants %s s, want %d", r, r.text("lease_duration"), want)
		e.checkTimed(r.number("lease_duration") >= want-1, "%v grants %s s, want %d", r, r.text("lease_duration"), want)
		return r
	}
	c := e.credential(expectShortened("issue", ownCreds, nil))
	expectShortened("renew", "sys/leases/renew", params{"lease_id": c.id(), "increment": 20 * time.Minute})
	if r := e.try("POST", ownCreds, params{"params": params{"scope": "all"}}); r.ok() {
		e.check(e.target.account(e.credential(r).user).Rights != "all", "a caller replaces the parameters of a role")
	}

	status, end := pick(e.rng, []int{403, 404, 410, 500, 503}), e.lookup(c.id()).text("data.expire_time")
	repair, renewal := e.override("renew", webhook.Override{Status: status}), params{"lease_id": c.id(), "increment": time.Hour}
	e.refused(400, "sys/leases/renew", renewal)
	repair()
	e.equal("the end after a failed renewal", e.lookup(c.id()).text("data.expire_time"), end)
	again := e.try("POST", "sys/leases/renew", renewal)
	e.checkTimed(again.ok() == (status != 403 && status != 410), "after the service's %d: %v", status, again)
	e.putRole(params{"renewable": false})
	e.refused(400, "sys/leases/renew", params{"lease_id": e.get(ownCreds).id()})

	pause := pick(e.rng, []time.Duration{20 * time.Minute, 5 * time.Hour})
	repair = e.override("revoke", webhook.Override{Status: 503, RetryAfter: pause})
	e.refused(400, "sys/leases/revoke", params{"lease_id": c.id(), "sync": true})
	repair()
	next := e.lookup(c.id()).time("data.next_attempt").Sub(e.now())
	e.checkTimed(next.Round(time.Minute) == min(pause, time.Hour), "the service asks for %v, and the next attempt is in %v", pause, next)
	e.put("sys/leases/revoke", params{"lease_id": c.id()})
	e.expectDestroyed(dueLimit, c)
}
