package replica

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// A tenant's reserve is its limit divided by reserveDivisor, and at least minReserve bytes.
	reserveDivisor = 32
	minReserve     = 128 << 10
	// smallCredential is by how many bytes the response of a target may enlarge a lease without being checked.
	smallCredential = 1 << 10
	// uncertainHold is how long the bytes of a command stay reserved if its proposer has stopped waiting. The command may still be applied,
	// so a client that disconnects early could otherwise write past the limit.
	uncertainHold = 5 * time.Second
)

// allowance says how far a command may take a tenant that has a storage quota.
type allowance uint8

const (
	upToLimit       allowance = iota // as far as the limit
	upToReserve                      // as far as the limit and the reserve together
	asAdministrator                  // beyond the limit, until the tokens of such logins take as much as a reserve
	unlimited                        // any distance, because the command cannot be repeated to fill a node
)

type administratorKey struct{}

// ForAdministrator returns a context for the login of somebody who can free a tenant's storage. Its token is admitted however much the
// tenant stores, as long as there are not too many such tokens.
func ForAdministrator(ctx context.Context) context.Context {
	return context.WithValue(ctx, administratorKey{}, true)
}

// storageGuard keeps tenants within their storage quotas. The state knows what is stored, and the guard adds what this node has admitted
// and not yet applied, so that concurrent writes cannot all take the same room. The zero value is ready to use.
type storageGuard struct {
	mu      sync.Mutex           // guards the field below and its values; it is taken before the lock of the state
	tenants map[string]*admitted // by name; only those that have had a limit and a write
}

// admitted is what a tenant has been allowed to store beside what the state shows.
type admitted struct {
	inFlight       int64                   // the bytes of the commands that wait for their result
	uncertain      int64                   // the bytes of the commands whose result is unknown
	uncertainUntil lease.Time              // when these stop counting
	logins         map[string]*reservation // the tokens that were admitted asAdministrator, by hash
}

// reservation is the room of one command, from its admission until its result.
type reservation struct {
	of    *admitted
	bytes int64
	ended bool // the command has had its result
}

// CheckStorage returns the error that a new token would get now because its tenant has reached its storage quota.
func (r *Replica) CheckStorage(t *lease.Token) (err error) {
	r.Read(func(v *fsm.View) {
		if !v.LimitsStorage() {
			return
		}

		a, _ := v.AdditionOf(&command.CreateToken{Token: fsm.TokenRecord(t)})
		if s := v.TenantStorage(t.Namespace); s.Limit > 0 && s.Total()+int64(a.Bytes) > s.Limit {
			err = storageFull(s)
		}
	})
	return err
}

// reserveStorage returns an error if the storage quota of a tenant has no room for what cmd adds. Otherwise the reservation, which may be
// nil, must be passed to releaseStorage. witness is that of the request, and may be nil.
func (r *Replica) reserveStorage(ctx context.Context, cmd fsm.Command, witness *Witness) (res *reservation, err error) {
	if needsNoMemory(cmd) && !enlargesCredential(cmd) {
		return nil, nil
	}

	// Only the commands of a tenant with a limit go on to take the guard's lock.
	var a fsm.Addition
	var limited bool
	r.Read(func(v *fsm.View) {
		if v.LimitsStorage() {
			a, limited = v.AdditionOf(cmd)
			limited = limited && v.TenantStorage(a.Namespace).Limit > 0
		}
	})
	if !limited || ctx.Value(removalKey{}) != nil {
		return nil, nil
	}
	allowed, now := r.allowanceOf(ctx, cmd, a, witness), r.Now()

	// The state is read again under the lock. A reservation ends only after its command was applied, so no bytes are missed in between.
	r.storage.mu.Lock()
	defer r.storage.mu.Unlock()
	r.Read(func(v *fsm.View) { res, err = r.storage.reserve(v, cmd, a, allowed, now) })
	return res, err
}

// releaseStorage ends a reservation, which may be nil. err is the result of its command.
func (r *Replica) releaseStorage(res *reservation, err error) {
	if res == nil {
		return
	}

	now := r.Now()
	r.storage.mu.Lock()
	defer r.storage.mu.Unlock()

	res.ended = true
	res.of.inFlight -= res.bytes
	if lease.CodeOf(err) == lease.Uncertain {
		res.of.uncertain += res.bytes
		res.of.uncertainUntil = now.Add(uncertainHold)
	}
}

