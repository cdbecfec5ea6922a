package database

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits and defaults of a connection.
const (
	DefaultMaxOpen  = 4
	MaxMaxOpen      = 100
	MaxURL          = 4 << 10  // bytes
	MaxPEM          = 64 << 10 // bytes of one PEM field
	MaxAllowedRoles = 256
	MaxCandidates   = 3 // passwords of the account to try in addition to the confirmed one
	connectTimeout  = 10 * time.Second
	verifyTimeout   = 15 * time.Second
)

const (
	skipImportField = "skip_static_role_import_rotation"
)

// connections have the same path in a mount as in its store.
var connections = stored.Collection[connection]{Prefix: "config/", Noun: "connection"}

// connection has the address of a server and the account that manages the logins there.
type connection struct {
	Plugin string `json:"plugin"`
	URL    string `json:"url"` // with placeholders for the account
	// WrittenURL is set only in the store, where URL is resolved: it is the URL as it was written, if that differs.
	WrittenURL   string            `json:"written_url,omitempty"`
	Username     string            `json:"username,omitempty"`
	Password     string            `json:"password,omitempty"`
	Replicas     []string          `json:"replicas,omitempty"` // as host:port
	AllowedRoles []string          `json:"allowed_roles,omitempty"`
	Schedule     rotation.Schedule `json:"schedule,omitzero"` // of rotate-root
	// Candidates are passwords that may be valid instead of Password (see rotate.go).
	Candidates []string `json:"candidates,omitempty"`
	// SetAside has rotated passwords of an account to which the connection no longer leads, until its new settings have worked.
	SetAside       *rotated `json:"set_aside,omitempty"`
	Rotation       []string `json:"rotation,omitempty"` // root_rotation_statements
	NameTemplate   string   `json:"name_template,omitempty"`
	PlainNames     bool     `json:"plain_names,omitempty"`    // names of logins have only a-z, 0-9 and _
	Authentication string   `json:"authentication,omitempty"` // "": the password is sent as it is
	MaxOpen        int      `json:"max_open,omitempty"`       // 0: DefaultMaxOpen
	MaxIdle        int      `json:"max_idle,omitempty"`       // 0: as many as MaxOpen allows
	// SentIdle is max_idle_connections as it was sent, nil if it was not. Below 0, no idle connections are kept.
	SentIdle    *int          `json:"sent_idle,omitempty"`
	IdleTime    time.Duration `json:"idle_time,omitempty"`    // 0: DefaultIdleAfter
	MaxLifetime time.Duration `json:"max_lifetime,omitempty"` // 0: unlimited
	CA          string        `json:"ca,omitempty"`
	Certificate string        `json:"certificate,omitempty"`
	Key         string        `json:"key,omitempty"`
	ServerName  string        `json:"server_name,omitempty"`
	Redis       redisSettings `json:"redis,omitzero"`
	Sent        asSent        `json:"sent,omitzero"`

	SkipImportRotation bool `json:"skip_import_rotation,omitempty"` // the default for new static roles

	PasswordPolicy string `json:"password_policy,omitempty"`
	// Drawn has the digests of the passwords that rotations took from a policy: their form does not tell that nobody else knows them.
	Drawn []string `json:"drawn,omitempty"`
}

// missingConnection is the error for a connection that does not exist. The text is Vault's.
type missingConnection struct{ name string }

func (e *missingConnection) Error() string {
	return fmt.Sprintf("failed to find entry for connection with name: %q", field.CleanText(e.name))
}

// loadConnection returns a connection and its version, or a *missingConnection error.
func loadConnection(store backend.Store, name string) (*connection, backend.Version, error) {
	c, version, err := connections.GetVersioned(store, name)
	if c == nil && err == nil {
		err = &missingConnection{name}
	}
	if c != nil {
		c.asWritten()
	}
	return c, version, err
}

// asWritten converts a connection from its stored form.
func (c *connection) asWritten() {
	if c.WrittenURL != "" {
		c.URL, c.WrittenURL = c.WrittenURL, ""
	}
}

// updateConnection is Collection.Update for a connection as it was written. change may keep its argument.
func updateConnection(ctx context.Context, store backend.Store, name string, change func(c *connection, exists bool) error) error {
	return connections.Update(ctx, store, name, func(out *connection, exists bool) error {
		c := *out
		c.asWritten()
		if err := change(&c, exists); err != nil {
			return err
		}
		*out = c
		if d, ok := dialects[c.Plugin]; ok && d.resolve(&c) != c.URL {
			out.URL, out.WrittenURL = d.resolve(&c), c.URL
		}
		return nil
	})
}

// level returns the feature level from which every leader obeys the connection's settings.
func (c *connection) level(d dialect) uint32 {
	if c.SkipImportRotation {
		return max(d.level(), feature.SkippedImport)
	}
	return d.level()
}

