//go:build manual

package neighbours

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/client"
)

// The scenarios in this file give the leader work that it does in the background.

const manyLeases = 50_000

// endLeasesAtHangingTargets fills the leader's limit for calls that destroy credentials.
func endLeasesAtHangingTargets(l *loudTeam) {
	target := startService(l.b, "revoke")
	for i := range 90 {
		mount := fmt.Sprint("hooks-", i)
		l.admin.mountWebhook(mount, target)
		l.admin.issue(mount+"/creds/app", 20, 5*time.Second)
	}

	l.sustain(evidence{"revocations hang at 90 mounts", target.hanging.peak, 128})
}

// compareLargeInventories has the leader compare mounts whose targets list 150,000 credentials, and then hang.
func compareLargeInventories(l *loudTeam) {
	const mounts = 16

	target := startService(l.b)
	for i := range mounts {
		mount := fmt.Sprint("hooks-", i)
		l.admin.mountWebhook(mount, target)
		l.admin.write(mount+"/roles/app", fields{"inventory_url": target.url})
	}

	l.crowd(mounts, l.Nodes, func(node string, n int) {
		l.send(node, request{path: "sys/leases/reconcile", body: encode(fields{"mount": fmt.Sprint("hooks-", n%mounts)})})
	})
	l.sustain(evidence{"credentials listed", counted(&target.listed), inventorySize})
}

// startManyJobs revokes by searches that have to look at every lease, faster than the leader can sweep.
func startManyJobs(l *loudTeam) {
	l.fillWithLeases(l.admin)

	l.crowd(12, l.Nodes, func(node string, n int) {
		l.send(node, request{path: "sys/leases/revoke-search", body: encode(fields{"label": fmt.Sprint("build:", n)})})
	})
	l.sustain(l.calls("jobs", succeeded, 100), evidence{"sweep at once", l.sweepingJobs, 33})
}

func (l *loudTeam) sweepingJobs() (n int) {
	jobs, err := l.admin.api.Jobs(l.ctx)
	if err != nil {
		return 0
	}

	for _, job := range jobs.Data.Jobs {
		if job.State == client.JobSweeping {
			n++
		}
	}
	return n
}

// revokeManyLeases revokes 50,000 leases by their prefix.
func revokeManyLeases(l *loudTeam) {
	l.fillWithLeases(l.admin)

	began := time.Now()
	l.admin.write("sys/leases/revoke-prefix/workers", fields{"sync": true})
	l.finishRemoval(began)
}

// deleteANamespace deletes a namespace below the team's, which has 50,000 leases.
func deleteANamespace(l *loudTeam) {
	l.admin.write("sys/namespaces/project", nil)
	l.fillWithLeases(l.newAdmin("loud/project", l.admin.token))

	began := time.Now()
	if _, err := l.admin.api.Delete(l.ctx, "sys/namespaces/project", nil); err != nil {
		l.b.Fatal(err)
	}
	l.finishRemoval(began)
}

// fillWithLeases takes manyLeases leases. The quiet team's durations count from then on, because they are meant to show what follows.
func (l *loudTeam) fillWithLeases(owner *admin) {
	l.raiseQuotas()
	owner.mount("workers", "lease")
	owner.issue("workers/build", manyLeases, time.Hour)
	l.quiet.timings.reset()
}

// finishRemoval waits until the cluster has removed manyLeases leases. The scenario ends soon after, since idle time would dilute it.
func (l *loudTeam) finishRemoval(began time.Time) {
	removed := func() int {
		stats, err := l.operator.api.Stats(l.ctx, "", client.Page{})
		if err != nil {
			l.b.Fatal(err)
		}
		return int(stats.Data.Counters.Revoked)
	}

	l.await(evidence{"leases removed", removed, manyLeases})
	l.reached = append(l.reached, fmt.Sprintf("%.1f s", time.Since(began).Seconds()))

	// The followers may still be removing them.
	time.Sleep(time.Second)
}
