package fsm

import (
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm/command"
)

// Command is one of the messages of package command that may be in the log.
type Command = proto.Message

// SizeOf returns the size of a command's encoded message in bytes, without the length, Step and type number that EncodeCommand adds.
func SizeOf(cmd Command) int { return proto.Size(cmd) }

// commandType is one row of the table of commands.
type commandType struct {
	number byte   // the type number in the log; it is never reused, and its meaning never changes
	level  uint32 // the feature level that introduced it; see package feature

	new   func() Command                        // returns an empty message of the type
	apply func(c *core, r *Result, cmd Command) // executes the command
}

// message is a pointer to a message of type M.
type message[M any] interface {
	*M
	proto.Message
}

// define returns the row for the commands of type M. apply executes one; c.seq is then the command's own number, and c.now the time of the
// entry.
func define[M any, P message[M]](number byte, level uint32, apply func(c *core, r *Result, m P)) commandType {
	return commandType{
		number: number,
		level:  level,
		new:    func() Command { return P(new(M)) },
		apply:  func(c *core, r *Result, cmd Command) { apply(c, r, cmd.(P)) },
	}
}

// commandTypes lists all commands of the log, each with its number, its feature level and its effect. Most effects that are a single
// statement, usually a call to one table, are written in the row. The others are methods of core.
var commandTypes = [...]commandType{
	// The cluster and its members.
	define(1, 1, (*core).applyInit),
	define(2, 1, (*core).applyEpoch),
	define(3, 1, func(*core, *Result, *command.Tick) {}), // only advances log time
	define(4, 1, func(c *core, _ *Result, m *command.SetFeatureLevel) { c.raiseLevel(m.Level) }),
	define(5, 1, func(c *core, _ *Result, m *command.PutNode) { c.nodes.Put(m) }),
	define(6, 1, func(c *core, _ *Result, m *command.DeleteNode) { c.nodes.Delete(m.Id) }),

	// The life of a lease, and revocation jobs.
	define(10, 1, (*core).applyIssue),
	define(11, 1, (*core).applyReserve),
	define(12, 1, (*core).applyActivate),
	define(13, 1, (*core).applyRenew),
	define(14, 1, (*core).applyRevoke),
	define(15, 1, (*core).applyExpire),
	define(16, 1, (*core).applyClaim),
	define(17, 1, (*core).applyFinish),
	define(18, 1, (*core).applyFail),
	define(20, 1, (*core).applyOpenJob),
	define(21, 1, (*core).applySweep),
	define(22, 1, (*core).applyOpenTidy),

	// Tokens.
	define(30, 1, (*core).applyCreateToken),
	define(31, 1, (*core).applyRenewToken),
	define(32, 1, (*core).applyUseToken),
	define(33, 1, (*core).applyRevokeToken),

	// Policies, mounts with their entries, and namespaces.
	define(40, 1, (*core).applyPutPolicy),
	define(41, 1, func(c *core, _ *Result, m *command.DeletePolicy) { c.policies.Delete(m.Namespace, m.Name, c.seq) }),
	define(42, 1, (*core).applyEnableMount),
	define(43, 1, (*core).applyTuneMount),
	define(44, 1, (*core).applyDisableMount),
	define(45, 1, (*core).applyPutEntry),
	define(46, 1, func(c *core, _ *Result, m *command.DeleteEntry) { c.entries.Delete(m.MountId, m.Key) }),
	define(47, 1, func(c *core, r *Result, m *command.PutNamespace) { r.Err = c.mounts.PutNamespace(m, c.seq) }),
	define(48, 1, (*core).applyDeleteNamespace),
	define(49, 1, (*core).applyCreateNamespace),
	define(50, 1, (*core).applyCloseNamespace),
	define(51, 1, (*core).applySwapEntry),
	define(52, 1, (*core).applyFreezeMount),
	define(53, 1, (*core).applyThawMount),
	define(54, 1, (*core).applySetMountHealth),
	define(55, 1, (*core).applyRetryRevocations),
	define(56, 1, (*core).applyMoveMount),

	// Level 2: autopilot, join tokens, audit devices and restores.
	define(57, 2, func(c *core, _ *Result, m *command.SetAutopilot) { c.nodes.SetAutopilot(m) }),
	define(58, 2, func(c *core, r *Result, m *command.PutJoinToken) { r.Err = c.nodes.PutJoinToken(m, c.now) }),
	define(59, 2, func(c *core, r *Result, m *command.UseJoinToken) { r.Err = c.nodes.UseJoinToken(m, c.now) }),
	define(60, 2, (*core).applyReleaseHold),
	define(61, 2, func(c *core, _ *Result, _ *command.Lineage) { c.handOverWaiters() }), // checkLineage has already checked it
	define(62, 2, (*core).applyPutAudit),
	define(63, 2, (*core).applyDeleteAudit),
	define(64, 2, (*core).applyStageRestore),
	define(65, 2, (*core).applyCommitRestore),

	// Level 3: the creators of credentials.
	define(70, 3, (*core).applyResume),
	define(71, 3, (*core).applyComplete),
	define(72, 3, (*core).applyAbandon),

	// Level 4: comparing states, leaps of fencing indexes, changes of the seal key, and the cluster's identity.
	define(73, 4, (*core).applyCompare),
	define(74, 4, (*core).applyLeadership),
	define(75, 4, (*core).applyLeapFences),
	define(80, 4, (*core).applyUseSealKey),
	define(81, 4, (*core).applyReseal),
	define(82, 4, (*core).applyFinishSealKey),
	define(87, 4, (*core).applyIdentify),

	// Level 5: revoking the results of a search, the history, quotas, and the pace of jobs.
	define(76, 5, (*core).applyRevokeFound),
	define(77, 5, func(c *core, r *Result, m *command.KeepHistory) { r.Err = c.journals.keepHistory(m) }),
	define(78, 5, (*core).applyPutQuota),
	define(79, 5, func(c *core, _ *Result, m *command.DeleteQuota) { c.quotas.Delete(QuotaKind(m.Kind), m.Name, c.seq) }),
	define(83, 5, func(c *core, r *Result, m *command.SetQuotaConfig) { r.Err = c.quotas.Configure(m, c.seq) }),
	define(88, 5, (*core).applyPaceJob),

	// Level 8: what follows a restore, roles with max_holders, and locks.
	define(110, 8, (*core).applyExtendLeases),
	define(111, 8, func(c *core, _ *Result, m *command.ResumeReconcile) { c.provenance.reconciled(m.MountId) }),
	define(112, 8, (*core).applyTargetClean),
	define(130, 8, (*core).applyAcquire),
	define(131, 8, (*core).applyLeave),
	define(132, 8, (*core).applyBreakLock),
	define(133, 8, (*core).applyAnnounceJump),

	// Level 9: rotations and password policies.
	define(150, 9, (*core).applyNoteRotation),
	define(160, 9, (*core).applyPutPasswordPolicy),
	define(161, 9, func(c *core, _ *Result, m *command.DeletePasswordPolicy) {
		c.passwordPolicies.Delete(m.Namespace, m.Name)
	}),

	// No command may have the number 170, which is stepNumber.

	// Level 12: lock-outs.
	define(180, 12, (*core).applyClaimLockOut),
}

// byNumber and byMessage find the row for a type number and for the Go type of a message, nil if there is none. They never change after
// initialization.
var byNumber, byMessage = indexCommandTypes()

// indexCommandTypes builds byNumber and byMessage.
func indexCommandTypes() (numbers [256]*commandType, messages map[reflect.Type]*commandType) {
	messages = make(map[reflect.Type]*commandType, len(commandTypes))
	for i := range commandTypes {
		t := &commandTypes[i]
		numbers[t.number] = t
		messages[reflect.TypeOf(t.new())] = t
	}
	return numbers, messages
}
