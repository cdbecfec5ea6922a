package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
)

// similarPaths begin alike, and sort before and after the slash. (S9)
var similarPaths = []string{"a", "a/b", "a/b/c", "a/bc", "a/b-c", "ab", "a-b"}

// namedLease is a lease of the engine at plainPath.
type namedLease struct {
	id, team string
	ttl      time.Duration
}

func idsOf(list []namedLease, matches func(namedLease) bool) (ids []string) {
	for _, l := range list {
		if matches == nil || matches(l) {
			ids = append(ids, l.id)
		}
	}
	return ids
}

func (l namedLease) isBelow(prefix string) bool { return strings.HasPrefix(l.id, prefix+"/") }

// selectLeases revokes by prefix and by search, and compares lists, counts and history with what was acknowledged.
func (e *exercise) selectLeases() {
	owner := e.by(e.adminToken())
	e.enable(plainPath+"2", "lease", nil)
	neighbour := owner.put(plainPath+"2/a", params{"labels": params{"team": "red"}, "data": params{"word": "mine"}, "keep_data": true}).id()
	var living []namedLease
	for i, rank := range e.rng.Perm(len(similarPaths) + 2) {
		l := namedLease{team: pick(e.rng, []string{"red", "reddish"}), ttl: time.Duration(rank+1) * time.Hour}
		l.id = owner.put(plainPath+"/"+similarPaths[i%len(similarPaths)], params{"ttl": l.ttl, "labels": params{"team": l.team}}).id()
		living = append(living, l)
	}
	living[0].ttl = 20 * time.Hour
	e.put("sys/leases/renew", params{"lease_id": living[0].id, "increment": living[0].ttl})
	e.in("").put("sys/leases/revoke-prefix/"+plainPath, nil) // another namespace
	e.expectListed(living)

	prefix, bySearch := plainPath+"/"+pick(e.rng, similarPaths[:3]), e.chance(2)
	covered := func(l namedLease) bool { return l.isBelow(prefix) && (!bySearch || l.team == "red") }
	ended := idsOf(living, covered)
	if bySearch {
		e.revokeFound(params{"prefix": prefix, "label": "team:red"}, len(ended))
	} else {
		e.equal("the preview", e.put("sys/leases/revoke-prefix/"+prefix, params{"preview": true}).number("data.leases"), len(ended))
		e.expectActive(ended[0])
		e.put("sys/leases/revoke-prefix/"+prefix+pick(e.rng, []string{"", "/"}), nil)
	}
	if len(ended) > 0 {
		e.expectEnded(pick(e.rng, ended))
	}
	later := owner.put(prefix, params{"ttl": 30 * time.Hour, "labels": params{"team": "red"}})
	living = append(slices.DeleteFunc(living, covered), namedLease{later.id(), "red", 30 * time.Hour})
	e.sameSet("the active leases", e.search("status=active&mount="+plainPath), idsOf(living, nil))
	e.soon(dueLimit, "the revoked leases are gone", func() bool { return len(e.search("status=ended")) == 0 })
	e.expectListed(living)
	e.sameSet("the history", e.pages("sys/leases/history?prefix="+plainPath, "data.leases", "lease_id"), ended)

	e.must("DELETE", "sys/mounts/"+plainPath, nil)
	e.expectEnded(later.id())
	e.equal("the data that the owner sees", owner.lookup(neighbour).text("data.data.word"), "mine")
	e.equal("the data that root sees", e.lookup(neighbour).text("data.data"), "")
}

func (e *exercise) revokeFound(criteria params, matches int) {
	e.equal("the preview", e.put("sys/leases/preview", criteria).number("data.leases"), matches)
	if matches > 1 {
		criteria["at_most"] = matches - 1
		e.refused(409, "sys/leases/revoke-search", criteria)
	}
	criteria["at_most"] = matches
	e.put("sys/leases/revoke-search", criteria)
}

