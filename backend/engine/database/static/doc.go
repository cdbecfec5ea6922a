// Package static has the static roles of the database engine. It needs dialect.Accounts of a server.
//
// A static role rotates the password of an account that already exists at a server. Clients read the password from static-creds/<name>,
// without a lease, and read again when the ttl in the response has run out. The server and the Raft log cannot be changed in one
// transaction, and the leader can die between any two steps. The code is built so that no password is lost all the same.
//
// # What is stored
//
// A role is one stored value (staticRole), so each step of a rotation is one entry in the log. It has up to three credentials:
//
//	Pending   a new password that the server may or may not have yet
//	Current   the password that is "shown", which means that static-creds returns it
//	Former    the password before Current, which keeps working during the "overlap", so that clients have time to switch
//
// A rotation moves a password down this list. Without an overlap, the old password ends with the rotation.
//
// # Phases
//
// No phase is stored. The five without brackets are derived from the stored role and the time (staticRole.phase), so any leader can go
// on where another has stopped. The two in brackets exist only within one call.
//
//	+------+  the date has come, and there is no Former   +-------------+   a password is chosen     +-----------+
//	|      | -------------------------------------------> |  rotating   | -------------------------> |           |
//	|      | <------------------------------------------- |             | <------------------------- |           |
//	|      |  Pending became Current, or was dropped      +-------------+   Pending stored and sent  |           |
//	|      |                                                                                         |           |
//	|      |  an operator writes rotate-role              +-------------+   any Former is ended      |           |
//	|      | -------------------------------------------> | (requested) | -------------------------> |           |
//	|      |                                              +-------------+                            | (sending) |
//	|      |  CheckAt has come                            +-------------+   Current is refused,      |           |
//	| idle | -------------------------------------------> |  checkDue   | -------------------------> |           |
//	|      | <------------------------------------------- |             |   and is not repaired      |           |
//	|      |  Current works, or its refusal is reported   +-------------+                            |           |
//	|      |                                                                                         |           |
//	|      |  a snapshot is restored (from any phase)     +-------------+   Current is refused, or   |           |
//	|      | -------------------------------------------> |  restored   | -------------------------> |           |
//	|      | <------------------------------------------- |             |   a rotation must go on    +-----------+
//	|      |  Current works; an overlap may begin         +-------------+
//	|      |                                                 |       ^
//	|      |                                                 +-------+  Current is refused, and a pause forbids replacing it:
//	|      |                                                            an error, until an operator writes a password,
//	|      |                                                            rotates the role or resumes it
//	|      |
//	|      |  Former.Until has come                       +-------------+
//	|      | -------------------------------------------> | overlapOver |
//	|      | <------------------------------------------- |             |
//	+------+  Former no longer works, and is forgotten    +-------------+
//
// A role is idle while its overlap runs. The usual cycle is rotating, sending, rotating again to judge the result, and then checkDue
// (a minute later) and overlapOver, each at its time. After an error the phase is derived anew, and the leader's loop retries with
// growing pauses. That loop does not run while the mount is frozen, or during the hold after a restore.
//
// # A paused role
//
// An operator can pause a role, and somebody else may then be setting its password. A pause stops:
//
//   - scheduled rotations, including the first one;
//   - a rotation that has begun, if Current stays valid meanwhile;
//   - the phase checkDue, and the repairs at Redis nodes (see enforced);
//   - after a restore, the replacement of a refused password, unless there is a Former or a rotation that must go on;
//   - after a restore, the overlap for a password that clients may have got since the snapshot, unless there is a Former or the role
//     rotates after all.
//
// A pause does not stop:
//
//   - rotate-role;
//   - a rotation that has begun, and may already have replaced Current (see mustFinishRotation);
//   - the end of an overlap, unless that could cost the role its current password (see discardSecondPassword);
//   - logins with Current that only confirm it or report its refusal: in the phase restored, and in paused.go and servercheck.go.
//
// # What is stored before each call to the server
//
//  1. Before the server gets a new password, it is stored as Pending. Otherwise a crash could leave the account with a password that
//     nobody knows. If the response is lost, the next attempt sends the same password again, which does no harm.
//  2. Before a login, nothing is stored, since it changes nothing. A login with Pending tests the change. Then one write makes Pending
//     the Current password, sets Former and CheckAt, and moves the schedule, so the ttl never runs ahead of the password.
//  3. Before any other change (ending an overlap, setting Current again), the role is stored once more, even if it is the same.
//     The end of an overlap forgets Former only after the server has confirmed it, so a crash makes the next leader repeat the call.
//     The task that repairs Redis nodes stores nothing, and uses a barrier instead (see repairRole).
//
// The writes of 1 and 3 are also the fence against a deposed leader. The dialect makes them (dialect.PasswordChange.Commit) while it
// holds a lock for the account at the server. A deposed leader cannot write to the log, so it sends nothing, and the next leader needs
// the same lock, so its change cannot be overtaken. Some servers, such as those of a Galera cluster, have no such lock, which is why the
// password is tried again in the phase checkDue. Redis has none either: its dialect has a guard of its own, and a task repairs its nodes
// (nodes.go).
//
// # One account or two
//
//	role                       a rotation                             the end of the overlap
//	one account, no overlap    replaces the only password: clients    (there is none)
//	                           fail to log in until they read again
//	one account with overlap   adds a second password to the          discards the old password; sessions stay open
//	(MySQL 8, Redis)           account
//	two accounts, which        sets the password of the idle          gives the former account a password that nobody
//	always have an overlap     account, and shows that account        is told, and ends its sessions
//
// This also decides what to do if the new password cannot be tested. With an overlap, clients still have a password that works, so the
// rotation waits or starts over. Without one, the old password is probably gone, so the new one is shown with a warning.
//
// At Redis nodes a new password is always added first (see strategy). Without an overlap, the old one is a Former that ends at once.
//
// # Files
//
//	static.go         the type Roles, which the engine puts together with its other parts
//	role.go           the stored role
//	phase.go          its phase, and when it is due
//	plan.go           plan, the pure function that chooses each step, and its rules for requested and checkDue
//	planrotation.go   its rules for rotating and sending
//	planrestore.go    its rules for restored
//	run.go            the loop that carries the steps out, and the writes to the store
//	family.go         what those steps do differently at an SQL server and at Redis nodes
//	rotation.go       the steps that set a password
//	overlap.go        the steps that end an overlap
//	leak.go           what a rotation after a leak does besides
//	api.go            the routes, and rotate-role
//	write.go          creating and changing a role, and taking an account over
//	fields.go         the fields of a role, and their validation
//	accounts.go       the rule that the account of a role is used by no other role and by no connection
//	connection.go     what the rest of the engine asks about the roles of a connection
//	creds.go          static-creds: the ttl and the warnings
//	nodes.go          the task that sets passwords again at Redis nodes that have lost them
//	paused.go         the task that reports a refused password of a paused role
//	servercheck.go    finding out what an SQL server has lost in a restart or a failover
//	differences.go    reporting that
//
// The password of a connection's own account (rotate-root) is a separate matter: see package rotateroot.
package static
