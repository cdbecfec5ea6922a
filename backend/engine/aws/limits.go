package aws

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// leaseConfig stores the mount's config/lease, under the empty name.
var leaseConfig = stored.Collection[limits]{Prefix: "config/lease", Noun: "config/lease"}

// limits are the settings of config/lease: the TTLs of leases of IAM users. Zero means the mount's.
type limits struct {
	Default      time.Duration `json:"default,omitempty"`       // the field lease
	Max          time.Duration `json:"max,omitempty"`           // the field lease_max
	DefaultSince lease.Time    `json:"default_since,omitempty"` // when Default got its value, as in backend.RoleLimits
}

// Limits returns the current TTLs of IAM users, which are the same for all roles. Other leases are not renewable.
func (*Backend) Limits(store backend.Store, _ string) (*backend.RoleLimits, error) {
	l, err := leaseConfig.GetOrDefault(store, "")
	if err != nil {
		return nil, err
	}
	return &backend.RoleLimits{DefaultTTL: l.Default, MaxTTL: l.Max, DefaultSince: l.DefaultSince}, nil
}

// issueLimits returns the TTLs of a role's new leases, nil if there is no such role. Limits cannot depend on the role, which may have been
// deleted or given another type since a user was leased.
func (b *Backend) issueLimits(store backend.Store, name string) (*backend.RoleLimits, error) {
	r, err := roles.Get(store, name)
	if r == nil || err != nil {
		return nil, err
	}

	if r.is(iamUser) {
		return b.Limits(store, name)
	}
	return &backend.RoleLimits{DefaultTTL: r.stsTTL(), MaxTTL: r.MaxTTL}, nil
}

// readLimits returns config/lease, or nil if it was never written.
func readLimits(_ context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	l, err := leaseConfig.Get(req.Store, "")
	if l == nil || err != nil {
		return nil, err
	}
	return &backend.Response{Data: map[string]any{"lease": l.Default.String(), "lease_max": l.Max.String()}}, nil
}

// writeLimits replaces config/lease. It requires both fields, and reports missing and invalid ones with Vault's texts.
func writeLimits(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	in := limitsFields.Read(req.Params)

	read := func(name string) (time.Duration, error) {
		if text, err := field.ParseString(in.Raw(name)); text == "" && err == nil {
			return 0, lease.Errorf(lease.Invalid, "'%s' is a required parameter", name)
		}
		d, err := field.ParseDuration(in.Raw(name))
		if err != nil {
			return 0, lease.Errorf(lease.Invalid, "Invalid %s: %s", name, err)
		}
		return d, nil
	}

	ttl, err := read("lease")
	if err != nil {
		return nil, err
	}
	maxTTL, err := read("lease_max")
	if err != nil {
		return nil, err
	}
	if maxTTL > 0 && ttl > maxTTL {
		return nil, lease.Errorf(lease.Invalid, "lease: %v is longer than lease_max %v: make it shorter, or lease_max longer", ttl, maxTTL)
	}

	return nil, leaseConfig.Update(ctx, req.Store, "", func(l *limits, _ bool) error {
		// A write that repeats the default must not count as a change of it, because a change affects the renewals of existing leases.
		if l.Default != ttl {
			l.DefaultSince = req.Now
		}
		l.Default, l.Max = ttl, maxTTL
		return nil
	})
}
