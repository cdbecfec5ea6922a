package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of a connection, in bytes.
const (
	maxSetting = 1024     // the longest connection_uri, username or password
	maxCA      = 64 << 10 // the longest ca_cert
)

const connectionPath = "config/connection"

// connections has the mount's only connection, under the name "".
var connections = stored.Collection[connection]{Prefix: connectionPath, Noun: connectionPath}

var errNoConnection = lease.Errorf(lease.Invalid, "config/connection is missing: write it, with connection_uri, username and password")

// connection has the broker of a mount, and the account that manages its users.
type connection struct {
	URI          string        `json:"uri"` // the URL of the management API, without /api
	Username     string        `json:"username"`
	Password     string        `json:"password"`                // the password that is tried first
	CA           string        `json:"ca,omitempty"`            // ca_cert, in PEM; empty for the system's certificates
	NameTemplate string        `json:"name_template,omitempty"` // username_template; empty for defaultTemplate
	Unverified   bool          `json:"unverified,omitempty"`    // the last write had verify_connection=false
	Written      field.Written `json:"written,omitempty"`       // texts as they were sent, where their stored form differs

	Schedule rotation.Schedule `json:"schedule,omitzero"` // when rotate-root runs by itself

	PasswordPolicy string `json:"password_policy,omitempty"` // the name of the policy for new passwords, if there is one

	// These fields track which password the broker has (see rootRotation and keepPasswords).
	Rotated     bool        `json:"rotated,omitempty"`     // possibly only Leasehold knows Password, as after a rotation
	Candidates  []candidate `json:"candidates,omitempty"`  // other passwords that the account may have, the newest first
	Unconfirmed bool        `json:"unconfirmed,omitempty"` // the broker may have a candidate in place of Password
}

// loadConnection returns the connection of a mount, or errNoConnection if none was written.
func loadConnection(store backend.Store) (*connection, error) {
	c, err := connections.Get(store, "")
	if c == nil && err == nil {
		err = errNoConnection
	}
	return c, err
}

func readConnection(_ context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	c, err := connections.Get(req.Store, "")
	if c == nil || err != nil {
		return nil, err
	}
	return &backend.Response{Data: c.Written.Show(c.Schedule.ShowRoot(map[string]any{
		"connection_uri": c.URI, "username": c.Username, "ca_cert": c.CA, "username_template": c.NameTemplate,
		"verify_connection": !c.Unverified, "password_policy": c.PasswordPolicy,
	}))}, nil
}

// writeConnection changes the fields that were sent and keeps the others, except for verify_connection, which is true unless it is sent. It
// tests the account before it stores anything, unless that is turned off.
func (b *Backend) writeConnection(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	var resp *backend.Response
	var verified bool
	err := connections.Update(ctx, req.Store, "", func(c *connection, _ bool) error {
		in, before := connectionFields.Read(req.Params), *c
		force := in.Bool("force", false)
		c.read(in)
		c.check(in)
		if in.Err() != nil {
			return in.Err()
		}

		warnings, err := checkMove(req, before.URI, c.URI, force)
		if err != nil {
			return err
		}

		ofPolicy, err := req.AdmitPasswordPolicy(c.PasswordPolicy)
		if err != nil {
			return err
		}

		advice, err := c.Schedule.ReadRoot(req, in)
		if err != nil {
			return err
		}
		advice = append(advice, c.keepPasswords(&before, in.Has("password"))...)

		if verified = !c.Unverified; verified {
			if err := b.verify(ctx, c, in.Has("password")); err != nil {
				// The failure says something about the mount only if the settings that were tried are the stored ones.
				if connections.Holds(req.Store, "", c) {
					req.ReportCheck(ctx, "", err)
				}
				return err
			}
		}

		resp = backend.Advised(warnings, append(advice, ofPolicy...))
		return nil
	})
	if err != nil {
		return nil, err
	}

	if verified {
		req.ReportCheck(ctx, "", nil)
	}
	return resp, nil
}

