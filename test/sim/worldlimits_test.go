package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/leasehold/leasehold/test/sim/target/aws"
)

// ttlRules are the manual's rules for a TTL, written down independently of the product. Zero is not set. (S4)
type ttlRules struct {
	byDefault, period          time.Duration
	mountMax, roleMax, hardMax time.Duration
}

// end returns the end of a lease that is issued or renewed at a time.
func (r ttlRules) end(issued, at time.Time, asked time.Duration) time.Time {
	most := min(r.mountMax, cmp.Or(r.roleMax, r.mountMax))
	ends := []time.Time{at.Add(cmp.Or(asked, r.byDefault)), issued.Add(most)}
	if r.period > 0 {
		ends = []time.Time{at.Add(min(r.period, most))}
	}
	if r.hardMax > 0 {
		ends = append(ends, issued.Add(r.hardMax))
	}
	return slices.MinFunc(ends, time.Time.Compare)
}

func (e *exercise) someDefault() time.Duration { return time.Duration(5+e.rng.IntN(5)) * time.Minute }
func (e *exercise) someMax() time.Duration     { return time.Duration(10+e.rng.IntN(20)) * time.Minute }

func (e *exercise) someIncrement() time.Duration {
	return pick(e.rng, []time.Duration{0, e.someDefault(), e.someMax(), time.Hour})
}

func (e *exercise) orUnset(d time.Duration) time.Duration {
	return pick(e.rng, []time.Duration{0, d, d})
}

// tuneLimits gives a mount random limits.
func (e *exercise) tuneLimits(mount string) ttlRules {
	rules := ttlRules{byDefault: e.someDefault(), mountMax: e.someMax()}
	e.put(mount+"/tune", params{"default_lease_ttl": rules.byDefault, "max_lease_ttl": rules.mountMax})
	return rules
}

// changeMax lets some time pass, and may then raise or lower a mount's limit.
func (e *exercise) changeMax(mount string, rules *ttlRules) {
	e.wait(time.Second, 2*time.Second)
	if e.chance(3) {
		rules.mountMax = e.someMax()
		e.put(mount+"/tune", params{"max_lease_ttl": rules.mountMax})
	}
}

// expectTerm checks the response to an issuance or a renewal, and a lookup after it. It returns the lease's end.
func (e *exercise) expectTerm(granted, shown response, rules ttlRules, asked time.Duration) time.Time {
	issued, end := shown.time("data.issue_time"), shown.time("data.expire_time")
	at := cmp.Or(shown.time("data.last_renewal"), issued)
	want, check := rules.end(issued, at, asked), e.check
	if e.target != nil && end.Before(want) { // the time that a slow call to the target takes is subtracted
		check = e.checkTimed
	}
	check(end.Sub(want).Abs() < 10*time.Millisecond, "%v grants %v, want %v by %v", granted, end.Sub(at), want.Sub(at), rules)
	told := time.Duration(cmp.Or(granted.number("auth.lease_duration"), granted.number("lease_duration"))) * time.Second
	e.check(told < end.Sub(at)+time.Second, "%v says %v, and grants %v", granted, told, end.Sub(at))
	e.checkTimed(told > end.Sub(at)-1100*time.Millisecond, "%v says %v, and grants %v", granted, told, end.Sub(at))
	return end
}

func (e *exercise) expectRenewal(id string, rules ttlRules) time.Time {
	asked := e.someIncrement()
	return e.expectTerm(e.put("sys/leases/renew", params{"lease_id": id, "increment": asked}), e.lookup(id), rules, asked)
}

func (e *exercise) limitPlainLeases() {
	const mount = "sys/mounts/" + plainPath
	rules, asked := e.tuneLimits(mount), e.orUnset(e.someDefault())
	long := e.put(plainPath+"/long", params{"ttl": time.Hour, "renewable": false})
	e.refused(400, "sys/leases/renew", params{"lease_id": long.id()})
	e.expectTerm(long, e.lookup(long.id()), rules, time.Hour)

	rules.roleMax, rules.byDefault = e.orUnset(e.someMax()), cmp.Or(asked, rules.byDefault)
	l := e.put(plainPath+"/a", params{"ttl": asked, "max_ttl": rules.roleMax})
	e.expectTerm(l, e.lookup(l.id()), rules, asked)
	for range 3 {
		e.changeMax(mount, &rules)
		e.expectRenewal(l.id(), rules)
	}

	outlive := e.hurry()
	kept := e.put(plainPath+"/kept", params{"ttl": briefTTL}).id()
	e.put("sys/leases/renew", params{"lease_id": kept, "increment": time.Hour})
	e.put("sys/leases/renew", params{"lease_id": l.id(), "increment": briefTTL})
	outlive(e.lookup(l.id()).time("data.expire_time"))
	e.expectEnded(l.id())
	e.soon(dueLimit, "the expired lease is gone", func() bool { return !e.lookup(l.id()).ok() })

	// A lease that is older than a new limit is not renewed, and lives on.
	e.put(mount+"/tune", params{"default_lease_ttl": time.Second, "max_lease_ttl": time.Second})
	e.refused(400, "sys/leases/renew", params{"lease_id": kept})
	e.expectActive(kept)
}

