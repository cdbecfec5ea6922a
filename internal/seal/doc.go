// Package seal encrypts secrets at rest. It does no I/O except in LoadKeyFile and UpdateKeyFile, and uses only the standard library's
// cryptography.
//
// There are two layers. All nodes have the same static key: 32 random bytes in base64, in a file outside the data directory, or a
// WrappedKey. It wraps the keyring, which is replicated and stored in that form. Proofs and keys for other purposes, such as encrypting
// backups, are derived from it too: see StaticKey.Derive, PeerKeys, RootRequest, ClockRequest and Recovery. The keyring contains
//
//   - data keys, numbered by version, which encrypt the secret fields; one of them is active;
//   - the token key, with a version of its own, which hashes tokens.
//
// So the static key can be changed by wrapping the keyring again, and a data key by adding a version. Neither affects
// existing sealed data or the hashes that identify tokens. During a change of the static key, a node has several.
//
//	keys, warnings, err := seal.LoadKeyFile(path)
//	ring, err := seal.NewKeyring(rand.Reader)        // once in the life of a cluster
//	blob, err := ring.Wrap(keys[0])                  // replicate this
//	ring, err := keys.Unwrap(blob)                   // on each node
//
//	sealed, err := ring.Seal(seal.LeasePath(id, seal.LeaseInternal), plaintext)
//	plaintext, err := ring.Open(seal.LeasePath(id, seal.LeaseInternal), sealed)
//	hash := ring.HashToken(token)
//
// Guarantees: sealed data can only be opened for the place that it was sealed for, so it cannot be moved to another lease.
// Any changed byte is detected. Decoding arbitrary bytes gives a value or an error. Secrets, keys and keyrings never print
// their content.
package seal