// expectListed takes the leases in the order of their issuance.
func (e *exercise) expectListed(living []namedLease) {
	const all = "prefix=" + plainPath
	sorted := func(order string) []string { // without a criterion, a search takes other indexes
		ids := e.search(pick(e.rng, []string{"", all + "&"}) + "sort=" + order)
		return slices.DeleteFunc(ids, func(id string) bool { return !strings.HasPrefix(id, plainPath+"/") })
	}
	e.equal("the leases by issuance", sorted("issue_time"), idsOf(living, nil))
	byEnd := slices.SortedFunc(slices.Values(living), func(a, b namedLease) int { return int((b.ttl - a.ttl).Hours()) })
	e.equal("the leases by expiry", sorted("-expire_time"), idsOf(byEnd, nil))
	early := idsOf(living, func(l namedLease) bool { return l.ttl <= 4*time.Hour })
	e.sameSet("the leases that end early", e.search(all+"&expires_before=%2B270m"), early)
	e.sameSet("the leases of a label", e.search(all+"&label=team:red"), idsOf(living, func(l namedLease) bool { return l.team == "red" }))

	prefix := plainPath + "/" + pick(e.rng, similarPaths[:3])
	ids := idsOf(living, func(l namedLease) bool { return l.isBelow(prefix) })
	e.equal("the count below "+prefix, e.get("sys/leases/stats?prefix="+prefix).number("data.active"), len(ids))
	var keys []string
	for _, id := range ids {
		keys = append(keys, strings.SplitAfter(strings.TrimPrefix(id, prefix+"/"), "/")[0])
	}
	slices.Sort(keys)
	e.sameSet("the keys below "+prefix, e.pages("sys/leases/lookup/"+prefix+"?list=true", "data.keys", ""), slices.Compact(keys))
	e.sameSet("the counts by mount", e.get("sys/leases/stats?by=mount").each("data.groups", "total"),
		[]string{"1", "1", fmt.Sprint(len(living))}) // the owner's token, and the neighbour
	want := map[string]int{"display_name": len(living) + 2, "auth": len(living) + 2, "role": 0, "label:team": len(living) + 1}
	by, total := pick(e.rng, []string{"display_name", "auth", "role", "label:team"}), 0
	for _, n := range e.get("sys/leases/stats?by="+by).each("data.groups", "total") {
		total += document{n}.number("")
	}
	e.equal("the sum of the counts by "+by, total, want[by])
}

// endManyLeases ends more leases than one step of a job or of the scheduler does.
func (e *exercise) endManyLeases() {
	const path = plainPath + "/many"
	owner, item := e.by(e.adminToken()), params{"operation": "issue", "path": path}
	bystander := e.put(path+"more", nil).id()
	issue := func() (last string) {
		issued := owner.put("sys/leases/batch", params{"items": slices.Repeat([]params{item}, fsm.MaxSweep+20)})
		statuses := slices.Compact(issued.each("data.results", "status"))
		e.checkTimed(slices.Equal(statuses, []string{"200"}), "a batch has the statuses %v", statuses)
		return slices.Max(issued.each("data.results", "lease_id"))
	}

	var last string
	switch e.rng.IntN(3) {
	case 0:
		last = issue()
		e.put("sys/leases/revoke-prefix/"+path, nil)
	case 1:
		last = issue()
		owner.put("auth/token/revoke-self", nil)
	default:
		item["ttl"] = briefTTL
		last = issue()
		e.passLogTime(e.now().Add(briefTTL))
	}

	statuses := e.put("sys/leases/batch", params{"items": []params{
		{"operation": "renew", "lease_id": last},
		{"operation": "renew", "lease_id": bystander},
		{"operation": "lookup", "lease_id": bystander},
	}}).each("data.results", "status")
	e.checkTimed(slices.Equal(statuses, []string{"400", "200", "200"}), "a batch has the statuses %v", statuses)
	e.soon(dueLimit, "all leases are gone", func() bool { return e.get("sys/leases/stats?prefix="+path).number("data.total") == 0 })
}

// repeatKey repeats a call with its Idempotency-Key. (S20)
func (e *exercise) repeatKey() {
	const path = plainPath + "/a"
	keyed, fields := e.by(e.adminToken()).with("Idempotency-Key", "plain"), params{"ttl": time.Hour}
	first := keyed.race(3, "POST", path, fields)
	id := keyed.put(path, fields).id()
	for _, r := range first {
		e.equal("the lease of a repeat", r.id(), id)
	}
	end := e.lookup(id).text("data.expire_time")
	e.wait(time.Second, 5*time.Second)
	keyed.refused(409, path, params{"ttl": 2 * time.Hour})
	e.equal("the lease of a late repeat", keyed.put(path, fields).id(), id)
	e.equal("its end", e.lookup(id).text("data.expire_time"), end)
	e.equal("the leases", e.search("prefix="+plainPath), []string{id})
	e.check(keyed.by(e.adminToken()).put(path, fields).id() != id, "another token gets the lease of a key")
	revoked := e.put("sys/leases/batch", params{"items": []params{{"operation": "revoke", "lease_id": id}}}).each("data.results", "status")
	e.checkTimed(slices.Equal(revoked, []string{"202"}), "a batch has the statuses %v", revoked)
	e.expectEnded(id)
	e.check(keyed.try("POST", path, fields).id() != id, "a repeat gets a revoked lease")

	e.connect(e.anyKind(), nil)
	keyed = e.with("Idempotency-Key", e.as.namespace)
	lost := e.credential(keyed.get(ownCreds))
	e.wait(time.Second, 3*time.Second)
	c := e.credential(keyed.get(ownCreds))
	e.equal("the lease of a repeat", c.id(), lost.id())
	e.soon(dueLimit, "one password is left", func() bool {
		return len(e.target.accounts()) == 1 && len(e.target.account(c.user).Secrets) == 1
	})
	e.put("sys/leases/renew", params{"lease_id": c.id()})
	e.equal("the status of a repeat after a renewal", keyed.try("GET", ownCreds, nil).status, 409)
	e.expectWorking(c)
}
