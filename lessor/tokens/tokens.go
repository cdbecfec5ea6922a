// Package tokens creates, renews and revokes tokens: those created by another token, with a role, by a login or with the
// seal key, and wrapping tokens.
//
// The check of a request's token is in package httpapi, which hashes the token with the barrier and finds it in the state. Only a token
// with a limited number of uses needs this package on every request: see Store.Use and Store.RevokeSpent.
package tokens

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/quotas"
	"github.com/leasehold/leasehold/lessor/replica"
)

// These define the form of generated tokens.
const (
	bearerPrefix = "lhs."
	bearerLen    = 43 // base62 characters: 256 bits
	accessorLen  = 24
	hashMark     = "h" // precedes the hash in the ID of a token's lease

	// cleanupTimeout limits a revocation that goes on although its caller may have disconnected.
	cleanupTimeout = 10 * time.Second
	// maxAncestors limits the ancestors of a token, because each use of the token checks that all of them are valid.
	maxAncestors = 1000
)

// Store creates, renews and revokes tokens. It is safe for concurrent use.
type Store struct {
	replica  *replica.Replica
	barrier  *barrier.Barrier
	router   *engines.Router // for the auth methods
	roles    *Roles
	quotas   *quotas.Keeper
	wall     func() time.Time  // wall time, against which requests for root tokens are checked
	register *telemetry.Sample // measures the creation of tokens
	renew    *telemetry.Sample // measures their renewal

	// MayFreeMemory reports whether a token may revoke prefixes or change quotas. Logins for such tokens go on while a node is low on
	// memory. If it is nil, no token counts as one. It must be set before the first request.
	MayFreeMemory func(*lease.Token) bool
}

// New returns a Store. wall returns wall time.
func New(
	r *replica.Replica, b *barrier.Barrier, router *engines.Router, keeper *quotas.Keeper, wall func() time.Time,
	metrics *telemetry.Registry,
) *Store {
	return &Store{
		replica:  r,
		barrier:  b,
		router:   router,
		roles:    NewRoles(r, b),
		quotas:   keeper,
		wall:     wall,
		register: metrics.NewSample("Issues of tokens on this node.", "expire", "register-auth"),
		renew:    metrics.NewSample("Renewals of tokens on this node.", "expire", "renew-token"),
	}
}

// Request describes a token to create.
type Request struct {
	Namespace string
	Path      string // the requested path, such as "auth/token/create"; it becomes part of the lease ID
	Role      string // a token role of Namespace; "" for none

	// Sudo means that the caller has sudo on Path. A root caller does not need it.
	Sudo bool
	// Orphan means that Path creates orphans. NoParent asks for an orphan, which requires sudo, or a role that creates orphans.
	Orphan, NoParent bool

	ID              string // custom bearer secret, which requires sudo; "" to generate one
	Type            string // "" or "service"
	Policies        []string
	EmptyPolicies   bool // Policies was sent as a list without names
	NoDefaultPolicy bool

	TTL            time.Duration
	ExplicitMaxTTL time.Duration
	Period         time.Duration
	NumUses        int
	Renewable      *bool // nil means true

	DisplayName string
	Meta        map[string]string
	EntityAlias string // always refused, because there are no entities

	ClientAddr netip.Addr       // the address of the client; invalid if it is unknown
	Earlier    replica.Progress // what earlier attempts of the call have done
}

// Created is a token with its bearer secret, which cannot be retrieved later.
type Created struct {
	Bearer   string
	Token    *lease.Token
	Lease    *lease.Lease
	Warnings []string
}

// Create creates a service token as a child of caller, or as an orphan.
func (s *Store) Create(ctx context.Context, caller *lease.Token, req Request) (*Created, error) {
	if caller == nil {
		return nil, lease.ErrDenied
	}

	// Only the hash of a token is stored, so a call that can be continued brings the same secret to each attempt.
	bearer := cmp.Or(req.ID, req.Earlier.Bearer)
	if req.Earlier.Done != nil {
		return s.createdBefore(req.Earlier.Done, bearer)
	}

	role, err := s.roles.asked(req)
	if err != nil {
		return nil, err
	}
	callerExpires, ancestors := s.inspectParent(caller)
	decided, err := decideToken(caller, req, role, callerExpires)
	if err != nil {
		return nil, err
	}

	isOrphan := decided.token.Orphan()
	if !isOrphan && ancestors > maxAncestors {
		return nil, lease.Invalidf("the token would have more than %d ancestors: create it with one of them, or as an orphan", maxAncestors)
	}

	// A team whose storage is full may have no login, so an operator can give it a token with which it frees some.
	isOperator := caller.Namespace == "" && decided.token.Namespace != ""
	if isOperator && s.MayFreeMemory != nil && s.replica.CheckStorage(decided.token) != nil && s.MayFreeMemory(decided.token) {
		ctx = replica.ForAdministrator(ctx)
	}

	cmd := &command.CreateToken{Ttl: int64(req.TTL), NeverExpires: decided.never, Address: replica.ClientAddress(req.ClientAddr)}
	if isOrphan && s.replica.FeatureLevel() >= feature.Holders {
		cmd.Creator = caller.Hash
	}

	created, err := s.propose(ctx, caller, decided.token, bearer, cmd)
	if err != nil {
		return nil, err
	}
	created.Warnings = append(decided.warnings, created.Warnings...)
	return created, nil
}

