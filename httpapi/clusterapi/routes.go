package clusterapi

import (
	"slices"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
)

// Routes returns the rows of this package. The route table marks all of them as RootOnly.
func (h Handlers) Routes() []route.Row {
	return slices.Concat(h.status.routes(), h.rootTokens.routes(), h.members.routes(), h.gossip.routes(), h.join.routes(),
		h.snapshots.routes(), h.hold.routes(), h.sealKey.routes(), h.clock.routes(), h.metrics.routes(), h.audit.routes(),
		h.quotas.routes(), h.quotas.rateRoutes(), h.quotas.storageRoutes(), h.profiles.routes(), h.inspection.routes())
}

func (h *statusHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/health", Operation: route.Read, Access: route.Open, Where: route.ThisNode,
			Query: []string{
				"standbyok boolean", "perfstandbyok boolean", "activecode integer", "standbycode integer", "sealedcode integer",
				"uninitcode integer", "voter boolean",
			}, Output: client.Health{}, Form: apidoc.Bare, Serve: h.health,
			Help: "Returns this node's health as a status code."},
		{Path: "sys/leader", Operation: route.Read, Access: route.Open, Where: route.ThisNode,
			Output: client.Leader{}, Form: apidoc.Bare, Serve: h.leader,
			Help: "Returns the leader."},
		{Path: "sys/seal-status", Operation: route.Read, Access: route.Open, Where: route.ThisNode,
			Output: client.SealStatus{}, Form: apidoc.Bare, Serve: h.sealStatus,
			Help: "Returns whether this node can decrypt its data."},
		{Path: "sys/init", Operation: route.Read, Access: route.Open, Where: route.ThisNode,
			Output: client.InitStatus{}, Form: apidoc.Bare, Serve: h.initStatus,
			Help: "Returns whether the cluster is initialized."},
	}
}

func (h *rootTokenHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/init", Operation: route.Write, Access: route.Open, GivesRootToken: true, Where: route.OnLeader,
			Input: initFields, Output: client.InitResponse{}, Form: apidoc.Bare, Serve: h.initialize,
			Help: "Initializes the cluster and returns the root token."},
		{Path: "sys/generate-root", Operation: route.Write, Access: route.Open, GivesRootToken: true, Where: route.OnLeader,
			Input: rootTokenFields, Body: client.RootRequest{}, Output: client.RootToken{}, Serve: h.generateRoot,
			Help: "Creates a root token for a holder of the seal key: nonce, time, proof."},
	}
}

func (h *memberHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/step-down", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Serve: h.stepDown,
			Help:  "Transfers leadership to another node."},
		{Path: "sys/storage/raft/configuration", Operation: route.Read,
			Output: client.RaftConfiguration{}, Serve: h.raftConfiguration, Leaderless: true,
			Help: "Lists the members of the cluster."},
		{Path: "sys/storage/raft/remove-peer", Operation: route.Write, Where: route.OnLeader,
			Input: removePeerFields, Body: removePeerInput{}, Serve: h.removePeer, Slow: true,
			Help: "Removes a member from the cluster: server_id."},
		{Path: "sys/ha-status", Operation: route.Read, Where: route.OnLeader,
			Output: client.HAStatus{}, Form: apidoc.AtTop, Serve: h.haStatus, Leaderless: true,
			Help: "Describes each member: role, term, applied index, lag, last contact, version."},
		{Path: "sys/storage/raft/autopilot/configuration", Operation: route.Read,
			Output: client.AutopilotConfig{}, Serve: h.readAutopilot, Leaderless: true,
			Help: "Reads the settings for the automatic maintenance of members."},
		{Path: "sys/storage/raft/autopilot/configuration", Operation: route.Write, Where: route.OnLeader,
			Input: autopilotFields, Body: client.AutopilotInput{}, Serve: h.writeAutopilot,
			Help: "Changes the settings for the automatic maintenance of members: cleanup_dead_servers, min_quorum and others."},
		{Path: "sys/storage/raft/autopilot/state", Operation: route.Read, Where: route.OnLeader,
			Output: client.AutopilotState{}, Serve: h.autopilotState,
			Help: "Returns which members are healthy, and how many can fail."},
		{Path: "sys/storage/raft/join-token", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: joinTokenFields, Output: client.JoinToken{}, Serve: h.createJoinToken,
			Help: "Creates a token with which one node can join once: node_id, ttl."},
	}
}

