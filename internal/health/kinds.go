package health

import "slices"

// Kind names a kind of problem. Alert rules and scripts match these names, so they never change.
type Kind string

// The kinds of problems.
const (
	TwoClusters       Kind = "two_clusters"
	DiskFull          Kind = "disk_full"
	NotStoring        Kind = "not_storing"
	NotApplying       Kind = "not_applying"
	NotCommitting     Kind = "not_committing"
	NoSealKey         Kind = "no_seal_key"
	UpgradeUnfinished Kind = "upgrade_unfinished"
	StateTooOld       Kind = "state_too_old"
	LeaderUnreachable Kind = "leader_unreachable"
	StateDiffers      Kind = "state_differs"
	NoVote            Kind = "no_vote"
	MemberUnreachable Kind = "member_unreachable"
	JoinRefused       Kind = "join_refused"
	LeadershipFails   Kind = "leadership_fails"
	ListenerEnded     Kind = "listener_ended"
	NoConnections     Kind = "no_connections"
	ClusterQuota      Kind = "cluster_quota"
	MemoryLow         Kind = "memory_low"
	DiskLow           Kind = "disk_low"
	DiskErrors        Kind = "disk_errors"
	SnapshotFails     Kind = "snapshot_fails"
	SnapshotDamaged   Kind = "snapshot_damaged"
	AuditDown         Kind = "audit_down"
	AuditFails        Kind = "audit_fails"
	AuditAltered      Kind = "audit_altered"
	BackupFails       Kind = "backup_fails"
	UploadFails       Kind = "upload_fails"
	RestartWouldFail  Kind = "restart_would_fail"
	SealSourceFails   Kind = "seal_source_fails"
	CertificateEnds   Kind = "certificate_ends"
	ReloadFailed      Kind = "reload_failed"
	GossipKeysUnsaved Kind = "gossip_keys_unsaved"
	OldSealKey        Kind = "old_seal_key"
	PolicyUnreadable  Kind = "policy_unreadable"
	DatabaseDiffers   Kind = "database_differs"
	OrphansRemain     Kind = "orphans_remain"
	TargetWorkFails   Kind = "target_work_fails"
	MountsUnwatched   Kind = "mounts_unwatched"
	ScrapeTokenEnds   Kind = "scrape_token_ends"
	RotationOverdue   Kind = "rotation_overdue"
	SettingsDiffer    Kind = "settings_differ"
	LogTimeOff        Kind = "log_time_off"
)

// description is a row of the table kinds.
type description struct {
	kind    Kind
	summary string
}

// kinds describes every kind, the most severe first.
var kinds = []description{
	{TwoClusters, "there are two clusters after a recovery: stop the nodes of one side, see docs/operate/lost-majority.md"},
	{DiskFull, "the disk is full: free up space in storage.path"},
	{NotStoring, "log entries cannot be stored: check the disk"},
	{NotApplying, "log entries are not being applied: check the node's CPU and memory"},
	{NotCommitting, "the leader commits nothing, so all writes fail: check the followers' disks, and the network's MTU"},
	{NoSealKey, "the node lacks the seal key that the cluster uses: stop no other node, see docs/operate/seal-key.md"},
	{AuditDown, "no audit device of the node accepts records, so it fails every call: repair one, see docs/operate/audit.md"},
	{UpgradeUnfinished, "the cluster's data is below feature level 15, so this release cannot serve it yet: " +
		"stop the nodes of the earlier release, and start a majority with this one, see docs/operate/upgrade.md"},
	{StateTooOld, "the node's state is too old to serve: it is catching up or cut off, or there is no leader"},
	{LeaderUnreachable, "the node hears the leader but cannot connect to it, so it fails writes: check the network and the certificates"},
	{StateDiffers, "a member's state differs from that of the others: see docs/operate/lost-majority.md"},
	{NoVote, "the node does not vote until it has caught up: do not stop another node"},
	{MemberUnreachable, "the node cannot connect to a running member, so an election may fail: check the network and the certificates"},
	{JoinRefused, "the cluster refuses to let the node join"},
	{LeadershipFails, "the node was elected but cannot serve as the leader"},
	{ListenerEnded, "a port has stopped accepting connections: restart the node"},
	{NoConnections, "new clients may not get through: the node is at its limit of connections or of open files"},
	{ClusterQuota, "a quota or a rate limit for the whole cluster is refusing calls: see leasehold quota list, also with -rate"},
	{RestartWouldFail, "the node would not get its seal key at a start: do not stop it, see docs/operate/seal-key.md"},
	{MemoryLow, "memory is running out: raise the limit, or revoke leases"},
	{DiskLow, "a disk is almost full: free up space for storage.path or the audit log"},
	{DiskErrors, "a file in storage.path cannot be written: check the disk"},
	{SnapshotFails, "the log cannot be compacted and keeps growing: check the disk"},
	{SnapshotDamaged, "a damaged snapshot was set aside: test the disk, then delete it"},
	{AuditFails, "an audit device is not accepting records"},
	{AuditAltered, "an audit log was altered or truncated: verify it, then restart the node"},
	{BackupFails, "this node cannot save scheduled snapshots: check storage.snapshot_dir"},
	{UploadFails, "backups do not reach the store: check storage.snapshot_upload"},
	{SealSourceFails, "a source of the seal key does not work, or its token will end"},
	{CertificateEnds, "a certificate or its CA has expired or expires soon: see leasehold cluster renew, and docs/operate/tls.md"},
	{ScrapeTokenEnds, "the token that reads the metrics ends soon, and all nodes will then seem down: renew or replace it"},
	{SettingsDiffer, "the members' settings differ: make them the same on every node"},
	{ReloadFailed, "a file could not be reloaded, and the next start may fail: fix it and reload"},
	{GossipKeysUnsaved, "the gossip keys were not saved, so a restart would bring back the old ones"},
	{OldSealKey, "a replaced seal key can still decrypt some data"},
	{PolicyUnreadable, "a stored policy cannot be parsed, so its tokens are denied everything: write it again"},
	{DatabaseDiffers, "a database may have lost changes: finish any restore or replay there first, then run the command in the detail"},
	{MountsUnwatched, "since a restore from another cluster, some mounts are not checked at their targets: reconcile them"},
	{OrphansRemain, "a target has credentials without a lease that were not destroyed"},
	{TargetWorkFails, "work at a target keeps failing, such as a rotation, a comparison of accounts or a throttled revocation"},
	{RotationOverdue, "a scheduled rotation is overdue, so a password stays in use for longer than it should"},
	{LogTimeOff, "log time, which expires leases, is far from the clocks: see leasehold operator clock"},
}

// Kinds returns all kinds, the most severe first.
func Kinds() []Kind {
	all := make([]Kind, len(kinds))
	for i, d := range kinds {
		all[i] = d.kind
	}
	return all
}

// Summary returns what is wrong and, for most kinds, what to do about it. For an unknown kind it returns the name.
func (k Kind) Summary() string {
	if i := k.rank(); i >= 0 {
		return kinds[i].summary
	}
	return string(k)
}

// rank returns the position of k in kinds, -1 if it is unknown.
func (k Kind) rank() int {
	return slices.IndexFunc(kinds, func(d description) bool { return d.kind == k })
}
