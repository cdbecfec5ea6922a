package core

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ryanuber/go-glob"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits and defaults of a connection.
const (
	DefaultMaxOpen  = 4   // the default of max_open_connections
	MaxMaxOpen      = 100 // the highest max_open_connections
	MaxAllowedRoles = 256 // entries of allowed_roles
	MaxCandidates   = 3   // passwords of the account to try in addition to the confirmed one
	MaxReplicas     = 16  // entries of replicas

	// VerifyTimeout limits each call that tests a connection's server.
	VerifyTimeout = 15 * time.Second
)

// skipImportField is the field of a connection that SkipImportRotation stores.
const skipImportField = "skip_static_role_import_rotation"

// RotateTimeout limits each step of a rotate-root from the change at the server on. It also limits each write of a static role, and each
// run of the leader's loop for one.
const RotateTimeout = 30 * time.Second

// Connections are the stored connections of a mount. The key of each is also its path in the API.
var Connections = stored.Collection[Connection]{
	Prefix: "config/", Noun: "connection",
	LongText: func(c *Connection) *string { return &c.CA },
}

// Connection has the address of a server and the account that manages the logins there.
type Connection struct {
	dialects *Registry    // the engine's dialects; set by loaded, and nil in a value that comes straight from connections
	kind     dialect.Kind // the kind that Plugin selects; set with dialects, and the zero value if the plugin is not known

	Plugin string `json:"plugin"` // plugin_name, which selects the dialect
	URL    string `json:"url"`    // connection_url, with placeholders for the account
	// WrittenURL is only read. Releases before 0.10.0 stored the URL as the operator wrote it here, if they had put another form into URL.
	// loaded moves it back.
	WrittenURL   string            `json:"written_url,omitempty"`
	ClientURL    string            `json:"client_url,omitempty"` // where clients use their logins; it has no account
	Username     string            `json:"username,omitempty"`
	Password     string            `json:"password,omitempty"`      // the confirmed password of the account
	Replicas     []string          `json:"replicas,omitempty"`      // the addresses of the replicas, as host:port
	AllowedRoles []string          `json:"allowed_roles,omitempty"` // names of roles, in which * matches any text
	Schedule     rotation.Schedule `json:"schedule,omitzero"`       // when rotate-root runs by itself

	// Candidates are passwords that may be valid instead of Password (see candidates.go).
	Candidates []string `json:"candidates,omitempty"`
	// SetAside has rotated passwords of an account to which the connection no longer leads. A verified write drops it (see
	// settlePasswords).
	SetAside *rotatedPasswords `json:"set_aside,omitempty"`

	Rotation     []string `json:"rotation,omitempty"`      // root_rotation_statements
	NameTemplate string   `json:"name_template,omitempty"` // username_template
	PlainNames   bool     `json:"plain_names,omitempty"`   // names of logins have only a-z, 0-9 and _

	// These say whether statements have passwords or their hashes (see hashing.go).
	Authentication string `json:"authentication,omitempty"` // password_authentication: empty, scramSHA256 or plainText
	// InsistsOnHashes is set unless the connection is older than the default of hashes.
	InsistsOnHashes bool `json:"insists_on_hashes,omitempty"`
	// SendsPlain means that the server of such an older connection has refused a hash since the connection was last written.
	SendsPlain    bool         `json:"sends_plain,omitempty"`
	hasFallenBack *atomic.Bool // the server has refused a hash, and SendsPlain is still to be stored; set by loaded

	// These are the limits of the pool.
	MaxOpen int `json:"max_open,omitempty"` // max_open_connections; 0 means DefaultMaxOpen
	MaxIdle int `json:"max_idle,omitempty"` // max_idle_connections; 0 means MaxOpen, unless SentIdle is negative
	// SentIdle is max_idle_connections as it was sent, nil if it was not. Below 0, no idle connections are kept.
	SentIdle    *int          `json:"sent_idle,omitempty"`
	IdleTime    time.Duration `json:"idle_time,omitempty"`    // max_connection_idle_time; 0 means DefaultIdleAfter
	MaxLifetime time.Duration `json:"max_lifetime,omitempty"` // max_connection_lifetime; 0 means unlimited

	// These are the settings of TLS: the trusted certificates, the client's certificate and key, all in PEM, and the server's name.
	CA          string `json:"ca,omitempty"`
	Certificate string `json:"certificate,omitempty"`
	Key         string `json:"key,omitempty"`
	ServerName  string `json:"server_name,omitempty"`
	// TLSDemand is empty if the connection has declined TLS, or is older than the default (see tls.go).
	TLSDemand dialect.TLSDemand `json:"tls_demand,omitempty"`

	// Options has the values of the dialects' own fields (see options.go). Its stored name is the same whatever the dialect is.
	Options dialect.Options `json:"redis,omitempty"`
	// Sent has the settings that reads return as they were sent (see readback.go).
	Sent asSent `json:"sent,omitzero"`

	SkipImportRotation bool `json:"skip_import_rotation,omitempty"` // the default for new static roles

	// NoDefaultCertificate withholds the nodes' default client certificate, because a tenant has chosen the servers or the account (see
	// admitNodeUses). The root namespace can still name files in the URL.
	NoDefaultCertificate bool `json:"no_default_certificate,omitempty"`

	// PasswordPolicy names the policy for rotate-root and for roles without one of their own. If it is empty, NewPassword is used.
	PasswordPolicy string `json:"password_policy,omitempty"`
	// Drawn has the digests of the passwords that rotations took from a policy. Their form does not show that only Leasehold knows them.
	Drawn []string `json:"drawn,omitempty"`
}

