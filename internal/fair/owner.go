package fair

import "context"

// Owner says whom a share is charged to. The zero value stands for the node's own work in the background.
type Owner struct {
	Account
	// Part names something within the account that the rest of it is protected from, such as a mount or a target. It may be "".
	Part string
}

// Account is what a limit is divided between. No account gains anything by having more parts.
type Account struct {
	Kind Kind
	// Tenant is the path of the tenant, as lease.Tenant returns it. It is "" for the root namespace, and for kinds without a tenant.
	Tenant string
}

// Kind tells the accounts of one tenant apart, and names those that have no tenant.
type Kind uint8

// These are the kinds of accounts.
const (
	// Background is the work that no request has asked for, such as expiries and scheduled rotations.
	Background Kind = iota
	// Anonymous is the requests that have no valid token, and are no logins.
	Anonymous
	// Logins is the logins at the mounts of a tenant. Anybody can attempt one, so they must not use up the share of the tenant's tokens.
	Logins
	// Calls is the requests with a valid token.
	Calls
	// Issuances is those of them that create leases and may wait for a target. They are kept apart so that they cannot hold up the
	// tenant's own renewals and revocations.
	Issuances
	// Waiters is those that wait for a lock. They share their memory with issuances, and neither must use it up for the other.
	Waiters
)

// needsNoToken reports whether anybody can make requests that are charged to the account.
func (a Account) needsNoToken() bool { return a.Kind == Anonymous || a.Kind == Logins }

// BackgroundOf returns the owner of the work that the leader does by itself for a tenant.
func BackgroundOf(tenant string) Owner {
	return Owner{Account: Account{Kind: Background, Tenant: tenant}}
}

// In returns the same account with another part.
func (o Owner) In(part string) Owner {
	o.Part = part
	return o
}

// Issuing returns the owner for an issuance that may wait for a target.
func (o Owner) Issuing() Owner {
	if o.Kind == Calls {
		o.Kind = Issuances
	}
	return o
}

type ownerKey struct{}

// NewContext returns a context whose work is charged to owner.
func NewContext(ctx context.Context, owner Owner) context.Context {
	return &ownerContext{ctx, owner}
}

// OwnerOf returns whom the work of a context is charged to: Background, unless it comes from NewContext.
func OwnerOf(ctx context.Context) Owner {
	if owner, ok := ctx.Value(ownerKey{}).(*Owner); ok {
		return *owner
	}
	return Owner{}
}

// ownerContext carries an owner. Every request has one, and it takes one allocation where context.WithValue would take two.
type ownerContext struct {
	context.Context
	owner Owner
}

// Value implements context.Context.
func (c *ownerContext) Value(key any) any {
	if key == (ownerKey{}) {
		return &c.owner
	}
	return c.Context.Value(key)
}
