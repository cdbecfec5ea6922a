package judge

// Kind says why a promise is not kept.
type Kind string

// These are the kinds.
const (
	Unavoidable Kind = "impossible for any system"
	Requested   Kind = "asked for by the operator"
	Defect      Kind = "our defect"
)

// Exemption is a case in which the manual promises less than a rule.
type Exemption struct {
	Kind    Kind
	Name    string // its key in Verdict.Exempted
	Heading string // the section of the manual, as a link relative to docs; a test checks that it exists
}

// Exemptions lists all exemptions.
var Exemptions []*Exemption

// exemption returns a new exemption, and adds it to Exemptions.
func exemption(kind Kind, name, heading string) *Exemption {
	e := &Exemption{kind, name, heading}
	Exemptions = append(Exemptions, e)
	return e
}

// No system can change a target that it cannot reach, recall what it has sent, or know what happened after a snapshot.
var (
	clockSkew = exemption(Unavoidable, "clock skew",
		"internals/guarantees.md#safety-under-every-fault")
	slowLogTime = exemption(Unavoidable, "log time is behind",
		"use/leases.md#when-all-nodes-were-down")
	retrying = exemption(Unavoidable, "destruction is retried",
		"operate/targets.md#what-happens-by-itself")
	lostRenewal = exemption(Unavoidable, "a rewind lost the renewal",
		"operate/backup.md#after-a-rewind")
	lostLease = exemption(Unavoidable, "a rewind lost the lease",
		"operate/backup.md#after-a-rewind")
	lostRevocation = exemption(Unavoidable, "a rewind lost the revocation",
		"operate/backup.md#after-a-rewind")
	lossUnnoticed = exemption(Unavoidable, "a database's failover is not noticed yet",
		"engines/database.md#after-a-failover")
	repairPending = exemption(Unavoidable, "no operator has had a database's failover repaired yet",
		"engines/database.md#after-a-failover")
	putBack = exemption(Unavoidable, "Redis gets the user later",
		"engines/redis.md#the-comparison")
	unrepaired = exemption(Unavoidable, "Redis is not repaired after a rewind",
		"engines/redis.md#after-a-restore-or-recovery")
	savedFile = exemption(Unavoidable, "Redis loaded a saved user",
		"internals/guarantees.md#safety-under-every-fault")
	lateWrite = exemption(Unavoidable, "Redis got a late write",
		"engines/redis.md#the-comparison")
	roundsNotBegun = exemption(Unavoidable, "Redis is not compared in another cluster",
		"engines/redis.md#after-a-restore-or-recovery")
	begunBefore = exemption(Unavoidable, "begun before a freeze or hold",
		"operate/targets.md#freeze-and-thaw")
	warned = exemption(Unavoidable, "static-creds warned",
		"engines/static-roles.md#when-something-fails")
	warnedRestore = exemption(Unavoidable, "static-creds warned after a restore",
		"engines/static-roles.md#when-something-fails")
	retried = exemption(Unavoidable, "a rotation is retried",
		"engines/static-roles.md#when-something-fails")
	oldFile = exemption(Unavoidable, "Redis loaded old passwords",
		"engines/static-roles.md#redis-and-valkey")
	notReconciled = exemption(Unavoidable, "Redis is not compared for a role in another cluster",
		"engines/static-roles.md#redis-and-valkey")
	restoredOverlap = exemption(Unavoidable, "a restore begins an overlap",
		"engines/static-roles.md#after-a-restore")
	lostByBoth = exemption(Unavoidable, "a restore and Redis both lost the password",
		"engines/static-roles.md#after-a-restore")
	onlyNewest = exemption(Unavoidable, "several rotations were lost",
		"engines/static-roles.md#mysql-and-mariadb")
)

// These follow from what an operator has asked for, and so the operator can avoid them.
var (
	held = exemption(Requested, "destruction waits in a hold",
		"operate/backup.md#the-hold")
	frozen = exemption(Requested, "destruction waits in a freeze",
		"operate/targets.md#freeze-and-thaw")
	forced = exemption(Requested, "revoked by force",
		"internals/guarantees.md#safety-under-every-fault")
	extended = exemption(Requested, "extended after a rewind",
		"operate/backup.md#release-the-hold")
	lockBroken = exemption(Requested, "a lock was broken",
		"use/locks.md#see-and-break-locks")
	rotatedOnRequest = exemption(Requested, "rotate-root on request",
		"operate/rotate.md#when-a-rotation-is-late")
	roundsEnded = exemption(Requested, "the target of a deleted mount is no longer compared",
		"engines/redis.md#failures-and-limits")
	leak = exemption(Requested, "the overlap was skipped",
		"engines/static-roles.md#after-a-leak")
	created = exemption(Requested, "a static role was created",
		"engines/static-roles.md#set-it-up")
	deleted = exemption(Requested, "a static role was deleted",
		"engines/static-roles.md#paths")
	suspended = exemption(Requested, "no overlap ends in a freeze or hold",
		"engines/static-roles.md#when-something-fails")
	notSetAgain = exemption(Requested, "the passwords of this role are not set again",
		"engines/static-roles.md#redis-and-valkey")
	pausedRestore = exemption(Requested, "restored while paused",
		"engines/static-roles.md#after-a-restore")
)

// Leasehold could do better here. Each cites a heading below "Known defects" in internals/reliability.md.
var (
	lostRepeat = exemption(Defect, "a rewind lost the repeat",
		"internals/reliability.md#a-snapshot-from-the-middle-of-an-issuance")
	lostAtTarget = exemption(Defect, "the target lost the credential",
		"internals/reliability.md#credentials-that-a-target-loses")
	lateOldPassword = exemption(Defect, "Redis got the first password late",
		"internals/reliability.md#commands-that-reach-redis-late")
	mountReplaced = exemption(Defect, "a lost mount was replaced",
		"internals/reliability.md#holders-of-a-mount-that-was-lost")
	lateKill = exemption(Defect, "Redis got a late CLIENT KILL",
		"internals/reliability.md#commands-that-reach-redis-late")
	evenRotations = exemption(Defect, "an even number of rotations was lost",
		"internals/reliability.md#static-passwords-that-a-restore-loses")
	takenOverRestore = exemption(Defect, "restored while taken over",
		"internals/reliability.md#static-passwords-that-a-restore-loses")
)
