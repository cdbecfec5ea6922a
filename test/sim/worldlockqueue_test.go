package sim

import "time"

// queueForLock checks a lock's TTL, the order of its waiters, and who can free it early. (S4, S28, S29, S31)
func (e *exercise) queueForLock() {
	const path = locksPath + "/a"
	most := e.someDefault()
	e.enable(locksPath, "lock", params{"default_lease_ttl": most, "max_lease_ttl": most})
	if e.get(path).text("data.no_grants_until") != "" {
		return
	}
	user := e.by(e.adminToken())
	held := user.put(path, params{"ttl": time.Hour})
	e.expectTerm(held, e.lookup(held.id()), ttlRules{mountMax: most}, time.Hour)
	user.refused(409, path, nil)
	e.check(!user.try("POST", path, params{"limit": 2}).ok(), "a caller raises the limit of a lock that is held")
	var waiters []<-chan response
	for i := range 3 {
		waiters = append(waiters, user.async("POST", path, params{"wait": "10s"}))
		e.soon(dueLimit, "the waiter is queued", func() bool { return e.get(path).number("data.waiters") == i+1 })
	}
	renewed := user.put("sys/leases/renew", params{"lease_id": held.id(), "increment": time.Hour})
	e.expectTerm(renewed, e.lookup(held.id()), ttlRules{mountMax: most, period: most}, 0)
	for i, waiter := range waiters {
		user.put("sys/leases/revoke", params{"lease_id": held.id()})
		next := e.known(<-waiter)
		e.checkTimed(next.ok(), "waiter %d is passed over: %v", i, next)
		e.check(next.number("data.fencing_token") > held.number("data.fencing_token"), "the fencing token does not grow")
		held = next
	}

	// The holder may rely on the longest term that it was ever given.
	if e.chance(2) {
		user.put("sys/leases/renew", params{"lease_id": held.id(), "increment": time.Second})
	}
	switch e.rng.IntN(3) {
	case 0:
		e.put("sys/leases/revoke", params{"lease_id": held.id()})
	case 1:
		user.put("auth/token/revoke-self", nil)
	default:
		e.must("DELETE", "sys/mounts/"+locksPath, nil)
		e.enable(locksPath, "lock", nil)
	}
	e.expectEnded(held.id())
	e.refused(409, path, params{"wait": "2s"})
	e.put("sys/locks/break/"+path, nil)
	e.put(path, params{"ttl": time.Second})
	next := e.try("POST", path, params{"ttl": time.Second, "wait": "3s"})
	e.checkTimed(next.ok(), "a waiter does not get a lock that has expired: %v", next)
}
