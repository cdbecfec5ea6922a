package aws

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/lease"
)

const limitsKey = "config/lease"

// limits are the settings of config/lease: the TTLs of leases of IAM users. Zero means the mount's.
type limits struct {
	Default      time.Duration `json:"default,omitempty"`
	Max          time.Duration `json:"max,omitempty"`
	DefaultSince lease.Time    `json:"default_since,omitempty"` // see backend.RoleLimits
}

// loadLimits returns nil if config/lease was never written.
func loadLimits(store backend.Store) (*limits, error) {
	return stored.Load[limits](store, limitsKey, limitsKey)
}

// Limits returns the current TTLs of IAM users, which are the same for all roles. Other leases are not renewable.
func (*Backend) Limits(store backend.Store, _ string) (*backend.RoleLimits, error) {
	l, err := stored.LoadOrNew[limits](store, limitsKey, limitsKey)
	if err != nil {
		return nil, err
	}
	return &backend.RoleLimits{DefaultTTL: l.Default, MaxTTL: l.Max, DefaultSince: l.DefaultSince}, nil
}

func readLimits(_ context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	l, err := loadLimits(req.Store)
	if l == nil || err != nil {
		return nil, err
	}
	return &backend.Response{Data: map[string]any{"lease": l.Default.String(), "lease_max": l.Max.String()}}, nil
}

// writeLimits requires both fields, and reports missing and invalid ones with Vault's texts.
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
	l, err := stored.LoadOrNew[limits](req.Store, limitsKey, limitsKey)
	if err != nil {
		return nil, err
	}
	defaultTTL := l.Default
	if l.Default, err = read("lease"); err != nil {
		return nil, err
	}
	if l.Max, err = read("lease_max"); err != nil {
		return nil, err
	}
	if l.Max > 0 && l.Default > l.Max {
		return nil, lease.Errorf(lease.Invalid, "lease: %v is longer than lease_max %v: make it shorter, or lease_max longer", l.Default, l.Max)
	}
	if l.Default != defaultTTL {
		l.DefaultSince = req.Now
	}
	if err := stored.Save(ctx, req.Store, limitsKey, "config/lease", l); err != nil {
		return nil, err
	}
	return backend.Done(in.Warnings()), nil
}