// changeRoleLimits gives the role other TTLs.
func (e *exercise) changeRoleLimits(rules *ttlRules) {
	rules.byDefault, rules.roleMax = e.someDefault(), e.someMax()
	if e.target.model.MountType() == "aws" {
		e.put(homePath+"/config/lease", params{"lease": rules.byDefault, "lease_max": rules.roleMax})
		return
	}
	rules.roleMax = e.orUnset(rules.roleMax)
	e.putRole(params{"default_ttl": rules.byDefault, "max_ttl": rules.roleMax})
	if e.target.model.MountType() == "rabbitmq" {
		common := e.someMax()
		e.put(homePath+"/config/lease", params{"max_ttl": common})
		rules.roleMax = min(common, cmp.Or(rules.roleMax, common))
	}
}

// expectTargetExpiry checks the target's own limit, if it has one: it is a few seconds after the lease's end. PostgreSQL's is
// never lowered.
func (e *exercise) expectTargetExpiry(c leased, end time.Time) {
	until := e.target.account(c.user).Until
	if !e.target.isDatabase() || end.After(e.target.latestEnds[c.user]) {
		e.target.latestEnds[c.user] = end
	}
	if until.IsZero() || time.Until(e.now()).Abs() > time.Second || e.awaitLeader().host.wall.Load() != 0 {
		return
	}
	fits := until.After(end) && until.Sub(e.target.latestEnds[c.user]) < 8*time.Second
	e.checkTimed(fits, "the target ends %s %v after its lease", c.user, until.Sub(end))
}

func (e *exercise) limitCredentials() {
	e.connect(e.anyKind(), nil)
	rules := e.tuneLimits(ownMount)
	if !e.chance(4) {
		e.changeRoleLimits(&rules)
	}

	c, long := e.credential(e.get(ownCreds)), e.credential(e.get(ownCreds+"?ttl=1h"))
	e.expectTargetExpiry(c, e.expectTerm(c.response, e.lookup(c.id()), rules, 0))
	e.expectTargetExpiry(long, e.expectTerm(long.response, e.lookup(long.id()), rules, time.Hour))

	for range 4 {
		if e.changeMax(ownMount, &rules); e.chance(3) {
			e.changeRoleLimits(&rules)
		}
		e.expectTargetExpiry(c, e.expectRenewal(c.id(), rules))
	}

	if e.target.isDatabase() {
		e.put(homePath+"/config/main", params{"allowed_roles": pick(e.rng, []string{"", "ap", "apps", "b*", "*x"})})
		e.check(!e.send("GET", ownCreds, nil).ok(), "a role issues although its connection does not allow it")
		e.put(homePath+"/config/main", params{"allowed_roles": "a*"})
	}

	outlive := e.hurry()
	e.put("sys/leases/renew", params{"lease_id": c.id(), "increment": briefTTL})
	if e.chance(2) {
		e.must("DELETE", homePath+"/roles/"+shortRole, nil)
	}

	end := e.lookup(c.id()).time("data.expire_time")
	time.Sleep(min(end.Sub(e.now()), briefTTL) - 100*time.Millisecond)
	e.checkTimed(e.target.account(c.user).Name != "", "the credential of %s is destroyed before its end", c.id())
	outlive(end)
	e.expectEnded(c.id())
	e.expectDestroyed(dueLimit, c)
	e.expectWorking(long)
}

// limitSession leases a credential of STS, which can be neither renewed nor revoked.
func (e *exercise) limitSession() {
	rules := ttlRules{byDefault: 20 * time.Minute, mountMax: 15*time.Minute + e.someMax(), roleMax: 15*time.Minute + e.someMax()}
	e.connect("aws", params{"max_lease_ttl": rules.mountMax})
	e.put(homePath+"/roles/session", params{
		"credential_type": "assumed_role", "role_arns": aws.SessionRole, "default_sts_ttl": rules.byDefault, "max_sts_ttl": rules.roleMax,
	})
	e.refused(400, homePath+"/sts/session", params{"role_arn": aws.SessionRole + "or"})
	for _, asked := range []time.Duration{0, time.Hour} {
		s, now := e.put(homePath+"/sts/session", params{"ttl": asked}), time.Now()
		got, want := time.Duration(s.number("lease_duration"))*time.Second, rules.end(now, now, asked).Sub(now)
		e.check(got <= want, "a session lasts %v, want %v", got, want)
		e.checkTimed(got > want-10*time.Second, "a session lasts %v, want %v", got, want)
		e.refused(400, "sys/leases/renew", params{"lease_id": s.id()})
	}
	e.put(homePath+"/roles/session", params{"iam_groups": aws.Group})
	e.check(!e.send("POST", homePath+"/sts/session", nil).ok(), "a session whose groups have no policy gets all rights of its role")
}

