// Package aws is the "aws" engine: IAM users with access keys that live as long as their leases, and temporary credentials of
// STS. docs/engines/aws.md describes the setup.
//
// A mount has config/root (the account and the credentials to manage it), config/lease (the TTLs of IAM users) and roles. A role has one
// credential type, though in Vault's old form it can have two. iam_user creates a user whose name is never used again; assumed_role,
// federation_token and session_token request credentials from STS, which expire by themselves.
//
// What the package guarantees:
//   - The creation of a user is repeatable: a user that an earlier attempt for the same intent left is used, and its access keys
//     are replaced. A destruction is repeatable too, because it treats absent objects as deleted.
//   - A destruction believes "no such user" only after IAM has had time to replicate the user's creation, since IAM's reads lag
//     behind. If the lease knows the user's account, config/root must also still point at that account.
//   - The rotation of the root credentials stores a new key before it is used and deletes the old one last. Calls in progress
//     switch to the new key by themselves.
//   - The nodes' identity signs a call only if both parts of the key are empty, never in a rotation, and in an issuance only for a role
//     that is approved for it (see identity.go).
//   - STS credentials cannot be revoked: their leases end at the latest when they expire, are not renewable, and a revocation does
//     nothing at AWS. It reports that they are still valid, so that their leases stay listed.
//   - Every call ends with its context, and after callTimeout at the latest. The responses of IAM and STS have a size limit.
//   - The mount's keys are removed from AWS's messages, and an error quotes at most 256 bytes of a message (T12, no secrets in errors).
//     The errors of a rotation may name key IDs. A lease stores names and key IDs, never a secret key.
package aws

import (
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/dial"
)

// Options are the dependencies of a Backend.
type Options struct {
	Dialer dial.Dialer
	Now    func() time.Time // the node's clock; nil for the system's
}

// Backend is the engine. It has no state but its cached clients and their connections, and is safe for concurrent use.
type Backend struct {
	*backend.RouteTable
	now     func() time.Time
	clients *clients
	pace    pace
}

// pace has the pauses between retries while AWS has not yet replicated a change.
type pace struct {
	user  time.Duration // the pause while IAM does not know a new user
	key   time.Duration // the pause while AWS refuses a new root key that is already in use
	proof time.Duration // the pause between the calls that test a new root key
}

// New makes the engine.
func New(opts Options) *Backend {
	if opts.Now == nil {
		opts.Now = time.Now
	}

	b := &Backend{
		now: opts.Now, clients: newClients(opts.Dialer),
		pace: pace{user: 500 * time.Millisecond, key: 500 * time.Millisecond, proof: 300 * time.Millisecond},
	}
	b.RouteTable = backend.NewRouteTable(b.routes())
	return b
}

// Close closes the idle connections.
func (b *Backend) Close() error {
	b.clients.close()
	return nil
}

// Spec declares the engine.
func (b *Backend) Spec() *backend.Spec {
	return &backend.Spec{
		Type: "aws", API: b,
		Roles:  roles.Names,
		Target: b, Limits: b.Limits, IssueLimits: b.issueLimits, Inventory: b.Inventory, HasItem: b.HasItem,
		Outlasting: sessions, Accounts: b, Probe: b.probe, Close: b.Close,
		Rotators: []backend.Rotator{b.rootRotator()}, NodeUses: nodeUses, FindDefects: findDefects,
	}
}

// routes returns the paths of the engine.
func (b *Backend) routes() []backend.Route {
	return []backend.Route{
		{Path: "config/root", Operation: backend.Read, Output: rootFields, Serve: readRoot, Connection: true,
			Help: "Reads the account and the endpoints, without the secret key."},
		{Path: "config/root", Operation: backend.Write, Input: rootFields, Serve: writeRoot, Stores: rootConfig.Prefix, Connection: true,
			Help: "Sets the key that manages the account, and the endpoints: access_key, secret_key, region, iam_endpoint, " +
				"sts_endpoint, sts_region, max_retries, username_template."},
		{Path: "config/rotate-root", Operation: backend.Write, Output: accessKeyField, Serve: b.rotateRoot, ChangesAccount: true,
			Help: "Replaces the key with a new one, whose secret is not shown."},
		{Path: "config/lease", Operation: backend.Read, Output: limitsFields, Serve: readLimits, Help: "Reads the TTL of IAM users."},
		{Path: "config/lease", Operation: backend.Write, Input: limitsFields, Serve: writeLimits, Stores: leaseConfig.Prefix,
			Help: "Sets the TTL of IAM users: lease, lease_max."},
		{Path: "roles", Operation: backend.List, Input: field.Paging, Serve: roles.ServeList, Help: "Lists the roles: after, limit."},
		{Path: "roles/{name}", Operation: backend.Read, Input: onlyName, Output: roleFields, Serve: readRole, Help: "Reads a role."},
		{Path: "roles/{name}", Operation: backend.Write, Input: roleFields, Serve: writeRole, Stores: roles.Prefix,
			TTLs: backend.TTLFields{Default: "default_sts_ttl", Max: []string{"max_sts_ttl"}},
			Help: "Creates or changes a role: credential_type, policy_arns, policy_document, role_arns, iam_groups, " +
				"iam_tags, default_sts_ttl, max_sts_ttl and others."},
		{Path: "roles/{name}", Operation: backend.Delete, Input: onlyName, Serve: roles.ServeDelete,
			Help: "Deletes a role. Its leases are still destroyed."},
		{Path: "creds/{name}", Operation: backend.Read, Class: backend.Issue, Once: true, Input: credsFields,
			Output: credentialFields,
			Help:   "Creates credentials for a role, with a lease: ttl."},
		{Path: "creds/{name}", Operation: backend.Write, Class: backend.Issue, Once: true, Input: credsFields,
			Output: credentialFields,
			Help:   "Creates credentials for a role, with a lease: ttl."},
		{Path: "sts/{name}", Operation: backend.Read, Class: backend.Issue, Once: true, Input: credsFields,
			Output: credentialFields,
			Help:   "Creates STS credentials for a role, with a lease: ttl, role_arn, role_session_name."},
		{Path: "sts/{name}", Operation: backend.Write, Class: backend.Issue, Once: true, Input: credsFields,
			Output: credentialFields,
			Help:   "Creates STS credentials for a role, with a lease: ttl, role_arn, role_session_name."},
	}
}
