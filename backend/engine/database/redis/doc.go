// Package redis is the dialect of Redis and Valkey for the database engine; docs/engines/redis.md describes its use. These servers do not
// replicate their users, and forget them at a restart unless they were saved, so each change goes to every node of a Deployment, and
// a listing finds what differs (listing.go has the overview).
//
// What the package guarantees:
//   - A password is set by its SHA-256. The password itself is sent only to log in, so a leased user's is never sent.
//   - An address that a server announces gets the account's password only if Config allows that address.
//   - Once a call through a node's pool hangs, the node's breaker opens, and calls fail at once until a probe finds that it no longer
//     hangs.
//   - A repair does not write a user after the same Deployment has deleted it. If an earlier write arrives late, the next round deletes
//     the user again.
//   - The texts of errors contain nothing that a server has sent but its checked addresses, and replies are limited in size (T24,
//     malicious targets).
package redis
