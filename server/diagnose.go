package server

import (
	"context"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/accessapi"
	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/server/config"
	"github.com/leasehold/leasehold/server/diagnose"
)

// Diagnose implements clusterapi.Inspector.
func (n *Node) Diagnose(ctx context.Context) client.Diagnosis {
	facts := diagnose.Facts{
		Now: n.cluster.Now().Std(), Members: describeMembers(n.cluster.ViewMembers(ctx)), SealKey: n.core.Barrier.SealKeyID(),
		Starts: make(map[string]diagnose.Start), Backups: make(map[string]diagnose.Backup),
		MayUpload: n.cluster.AnyMemberMaySet(config.BucketSetting), NodeUses: n.describeNodeUses(),
	}
	defects := slices.Concat(n.core.Router.Defects(), n.core.Roles.Defects(), accessapi.PolicyDefects(ctx, n.state, n.core.Router))
	for _, defect := range defects {
		facts.Defects = append(facts.Defects, diagnose.Defect(defect))
	}
	for path, other := range n.core.AuditDevices.SharedFiles() {
		facts.Defects = append(facts.Defects, diagnose.Defect{
			Path: "sys/audit/" + path, What: "writes to the same file as " + other + ", which breaks the chain of their records",
			Remedy: "disable it, and enable it again with a file_path of its own",
		})
	}
	n.state.Read(func(v *fsm.View) {
		origin, change := v.Origin(), v.Cluster().SealChange
		facts.Held, facts.Drill, facts.SealKeyChanges = origin.Held, origin.Drill, change != nil && change.Finished == 0
	})

	// Each member checks whether it could start again, and some check the newest backup. A member that has just failed to respond is not
	// asked, so that the diagnosis does not wait for it twice.
	var questions []inspection
	for _, m := range facts.Members {
		q := inspection{member: m.NodeID, topic: topicStart}
		if !m.Answered {
			q.err = errNoResponse
		}
		questions = append(questions, q)
	}
	for _, id := range diagnose.BackupReaders(facts.Members) {
		questions = append(questions, inspection{member: id, topic: topicBackup})
	}
	n.inspectAll(ctx, inspectionTimeout, questions)

	for _, q := range questions {
		switch q.topic {
		case topicStart:
			var start diagnose.Start
			start.Unknown = q.decode(&start)
			facts.Starts[q.member] = start
		case topicBackup:
			var backup diagnose.Backup
			backup.Unknown = q.decode(&backup)
			facts.Backups[q.member] = backup
		}
	}

	return diagnose.Judge(facts)
}

// describeNodeUses converts the router's TenantNodeUses for the diagnosis. A mount that could not be examined gets an entry with the
// reason.
func (n *Node) describeNodeUses() (all []diagnose.NodeUse) {
	for _, mount := range n.core.Router.TenantNodeUses() {
		if mount.Err != nil {
			all = append(all, diagnose.NodeUse{Path: mount.Path, Unknown: mount.Err.Error()})
		}
		for _, use := range mount.Uses {
			all = append(all, diagnose.NodeUse{Path: mount.Path + use.Path, What: use.Describe(), Where: use.Where})
		}
	}
	return all
}

// describeNewestBackup checks the newest backup that this node can reach, and returns the result for the diagnosis.
func (n *Node) describeNewestBackup(ctx context.Context) diagnose.Backup {
	found, err := n.checkNewestBackup(ctx)
	b := diagnose.Backup{
		Address: found.Address, Time: found.Time, Every: n.config.Storage.SnapshotEvery, Uploaded: found.Uploaded,
		SealKey: found.Fingerprint, Hash: found.Hash,
	}

	// Fault is for a backup that cannot be verified. If there is no backup at all, the result only lacks an address.
	if err != nil && !errors.Is(err, errNoBackup) {
		b.Fault = err.Error()
	}

	// The backup's copies of the seal key are compared with the node's present sources, in both directions.
	for _, c := range found.Copies {
		shown := diagnose.Copy{Source: c.Source, Offline: c.Offline}
		shown.Removed = !slices.ContainsFunc(n.keys.Sources(), func(s keysource.Source) bool { return s.Name == c.Source })
		if c.Err != nil {
			shown.Fault = c.Err.Error()
		}
		b.Copies = append(b.Copies, shown)
	}

	for _, source := range n.keys.Sources() {
		if !slices.ContainsFunc(b.Copies, func(c diagnose.Copy) bool { return c.Source == source.Name }) {
			b.Lacks = append(b.Lacks, source.Name)
		}
	}
	return b
}
