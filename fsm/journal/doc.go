// Package journal keeps records of what happened to leases, in the order in which it happened, within a limit of bytes and of
// time. It is part of the replicated state, so all nodes hold the same records under the same numbers.
//
// Records are packed into chunks of bytes, which the garbage collector need not scan. Texts that many leases share, such as the mount or
// the role, are stored once in a chunk. Records are only dropped a whole chunk at a time, oldest first: when the journal is full, or the
// chunk is too old.
//
// Changes need the caller's lock. A Part that was returned stays valid and may be read without it.
package journal
