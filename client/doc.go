// Package client is the Go client of Leasehold. It speaks Vault's HTTP API, so it also works with Vault and OpenBao where they have the
// same paths. Outside this module, it needs only the standard library.
//
// # Use
//
// Make a Client from a Config, most simply from the environment variables that Vault's own tools
// read. A Client is safe for concurrent use.
//
//	config, err := client.ConfigFromEnv() // VAULT_ADDR, VAULT_TOKEN, ...
//	c, err := client.New(config)
//	keeper, err := c.Keep(ctx, client.KeeperConfig{
//		Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
//			return c.Read(ctx, "database/creds/app", nil)
//		},
//	})
//	defer keeper.Stop()
//	secret, err := keeper.Secret(ctx) // whenever a credential is needed
//
// # Leases
//
// Every leased secret expires. RenewLease extends its lease, RevokeLease ends it at once, and
// LookupLease returns its status. A Renewer keeps a lease renewed for as long as a program needs
// it, and reports in time when that is no longer possible. A Keeper does everything that a program
// needs which runs for longer than a lease: it renews the credential, replaces it in time or after a
// revocation, keeps its token renewed, and revokes at the end what it has created.
//
// For operators of a cluster, FreezeMount stops the destruction of the secrets that a mount has leased,
// RetryRevocations retries failed revocations, Reconcile compares leases with the secrets at the
// target, and MoveMount moves a mount to another path.
//
// # Locks
//
// Lock, Semaphore and Election wait for a name below a mount of type "lock" and keep it renewed. The holder gets a
// fencing token, and a context that ends before its lease can expire.
//
//	err := c.Lock("locks/jobs/nightly", client.LockConfig{}).Do(ctx, func(ctx context.Context, held *client.HeldLock) error {
//		return report(ctx, held.FencingToken())
//	})
//
// # Tokens, namespaces and wrapping
//
// LoginUserpass and LoginAppRole return a token, WithToken returns a Client that uses it, and
// CapabilitiesSelf returns its capabilities. WithNamespace returns a Client for another namespace.
// WithWrapTTL returns a Client whose responses are wrapped, each under a single-use token;
// Unwrap reads a wrapped response.
//
// # Failures
//
// Every call takes a context and stops with it. Give a Client the addresses of all nodes: if one refuses the connection, is unavailable or
// does not respond to health checks, the next node is tried at once, and stays the first to be tried. The Client waits for a node that is
// only slow because a target is.
//
// One address may be a balancer before many nodes. After a failure of a node or a proxy, the Client uses new connections,
// while running calls finish on theirs. Renewers, Keepers and locks send a renewal again while it has no response.
//
// If no node could answer, a call is retried with exponential backoff and jitter, and likewise after 412, 429 and any 5xx but 501: a
// cluster that is electing a leader is usually back before the caller notices. A call whose secret is returned only once, such as Unwrap,
// is not retried after an error of code Uncertain.
//
// Read, Write and Issue create one lease, however often they are retried, because each call has its own Idempotency-Key. If the secret of
// that lease is lost, they try to revoke it, and ask for a new one. A server that does not support such keys, such as Vault, may create
// another lease after a lost response. So may a Keeper at a single address, which sends further requests while the first has no response.
// These methods send no key for paths below auth/ or sys/, so a retry there may create another token or lease.
//
// A refusal by the server is returned as an *Error; errors.Is finds in it the errors that programs handle, such as ErrLeaseNotFound. CodeOf
// classifies refusals and missing responses by what the caller can do about them. After the code Uncertain the call may have taken effect:
// check before you repeat it.
//
// Within major version 1 of the module the API of this package is stable; the other packages of the module make no
// such promise.
package client
