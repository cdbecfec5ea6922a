package lease

import (
	"strings"
	"time"
)

// System-wide limits, which apply where a mount sets none (32 days, as in Vault).
const (
	DefaultTTL = 768 * time.Hour
	DefaultMax = 768 * time.Hour
)

// Defaults of a mount's revocation policy.
const (
	DefaultRevokeAttempts    = 6
	DefaultRevokeBackoff     = 10 * time.Second
	DefaultRevokeBackoffMax  = 5 * time.Minute
	DefaultRevokeTimeout     = 30 * time.Second
	DefaultRevokeConcurrency = 16
	// IrrevocableRetry is the interval between attempts to revoke an irrevocable lease.
	IrrevocableRetry = time.Hour
)

// Mount is a backend configured at a path, with limits and an accessor. Stored values are immutable.
type Mount struct {
	ID          string // the UUID, which selectors use: a path that is enabled again is another mount
	Accessor    string
	Namespace   string // namespace ID
	Path        string // the path within the namespace, with a slash at its end
	Type        string // the type of the backend, such as "database"
	Description string
	Options     map[string]string
	Config      MountConfig
	Seq         uint64 // the sequence number of the command that enabled it

	Tainted uint64 // the ID of the job that revokes all its leases; 0 while the mount is in use
	// MovingTo is, on a tainted mount, the path that it gets when it has no leases left; "" if it is removed.
	MovingTo string

	Frozen  *Frozen      // the freeze, which may have run out (see IsFrozen); nil if there is none
	Outages []TargetDown // one for each open circuit breaker, sorted by connection
	Down    *TargetDown  // the oldest of Outages; nil if there are none
}

// MaxFreezeReason is the maximum length, in characters, of the reason for a freeze.
const MaxFreezeReason = 240

// Frozen is a freeze of a mount: until it ends, no destruction of the mount's credentials begins. Leases that have ended remain
// unusable for their holders.
type Frozen struct {
	Reason string
	Since  Time
	Until  Time // when the freeze ends by itself; zero if it lasts until the mount is thawed
}

// TargetDown is set while an Endpoint does not respond, which means that the leader's circuit breaker for it is open.
type TargetDown struct {
	Connection string // as in Endpoint
	Since      Time
	Error      string // the error of a failed call to the endpoint
}

// DownAt returns the outage of a connection, nil if its circuit breaker is closed.
func (m *Mount) DownAt(connection string) *TargetDown {
	for i := range m.Outages {
		if m.Outages[i].Connection == connection {
			return &m.Outages[i]
		}
	}
	return nil
}

// IsFrozen reports whether the mount's credentials must not be destroyed at now.
func (m *Mount) IsFrozen(now Time) bool {
	return m.Frozen != nil && (m.Frozen.Until == 0 || now < m.Frozen.Until)
}

// MountConfig holds the settings that can be tuned. Zero values mean the defaults. Every field needs a row in MountDurations or
// MountNumbers.
type MountConfig struct {
	DefaultTTL time.Duration
	MaxTTL     time.Duration

	RevokeAttempts    int           // quick attempts before a lease becomes irrevocable
	RevokeBackoff     time.Duration // the longest delay before the first retry
	RevokeBackoffMax  time.Duration // the limit of that delay, which doubles with each failure
	RevokeTimeout     time.Duration // the time limit of one call
	RevokeConcurrency int           // the maximum number of simultaneous calls
	RevokeRate        int           // the maximum number of attempts per second; 0 for no limit
	ReconcileInterval time.Duration // time between comparisons with the target's inventory; 0 for no periodic ones
}

// MountSetting describes one field of MountConfig to users. Requests, their documentation and the check against negative values
// all use these tables.
type MountSetting[T time.Duration | int] struct {
	Name string                // the name of the parameter in requests
	Help string                // one sentence for the documentation
	Of   func(*MountConfig) *T // returns a pointer to the field
}

// MountDurations are the settings with a duration as value.
var MountDurations = []MountSetting[time.Duration]{
	{"default_lease_ttl", "The default TTL of leases.", func(c *MountConfig) *time.Duration { return &c.DefaultTTL }},
	{"max_lease_ttl", "The maximum lifetime of a lease, with all renewals.", func(c *MountConfig) *time.Duration { return &c.MaxTTL }},
	{"revoke_backoff", "The delay after the first failed revocation.", func(c *MountConfig) *time.Duration { return &c.RevokeBackoff }},
	{"revoke_backoff_max", "The maximum delay between attempts.", func(c *MountConfig) *time.Duration { return &c.RevokeBackoffMax }},
	{"revoke_timeout", "The timeout of one attempt.", func(c *MountConfig) *time.Duration { return &c.RevokeTimeout }},
	{"reconcile_interval", "The interval between comparisons of the mount with its target.",
		func(c *MountConfig) *time.Duration { return &c.ReconcileInterval }},
}

// MountNumbers are the settings with a number as value.
var MountNumbers = []MountSetting[int]{
	{"revoke_attempts", "The number of attempts before a lease becomes irrevocable.",
		func(c *MountConfig) *int { return &c.RevokeAttempts }},
	{"revoke_concurrency", "The maximum number of simultaneous revocations.", func(c *MountConfig) *int { return &c.RevokeConcurrency }},
	{"revoke_rate", "The maximum number of revocations that start in a second.", func(c *MountConfig) *int { return &c.RevokeRate }},
}

// Check returns an error if the settings are not valid, else nil.
func (c MountConfig) Check() *Error {
	for _, s := range MountDurations {
		if d := *s.Of(&c); d < 0 {
			return Errorf(Invalid, "durations of a mount cannot be negative, got %s", d)
		}
	}

	// The message names all numeric settings, whichever of them is negative.
	names, negative := []string(nil), false
	for _, s := range MountNumbers {
		names, negative = append(names, s.Name), negative || *s.Of(&c) < 0
	}
	if negative {
		last := len(names) - 1
		return Errorf(Invalid, "%s and %s cannot be negative", strings.Join(names[:last], ", "), names[last])
	}

	// The TTLs are compared with their defaults filled in, because either may be unset.
	full := c.WithDefaults()
	if full.DefaultTTL > full.MaxTTL {
		return Errorf(Invalid, "backend max lease TTL of %d would be less than backend default lease TTL of %d",
			int64(full.MaxTTL.Seconds()), int64(full.DefaultTTL.Seconds()))
	}
	return nil
}

// WithDefaults returns c with the default in every field that is zero.
func (c MountConfig) WithDefaults() MountConfig {
	or := func(v *time.Duration, d time.Duration) {
		if *v == 0 {
			*v = d
		}
	}

	// MaxTTL comes first, because the default TTL must not exceed it.
	or(&c.MaxTTL, DefaultMax)
	or(&c.DefaultTTL, min(DefaultTTL, c.MaxTTL))
	or(&c.RevokeBackoff, DefaultRevokeBackoff)
	or(&c.RevokeBackoffMax, DefaultRevokeBackoffMax)
	or(&c.RevokeTimeout, DefaultRevokeTimeout)

	if c.RevokeAttempts == 0 {
		c.RevokeAttempts = DefaultRevokeAttempts
	}
	if c.RevokeConcurrency == 0 {
		c.RevokeConcurrency = DefaultRevokeConcurrency
	}
	return c
}