func (c *connection) maxOpen() int {
	if c.MaxOpen == 0 {
		return DefaultMaxOpen
	}
	return c.MaxOpen
}

// maxIdle returns the maximum number of idle connections; 0: none are kept.
func (c *connection) maxIdle() int {
	switch {
	case c.SentIdle != nil && *c.SentIdle < 0:
		return 0
	case c.MaxIdle == 0:
		return c.maxOpen()
	}
	return min(c.MaxIdle, c.maxOpen())
}

// idleTime returns how long an unused connection is kept.
func (c *connection) idleTime() time.Duration {
	if c.IdleTime == 0 {
		return DefaultIdleAfter
	}
	return c.IdleTime
}

// passwords returns the passwords in the order in which to try them.
func (c *connection) passwords() []string { return append([]string{c.Password}, c.Candidates...) }

// secrets returns the texts that no error may contain.
func (c *connection) secrets() []string {
	return append(c.passwords(), c.Key, c.Redis.Written, c.Redis.SentinelPassword)
}

// readConnection returns everything but the passwords and the key.
func readConnection(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	c, _, err := loadConnection(req.Store, name)
	var missing *missingConnection
	if errors.As(err, &missing) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	details := map[string]any{
		"connection_url": c.URL, "username": c.Username, "max_open_connections": c.maxOpen(),
		"max_idle_connections": c.maxIdle(), "max_connection_lifetime": c.MaxLifetime.String(),
	}
	if c.SentIdle != nil {
		details["max_idle_connections"] = *c.SentIdle // reads return the value that was written
	}
	if len(c.Replicas) > 0 {
		details["replicas"] = c.Replicas
	}
	if c.IdleTime != 0 {
		details["max_connection_idle_time"] = c.IdleTime.String()
	}
	for name, value := range map[string]string{
		"username_template": c.NameTemplate, "password_authentication": c.Authentication,
		"tls_ca": c.CA, "tls_certificate": c.Certificate, "tls_server_name": c.ServerName,
	} {
		if value != "" {
			details[name] = value
		}
	}
	c.Redis.show(details)
	maps.Copy(details, c.Sent.Details)
	return &backend.Response{Data: c.Schedule.ShowRoot(map[string]any{
		"plugin_name": c.Plugin, "plugin_version": "", "allowed_roles": notNil(c.AllowedRoles),
		"connection_details": details, "password_policy": c.PasswordPolicy, "verify_connection": !c.Sent.Unverified,
		"root_credentials_rotate_statements": notNil(c.Rotation), skipImportField: c.SkipImportRotation,
	})}, nil
}

func notNil(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}

// writeConnection creates a connection, or changes the fields that were sent if it exists.
func (b *Backend) writeConnection(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	var (
		in                           *field.Reader
		written                      *connection
		d                            dialect
		warnings, advice, ofSchedule []string
	)
	claim := b.newClaim(req)
	defer claim.release()
	err := updateConnection(ctx, req.Store, name, func(c *connection, _ bool) (err error) {
		before := *c
		in, written = connectionFields.Read(req.Params), c
		if err := c.read(in); err != nil {
			return err
		}
		if d, err = c.check(in); err != nil {
			return err
		}
		if err := req.RequireLevel(ctx, c.level(d)); err != nil {
			return err
		}
		if ofSchedule, err = c.readSchedule(ctx, req, in); err != nil {
			return err
		}
		ofPolicy, err := c.admitOwnPolicy(ctx, req, &before)
		if err != nil {
			return err
		}
		if err := c.checkPoliciesOfRoles(req, name, &before); err != nil {
			return err
		}
		was := before.place()
		if c.keepsNodes(&before) {
			was = c.place()
		} else {
			c.Redis.Announced = nil
		}
		if warnings, err = checkMove(in, req, name, was, c.place()); err != nil {
			return err
		}
		advice, err = c.settlePasswords(d, in, &before, func() error {
			err := ping(ctx, b.dialer, d, c)
			if err != nil && connections.Holds(req.Store, name, c) {
				reportCheck(ctx, req, name, d, err)
			}
			return err
		})
		if err != nil {
			return err
		}
		advice = slices.Concat(advice, ofPolicy, c.staticMoveAdvice(req.Store, name, was))
		return claim.forConnection(ctx, name, &before, c)
	})
	if err != nil {
		return nil, err
	}
	b.pools.drop(poolKey{req.Mount.ID, name})
	if in.Bool("verify_connection", true) {
		reportCheck(ctx, req, name, d, nil)
		advice = append(advice, examine(ctx, b.dialer, d, written)...)
	}
	advice = append(advice, written.unsafeRoles(req.Store, name)...)
	warnings = append(warnings, redisAdvice(d, in)...)
	return backend.Advised(append(warnings, in.Warnings()...), append(advice, ofSchedule...)), b.clearDeletedServer(ctx, req.Store, name)
}