func (h *gossipHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/storage/raft/gossip-keyring", Operation: route.Read, Access: route.Sudo, Where: route.OnLeader,
			Output: client.GossipKeyring{}, Serve: h.gossipKeyring,
			Help: "Lists the members' gossip keys by fingerprint."},
		{Path: "sys/storage/raft/gossip-keyring/install", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: field.NewTable(gossipKey).Named("GossipKey"), Output: client.GossipKeyring{}, Serve: h.installGossipKey, Slow: true,
			Help: "Installs a gossip key on all members, for decryption: key."},
		{Path: "sys/storage/raft/gossip-keyring/use", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: field.NewTable(gossipKey).Named("GossipKey"), Output: client.GossipKeyring{}, Serve: h.useGossipKey, Slow: true,
			Help: "Makes all members encrypt with an installed gossip key: key."},
		{Path: "sys/storage/raft/gossip-keyring/remove", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: field.NewTable(gossipKey).Named("GossipKey"), Output: client.GossipKeyring{}, Serve: h.removeGossipKey, Slow: true,
			Help: "Removes a gossip key, which no member encrypts with, from all members: key."},
	}
}

func (h *joinHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/storage/raft/join", Operation: route.Write, Access: route.Open, Where: route.ThisNode,
			Input: joinFields, Body: joinInput{}, Output: client.RaftJoin{}, Form: apidoc.Bare, Serve: h.joinCluster,
			Help: "Makes this node join a cluster, if it does not belong to one: leader_api_addr."},
	}
}

func (h *snapshotHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/internal/state-hash", Operation: route.Read, Access: route.Sudo, Where: route.ThisNode,
			Output: client.StateHash{}, Form: apidoc.Bare, Serve: h.stateHash,
			Help: "Returns the last entry that this node has applied, and the hash of its state."},
		{Path: "sys/storage/raft/snapshot", Operation: route.Read, Access: route.Sudo,
			Media: []string{"application/gzip"},
			Serve: h.snapshot, Slow: true, Help: "Returns a snapshot of the whole state, as a gzipped tar archive."},
		{Path: "sys/storage/raft/snapshot", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: restoreFields, Query: []string{"rewind boolean"}, QueryOnWrite: true,
			BodyMedia: "application/gzip", Serve: h.restoreAs(restoreOwn), Slow: true, Stream: true,
			Help: "Replaces the state with a snapshot of this cluster, and holds revocations: rewind."},
		{Path: "sys/storage/raft/snapshot-force", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: restoreFields, Query: []string{"rewind boolean"}, QueryOnWrite: true,
			BodyMedia: "application/gzip", Serve: h.restoreAs(restoreForced), Slow: true, Stream: true,
			Help: "Replaces the state with a snapshot of any cluster with a known seal key, and holds revocations: rewind."},
		{Path: "sys/storage/raft/snapshot-drill", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			BodyMedia: "application/gzip", Serve: h.restoreAs(restoreDrill), Slow: true, Stream: true,
			Help: "Replaces the whole state with a snapshot of another cluster, as a drill: this cluster never calls a target again."},
		{Path: "sys/storage/raft/snapshot-recover", Operation: route.Write, Access: route.Open, Where: route.OnLeader,
			Input: recoveryFields, Query: []string{"sha256 string", "drill boolean", "time integer", "proof string", "audit_file string"},
			QueryOnWrite: true, BodyMedia: "application/gzip", Serve: h.recoverSnapshot, Slow: true, Stream: true,
			Help: "Initializes an empty cluster and restores a snapshot there, for a holder of the seal key: sha256, drill, time, proof."},
	}
}

func (h *holdHandlers) routes() []route.Row {
	restore := param.Text("restore", "The ID of the restore that the hold belongs to.")
	force := param.Flag("force", "Whether to release the hold even if the cluster that the snapshot came from still responds.")
	return []route.Row{
		{Path: "sys/storage/raft/hold", Operation: route.Read, Access: route.Sudo,
			Output: client.HoldStatus{}, Serve: h.read,
			Help: "Returns whether revocations are held after a restore, " +
				"and which connections of engines do not work in the restored state."},
		{Path: "sys/storage/raft/hold", Operation: route.Delete, Access: route.Sudo, Where: route.OnLeader,
			Input: field.NewTable(restore, force), Query: []string{"restore string", "force boolean"}, Serve: h.releaseHold,
			Help: "Releases the hold, so that credentials of ended leases are destroyed."},
		{Path: "sys/storage/raft/hold/preview", Operation: route.Read, Access: route.Sudo,
			Output: client.ReleasePreview{}, Serve: h.preview, Slow: true,
			Help: "Returns what the release of the hold would end, and whether the cluster that the snapshot came from still responds."},
		{Path: "sys/storage/raft/hold/extend", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: field.NewTable(restore), Output: client.LeaseExtension{}, Serve: h.extend, Slow: true,
			Help: "Extends the leases of a held state by the time since its snapshot, within their maximum TTLs."},
	}
}