// enlargesCredential reports whether a command finishes an issuance with much data from the target. The intent was admitted without it.
func enlargesCredential(cmd fsm.Command) bool {
	switch cmd := cmd.(type) {
	case *command.Activate:
		return len(cmd.Internal) > smallCredential
	case *command.Complete:
		return len(cmd.Internal) > smallCredential
	}
	return false
}

// allowanceOf returns the allowance of a command that adds a. The exemptions are those of admitMemory.
func (r *Replica) allowanceOf(ctx context.Context, cmd fsm.Command, a fsm.Addition, witness *Witness) allowance {
	growth := a.Bytes - a.Replaced
	reserveGranted := ctx.Value(reserveKey{}) != nil
	newToken, _ := cmd.(*command.CreateToken)
	_, tunes := cmd.(*command.TuneMount)

	switch {
	case growth <= 0, r.isRepeat(cmd), enlargesCredential(cmd) && growth <= smallCredential:
		return unlimited

	// These are rotations, the counters of logins, and a new root token with its nonce.
	case reserveGranted && (newToken == nil || slices.Contains(newToken.Token.GetPolicies(), "root")):
		return unlimited

	case newToken != nil && ctx.Value(administratorKey{}) != nil:
		return asAdministrator

	case reserveGranted, witness.Proposed(), enlargesCredential(cmd), tunes, a.Replaced > 0 && growth <= smallChange:
		return upToReserve
	}
	return upToLimit
}

// reserve takes the room for a command that adds a, or returns why there is none. The caller holds mu.
func (g *storageGuard) reserve(v *fsm.View, cmd fsm.Command, a fsm.Addition, allowed allowance, now lease.Time) (*reservation, error) {
	s := v.TenantStorage(a.Namespace)
	if s.Limit == 0 {
		return nil, nil
	}

	of := g.admittedTo(s.Name, now)
	excess := s.Total() + of.inFlight + of.uncertain + int64(a.Bytes-a.Replaced) - s.Limit
	reserve := max(minReserve, s.Limit/reserveDivisor)

	// All bytes are reserved, and not only the growth, because what the command replaces may be deleted before it is applied.
	res := &reservation{of: of, bytes: int64(a.Bytes)}
	switch {
	case excess <= 0, allowed == unlimited, allowed == upToReserve && excess <= reserve:
	case allowed == asAdministrator && of.loginBytes(v)+res.bytes <= reserve:
		of.logins[cmd.(*command.CreateToken).Token.GetHash()] = res
	default:
		return nil, storageFull(s)
	}

	of.inFlight += res.bytes
	return res, nil
}

// admittedTo returns what counts for a tenant at now. The caller holds mu.
func (g *storageGuard) admittedTo(tenant string, now lease.Time) *admitted {
	if g.tenants == nil {
		g.tenants = make(map[string]*admitted)
	}

	of := g.tenants[tenant]
	if of == nil {
		of = &admitted{logins: make(map[string]*reservation)}
		g.tenants[tenant] = of
	}
	if now >= of.uncertainUntil {
		of.uncertain = 0
	}
	return of
}

// loginBytes returns the bytes of the tokens that were admitted asAdministrator, and forgets those that are gone.
func (a *admitted) loginBytes(v *fsm.View) (bytes int64) {
	for hash, res := range a.logins {
		if res.ended && v.Token(hash) == nil {
			delete(a.logins, hash)
		} else {
			bytes += res.bytes
		}
	}
	return bytes
}

// storageFull returns the error for a write that the storage quota of a tenant refuses.
func storageFull(s fsm.TenantStorage) error {
	err := lease.Errorf(lease.Limited, "storage quota exceeded").WithCode(lease.CodeStorageQuotaExceeded)
	err.Details = []string{fmt.Sprintf("the tenant %q may store %d bytes, and has no room for this: delete secrets or revoke leases. "+
		"Whoever may update sys/quotas/storage/%s in the root namespace can raise the limit", s.Name, s.Limit, s.Name)}
	return err
}
