package rabbitmq

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// leaseConfig has the mount's config/lease, under the name "".
var leaseConfig = stored.Collection[limits]{Prefix: "config/lease", Noun: "config/lease"}

// limits are the TTLs of config/lease or of a role. Zero means that a TTL is not set here.
type limits struct {
	Default      time.Duration `json:"default,omitempty"`
	Max          time.Duration `json:"max,omitempty"`
	DefaultSince lease.Time    `json:"default_since,omitempty"` // when Default got its value, as in backend.RoleLimits
}

// read applies the fields that were sent. name is the name of the field with the default TTL.
func (l *limits) read(in *field.Reader, name string, now lease.Time) {
	if ttl := in.Duration(name); in.Has(name) && ttl != l.Default {
		l.Default, l.DefaultSince = ttl, now
	}
	field.Update(in, "max_ttl", &l.Max)

	if l.Max > 0 && l.Default > l.Max {
		in.Failf("%s: %v is longer than max_ttl %v: make it shorter, or max_ttl longer", name, l.Default, l.Max)
	}
}

// data returns the TTLs in seconds, for a response. name is the name of the field with the default TTL.
func (l *limits) data(name string) map[string]any {
	return map[string]any{name: int64(l.Default / time.Second), "max_ttl": int64(l.Max / time.Second)}
}

func readLimits(_ context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	l, err := leaseConfig.Get(req.Store, "")
	if l == nil || err != nil {
		return nil, err
	}
	return &backend.Response{Data: l.data("ttl")}, nil
}

func writeLimits(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	in := limitsFields.Read(req.Params)
	err := leaseConfig.Update(ctx, req.Store, "", func(l *limits, _ bool) error {
		l.read(in, "ttl", req.Now)
		return in.Err()
	})
	if err != nil {
		return nil, err
	}
	return nil, nil
}

// limitsOf returns the current TTLs of a role; nil if it does not exist.
func limitsOf(store backend.Store, name string) (*backend.RoleLimits, error) {
	r, err := roles.Get(store, name)
	if r == nil || err != nil {
		return nil, err
	}
	return r.Limits.within(store)
}

// within completes the TTLs of a role with those of config/lease, whose maximum holds for all roles.
func (l limits) within(store backend.Store) (*backend.RoleLimits, error) {
	all, err := leaseConfig.GetOrDefault(store, "")
	if err != nil {
		return nil, err
	}

	// An inherited default applies since the later of two changes: that of config/lease, and the one with which the role began to inherit
	// it.
	if l.Default == 0 {
		l.Default, l.DefaultSince = all.Default, max(l.DefaultSince, all.DefaultSince)
	}

	if l.Max == 0 || (0 < all.Max && all.Max < l.Max) {
		l.Max = all.Max
	}
	return &backend.RoleLimits{DefaultTTL: l.Default, MaxTTL: l.Max, DefaultSince: l.DefaultSince}, nil
}
