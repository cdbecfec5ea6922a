package sim

import (
	"context"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
)

const locksPath = "mutex"

// lockLimits has the number of holders of each lock.
var lockLimits = map[string]int{"job": 1, "job-b": 1, "job-c": 1, "pool": 2}

var lockOperations = []operation{
	{name: "contend for a lock", times: 5, share: 35, run: (*actor).contend},
	{name: "revoke the locks", times: 2, share: 20, needs: "contend for a lock", run: (*actor).revokeLocks},
	{name: "break a lock", times: 2, share: 10, needs: "contend for a lock", run: (*actor).breakLock},
}

func (a *actor) anyLock() (m *mount, name string) {
	return a.mounts[0], pick(a.rng, []string{"job", "job", "job-b", "job-c", "pool"})
}

func (a *actor) contend() {
	a.contendFor(func() time.Duration { return between(a.rng, 0, 25*time.Second) })
}

// contendFor lets several clients compete for one lock, each for a time.
func (a *actor) contendFor(draw func() time.Duration) {
	m, name := a.anyLock()
	for range 2 + a.rng.IntN(3) {
		contender := a.actor(a.name, a.rng.Uint64())
		contender.flaky = a.plan.Flaky && !contender.chance(3)
		until := a.since() + draw()
		a.steps.Go(func() { contender.useLock(m, name, until) })
	}
}

// useLock acquires a lock several times with one value of the Go client, which carries a lost grant from one attempt to the next.
func (a *actor) useLock(m *mount, name string, until judge.Time) {
	t := a.anyToken(m)
	if t == nil {
		return
	}

	c, _ := a.client(caller{t.secret, m.namespace})
	path := locksPath + "/" + name
	acquire := c.Lock(path, api.LockConfig{}).Acquire
	if lockLimits[name] > 1 {
		acquire = c.Semaphore(path, lockLimits[name], api.LockConfig{}).Acquire
	}

	asked := judge.Never // when the first of several attempts began, whose grant a later one may get
	longestWait := pick(a.rng, []time.Duration{300 * time.Millisecond, time.Second, 10 * time.Second, 20 * time.Second})
	longestHold := pick(a.rng, []time.Duration{time.Second, 4 * time.Second, 8 * time.Second})
	for ; a.since() <= until; a.wait(0, 500*time.Millisecond) {
		ctx, cancel := context.WithTimeout(a.ending, between(a.rng, 100*time.Millisecond, longestWait))
		asked = min(asked, a.since())
		held, err := acquire(ctx)
		cancel()
		if err != nil {
			a.tell("%s gives up waiting for %s: %v", t.name, path, err)
			continue
		}

		call := judge.Call{Sent: asked, Got: a.since()}
		asked = judge.Never
		a.granted(call, t, m, path, !a.flaky)
		a.tell("%s holds %s with the fencing token %d", t.name, path, held.FencingToken())

		select {
		case <-held.Context().Done():
		case <-time.After(between(a.rng, 0, longestHold)):
		}

		holding := judge.Holding{Lock: name, Limit: lockLimits[name], Acquire: call, Until: a.since(), FencingToken: held.FencingToken()}
		a.record(func(h *judge.History) { h.Holdings = append(h.Holdings, holding) })
		a.tell("the holder of the fencing token %d stops", held.FencingToken())
		_ = held.Release() // if this fails, the lock expires
	}
}

// revokeLocks must not let anybody in before the holders know that they have lost their locks.
func (a *actor) revokeLocks() {
	m, _ := a.anyLock()
	a.revokePrefix(m, locksPath, api.RevokeOptions{})
}

func (a *actor) breakLock() {
	m, name := a.anyLock()
	a.event(a.write(m.root(), "sys/locks/break/"+locksPath+"/"+name, nil).Call, judge.Break, "", name)
}
