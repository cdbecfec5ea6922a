// Package fsm is the replicated state machine: every lease, token, mount, policy and revocation job, and the one function that
// changes them.
//
// Apply is a function of (state, entry). It uses no clock, no random numbers, no environment, no file and no network, and the
// order of a Go map never affects a result. Times, IDs, names, encrypted values and the results of calls to other systems are
// part of the commands. So all nodes that apply the same log have the same state, which can be checked by comparing their Hash.
//
// # Tables and rules
//
// The records are in tables, which are the packages below fsm/table. Each keeps its own indexes in step, and knows no other. This
// package has the rules that span tables or depend on the feature level, and View, through which others read.
//
// # What is replicated and what is derived
//
// All that is replicated has a row in recordtypes.go, which says how it is frozen and loaded, whether a restore keeps it, what
// becomes of it with its mount or namespace, and where its sealed values are. Indexes and counts are derived: they are rebuilt when
// a snapshot is loaded, and never written.
//
// Whatever a command consults must follow from the replicated state alone, not from the way in which it came about: a node that
// starts from a snapshot does not know that way.
//
// # Limits
//
// Most budgets, step sizes and limits of commands are variables. Only tests change them: they shrink them, so that short histories
// reach them.
//
// # Time
//
// An entry carries the leader's log time. The state keeps the highest that it has seen, so time never goes back (S10). Commands
// are decided at that time, whichever node received them.
//
// # Order
//
// Each command has one row in commands.go with its number, feature level and function. The levels are listed in package feature.
//
// Every command gets a sequence number, independent of the entry that contains it, so two commands in the same entry also have an
// order. A revocation job covers what is older than the command that opened or last repeated it. Closing a namespace or disabling a mount
// also opens such a job. In addition, nothing new can be created there, and the namespace or mount is removed with its data when the
// job has swept it and no leases are left. A mount that is moved is emptied in the same way, but keeps its data and then serves
// its new path. A tidy job covers nothing: it ends each ownerless lease only when it reaches it.
//
// # Ends and attempts
//
// The end of a lease and the destruction of its credential are two separate steps. While a mount is frozen, its leases end as
// usual, but no attempt to destroy their credentials is due or can be claimed. The leader reports whether a target is down. No
// command is refused because of that, but the next leader begins with a probe there, and an engine's periodic work may be put off.
//
// # Creators
//
// Every caller that creates a lease's credential at the target gets a fencing index from the log, and only the latest caller can
// complete or abandon the intent. Activate, which takes the place of Complete below feature.Creators, does not check that. An
// Idempotency-Key belongs to the lease that was created with it. If the intent never became active, the key is free again when the
// lease is gone.
//
// # Calls
//
// A command may be a Step of a client's call, which is refused in any other term than the one it names. The node that the client
// reached follows these steps in memory. So when it has applied a later Epoch, it knows the Progress of the call, and can have the
// next leader continue it.
//
// # Locks
//
// A lock is a lease that holds a slot of a name. Requests that wait for a slot are state too, and have no lease yet. After every
// command the slots that have become free go to the oldest waiters. A slot is freed early only by its holder, by BreakLock, or by
// Leave if the caller never learned of the grant. If anything else ends the lease, the slot stays blocked until the highest end that
// the lease ever had.
//
// # Restores
//
// An operator's restore is written to the log in parts. The entry that commits it replaces the state on all nodes. Log time, the
// number of commands and the members' records never go back. During a RestoreHold, Expire, Sweep and the claims are refused,
// so no credential is destroyed. Requests can still revoke leases, and leases that have ended remain unusable for their holders.
//
// A restore of the cluster's own snapshot keeps the leases, tokens and jobs of the running state, and ends those that are newer than the
// snapshot. Any other restore is a rewind: it takes them from the snapshot too.
//
// Each restore has an ID, which is the lineage of the states that follow it. Every leader begins by writing its lineage to the log,
// and a node whose state has another one stops.
//
// # Concurrency
//
// Apply, Restore and Advance must be called by a single goroutine. Any number of goroutines may call Read and Snapshot at the same
// time. Stored values are immutable, so pointers obtained in Read stay valid.
//
// # Files
//
// From a log entry to its rule. Begin with apply.go:
//
//	state.go             State, which other packages hold, and the Result of a command
//	core.go              the tables and the header that make up the replicated state
//	apply.go             Apply, and the commands that begin a cluster and a leadership
//	commands.go          the list of commands
//	codec.go             the format of an entry
//	feature.go           the feature level that a command needs
//
// The life of a lease, in its order:
//
//	applylease.go        issuing, reserving, activating and renewing
//	creator.go           requests that take over the creation of a credential, and their results
//	limits.go            the limits of a TTL
//	requester.go         who asked for a lease
//	effectivestatus.go   whether a lease or token has ended, before any command has marked it
//	applyrevoke.go       revoking and expiring
//	lockout.go           which credentials may be disabled in a batch
//	applyattempt.go      claims, their results, and retries
//	fences.go            leaps of the fencing indexes
//	journals.go          events and the history
//
// Revocation jobs:
//
//	job.go, sweep.go     opening a job, and its steps
//	affected.go          how many leases a job would end
//	found.go, tidy.go    jobs for the results of a search, and for leases without an owner
//	pause.go             pauses and rates
//
// Locks:
//
//	locks.go             slots
//	lockqueue.go         waiters
//	lockdelays.go        the delay after a restore
//	holders.go           roles with max_holders, which use the same queue
//
// The rules of other records:
//
//	tokens.go, mounts.go, namespaces.go, quotas.go
//	entries.go           what engines store
//	access.go            policies and audit devices
//	sealed.go            changes of the seal key
//	identity.go          the identity of the members' data
//	leaderships.go       past leaderships, and the comparison of the members' states
//
// Snapshots and restores:
//
//	recordtypes.go       the list of all that is replicated
//	snapshot.go          writing a snapshot
//	restore.go           loading one
//	replace.go           an operator's restore, through the log
//	ownsnapshot.go       whether a restore can keep the leases
//	keptleases.go        how it does
//	amend.go             changing a snapshot before it is restored
//	restorehold.go       the hold after a restore
//	extension.go         extending leases during that hold
//	origin.go            which cluster and restore a state comes from
//	provenance.go        what stays of a restore from another cluster
//
// Reading:
//
//	view.go              View; viewleases.go, viewlocks.go and viewquotas.go have more of its methods
//	search.go            searches for leases; searchplan.go chooses their index
//	leftovers.go         which ended leases belong to the tokens that a search describes
//	undestroyed.go       how long ended leases have waited
//	aliases.go           the tables' types, for other packages
//	show.go              calls a reader; show_race.go also detects nested reads, and show_locktime.go lets benchmarks time them
//
// What a node keeps for itself, outside the replicated state:
//
//	watch.go             callers that wait for a change
//	calls.go             the calls that it follows; progress.go and progresscodec.go have what they have done
//	requestedretries.go  retries that users requested at a target that is down
//	activity.go          counts of what it has applied
//	warnings.go          the warnings of recent revocations
//	throttled.go         the endpoints that have just throttled an attempt
//
// Beside the tables, the packages below fsm are command (the messages of the log and of snapshots), journal, and the data structures
// of the indexes: dueindex, expiry, hashindex, ordered and prefixtree.
package fsm