// read applies the fields that were sent.
func (c *connection) read(in *field.Reader) {
	field.Update(in, "connection_uri", &c.URI)
	field.Update(in, "username", &c.Username)
	field.Update(in, "password", &c.Password)
	field.Update(in, "ca_cert", &c.CA)
	field.Update(in, "username_template", &c.NameTemplate)
	field.Update(in, "password_policy", &c.PasswordPolicy)
	c.Unverified = !in.Bool("verify_connection", true)
	c.Written = c.Written.Update(in)
}

// check records an error in the reader if a setting is missing or invalid.
func (c *connection) check(in *field.Reader) {
	for _, f := range [][2]string{{"connection_uri", c.URI}, {"username", c.Username}, {"password", c.Password}} {
		if name, text := f[0], f[1]; text == "" {
			in.Failf("missing %s", name)
		} else if len(text) > maxSetting {
			in.Failf("%s: %d bytes long, at most %d are allowed", name, len(text), maxSetting)
		}
	}

	if err := checkURI(c.URI); err != nil {
		in.Failf("connection_uri: %s", err)
	}

	// HTTP basic authentication separates the name from the password with a colon.
	if strings.Contains(c.Username, ":") || field.CheckText(c.Username) != nil {
		in.Failf("username: the management API cannot take a name with a colon or a control character: use another account")
	}

	if len(c.CA) > maxCA {
		in.Failf("ca_cert: %d bytes long, at most %d are allowed", len(c.CA), maxCA)
	} else if _, err := outgoing.Roots(c.CA); err != nil {
		in.Failf("ca_cert: %s", err)
	}
	if err := checkNameTemplate(c.NameTemplate); err != nil {
		in.Failf("username_template: %s", err)
	}
}

// normalURI removes the slash, "#" or "/api" that a URL ends with if it was copied from a browser or from a call of the API.
func normalURI(text string) string {
	text = strings.TrimRight(strings.TrimSpace(text), "/#")

	// In https://api, the suffix is the name of the host.
	if base, ok := strings.CutSuffix(text, "/api"); ok && !strings.HasSuffix(base, "/") {
		return base
	}
	return text
}

// checkURI returns an error unless text can be the URL of a management API. The scheme is never guessed, so plain http is always a
// choice.
func checkURI(text string) error {
	const example = "send one such as https://rabbitmq.example.com:15671"
	u, err := url.Parse(text)
	switch {
	case err == nil && strings.HasPrefix(u.Scheme, "amqp"):
		return errors.New("is an address for AMQP, and users are created through the management API: " + example)
	case err != nil, field.CheckText(text) != nil, u.Scheme != "https" && u.Scheme != "http", u.Hostname() == "":
		return errors.New("is not the URL of a server: " + example)

	// The text itself is searched, because the parser takes the @ for a part of the path if the password has a / in it.
	case strings.Contains(text, "@"):
		return errors.New("contains an account: send that as username and password")

	case strings.ContainsAny(text, "?#"):
		return errors.New("contains a query or a fragment: leave it out")
	}

	// A host name is checked later, whenever it is resolved (see checkDial).
	if addr, err := netip.ParseAddr(u.Hostname()); err == nil {
		return checkAddr(addr)
	}
	return nil
}

// checkMove refuses another address while there are leases, unless it is forced: their users would count as gone at another broker.
func checkMove(req *backend.Request, from, to string, force bool) (warnings []string, err error) {
	if from == "" || from == to || req.Live == nil {
		return nil, nil
	}

	switch n := req.Live(""); {
	case n == 0:
		return nil, nil
	case !force:
		return nil, lease.Errorf(lease.Conflict, "connection_uri would change from %s to %s while there are leases (%d): revoke them "+
			"first, or write it with force=true if that is the same broker", from, to, n)
	default:
		return []string{fmt.Sprintf("the users of existing leases (%d) are deleted at %s from now on: if %s is another broker, "+
			"they stay there without a lease", n, to, from)}, nil
	}
}
