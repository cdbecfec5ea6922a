package engines

import (
	"cmp"
	"iter"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// Offer is a role whose credentials are leased by reading a path.
type Offer struct {
	Path      string        // the path to read, within the namespace
	TTL       time.Duration // the TTL of a new lease
	MaxTTL    time.Duration // the longest life of a lease, with renewals
	Limit     lease.Limit   // whether the role or the mount decides MaxTTL
	ClientURL string        // the URL at which the credentials are used, without an account; "" if it is not known
}

// setTTLs sets the TTLs of an offer from the limits of its mount and its role. role may be nil.
func (o *Offer) setTTLs(mount *lease.Mount, role *backend.RoleLimits) {
	config := mount.Config.WithDefaults()
	role = cmp.Or(role, new(backend.RoleLimits))

	o.MaxTTL = config.MaxTTL
	o.Limit = lease.LimitMount
	if role.MaxTTL > 0 && role.MaxTTL <= config.MaxTTL {
		o.MaxTTL = role.MaxTTL
		o.Limit = lease.LimitRole
	}
	o.TTL = min(cmp.Or(role.DefaultTTL, config.DefaultTTL), o.MaxTTL)
}

// Offers yields the roles of a mount whose paths are wanted, in the order of their names. It leaves out those that the engine reports as
// unusable. It calls no target, and does not read the roles that are not wanted.
func (r *Router) Offers(mount *lease.Mount, wanted func(path string) bool) iter.Seq2[Offer, error] {
	return func(yield func(Offer, error) bool) {
		b := r.backends.Of(mount)
		if b == nil || b.Roles == nil || mount.Tainted != 0 {
			return
		}

		store := r.barrier.Store(mount.ID)
		names, err := b.Roles(store)
		if err != nil {
			yield(Offer{}, err)
			return
		}

		// If the engine does not describe its roles, all of them count as usable.
		describe := func(string) (clientURL string, usable bool, err error) { return "", true, nil }
		if b.Offers != nil {
			describe = b.Offers(store)
		}

		for _, name := range names {
			offer := Offer{Path: mount.Path + "creds/" + name}
			if !wanted(offer.Path) {
				continue
			}
			limits, err := b.Limits(store, name)
			offer.setTTLs(mount, limits)

			// A role that cannot be read is yielded with its error, and the caller decides whether to go on.
			usable := true
			if err == nil {
				offer.ClientURL, usable, err = describe(name)
			}
			if (usable || err != nil) && !yield(offer, err) {
				return
			}
		}
	}
}