// MissingConnection is the error for a connection that does not exist. The text is Vault's.
type MissingConnection struct{ Name string }

func (e *MissingConnection) Error() string {
	return fmt.Sprintf("failed to find entry for connection with name: %q", field.CleanText(e.Name))
}

// LoadConnection returns a connection and its version, or a *MissingConnection error.
func (reg *Registry) LoadConnection(store backend.Store, name string) (*Connection, backend.Version, error) {
	c, version, err := Connections.GetVersioned(store, name)
	if c == nil && err == nil {
		err = &MissingConnection{Name: name}
	}
	if c != nil {
		c.loaded(reg)
	}
	return c, version, err
}

// loaded converts a connection from its stored form.
func (c *Connection) loaded(reg *Registry) {
	c.dialects = reg
	c.kind = reg.byPlugin[c.Plugin]
	c.hasFallenBack = new(atomic.Bool)
	if c.WrittenURL != "" {
		c.URL, c.WrittenURL = c.WrittenURL, ""
	}
}

// UpdateConnection changes or creates a stored connection, like stored.Collection.Update. change gets it as LoadConnection returns
// it, and may keep its argument.
func (reg *Registry) UpdateConnection(ctx context.Context, store backend.Store, name string,
	change func(c *Connection, exists bool) error) error {
	return Connections.Update(ctx, store, name, func(out *Connection, exists bool) error {
		c := *out
		c.loaded(reg)
		if err := change(&c, exists); err != nil {
			return err
		}

		*out = c
		return nil
	})
}

// isStored reports whether the store has these settings. It compares them after decoding, since releases differ in the order of options. A
// connection that is stored with a WrittenURL never counts as the same.
func (c *Connection) isStored(store backend.Store, name string) bool {
	current, _ := Connections.Get(store, name)
	have, errHave := json.Marshal(current)
	want, err := json.Marshal(c)
	return errHave == nil && err == nil && bytes.Equal(have, want)
}

// Dialect returns the dialect of the connection's plugin, or nil if that is not known to this version.
func (c *Connection) Dialect() dialect.Dialect { return c.kind.Dialect }

// Kind returns the kind that the connection's plugin selects.
func (c *Connection) Kind() dialect.Kind { return c.kind }

// HasDialectOf reports whether a plugin name selects the connection's dialect.
func (c *Connection) HasDialectOf(plugin string) bool {
	return c.dialects.byPlugin[plugin].Dialect == c.Dialect()
}

// Open returns a server for the connection, outside of its pool. The caller closes it.
func (c *Connection) Open(dialer dial.Dialer) (dialect.Opened, error) {
	return c.kind.Open(dialer, c.Settings())
}

