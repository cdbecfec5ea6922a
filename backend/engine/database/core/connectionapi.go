package core

import (
	"context"
	"encoding/pem"
	"errors"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// ReadConnection serves a read of config/<name>. It leaves out the passwords and the private key.
func (reg *Registry) ReadConnection(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	c, _, err := reg.LoadConnection(req.Store, name)
	var missing *MissingConnection
	if errors.As(err, &missing) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	// Terraform sees the loss of a field only at the top level, so client_url is there too.
	return &backend.Response{Data: c.Schedule.ShowRoot(map[string]any{
		"plugin_name": c.Plugin, "plugin_version": "", "allowed_roles": NotNil(c.AllowedRoles), "client_url": c.ClientURL,
		"connection_details": c.details(), "password_policy": c.PasswordPolicy, "verify_connection": !c.Sent.Unverified,
		"root_credentials_rotate_statements": NotNil(c.Rotation), skipImportField: c.SkipImportRotation,
	})}, nil
}

// details returns the connection_details of a read. A field that was written has that value, even if another one is in effect.
func (c *Connection) details() map[string]any {
	details := map[string]any{
		"username": c.Username, "client_url": c.ClientURL, "replicas": NotNil(c.Replicas),
		"plain_usernames": c.PlainNames, "max_open_connections": c.maxOpen(), "max_idle_connections": c.MaxIdle,
		"max_connection_lifetime": c.MaxLifetime.String(), "max_connection_idle_time": c.IdleTime.String(),
	}
	if c.SentIdle != nil {
		details["max_idle_connections"] = *c.SentIdle
	}

	// As in Vault, these appear only if they are set.
	for name, value := range map[string]string{
		"username_template": c.NameTemplate, "password_authentication": c.Authentication,
		"tls_ca": c.CA, "tls_certificate": c.Certificate, "tls_server_name": c.ServerName,
	} {
		if value != "" {
			details[name] = value
		}
	}

	// Some settings are stored in another form than they were sent in, and a read returns the form that was sent (see asSent).
	if c.Sent.AccountInURL {
		details["username"] = ""
	}
	maps.Copy(details, c.Sent.Details)
	details["connection_url"] = maskURL(c.writtenURL())
	c.showOptions(details)

	// A tool that wrote tls=false back would decline the default. Terraform takes a missing field for false, which is what it expects.
	if c.TLSDemand == dialect.TLSBeyondLoopback {
		details[tlsDefaultField] = true
		if details[tlsField] == false {
			delete(details, tlsField)
		}
	}
	return details
}

// NotNil returns an empty list in place of nil, so that a response has [] and not null.
func NotNil(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}

// read applies the fields that were sent; the empty value clears a field.
func (c *Connection) read(in *field.Reader) error {
	field.Update(in, "plugin_name", &c.Plugin)
	c.kind = c.dialects.byPlugin[c.Plugin]

	field.Update(in, "connection_url", &c.URL)
	field.Update(in, "client_url", &c.ClientURL)
	if c.Sent.changesUsername(in) {
		c.Username = in.String("username")
	}
	field.Update(in, "username_template", &c.NameTemplate)
	field.Update(in, "tls_ca", &c.CA)
	field.Update(in, "tls_certificate", &c.Certificate)
	field.Update(in, "private_key", &c.Key)
	field.Update(in, "tls_server_name", &c.ServerName)

	field.Update(in, "password_policy", &c.PasswordPolicy)
	field.Update(in, "password", &c.Password)

	field.Update(in, "allowed_roles", &c.AllowedRoles)

	// A read returns these statements under the second name, so a write accepts both.
	for _, name := range []string{"root_rotation_statements", "root_credentials_rotate_statements"} {
		if in.Sent(name) {
			c.Rotation = in.Strings(name)
		}
	}

	field.Update(in, "plain_usernames", &c.PlainNames)
	field.Update(in, skipImportField, &c.SkipImportRotation)
	if in.Has("replicas") {
		c.Replicas = in.Strings("replicas")
		checkReplicas(in, c.Replicas)
	}

	field.Update(in, "max_open_connections", &c.MaxOpen)
	if in.Has("max_idle_connections") {
		c.readIdle(in, in.Raw("max_idle_connections") != nil)
	}
	field.Update(in, "max_connection_idle_time", &c.IdleTime)
	field.Update(in, "max_connection_lifetime", &c.MaxLifetime)

	// One of Vault's plugins takes the certificate and the key in one field.
	if in.Has("tls_certificate_key") {
		c.Certificate = in.String("tls_certificate_key")
		c.Key = ""
	}
	c.splitPEM()

	c.readOptions(in)
	c.Sent.read(in, c.Dialect(), c.dialects.options)
	c.readAuthentication(in)
	return in.Err()
}

// readIdle applies max_idle_connections. sent is false if it was null, which clears it.
func (c *Connection) readIdle(in *field.Reader, sent bool) {
	n := in.Int("max_idle_connections", 0)
	c.MaxIdle = max(n, 0)
	c.SentIdle = nil
	if sent {
		c.SentIdle = &n
	}
}

// check returns an error for settings that cannot work, and moves an account in the URL to its fields.
func (c *Connection) check(in *field.Reader) error {
	if c.Plugin == "" {
		return lease.Errorf(lease.Invalid, "empty plugin name")
	}
	d := c.Dialect()
	if d == nil {
		return lease.Errorf(lease.Invalid, "plugin_name: %q is not known: send %s", field.CleanText(c.Plugin), c.dialects.suggested)
	}

	// The reader keeps the first of these failures, which is returned after the last check.
	for name, text := range map[string]string{"username": c.Username, "password": c.Password, "connection_url": c.URL} {
		if err := dialect.CheckText(name, text); err != nil {
			in.Failf("%s: %s", name, err)
		}
	}
	if c.MaxOpen < 0 || c.MaxOpen > MaxMaxOpen {
		in.Failf("max_open_connections: %d is not between 1 and %d: connections to a target are limited", c.MaxOpen, MaxMaxOpen)
	}
	if n := len(c.AllowedRoles); n > MaxAllowedRoles {
		in.Failf("allowed_roles: %d entries, at most %d are allowed: use globs such as app-*", n, MaxAllowedRoles)
	}
	if c.hashed() && !d.Traits().TakesVerifiers {
		products := c.dialects.ProductsWith(func(t dialect.Traits) bool { return t.TakesVerifiers })
		in.Failf("password_authentication: only the %s plugin takes %s", products, c.Authentication)
	}
	if _, err := c.clientAddress(); err != nil {
		in.Failf("client_url: %s", err)
	}
	if err := checkNameTemplate(c.NameTemplate); err != nil {
		in.Failf("username_template: %s", err)
	}

	if err := CheckComments(d, dialect.ForRootRotation, c.Rotation); err != nil {
		return err
	}
	if _, err := d.Parse(dialect.ForRootRotation, c.Rotation); err != nil {
		in.Failf("root_rotation_statements: %s", err)
	}
	if _, err := c.Settings().TLS.Config(""); err != nil {
		in.Failf("%s", err)
	}
	if err := in.Err(); err != nil {
		return err
	}

	if err := c.adoptURL(in); err != nil {
		return lease.Errorf(lease.Invalid, "connection_url: %s", err)
	}
	return AsInvalid(d.CheckConnection(c.Settings()))
}

// checkReplicas refuses entries that are not of the form host:port.
func checkReplicas(in *field.Reader, addrs []string) {
	if len(addrs) > MaxReplicas {
		in.Failf("replicas: %d entries, at most %d are allowed", len(addrs), MaxReplicas)
	}

	isInvalid := func(addr string) bool {
		_, _, ok := dialect.SplitAddress(addr)
		return !ok
	}

	// The entry is not shown: it may be a URL with a password.
	if i := slices.IndexFunc(addrs, isInvalid); i >= 0 {
		in.Failf("replicas: entry %d is not an address: write it as host:port; "+
			"the account and the settings are those of connection_url", i+1)
	}
}

// splitPEM moves a private key from Certificate to Key, because reads return the certificates. Any PEM block that is not a certificate
// counts as a part of the key.
func (c *Connection) splitPEM() {
	var certificates, keys []byte
	rest := []byte(c.Certificate)
	for {
		var block *pem.Block
		block, rest = pem.Decode(rest)
		if block == nil {
			break
		}
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		} else {
			keys = append(keys, pem.EncodeToMemory(block)...)
		}
	}

	if keys != nil {
		c.Certificate = string(certificates)
		c.Key = string(keys)
	}
}

// readSchedule applies the fields of a write that schedule rotate-root.
func (c *Connection) readSchedule(req *backend.Request, in *field.Reader) (advice []string, err error) {
	advice, err = c.Schedule.ReadRoot(req, in)
	if err == nil && c.Schedule.IsSet() && (c.Username == "" || c.Password == "") {
		err = lease.Errorf(lease.Invalid, "a scheduled rotation needs a username and a password to start from: write them too")
	}
	return advice, err
}
