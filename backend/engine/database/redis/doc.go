// Package redis is the dialect of Redis and Valkey for the database engine; docs/engines/redis.md describes its use. These servers do not
// replicate their users, and forget them at a restart unless they were saved, so each change goes to every node of a Deployment, and
// a listing finds what differs (listing.go has the overview).
//
// What the package guarantees:
//   - Only the SHA-256 of a user's password is sent.
//   - An address that a server announces gets the account's password only if Config allows that address.
//   - A node that hangs delays calls once: its breaker then stays open until a probe gets a response.
//   - A repair never undoes a deletion by the same Deployment.
//   - The texts of errors contain nothing that a server has sent but its checked addresses, and replies are limited in size (T24,
//     malicious targets).
package redis