func (e *exercise) lookupToken(token string) response {
	return e.put("auth/token/lookup", params{"token": token})
}

func (e *exercise) expectTokenRenewal(t response, rules ttlRules) {
	asked := e.someIncrement()
	var renewed response
	switch e.rng.IntN(3) {
	case 0:
		renewed = e.by(t.token()).put("auth/token/renew-self", params{"increment": asked})
	case 1:
		renewed = e.put("auth/token/renew", params{"increment": asked, "token": t.token()})
	default:
		renewed = e.put("auth/token/renew-accessor", params{"increment": asked, "accessor": t.text("auth.accessor")})
	}
	e.expectTerm(renewed, e.lookupToken(t.token()), rules, asked)
}

func (e *exercise) limitTokens() {
	const mount = "sys/auth/token"
	rules, admin := e.tuneLimits(mount), []string{"admin"}
	fixed := e.put(createTokenPath, params{"policies": admin, "ttl": time.Hour, "renewable": false})
	e.by(fixed.token()).refused(400, "auth/token/renew-self", nil)
	e.expectTerm(fixed, e.lookupToken(fixed.token()), rules, time.Hour)

	asked, byRole := e.orUnset(e.someDefault()), e.chance(2)
	rules.byDefault, rules.hardMax = cmp.Or(asked, rules.byDefault), e.orUnset(e.someMax())
	rules.period = pick(e.rng, []time.Duration{0, e.someIncrement()})
	path, fields := createTokenPath, params{"policies": admin, "ttl": asked, "explicit_max_ttl": rules.hardMax}
	if byRole {
		ofRole := e.someMax()
		e.put("auth/token/roles/r", params{"token_period": rules.period, "token_explicit_max_ttl": ofRole})
		path, rules.hardMax = path+"/r", min(ofRole, cmp.Or(rules.hardMax, ofRole))
	} else {
		fields["period"] = rules.period
	}
	t := e.put(path, fields)
	e.expectTerm(t, e.lookupToken(t.token()), rules, asked)
	for range 3 {
		if e.changeMax(mount, &rules); byRole && e.chance(3) {
			rules.period = e.someMax()
			e.put("auth/token/roles/r", params{"token_period": rules.period, "token_explicit_max_ttl": e.someMax()})
		}
		e.expectTokenRenewal(t, rules)
	}
}

// appRole writes a role of the auth method at auth/apps, and returns the parameters of a login.
func (e *exercise) appRole(name string, fields params) params {
	path := "auth/apps/role/" + name
	fields["token_policies"] = "admin"
	e.put(path, fields)
	return params{
		"role_id":   e.get(path + "/role-id").text("data.role_id"),
		"secret_id": e.put(path+"/secret-id", nil).text("data.secret_id"),
	}
}

func (e *exercise) limitLogins() {
	const mount = "sys/auth/apps"
	e.put(mount, params{"type": "approle"})
	rules := e.tuneLimits(mount)
	rules.hardMax = e.orUnset(e.someMax())
	newLimits := func() params {
		rules.byDefault, rules.roleMax = e.someDefault(), e.orUnset(e.someMax())
		rules.period = pick(e.rng, []time.Duration{0, 0, e.someDefault()})
		return params{
			"token_ttl": rules.byDefault, "token_max_ttl": rules.roleMax, "token_period": rules.period,
			"token_explicit_max_ttl": rules.hardMax, "secret_id_num_uses": 1,
		}
	}

	logins := e.by("").race(2, "POST", "auth/apps/login", e.appRole("r", newLimits()))
	e.check(len(logins) <= 1, "a secret ID for one use logs in twice")
	e.checkTimed(len(logins) == 1, "a secret ID does not log in")
	t := logins[0]
	e.expectTerm(t, e.lookupToken(t.token()), rules, 0)

	for range 3 {
		if e.changeMax(mount, &rules); e.chance(2) {
			e.put("auth/apps/role/r", newLimits())
		}
		e.expectTokenRenewal(t, rules)
	}

	child := e.by(t.token()).adminToken()
	id := e.by(child).put(plainPath+"/a", nil).id()
	e.must("DELETE", mount, nil)
	e.expectToken(t.token(), false)
	e.expectToken(child, false)
	e.expectEnded(id)
}
