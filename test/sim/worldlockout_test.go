package sim

import (
	"slices"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

// backlog is a number of leases for which a mount with a single slot locks out.
const backlog = 7

// The names of counts in the summary.
const (
	lockOuts       = "lock-outs"
	struckLockOuts = "lock-outs that met a fault"
	bulkDrops      = "bulk drops"
	replicaCalls   = "calls to SQL replicas"
)

// revokeMany makes so many leases of a database due at once that they are locked out.
func (a *actor) revokeMany(m *mount) {
	if !m.isDatabase() {
		return
	}
	a.buildBacklog(m)
	if !a.chance(3) {
		a.revokeBacklog(m)
		return
	}
	a.whileFrozen(m, func() {
		a.wait(time.Second, 3*time.Second)
		a.revokeBacklog(m)
		a.wait(time.Second, 3*time.Second)
	})
}

func (a *actor) buildBacklog(m *mount) {
	a.write(m.root(), "sys/mounts/"+a.pathOf(m)+"/tune", map[string]any{"revoke_concurrency": 1})
	a.issue(m, shortRole) // a bystander, or a login of the second connection
	for range backlog {
		if a.issue(m, longRole) == nil {
			return
		}
	}
}

func (a *actor) revokeBacklog(m *mount) {
	prefix := a.pathOf(m) + pick(a.rng, []string{"", "/creds/" + longRole})
	a.revokePrefix(m, prefix, api.RevokeOptions{How: api.Revocation(a.chance(2))})
}

// strikeLockOut aims a fault at a batch.
func strikeLockOut(a *actor, m *mount) func() {
	if _, is := m.model.(sqlModel); !is {
		return nil
	}
	f := target.Fault{Hosts: m.Nodes, Only: sql.IsLockOut, Times: 1}
	strike, stop := pick(a.rng, []aimedFault{failCall, killCaller, deposeCaller, restartAtCall})(a, m, &f)
	disarm := a.arm(f, func(c target.Call) {
		a.count(struckLockOuts)
		strike(c)
	})
	client := a.actor("aimed at", a.rng.Uint64())
	a.steps.Go(func() {
		client.buildBacklog(m)
		client.revokeBacklog(m)
	})
	return func() { disarm(); stop() }
}

func countCalls(calls []target.Call, matches func(target.Call) bool) (n int) {
	for _, c := range calls {
		if matches(c) {
			n++
		}
	}
	return n
}

// lockOut holds a backlog up by a freeze and perhaps a pause, and then lets it go: at once, at a rate, or into a batch that fails.
func (e *exercise) lockOut() {
	e.connect(pick(e.rng, []string{"postgres", "mysql"}), params{"revoke_concurrency": 1})
	list := e.credentials(backlog)
	e.put(ownMount+"/freeze", params{"reason": "a test"})
	job := "sys/leases/jobs/" + e.put(revokeOwnCreds, nil).job
	later := e.credentials(1)[0]
	proceed := func() { e.put(ownMount+"/thaw", nil) }
	if e.chance(2) {
		e.put(job, params{"paused": true})
		proceed()
		proceed = func() { e.put(job, params{"paused": false}) }
	}
	time.Sleep(time.Second)
	e.expectWorking(list...)

	rate := pick(e.rng, []int{0, 2, 3})
	if rate > 0 {
		e.put(ownMount+"/tune", params{"revoke_rate": rate})
	}
	outcome := pick(e.rng, []target.Outcome{target.Served, target.Served, target.Refused, target.Lost})
	e.target.env.Gate.Inject(target.Fault{Only: sql.IsLockOut, Outcome: outcome})
	proceed()
	e.expectDestroyed(4*time.Second+dueLimit, list...)
	e.expectWorking(later)
	calls := e.target.env.Gate.Calls()
	batches := countCalls(calls, sql.IsLockOut)
	e.record(func(*judge.History) {
		e.counts[lockOuts] += batches
		e.counts[bulkDrops] += countCalls(calls, sql.IsBulkDrop)
	})
	e.checkTimed(batches > 0, "%d leases were due, and none was locked out", backlog)
	if rate > 0 {
		e.expectDeathRate(list, rate)
	}
}

// expectDeathRate checks that in no second more credentials have stopped working than a rate allows.
func (e *exercise) expectDeathRate(list []leased, rate int) {
	working := slices.Clone(list)
	var deaths []time.Time
	for _, change := range e.target.env.Ledger.Changes() {
		if i := slices.IndexFunc(working, func(c leased) bool { return c.user == change.Name }); i >= 0 && len(change.Secrets) == 0 {
			working, deaths = slices.Delete(working, i, i+1), append(deaths, change.At)
		}
	}
	for i := rate; i < len(deaths); i++ {
		took := deaths[i].Sub(deaths[i-rate])
		e.checkTimed(took > 900*time.Millisecond, "%d credentials stop working in %v, at a rate of %d", rate+1, took, rate)
	}
}
