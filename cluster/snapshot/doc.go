// Package snapshot defines the file that a cluster is saved to and restored from.
//
// It is a gzipped tar archive with the members that Vault's clients look for, in this order:
//
//	meta.json          ID, index, term and size, with the field names of raft's own tools
//	state.bin          the stream that package fsm writes
//	SHA256SUMS         checksums of both
//	SHA256SUMS.sealed  the manifest: a line of JSON with these sums, index, term and the cluster's ID, and
//	                   its HMAC under a key that HKDF derives from the cluster's keyring
//
// The clients regard an archive without the last member as truncated. They cannot verify it: that takes the seal key, because the keyring
// that made the HMAC is itself in the state, wrapped with that key. So restoring a snapshot needs no other file, and nobody without the
// seal key or a data key of the keyring can create or change a snapshot that a cluster accepts (T10, T11). An older snapshot of the same
// cluster is valid: whoever may restore one decides how old it may be.
//
// Read trusts nothing: sizes are limited, members must come once and in order, checksums and counts must match, the whole
// state must decode, and then Verify must accept the HMAC.
//
// A Schedule periodically saves archives to a directory while its node is the leader.
package snapshot