// read applies the fields that were sent; the empty value clears a field.
func (c *connection) read(in *field.Reader) error {
	for name, text := range map[string]*string{
		"plugin_name": &c.Plugin, "connection_url": &c.URL, "username": &c.Username,
		"username_template": &c.NameTemplate, "tls_ca": &c.CA, "tls_certificate": &c.Certificate,
		"private_key": &c.Key, "tls_server_name": &c.ServerName, "password_policy": &c.PasswordPolicy,
	} {
		if in.Has(name) {
			*text = in.String(name)
		}
	}
	if in.Has("password") {
		c.Password = in.String("password")
	}
	if in.Has("allowed_roles") {
		c.AllowedRoles = in.Strings("allowed_roles")
	}
	for _, name := range []string{"root_rotation_statements", "root_credentials_rotate_statements"} {
		if in.Sent(name) {
			c.Rotation = in.Strings(name)
		}
	}
	if in.Has("plain_usernames") {
		c.PlainNames = in.Bool("plain_usernames", false)
	}
	if in.Has(skipImportField) {
		c.SkipImportRotation = in.Bool(skipImportField, false)
	}
	if in.Has("replicas") {
		c.Replicas = in.Strings("replicas")
		checkReplicas(in, c.Replicas)
	}
	if in.Has("max_open_connections") {
		c.MaxOpen = in.Int("max_open_connections", 0)
	}
	if in.Has("max_idle_connections") {
		c.readIdle(in, in.Raw("max_idle_connections") != nil)
	}
	if in.Has("max_connection_idle_time") {
		c.IdleTime = in.Duration("max_connection_idle_time")
	}
	if in.Has("max_connection_lifetime") {
		c.MaxLifetime = in.Duration("max_connection_lifetime")
	}
	if in.Has("tls_certificate_key") { // certificate and key in one field, as in Vault's plugin for MySQL
		c.Certificate, c.Key = in.String("tls_certificate_key"), ""
	}
	c.splitPEM()
	c.Redis.read(in)
	c.Sent.read(in, c.Plugin)
	switch method := in.String("password_authentication"); method {
	case "":
	case "password":
		c.Authentication = ""
	case scramSHA256:
		c.Authentication = scramSHA256
	default:
		in.Failf("password_authentication: %q is not known: send password or scram-sha-256", field.CleanText(method))
	}
	return in.Err()
}

func (c *connection) readIdle(in *field.Reader, sent bool) {
	n := in.Int("max_idle_connections", 0)
	c.MaxIdle, c.SentIdle = max(n, 0), nil
	if sent {
		c.SentIdle = &n
	}
}

// check returns an error for settings that cannot work, and moves an account in the URL to its fields.
func (c *connection) check(in *field.Reader) (dialect, error) {
	if c.Plugin == "" {
		return nil, lease.Errorf(lease.Invalid, "empty plugin name")
	}
	d, ok := dialects[c.Plugin]
	if !ok {
		return nil, lease.Errorf(lease.Invalid, "plugin_name: %q is not known: send %s", field.CleanText(c.Plugin), pluginNames)
	}
	for name, text := range map[string]string{"username": c.Username, "password": c.Password, "connection_url": c.URL} {
		if err := checkText(name, text); err != nil {
			in.Failf("%s: %s", name, err)
		}
	}
	if c.MaxOpen < 0 || c.MaxOpen > MaxMaxOpen {
		in.Failf("max_open_connections: %d is not between 1 and %d: connections to a target are limited", c.MaxOpen, MaxMaxOpen)
	}
	if n := len(c.AllowedRoles); n > MaxAllowedRoles {
		in.Failf("allowed_roles: %d entries, at most %d are allowed: use globs such as app-*", n, MaxAllowedRoles)
	}
	if c.Authentication != "" && d != postgreSQL {
		in.Failf("password_authentication: only the PostgreSQL plugin takes %s", c.Authentication)
	}
	if err := checkNameTemplate(c.NameTemplate); err != nil {
		in.Failf("username_template: %s", err)
	}
	if _, err := d.parse(forRotation, c.Rotation); err != nil {
		in.Failf("root_rotation_statements: %s", err)
	}
	if _, err := c.tlsConfig(""); err != nil {
		in.Failf("%s", err)
	}
	if err := in.Err(); err != nil {
		return nil, err
	}
	if err := c.adoptURL(d, in); err != nil {
		return nil, lease.Errorf(lease.Invalid, "connection_url: %s", err)
	}
	if d == redisKind {
		if err := c.checkRedis(); err != nil {
			return nil, lease.Errorf(lease.Invalid, "%s", err)
		}
	}
	return d, nil
}