// Settings returns what a dialect gets to know about the connection.
func (c *Connection) Settings() *dialect.Connection {
	return &dialect.Connection{
		URL: c.URL, Username: c.Username, Password: c.Password, Passwords: c.KnownPasswords(),
		Hashed: c.hashed(), Conceals: c.conceals(), FallBack: c.fallBack(), Replicas: c.Replicas,
		TLS:     dialect.TLS{CA: c.CA, Certificate: c.Certificate, Key: c.Key, ServerName: c.ServerName, Demand: c.TLSDemand},
		MaxOpen: c.maxOpen(), MaxIdle: c.maxIdle(), IdleTime: c.idleTime(), MaxLifetime: c.MaxLifetime,
		Options: c.Options, Announced: c.Announced(), NoDefaultCertificate: c.NoDefaultCertificate,
	}
}

// Address returns the canonical address of the server to which the connection leads; "" if it is unknown.
func (c *Connection) Address() string {
	if d := c.Dialect(); d != nil {
		return d.Address(c.Settings())
	}
	return ""
}

// User returns the name with which the account logs in; "" if it is unknown.
func (c *Connection) User() string {
	if d := c.Dialect(); d != nil {
		return d.User(c.Settings())
	}
	return ""
}

// level returns the feature level from which every leader obeys the connection's settings. It is 0 if any level will do.
func (c *Connection) level() uint32 {
	var level uint32
	if c.addsTLS(c.TLSDemand) {
		level = max(level, feature.DemandedTLS)
	}
	if c.Authentication == plainText {
		level = max(level, feature.HashedPasswords)
	}
	return level
}

func (c *Connection) maxOpen() int {
	if c.MaxOpen == 0 {
		return DefaultMaxOpen
	}
	return c.MaxOpen
}

// maxIdle returns the maximum number of idle connections; 0: none are kept.
func (c *Connection) maxIdle() int {
	switch {
	case c.SentIdle != nil && *c.SentIdle < 0:
		return 0
	case c.MaxIdle == 0:
		return c.maxOpen()
	}
	return min(c.MaxIdle, c.maxOpen())
}

// idleTime returns how long an unused connection is kept.
func (c *Connection) idleTime() time.Duration {
	if c.IdleTime == 0 {
		return DefaultIdleAfter
	}
	return c.IdleTime
}

// KeepsIdleFor reports whether the pool keeps an unused connection open for longer than d.
func (c *Connection) KeepsIdleFor(d time.Duration) bool { return c.maxIdle() > 0 && c.idleTime() > d }

// Passwords returns the confirmed password and the candidates, in the order in which to try them.
func (c *Connection) Passwords() []string { return append([]string{c.Password}, c.Candidates...) }

// secrets returns the texts that no error may contain.
func (c *Connection) secrets() []string {
	return slices.Concat(c.Passwords(), []string{c.Key, c.writtenPassword()}, c.secretOptions())
}

// Usable returns a connection and its dialect. A connection that is missing or has an unknown plugin is an error of the code Internal.
func (reg *Registry) Usable(store backend.Store, name string) (*Connection, dialect.Dialect, error) {
	c, _, err := reg.LoadConnection(store, name)
	var missing *MissingConnection
	if errors.As(err, &missing) {
		return nil, nil, missing.asError(lease.Internal)
	}
	if err != nil {
		return nil, nil, err
	}

	d := c.Dialect()
	if d == nil {
		return nil, nil, lease.Errorf(lease.Internal, "the plugin %q of connection %q is not known to this version", c.Plugin, name)
	}
	return c, d, nil
}

// Allows reports whether a role may use the connection. A role must be listed, by name or by a pattern in which "*" matches any text.
func (c *Connection) Allows(role string) bool {
	return slices.ContainsFunc(c.AllowedRoles, func(pattern string) bool { return glob.Glob(pattern, role) })
}

// Hosts returns the host and port of each server at which the connection opens sessions: first those of its URL, then its replicas. There
// is always at least one entry, which is "" if the URL cannot be read.
func (c *Connection) Hosts() []string {
	hosts := strings.Split(c.Address(), ", ")
	for _, replica := range c.Replicas {
		hosts = append(hosts, strings.ToLower(replica))
	}
	return hosts
}
