package server

import (
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/internal/health"
)

// watchProblems adds the conditions of the components that do not report their problems themselves.
func (n *Node) watchProblems() {
	n.problems.Watch(health.AuditDown, n.checkAuditDown)
	n.problems.Watch(health.AuditFails, n.audit.Failing)
	n.problems.Watch(health.AuditAltered, n.audit.Altered)

	n.problems.Watch(health.OldSealKey, n.core.Resealer.Stuck)
	n.problems.WatchAll(health.DatabaseDiffers, n.core.Reconciler.Differences)
	n.problems.Watch(health.MountsUnwatched, n.core.Reconciler.Unwatched)
	n.problems.WatchEach(health.OrphansRemain, n.core.Reconciler.Undestroyed)
	n.problems.WatchEach(health.TargetWorkFails, n.core.Periodic.Failing)
	n.problems.WatchEach(health.RotationOverdue, n.core.Periodic.Overdue)

	if n.schedule != nil {
		n.problems.Watch(health.BackupFails, n.schedule.Failing)
	}
	if n.uploader != nil {
		n.problems.Watch(health.UploadFails, n.uploader.Failing)
	}

	n.problems.Watch(health.NoSealKey, n.checkKey)
	n.problems.Watch(health.SealSourceFails, n.keys.SourceFailure)
	n.problems.Watch(health.RestartWouldFail, n.keys.RestartFailure)

	// A watched certificate reports failed reloads by itself, so it is given the list of problems too.
	for _, w := range n.certs.watched {
		w.problems = &n.problems
		n.problems.Watch(health.CertificateEnds, w.checkEnd)
	}
}

// checkAuditDown returns the errors of the audit devices if all of them fail.
func (n *Node) checkAuditDown() error {
	if !n.audit.AllFailing() {
		return nil
	}
	return n.audit.Failing()
}

// publicHealth returns the part of this node's health that callers without a token may see.
func (n *Node) publicHealth() *client.NodeHealth {
	// The check for a missing seal key uses the recorded fingerprint, which may be out of date.
	n.noteKey()

	own := n.cluster.Health()
	shown := &client.NodeHealth{Healthy: own.Healthy, Votes: own.Votes, Problems: []client.Problem{},
		FeatureLevel: own.FeatureLevel, FeatureLevelHeldBy: own.LevelHeldBy, FeatureLevelWaitsFor: own.LevelWaitsFor}

	// Each kind of problem is shown once, without its details. The list is sorted by kind.
	for i, p := range own.Problems {
		if i == 0 || own.Problems[i-1].Kind != p.Kind {
			shown.Problems = append(shown.Problems, client.Problem{Kind: string(p.Kind), Summary: p.Summary})
		}
	}
	return shown
}

// memberHealth returns the full health report of a member; nil if it did not respond.
func memberHealth(m cluster.Member) *client.NodeHealth {
	if !m.Answered {
		return nil
	}

	h := m.Health
	shown := &client.NodeHealth{
		Healthy: h.Healthy, Votes: h.Votes, Problems: []client.Problem{},
		FeatureLevel: h.FeatureLevel, FeatureLevelHeldBy: h.LevelHeldBy, FeatureLevelWaitsFor: h.LevelWaitsFor,
		DiskFreeBytes: h.DiskFree, DiskSizeBytes: h.DiskSize, MemoryUsedBytes: m.Memory.Used, MemoryLimitBytes: m.Memory.Limit,
		CertificateEnds: h.CertificateEnds.UTC(), LastBackup: h.LastBackup.UTC(), Unreachable: h.Unreachable,
		Settings: m.Setup.Settings, Certificates: client.NodeCertificates(m.Setup.Certificates),
	}
	for _, p := range h.Problems {
		shown.Problems = append(shown.Problems, client.Problem{Kind: string(p.Kind), Summary: p.Summary, Detail: p.Detail})
	}
	return shown
}
