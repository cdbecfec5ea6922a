// Package fsm is the replicated state machine: every lease, token, mount, policy and revocation job, and the one function that
// changes them.
//
// Apply is a function of (state, entry). It uses no clock, no random numbers, no environment, no file and no network, and the
// order of a Go map never affects a result. Times, IDs, names, encrypted values and the outcomes of calls to other systems are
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
// Budgets, step sizes and limits are variables, which only tests change: they shrink them all, so that short histories cross them.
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
// order. A revocation job covers what is older than the command that opened it. Closing a namespace or disabling a mount also
// opens such a job. In addition, nothing new can be created there, and the namespace or mount is removed with its data when the
// job has finished and no leases are left. A mount that is moved is emptied in the same way, but keeps its data and then serves
// its new path. A tidy job covers nothing: it ends each ownerless lease only when it reaches it.
//
// # Ends and attempts
//
// The end of a lease and the destruction of its credential are two separate steps. While a mount is frozen, its leases end as
// usual, but no attempt to destroy their credentials is due or can be claimed. The leader reports whether a target is down. That
// information is only shown, and blocks nothing.
//
// # Creators
//
// Every caller that creates a lease's credential at the target gets a fencing index from the log, and only the latest caller can
// activate or abandon the intent. An Idempotency-Key belongs to the lease that was created with it. If the intent never became
// active, the key is free again when the lease is gone.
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
// command the slots that have become free go to the oldest waiters. A slot is freed early only by its holder or by BreakLock: if
// anything else ends the lease, it stays blocked until the highest end that the lease ever had.
//
// # Restores
//
// An operator's restore is written to the log in parts. The entry that commits it replaces the state on all nodes. Log time, the
// number of commands and the members' records never go back. During a RestoreHold nothing ends: neither by expiry, nor by a
// sweep, nor at a target. Leases that have ended remain unusable for their holders. Each restore has an ID, which is the lineage
// of the states that follow it. Every leader begins by writing its lineage to the log, and a node whose state has another one
// stops.
//
// # Concurrency
//
// Apply, Restore, Advance and Snapshot must be called by a single goroutine. Any number of goroutines may call Read at the same
// time. Stored values are immutable, so pointers obtained in Read stay valid.
package fsm
