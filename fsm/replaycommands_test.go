package fsm_test

import (
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// topic is a group of commands that a history has more or fewer of.
type topic int

const (
	always topic = iota
	ofLeases
	ofAttempts
	ofSweeps
	ofTokens
	ofPrefixes
	ofSearches
	ofTidying
	ofPaces
	ofMounts
	ofEntries
	ofNamespaces
	ofQuotas
	ofSealKeys
	ofCluster
	ofLocks
)

// least returns the lowest factor of a topic's weights. Without some topics nothing would happen.
func (t topic) least() int {
	if t <= ofTokens {
		return 1
	}
	return 0
}

// historyCommands has a row for every command but those of a restore, which history.planRestore makes. make may return nil.
var historyCommands = []struct {
	topic  topic
	weight int
	make   func(h *history) fsm.Command
}{
	{always, 2, func(*history) fsm.Command { return &command.Tick{} }},
	{always, 2, func(h *history) fsm.Command { return &command.Epoch{Term: h.epoch() + h.Uint64N(2)} }},
	{always, 4, func(h *history) fsm.Command {
		return &command.SetFeatureLevel{Level: min(h.v.FeatureLevel()+h.Uint32N(4), feature.Current)}
	}},
	{always, 6, func(h *history) fsm.Command {
		return &command.ReleaseHold{Restore: oneOf(h, "", h.v.Lineage(), "other")}
	}},
	{always, 4, func(h *history) fsm.Command { return &command.ExtendLeases{Restore: h.v.Lineage()} }},
	{always, 1, func(h *history) fsm.Command { return &command.ResumeReconcile{MountId: h.mortal().MountID} }},
	{ofSweeps, 20, func(h *history) fsm.Command {
		if j := h.job(lease.JobSweeping); j != nil {
			return &command.Sweep{Epoch: h.epoch(), Job: j.ID, Limit: oneOf[uint32](h, 1, 2, 100, 100)}
		}
		return nil
	}},

	{ofLeases, 16, func(h *history) fsm.Command { return &command.Issue{Grant: h.grant("lease")} }},
	{ofLeases, 20, func(h *history) fsm.Command {
		return &command.Reserve{Grant: h.grant("fake"), ExternalName: h.fresh("x"), Internal: h.sealed(), Deadline: int64(2 * time.Minute)}
	}},
	{ofLeases, 12, func(h *history) fsm.Command {
		return &command.Activate{Id: h.lease(isIntent).ID, Internal: oneOf(h, nil, h.sealed()), Ttl: oneOf(h, 0, h.duration())}
	}},
	{ofLeases, 6, func(h *history) fsm.Command {
		l := h.lease(isIntent)
		return &command.Complete{Id: l.ID, Fence: oneOf(h, l.Seq, uint64(l.Fence)-1), Internal: oneOf(h, nil, h.sealed())}
	}},
	{ofLeases, 2, func(h *history) fsm.Command {
		return &command.Resume{Id: h.lease(isIntent).ID, Timeout: int64(time.Minute)}
	}},
	{ofLeases, 3, func(h *history) fsm.Command {
		l := h.lease(isIntent)
		return oneOf(h, &command.Resume{Id: l.ID, Timeout: int64(time.Minute), Fenced: true}, &command.Resume{
			Id: l.ID, Timeout: int64(time.Minute), ExternalName: h.fresh("x"), Internal: h.sealed(),
			LeftoverId: l.Path() + "/" + h.name("left", 50), LeftoverInternal: h.sealed(),
		})
	}},
	{ofLeases, 2, func(h *history) fsm.Command {
		l := h.lease(isIntent)
		return &command.Abandon{Id: l.ID, Fence: oneOf(h, l.Seq, uint64(l.Fence)-1), Open: h.often()}
	}},
	{ofLeases, 8, func(h *history) fsm.Command {
		l := h.mortal()
		return &command.Renew{Id: l.ID, Namespace: l.Namespace, Increment: h.duration(), Generation: h.Uint64N(2), Final: h.rarely(),
			Limits: h.roleLimits()}
	}},

	{ofAttempts, 4, func(h *history) fsm.Command {
		l := h.mortal()
		return &command.Revoke{Ids: []string{l.ID, h.mortal().ID}, Namespace: l.Namespace, Cause: "revoked", Force: h.rarely()}
	}},
	{ofAttempts, 5, func(h *history) fsm.Command {
		cmd := &command.Expire{Epoch: h.epoch()}
		for range 3 {
			l := h.lease(func(l *lease.Lease) bool { return l.Ending == nil && l.Expired(h.now) })
			cmd.Leases = append(cmd.Leases, &command.Ref{Id: l.ID, Generation: uint64(l.Generation)})
		}
		return cmd
	}},
	{ofAttempts, 8, func(h *history) fsm.Command {
		return &command.Claim{Epoch: h.epoch(), Ids: h.leaseIDs(isEnding), Timeout: int64(time.Minute)}
	}},
	{ofAttempts, 2, func(h *history) fsm.Command {
		return &command.ClaimLockOut{Epoch: h.epoch(), Ids: h.leaseIDs(isEnding)}
	}},
	{ofAttempts, 7, func(h *history) fsm.Command {
		id, claim := h.claim()
		return &command.Finish{Id: id, Claim: claim}
	}},
	{ofAttempts, 4, func(h *history) fsm.Command {
		id, claim := h.claim()
		return &command.Fail{Id: id, Claim: claim, Error: oneOf(h, "", "refused"), RetryAfter: int64(time.Second), Permanent: h.rarely(),
			Waiting: h.rarely()}
	}},
	{ofAttempts, 2, func(h *history) fsm.Command {
		return &command.RetryRevocations{Namespace: h.namespace(), Ids: h.leaseIDs(isEnding)}
	}},
	{ofAttempts, 1, func(h *history) fsm.Command {
		id, claim := h.claim()
		return &command.LeapFences{Id: id, Claim: claim}
	}},

	{ofTokens, 16, (*history).createToken},
	{ofTokens, 2, func(h *history) fsm.Command {
		return &command.RenewToken{Hash: h.token(), Increment: h.duration(), Limits: h.roleLimits()}
	}},
	{ofTokens, 2, func(h *history) fsm.Command { return &command.UseToken{Hash: h.token()} }},
	{ofTokens, 3, func(h *history) fsm.Command {
		return &command.RevokeToken{Hash: h.token(), Cause: "token-revoked", OrphanChildren: h.often()}
	}},

	{ofPrefixes, 4, func(h *history) fsm.Command {
		l := h.mortal()
		cmd := openPrefix(h.prefix(l))
		cmd.Selector.Namespace, cmd.Force = l.Namespace, h.rarely()
		return cmd
	}},
	{ofSearches, 8, (*history).revokeFound},
	{ofTidying, 5, func(h *history) fsm.Command { return &command.OpenTidy{Namespace: h.namespace()} }},
	// its leases are soon ownerless
	{ofTidying, 2, func(h *history) fsm.Command { return createToken(h.name("t", 16), "", 5*time.Second) }},
	{ofTidying, 3, func(h *history) fsm.Command {
		if j := h.job(lease.JobRevoking); j != nil && j.Selector.Kind == lease.SelectOwnerless && h.exact() {
			return &command.PaceJob{Job: j.ID, Namespace: j.Selector.Namespace, Rate: h.Uint32N(100)}
		}
		return nil
	}},
	{ofPaces, 5, func(h *history) fsm.Command {
		j := h.job(lease.JobSweeping, lease.JobRevoking)
		if j == nil || (j.Selector.Kind == lease.SelectOwnerless && !h.exact()) {
			return nil
		}
		return &command.PaceJob{Job: j.ID, Namespace: j.Selector.Namespace, Paused: h.often(), Rate: oneOf[uint32](h, 0, 1, 5, 2e6)}
	}},

	{ofMounts, 5, (*history).enableMount},
	{ofMounts, 2, func(h *history) fsm.Command { return &command.DisableMount{Id: h.mount().ID} }},
	{ofMounts, 1, func(h *history) fsm.Command {
		return &command.MoveMount{Id: h.mount().ID, Path: oneOf(h, "x/", "db/", "moved/", "auth/down/")}
	}},
	{ofMounts, 1, func(h *history) fsm.Command {
		return &command.TuneMount{Id: h.mount().ID, Description: h.name("d", 2), Options: h.pairs(), Config: h.mountConfig()}
	}},
	{ofMounts, 1, func(h *history) fsm.Command {
		return &command.FreezeMount{Id: h.mount().ID, Reason: "backup", Duration: h.duration()}
	}},
	{ofMounts, 1, func(h *history) fsm.Command { return &command.ThawMount{Id: h.mount().ID} }},
	{ofMounts, 1, func(h *history) fsm.Command {
		return &command.SetMountHealth{Epoch: h.epoch(), Id: h.mount().ID, Error: oneOf(h, "", "refused"), Connection: h.connection()}
	}},

	{ofEntries, 10, func(h *history) fsm.Command {
		return &command.PutEntry{MountId: h.mount().ID, Key: h.name("k/", 12), Value: h.sealed(), Ttl: h.duration()}
	}},
	{ofEntries, 1, func(h *history) fsm.Command { // more entries at once than a command forgets
		var cmds []fsm.Command
		id := h.mount().ID
		for _, key := range ids("many", 12) {
			cmds = append(cmds, &command.PutEntry{MountId: id, Key: key, Value: []byte("x"), Ttl: int64(10 * time.Second)})
		}
		h.planned = append(h.planned, cmds)
		return nil
	}},
	{ofEntries, 2, func(h *history) fsm.Command {
		id, key := h.mount().ID, h.name("k/", 12)
		return &command.SwapEntry{MountId: id, Key: key, Seen: oneOf(h, nil, h.v.EntryVersion(id, key)), Value: oneOf(h, nil, h.sealed())}
	}},
	{ofEntries, 1, func(h *history) fsm.Command {
		return &command.DeleteEntry{MountId: h.mount().ID, Key: h.name("k/", 12)}
	}},

	{ofNamespaces, 3, func(h *history) fsm.Command {
		cmd := createNamespace(oneOf(h, "n1", "n2"), oneOf(h, "team/", "team/sub/", "other/"))
		if !h.exact() {
			cmd.TokenMount.Id = h.fresh("old")
		}
		return cmd
	}},
	{ofNamespaces, 1, func(h *history) fsm.Command {
		return &command.PutNamespace{Id: oneOf(h, "n1", "n2"), Path: oneOf(h, "team/", "other/"), Metadata: h.pairs()}
	}},
	{ofNamespaces, 2, func(h *history) fsm.Command { return &command.CloseNamespace{Id: oneOf(h, "n1", "n2")} }},
	{ofNamespaces, 1, func(h *history) fsm.Command { return &command.DeleteNamespace{Id: oneOf(h, "n1", "n2")} }},
	{ofNamespaces, 1, func(h *history) fsm.Command {
		return &command.PutPolicy{Namespace: h.namespace(), Name: h.name("p", 2), Text: "x"}
	}},
	{ofNamespaces, 1, func(h *history) fsm.Command {
		return &command.DeletePolicy{Namespace: h.namespace(), Name: h.name("p", 2)}
	}},
	{ofNamespaces, 1, func(h *history) fsm.Command {
		return &command.PutPasswordPolicy{Namespace: h.namespace(), Name: h.name("p", 2), Text: "x"}
	}},
	{ofNamespaces, 1, func(h *history) fsm.Command {
		return &command.DeletePasswordPolicy{Namespace: h.namespace(), Name: h.name("p", 2)}
	}},

	{ofQuotas, 5, (*history).putQuota},
	{ofQuotas, 2, func(h *history) fsm.Command {
		return &command.DeleteQuota{Kind: 1 + h.Uint32N(2), Name: h.name("q", 4)}
	}},
	{ofQuotas, 1, func(h *history) fsm.Command {
		return &command.SetQuotaConfig{WarnAt: oneOf(h, nil, new(h.Uint32N(110))), AuditRefusals: oneOf(h, nil, new(h.often())),
			ExemptPaths: oneOf(h, nil, &command.Paths{}, &command.Paths{Paths: []string{"a"}})}
	}},

	{ofLocks, 14, (*history).acquire},
	{ofLocks, 5, (*history).acquireCredential},
	{ofLocks, 2, (*history).targetClean},
	{always, 1, func(h *history) fsm.Command {
		return &command.NoteRotation{
			MountId: h.mount("fake").ID, Path: h.name("config/", 3), Cause: "scheduled", Failed: oneOf(h, false, true),
		}
	}},
	{ofLocks, 3, (*history).release},
	{ofLocks, 2, (*history).leave},
	{ofLocks, 1, (*history).breakLock},
	{ofLocks, 1, (*history).announceJump},

	{ofSealKeys, 1, func(h *history) fsm.Command {
		return &command.UseSealKey{Seen: h.v.Cluster().Keyring, Keyring: []byte(h.fresh("ring")), DataKey: 1 + h.Uint32N(3)}
	}},
	{ofSealKeys, 2, (*history).reseal},
	{ofSealKeys, 1, func(h *history) fsm.Command {
		if change := h.v.Cluster().SealChange; change != nil {
			return &command.FinishSealKey{Change: change.ID}
		}
		return nil
	}},

	{ofCluster, 1, func(*history) fsm.Command { return initCommand() }},
	{ofCluster, 1, func(*history) fsm.Command { return &command.Compare{} }},
	{ofCluster, 1, func(h *history) fsm.Command { return &command.Lineage{Restore: h.v.Lineage()} }},
	{ofCluster, 1, func(h *history) fsm.Command {
		return &command.Identify{ClusterId: h.name("c", 2), RecoveryId: h.name("", 2)}
	}},
	{ofCluster, 1, func(h *history) fsm.Command {
		return &command.Leadership{Term: h.v.Epoch(), First: h.v.Seq(), Appended: int64(h.now)}
	}},
	{ofCluster, 1, func(h *history) fsm.Command {
		return &command.PutNode{Id: h.name("n", 3), PeerAddr: h.name("a", 3), FeatureLevel: 7}
	}},
	{ofCluster, 1, func(h *history) fsm.Command { return &command.DeleteNode{Id: h.name("n", 3)} }},
	{ofCluster, 1, func(h *history) fsm.Command { return fsm.SetAutopilot(fsm.Autopilot{MinQuorum: h.UintN(2)}) }},
	{ofCluster, 2, func(h *history) fsm.Command {
		return &command.PutJoinToken{NodeId: h.name("n", 3), Hash: oneOf(h, "", "h", "h"), Ttl: oneOf(h, int64(time.Minute), h.duration())}
	}},
	{ofCluster, 1, func(h *history) fsm.Command {
		return &command.UseJoinToken{NodeId: h.name("n", 3), Hash: "h", PeerAddr: h.name("a", 2)}
	}},
	{ofCluster, 2, func(h *history) fsm.Command {
		return &command.PutAudit{Id: h.fresh("a"), Path: h.name("a", 3) + "/", Type: "file", Options: h.pairs(), Key: h.sealed()}
	}},
	{ofCluster, 1, func(h *history) fsm.Command { return &command.DeleteAudit{Path: h.name("a", 3) + "/"} }},
	{ofCluster, 1, func(h *history) fsm.Command {
		return &command.KeepHistory{Duration: h.duration(), Bytes: oneOf[uint64](h, 1, 300, 2000, fsm.MaxHistoryBytes+1)}
	}},
}
