package database

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// The messages of the errors in this file are Vault's, because clients match them. Their hints say what to do. A hint does not reveal
// whether any other role or connection exists (T29), and has no text of a server (T24).

// errNotAllowed returns the error for a role that is not in the allowed_roles of its connection.
func errNotAllowed(role string) error {
	return lease.Errorf(lease.Internal, "%q is not an allowed role", role).
		WithHint("add it to allowed_roles of the connection that the role's db_name names; a write replaces that whole list")
}

// asError returns the error for a caller of the API.
func (e *missingConnection) asError(code lease.Code) error {
	return lease.Errorf(code, "%s", e).WithHint("write the connection config/%s, or name an existing one: a role's db_name is the "+
		"name of a connection in the mount, not of a database", field.CleanText(e.name))
}

// errUnknownRole returns the error for a request for the credentials of a role that does not exist. list is the path at which roles of its
// kind are listed, and other is the path of the credentials of the other kind, static or dynamic.
func errUnknownRole(req *backend.Request, name, list, other string) error {
	mount, name := req.Mount.Path, field.CleanText(name)
	return lease.Errorf(lease.Invalid, "unknown role: %s", name).
		WithHint(`"leasehold list %s%s" shows the roles of this path; dynamic and static ones differ, so it may be %s%s/%s`,
			mount, list, mount, other, name)
}

// hintOfConnecting says what to check if a connection could not be opened. It returns "" if the error suggests nothing.
func (c *connection) hintOfConnecting(err error) string {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, network := errors.AsType[net.Error](err)

	switch class := c.dialect().Classify(err); {
	// The URL names an account of its own, so the field username has no effect.
	case class.Login && c.Username != "" && !strings.Contains(c.user(), c.Username):
		return "connection_url does not use username: write {{username}} and {{password}} where its account goes"

	case class.Login:
		return "check username and password, and that the server lets that account log in from the nodes' addresses"

	case class.AtLimit:
		return "no connection is free for the account: as the server's administrator, end the sessions that fill it, or raise the limit"

	case class.Fault == dialect.NoSuchDatabase:
		return "connection_url " + class.Fault + ": correct it, or create that at the server"

	// The message has the remedy.
	case c.tlsRemedy(err) != "":
		return ""

	case class.Hint != "":
		return class.Hint

	// Special characters in a password within the URL can make a part of that password look like the host.
	case network && strings.Contains(c.URL, "@") && !strings.Contains(c.URL, "{{"):
		return "check the connection's host and port; if connection_url has a password, write {{password}} in its place and send it as password"

	case untrusted:
		return "send the CA of the server's certificate as tls_ca, and use a host name that the certificate has"

	// The drivers' errors for missing TLS are recognized by their texts.
	case strings.Contains(err.Error(), "server refused TLS") || strings.Contains(err.Error(), "server does not support TLS"):
		return "the server has no TLS: turn it on there or, for a trial, decline it in connection_url (sslmode=disable, tls=false)"

	case network && dialledLoopback(err):
		return hintUnreachable + "; in a container, localhost is that container, and under compose the host is host.docker.internal"

	case network:
		return hintUnreachable
	}
	return ""
}

const hintUnreachable = "check the connection's host and port: the server must be running, and reachable from the nodes, " +
	"not only from this machine"

// hintTooLarge is the hint for sqldb.ErrTooLarge.
const hintTooLarge = "Leasehold closed the connection because the database returned more than 1 MiB: " +
	"look for a statement that returns many rows or a large value"

// isUnreachable reports whether err says that the server could not be found or reached.
func isUnreachable(err error) bool {
	network, ok := errors.AsType[*net.OpError](err)
	return (ok && network.Op == "dial") || errors.As(err, new(*net.DNSError))
}

// dialledLoopback reports whether err is the failure of a connection to the node's own machine.
func dialledLoopback(err error) bool {
	failure, ok := errors.AsType[*net.OpError](err)
	if !ok {
		return false
	}
	address, ok := failure.Addr.(*net.TCPAddr)
	return ok && address.IP.IsLoopback()
}

// hintOfCreation says where to look if a statement of a role has failed in a way that an operator must fix. Otherwise it returns "".
func (c *connection) hintOfCreation(mount, role string, err error) string {
	isOfStatement := errors.As(err, new(*dialect.StatementError)) && !errors.Is(err, dialect.ErrHashRefused)
	if !isOfStatement || !dialect.NeedsOperator(c.dialect(), err) {
		return ""
	}
	return fmt.Sprintf("correct creation_statements in %s%s%s, or provide what the statement needs; the leader's log has the "+
		"database's own message", mount, roles.Prefix, role)
}

// adviceOnConnection warns if a role that was just written cannot use its connection. c is that connection, or nil if it is missing.
func (r *role) adviceOnConnection(req *backend.Request, name string, c *connection) []string {
	if c != nil && !c.allows(name) {
		return []string{fmt.Sprintf("this role issues nothing until you add it to allowed_roles of %s%s%s",
			req.Mount.Path, connections.Prefix, r.Connection)}
	}

	// Writing a mount's first role before its first connection is no mistake.
	if existing, _ := connections.Names(req.Store); len(existing) > 0 && !slices.Contains(existing, r.Connection) {
		return []string{fmt.Sprintf("db_name: there is no connection %[1]s%[2]s%[3]s yet: it names a connection, not a database, and "+
			`"leasehold list %[1]sconfig" shows those`, req.Mount.Path, connections.Prefix, r.Connection)}
	}
	return nil
}

// adviceOnAllowedRoles warns if a connection allows no role, or leaves out roles that name it. It only counts those, since its caller may
// have no right to list roles (T29).
func (c *connection) adviceOnAllowedRoles(store backend.Store, name string) []string {
	if len(c.AllowedRoles) == 0 {
		return []string{`allowed_roles is empty, so no role can use this connection: list their names, or "*" for all`}
	}

	// Errors of the store are ignored, since advice is no reason to fail.
	shutOut := 0
	names, _ := roles.Names(store)
	for _, role := range names {
		if c.allows(role) {
			continue
		}
		if r, _ := roles.Get(store, role); r != nil && r.Connection == name {
			shutOut++
		}
	}

	switch shutOut {
	case 0:
		return nil
	case 1:
		return []string{"a role names this connection in db_name, and issues nothing until you add it to allowed_roles"}
	}
	return []string{fmt.Sprintf("%d roles name this connection in db_name, and issue nothing until you add them to allowed_roles", shutOut)}
}