// inspectParent reports whether a token expires, and how many ancestors a child of it would have. It stops counting above maxAncestors.
func (s *Store) inspectParent(parent *lease.Token) (expires bool, ancestors int) {
	s.replica.Read(func(v *fsm.View) {
		if le := v.Lease(parent.LeaseID); le != nil {
			expires = le.ExpireTime != 0
		}

		ancestors = 1
		for t := v.Token(parent.Parent); t != nil && ancestors <= maxAncestors; t = v.Token(t.Parent) {
			ancestors++
		}
	})
	return expires, ancestors
}

// NewBearer returns the secret for a new token.
func (s *Store) NewBearer() (string, error) { return newBearer(s.replica) }

func newBearer(r *replica.Replica) (string, error) {
	text, err := r.RandomText(bearerLen)
	return bearerPrefix + text, err
}

// assignIDs sets the accessor, the hash and the lease ID of t, and returns the bearer secret: the given one, or a generated
// one.
func assignIDs(r *replica.Replica, ring *seal.Keyring, t *lease.Token, bearer string) (string, error) {
	if bearer == "" {
		var err error
		bearer, err = newBearer(r)
		if err != nil {
			return "", err
		}
	}

	accessor, err := r.RandomText(accessorLen)
	if err != nil {
		return "", err
	}

	t.Hash = ring.HashToken(bearer)
	t.Accessor = accessor
	t.LeaseID = lease.NewID(t.Path, hashMark+t.Hash, t.Namespace)
	return bearer, nil
}

// missingPolicies returns a warning for each policy of t that does not exist, and so grants nothing.
func (s *Store) missingPolicies(t *lease.Token) []string {
	var warnings []string
	s.replica.Read(func(v *fsm.View) {
		for _, name := range t.Policies {
			builtIn := name == policy.RootName || name == policy.DefaultName || name == policy.WrappingName
			if !builtIn && v.Policy(t.Namespace, name) == nil {
				warnings = append(warnings, fmt.Sprintf("Policy %q does not exist", name))
			}
		}
	})
	return warnings
}

// Revoke revokes a token with all its descendants and their leases. With orphanChildren it revokes only the token and its own leases, and
// its children become orphans. When it returns, the revoked tokens are unusable, and the job removes them; its ID is zero if nothing
// depended on the token, or if it was revoked already. An unknown token is not an error.
func (s *Store) Revoke(ctx context.Context, earlier replica.Progress, hash string, orphanChildren bool) (jobID uint64, err error) {
	return jobOf(s.replica.ProposeLast(ctx, earlier, &command.RevokeToken{
		Hash: hash, Cause: string(lease.CauseTokenRevoked), OrphanChildren: orphanChildren,
	}))
}

// RevokeSpent revokes a limited-use token after the request that used it for the last time, even if the caller has
// disconnected.
func (s *Store) RevokeSpent(ctx context.Context, hash string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()

	_, err := s.revoke(ctx, hash, lease.CauseTokenSpent, false)
	return err
}

// revoke revokes a token for a cause of this package's own, and returns the ID of the job as Revoke does.
func (s *Store) revoke(ctx context.Context, hash string, cause lease.Cause, orphanChildren bool) (uint64, error) {
	return jobOf(s.replica.Propose(ctx, &command.RevokeToken{Hash: hash, Cause: string(cause), OrphanChildren: orphanChildren}))
}

// jobOf returns the ID of the job that a revocation has opened, or 0 if it needed none.
func jobOf(res fsm.Result, err error) (uint64, error) {
	if err != nil || res.Job == nil {
		return 0, err
	}
	return res.Job.ID, nil
}

// Use consumes one use of a limited-use token and returns the changed token. If its NumUses is lease.SpentUses, the caller
// must call RevokeSpent after the request. A token without a limit is returned unchanged.
func (s *Store) Use(ctx context.Context, t *lease.Token) (*lease.Token, error) {
	if t.NumUses == 0 {
		return t, nil
	}

	// The use is counted in the log, so that concurrent requests cannot take the same one.
	res, err := s.replica.Propose(ctx, &command.UseToken{Hash: t.Hash})
	if err != nil {
		return nil, err
	}
	return res.Token, nil
}
