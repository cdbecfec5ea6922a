package sim

import (
	"bytes"
	"context"
	"runtime"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// inspectHold restores a snapshot of its own. In the hold nothing is swept, so it shows whether leases end with the entry that revokes
// them, and at their time. (S3, S8, S17, S23)
func (e *exercise) inspectHold() {
	e.operator <- struct{}{}
	defer func() { <-e.operator }()
	first := false
	e.record(func(h *judge.History) { first = len(h.Restores) == 0 })
	if !first { // the operator of an earlier restore might release this hold
		return
	}
	e.connect("postgres", params{"revoke_concurrency": 1})
	many := e.credentials(backlog)
	parent := e.adminToken()
	child := e.by(e.by(parent).adminToken())
	c := child.credentials(1)[0]
	covered, beside := e.put(plainPath+"/a", nil).id(), e.put(plainPath+"/ab", params{"ttl": time.Hour}).id()
	capped := e.put(plainPath+"/capped", params{"ttl": time.Hour, "max_ttl": time.Hour}).id()
	fixed := e.put(plainPath+"/fixed", params{"ttl": time.Hour, "renewable": false}).id()
	outlive := e.hurry()
	briefToken := e.put(createTokenPath, params{"policies": []string{"admin"}, "ttl": briefTTL}).token()
	ofBriefToken, brief := e.by(briefToken).put(plainPath+"/b", nil).id(), e.put(plainPath+"/b", params{"ttl": briefTTL}).id()
	operator := e.world.actor("hold", e.rng.Uint64()) // its calls matter to every story
	defer operator.release()
	saved := e.now()
	e.restoreOwnSnapshot(operator)
	outlive(e.lookup(brief).time("data.expire_time"))
	e.expectEnded(brief)
	e.expectEnded(ofBriefToken)
	e.expectToken(briefToken, false)

	for _, one := range many {
		e.put("sys/leases/revoke", params{"lease_id": one.id()})
	}
	e.put("auth/token/revoke", params{"token": parent})
	e.expectToken(child.as.token, false)
	e.put("sys/leases/revoke-prefix/"+plainPath+"/a", nil)
	later := e.put(plainPath+"/a", params{"ttl": time.Hour}).id()
	e.expectExtension(saved, beside, capped, fixed, later)
	e.expectEnded(covered)
	e.expectEnded(c.id())
	e.expectWorking(append(many, c)...)
	e.checkState(e.awaitLeader())
	e.checkTimed(operator.release(), "the hold is not released")
	e.expectDestroyed(dueLimit, append(many, c)...)
	e.expectActive(later)
	e.expectActive(beside)
}

// restoreOwnSnapshot undoes none of the exercise's calls, so its expectations go on. It rewinds, since only then are leases extended.
func (e *exercise) restoreOwnSnapshot(operator *actor) {
	var data bytes.Buffer
	saved := operator.call(asRoot(""), "save a snapshot", func(ctx context.Context, c *api.Client) error { return c.Snapshot(ctx, &data) })
	e.checkTimed(saved.ok(), "no snapshot is saved: %v", saved.err)
	e.checkTimed(e.now().Before(e.deadline), "the snapshot is saved after the deadline")

	r := operator.sendSnapshot(asRoot(""), savedSnapshot{saved.Call, data.Bytes()}, api.RestoreOptions{Rewind: true})
	if r.Outcome != judge.Refused {
		operator.restored(judge.Restore{Call: r.Call, Snapshot: saved.Call})
	}
	if !r.ok() {
		runtime.Goexit()
	}
	e.began, e.deadline = r.Got+1, e.now().Add(exerciseLimit)
}

// expectExtension extends the held leases twice. One must get the time since the snapshot, once, and the others nothing.
func (e *exercise) expectExtension(saved time.Time, extended string, unchanged ...string) {
	before := make(map[string]time.Time)
	for _, id := range append(unchanged, extended) {
		before[id] = e.lookup(id).time("data.expire_time")
	}
	for range 2 {
		r := e.write(asRoot(""), "sys/storage/raft/hold/extend", nil)
		e.event(r.Call, judge.Extend, "", "")
		e.checkTimed(r.ok(), "the leases are not extended: %v", r.err)
	}
	want := e.now().Sub(saved)
	got := e.lookup(extended).time("data.expire_time").Sub(before[extended])
	e.checkTimed((got-want).Abs() < dueLimit, "%s is extended by %v, want %v", extended, got, want)
	for _, id := range unchanged {
		e.equal("the end of "+id, e.lookup(id).time("data.expire_time"), before[id])
	}
}