func (h *sealKeyHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/seal-key", Operation: route.Read, Access: route.Sudo, Where: route.OnLeader,
			Output: client.SealKeyStatus{}, Serve: h.sealKey,
			Help: "Returns the current seal key, the keys that the members have, and the progress of a change."},
		{Path: "sys/seal-key/use", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: field.NewTable(param.Text("key", "The fingerprint of the seal key.")).Named("SealKey"), Output: client.SealKeyStatus{},
			Serve: h.alone(h.useSealKey), Slow: true,
			Help: "Changes to a seal key that all members have, and re-encrypts everything: key."},
		{Path: "sys/seal-key/finish", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Output: client.SealKeyStatus{}, Serve: h.alone(h.finishSealKey), Slow: true,
			Help: "Completes the change of the seal key when no member needs the old one."},
		{Path: "sys/seal-key/wrap", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Output: client.SealKeyStatus{}, Serve: h.alone(h.wrapSealKey), Slow: true,
			Help: "Has each member wrap the seal key for exactly the sources in its own configuration."},
		{Path: "sys/seal-key/replace", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Output: client.SealKeyStatus{}, Serve: h.alone(h.replaceSealKey), Slow: true,
			Help: "Changes to a new seal key that the members wrap for their sources, unless a change is under way."},
	}
}

func (h *clockHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/storage/raft/clock", Operation: route.Read, Access: route.Sudo, Where: route.OnLeader,
			Input: clockFields, Query: []string{}, Output: client.ClockStatus{}, Serve: h.clock,
			Help: "Compares log time with the members' clocks, and counts the leases that would expire if it advanced: by."},
		{Path: "sys/storage/raft/clock", Operation: route.Write, Access: route.Open, Where: route.OnLeader,
			Input: clockChangeFields, Body: client.ClockRequest{}, Output: client.ClockStatus{}, Serve: h.confirmClock,
			Help: "Advances log time after an outage, for a holder of the seal key: log_time_ms, by_ms, proof."},
	}
}

func (h *metricsHandlers) routes() []route.Row {
	return []route.Row{
		{Path: route.MetricsPath, Operation: route.Read, Where: route.ThisNode,
			Input: field.NewTable(param.Text("format", "prometheus; default: as requested by the header Accept.")), Form: apidoc.Bare,
			Media: []string{"text/plain", "application/openmetrics-text"}, Serve: h.readMetrics, Leaderless: true,
			Help: "Returns this node's metrics, as JSON or, with format=prometheus, for Prometheus."},
	}
}

func (h *auditHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/audit", Operation: route.Read, Access: route.Sudo,
			Input: field.Paging, Output: auditDevices{}, Form: apidoc.AtTop, Serve: h.listAudit,
			Help: "Lists the audit devices."},
		{Path: "sys/audit", Operation: route.List, Access: route.Sudo,
			Input: field.Paging, Output: client.KeyList{}, Serve: h.listAudit,
			Help: "Lists the audit devices."},
		{Path: "sys/audit/{path}", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader,
			Input: newDeviceFields, Body: client.AuditInput{}, Serve: h.enableAudit,
			Help: "Enables an audit device on all nodes: type, description, options, local."},
		{Path: "sys/audit/{path}", Operation: route.Delete, Access: route.Sudo, Where: route.OnLeader,
			Input: field.NewTable(devicePath), Serve: h.disableAudit,
			Help: "Disables an audit device."},
		{Path: "sys/audit-hash/{path}", Operation: route.Write,
			Input: field.NewTable(devicePath, param.Text("input", "The value to hash.")).Named("AuditHash"), Output: client.AuditHash{},
			Form: apidoc.AtTop, Serve: h.auditHash,
			Help: "Returns the hash of a value in the records of an audit device: input."},
	}
}

