package judge

// Exemption is a case in which the manual promises less than a rule.
type Exemption struct {
	Name     string
	Page     string // in docs
	Sentence string // on that page, which a test checks
}

// Exemptions lists all of them.
var Exemptions []*Exemption

func exemption(name, page, sentence string) *Exemption {
	e := &Exemption{name, page, sentence}
	Exemptions = append(Exemptions, e)
	return e
}

// Leased credentials.
var (
	clockSkew = exemption("clock skew", "internals/guarantees.md",
		"No lease ends early: it lives until its last acknowledged `expire_time`, less ε.")
	slowLogTime = exemption("log time is behind", "use/leases.md",
		"If some of the time cannot be confirmed in this way, leases live longer by that time")
	retrying = exemption("destruction is retried", "operate/targets.md",
		"Until then it is listed and retried.")
	held = exemption("destruction waits in a hold", "operate/backup.md",
		"nothing is destroyed at any target until you release the hold")
	frozen = exemption("destruction waits in a freeze", "operate/targets.md",
		"While an engine is frozen, none of its credentials is destroyed.")
	forced = exemption("revoked by force", "internals/guarantees.md",
		"`revoke-force` drops a lease without its credential")
	lostRenewal = exemption("a restore lost the renewal", "operate/backup.md",
		"leases that were renewed | expire at the older time.")
	lostLease = exemption("a restore lost the lease", "operate/backup.md",
		"credentials that were issued | exist at their targets but in no lease.")
	lostRepeat = exemption("a restore lost the repeat", "operate/backup.md",
		"If the lease is older than the snapshot, a late attempt or a repair can replace the password that a later repeat has returned")
	lostRevocation = exemption("a restore lost the revocation", "operate/backup.md",
		"credentials that were revoked | their leases are back")
	extended = exemption("extended after a restore", "operate/backup.md",
		"every lease and token gets back the time that has passed since the snapshot")
	lostAtTarget = exemption("the target lost the credential", "operate/targets.md",
		"Missing credentials are only reported")
	lostExpiry = exemption("the database lost a renewal", "engines/postgresql.md",
		"A server that loses recent changes in a failover applies the older time until the next renewal.")
	targetSetBack = exemption("the target lost the revocation", "operate/targets.md",
		"restoring a backup of the target.")
	putBack = exemption("Redis gets the user later", "engines/redis.md",
		"A missing user is put back.")
	unrepaired = exemption("Redis is not repaired after a restore", "engines/redis.md",
		"Their users are not put back on any node until you ask for it")
	savedFile = exemption("Redis loaded a saved user", "internals/guarantees.md",
		"A user that a Redis node brings back from a saved file lives until the")
	lateWrite = exemption("Redis got a late write", "engines/redis.md",
		"that no lease or intent of any mount has is deleted at once.")
	lateOldPassword = exemption("Redis got the first password late", "engines/redis.md",
		"the first password may still reach that node and replace the second until the next round")
	mountReplaced = exemption("a lost mount was replaced", "engines/lock.md",
		"if it replaces a mount that was lost, compare it before you use it.")
	lockBroken = exemption("a lock was broken", "use/locks.md",
		"`lock break` frees the slot at once and can make two holders")
	rotatedOnRequest = exemption("rotate-root on request", "operate/rotate.md",
		"`rotate-root` on request is not affected")
	rootLimit = exemption("no more rotate-root behind Sentinel", "engines/redis.md",
		"So without `persistence` the fifth rotation is refused")
	roundsEnded = exemption("Redis is no longer compared", "engines/redis.md",
		"Rounds end with the connection")
	roundsNotBegun = exemption("Redis is not compared in another cluster", "engines/redis.md",
		"After a restore into another cluster, rounds begin when you have [reconciled the mount]")
	begunBefore = exemption("begun before a freeze or hold", "operate/targets.md",
		"Attempts that have already begun may still complete.")
)

// Static roles.
var (
	leak = exemption("the overlap was skipped", "engines/static-roles.md",
		"This rotates, and ends all older passwords at once, also during an overlap.")
	created = exemption("a static role was created", "engines/static-roles.md",
		"Creating the role rotates at once")
	deleted = exemption("a static role was deleted", "engines/static-roles.md",
		"Deleting leaves the accounts as they are")
	warned = exemption("static-creds warned", "engines/static-roles.md",
		"Without overlap, `static-creds` waits up to 2 seconds for that, and then warns")
	warnedRestore = exemption("static-creds warned after a restore", "engines/static-roles.md",
		"a restore | `static-creds` warns")
	retried = exemption("a rotation is retried", "engines/static-roles.md",
		"Failed rotations are retried")
	suspended = exemption("no overlap ends in a freeze or hold", "engines/static-roles.md",
		"nothing is rotated, no overlap ends, and `rotate-role` is refused")
	lostChange = exemption("the database lost a change", "engines/static-roles.md",
		"the former password works until the next rotation. After a failover that lost changes, rotate")
	oldFile = exemption("Redis loaded old passwords", "engines/static-roles.md",
		"A node that restarts or is new has the passwords of its own file.")
	notSetAgain = exemption("Redis is not compared for this role", "engines/static-roles.md",
		"It does neither while the role is paused, before its first rotation, or in a freeze or hold.")
	notReconciled = exemption("Redis is not compared for a role in another cluster", "engines/static-roles.md",
		"After a restore into another cluster, it begins when you have")
	resumed = exemption("a resumed role waits for its next attempt", "operate/rotate.md",
		"retried with growing pauses: of up to 10 minutes for a connection, and 30 seconds for a static role")
	lateKill = exemption("Redis got a late CLIENT KILL", "engines/static-roles.md",
		"A late `CLIENT KILL` is not refused: it closes the account's connections once")
	restoredOverlap = exemption("a restore begins an overlap", "engines/static-roles.md",
		"it works for one overlap after the release")
	evenRotations = exemption("an even number of rotations was lost", "engines/static-roles.md",
		"If an even number of rotations was lost")
	pausedRestore = exemption("restored while paused", "engines/static-roles.md",
		"A paused role gets neither a new password nor an overlap")
	takenOverRestore = exemption("restored while taken over", "engines/static-roles.md",
		"A role that was taken over and not rotated before the snapshot gets no overlap either")
	onlyNewest = exemption("several rotations were lost", "engines/static-roles.md",
		"after several lost rotations only the newest gets an overlap.")
)
