package sim

func (e *exercise) quotaPath() string { return "sys/quotas/lease-count/" + e.as.namespace }

// fillQuota races for the leases of a quota, and makes room in every way. (S27)
func (e *exercise) fillQuota() {
	method, path, scope := "POST", plainPath+"/a/b", pick(e.rng, []string{"", plainPath, plainPath + "/a"})
	if e.chance(3) {
		e.connect("postgres", nil)
		method, path, scope = "GET", ownCreds, pick(e.rng, []string{"", homePath, ownCreds})
	}

	user, room := e.by(e.adminToken()), 1+e.rng.IntN(3)
	expectRoom := func(want int) []response {
		won := user.race(want+2, method, path, nil)
		e.check(len(won) <= want, "a quota with room for %d leases allows %d", want, len(won))
		e.checkTimed(len(won) == want, "a quota with room for %d leases allows %d", want, len(won))
		return won
	}

	keyed := user.with("Idempotency-Key", "first")
	first, limit := keyed.must(method, path, nil).id(), room+1
	if scope == "" { // the token counts too
		limit++
	}
	e.in("").put(e.quotaPath(), params{"path": e.as.namespace + "/" + scope, "max_leases": limit})

	if scope != "" && scope != plainPath {
		user.put(plainPath+"/ab", nil)
	}
	second := expectRoom(room)[0].id()
	if scope == "" {
		user.refused(429, createTokenPath, nil)
	}

	e.equal("the lease of a repeat", keyed.must(method, path, nil).id(), first)
	if e.target != nil {
		e.checkTimed(len(e.target.accounts()) == room+1, "the target has %v for %d leases", e.target.accounts(), room+1)
		e.put(ownMount+"/freeze", params{"reason": "ended leases do not count"})
	}

	user.put("sys/leases/revoke", params{"lease_id": first})
	expectRoom(1)

	outlive := e.hurry()
	user.put("sys/leases/renew", params{"lease_id": second, "increment": briefTTL})
	outlive(e.lookup(second).time("data.expire_time").Add(dueLimit))
	e.in("").put(e.quotaPath(), params{"path": e.as.namespace + "/" + scope, "max_leases": limit + 1})
	expectRoom(2)

	e.must(method, path, nil) // root is exempt
	e.in("").must("DELETE", e.quotaPath(), nil)
	user.must(method, path, nil)
	if e.target != nil {
		e.put(ownMount+"/thaw", nil)
	}
}

// fillRoleQuota limits the logins of one role, with or without what they lease. The wider quota of their mount does not apply.
func (e *exercise) fillRoleQuota() {
	const login = "auth/apps/login"
	e.put("sys/auth/apps", params{"type": "approle"})
	limited, other, secrets := e.appRole("limited", params{}), e.appRole("other", params{}), e.chance(2)
	mount, anybody := e.as.namespace+"/auth/apps", e.by("")
	e.in("").put(e.quotaPath(), params{"path": mount, "role": "limited", "max_leases": 2, "include_secrets": secrets})
	e.in("").put(e.quotaPath()+"-wider", params{"path": mount, "max_leases": 4})
	anybody.put(login, other)
	user := e.by(anybody.put(login, limited).token())
	user.put(plainPath+"/a", nil)
	e.equal("the success of a second login", anybody.try("POST", login, limited).ok(), !secrets)
	e.equal("the success of a second lease", user.try("POST", plainPath+"/a", nil).ok(), !secrets)
	anybody.refused(429, login, limited)
	anybody.put(login, other)
	e.put("sys/leases/revoke-search", params{"auth": "apps/limited"})
	e.expectToken(user.as.token, false)
	e.soon(dueLimit, "the quota has room", func() bool { return anybody.try("POST", login, limited).ok() })
	e.equal("the logins of the other role", len(e.search("status=active&auth=apps/other")), 2)
}