func (h *quotaHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/quotas/config", Operation: route.Read,
			Output: client.QuotaConfig{}, Serve: h.readConfig,
			Help: "Reads the settings of all quotas."},
		{Path: "sys/quotas/config", Operation: route.Write, Where: route.OnLeader,
			Input: quotaConfigFields, Body: client.QuotaConfigInput{}, Serve: h.writeConfig,
			Help: "Changes the settings of all quotas. Omitted settings stay the same."},
		{Path: "sys/quotas/usage", Operation: route.Read,
			Input: field.NewTable(param.Limit), Output: client.QuotaUsage{}, Serve: h.usage,
			Help: "Lists the lease quotas with their usage and their largest users, fullest first."},
		{Path: route.LeaseQuotaPath, Operation: route.List,
			Input: field.Paging, Output: client.KeyList{}, Serve: h.listQuotas(fsm.LeaseCount),
			Help: "Lists the names of the lease quotas."},
		{Path: route.LeaseQuotaPath + "/{path}", Operation: route.Read,
			Input: field.NewTable(quotaName), Output: client.LeaseQuota{}, Serve: h.readLeaseQuota,
			Help: "Reads a lease quota with the current number of leases."},
		{Path: route.LeaseQuotaPath + "/{path}", Operation: route.Write, Where: route.OnLeader,
			Input: leaseQuotaFields, Body: client.LeaseQuota{}, Serve: h.writeLeaseQuota, Check: checkQuota,
			Help: "Writes a lease quota: max_leases, path, role, inheritable, include_secrets. Omitted fields stay the same."},
		{Path: route.LeaseQuotaPath + "/{path}", Operation: route.Delete, Where: route.OnLeader,
			Input: field.NewTable(quotaName), Serve: h.removeQuota(fsm.LeaseCount),
			Help: "Deletes a lease quota."},
	}
}

// rateRoutes returns the rows of the route table for rate limits.
func (h *quotaHandlers) rateRoutes() []route.Row {
	return []route.Row{
		{Path: route.RateQuotaPath, Operation: route.List,
			Input: field.Paging, Output: client.KeyList{}, Serve: h.listQuotas(fsm.RateLimit),
			Help: "Lists the names of the rate limits."},
		{Path: route.RateQuotaPath + "/{path}", Operation: route.Read,
			Input: field.NewTable(quotaName), Output: client.RateQuota{}, Serve: h.readRateQuota,
			Help: "Reads a rate limit."},
		{Path: route.RateQuotaPath + "/{path}", Operation: route.Write, Where: route.OnLeader,
			Input: rateQuotaFields, Body: client.RateQuota{}, Serve: h.writeRateQuota, Check: checkQuota,
			Help: "Writes a rate limit: rate, interval, block_interval, path, " +
				"role, inheritable, group_by, secondary_rate, cluster, additive."},
		{Path: route.RateQuotaPath + "/{path}", Operation: route.Delete, Where: route.OnLeader,
			Input: field.NewTable(quotaName), Serve: h.removeQuota(fsm.RateLimit),
			Help: "Deletes a rate limit."},
	}
}

func (h *quotaHandlers) storageRoutes() []route.Row {
	return []route.Row{
		{Path: route.StorageQuotaPath, Operation: route.Read,
			Output: client.StorageUsage{}, Serve: h.storageUsage,
			Help: "Lists the tenants with an estimate of the bytes that they store, largest first."},
		{Path: route.StorageQuotaPath + "/{name}", Operation: route.Read,
			Input: field.NewTable(tenantName), Output: client.StorageQuota{}, Serve: h.readStorageQuota,
			Help: "Reads the limit of a tenant's stored data."},
		{Path: route.StorageQuotaPath + "/{name}", Operation: route.Write, Where: route.OnLeader,
			Input: storageQuotaFields, Body: client.StorageQuota{}, Serve: h.writeStorageQuota,
			Help: "Limits the data that a tenant stores: max_bytes."},
		{Path: route.StorageQuotaPath + "/{name}", Operation: route.Delete, Where: route.OnLeader,
			Input: field.NewTable(tenantName), Serve: h.removeQuota(fsm.Storage),
			Help: "Removes the limit of a tenant's stored data."},
	}
}

func (h *profileHandlers) routes() []route.Row {
	return []route.Row{
		{Path: route.PprofPath, Operation: route.Read | route.List, Access: route.Sudo, Where: route.ThisNode,
			Input: field.Paging, Output: client.KeyList{}, Serve: h.listProfiles,
			Help: "Lists the profiles of this node's process, if enable_pprof is set."},
		{Path: route.PprofPath + "/{name}", Operation: route.Read, Access: route.Sudo, Where: route.ThisNode,
			Input: profileFields, Media: []string{"application/octet-stream", "text/plain"}, Serve: h.profile,
			Help: "Returns a profile of this node's process for Go's pprof tool, " +
				"if enable_pprof is set: seconds (default: 30 for profile, 1 for trace), debug."},
	}
}

func (h *inspectionHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/diagnose", Operation: route.Read, Access: route.Sudo,
			Leaderless: true, Output: client.Diagnosis{}, Serve: h.diagnose,
			Help: "Checks whether the cluster survives the loss of a node, every node would start again, and the newest backup opens."},
		{Path: "sys/debug", Operation: route.Read, Access: route.Sudo,
			Leaderless: true, Large: true, Output: client.DebugReport{}, Serve: h.debug,
			Help: "Returns the status, settings, metrics and goroutines of every member, without secrets."},
	}
}
