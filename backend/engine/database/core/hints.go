package core

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// The messages of the errors in this file are Vault's, because clients match them. Their hints say what to do. A hint does not reveal
// whether any other role or connection exists (T29), and has no text of a server (T24).

// ErrNotAllowed returns the error for a role that is not in the allowed_roles of its connection.
func ErrNotAllowed(role string) error {
	return lease.Errorf(lease.Internal, "%q is not an allowed role", role).
		WithHint("add it to allowed_roles of the connection that the role's db_name names; a write replaces that whole list")
}

// asError returns the error for a caller of the API.
func (e *MissingConnection) asError(code lease.Code) error {
	return lease.Errorf(code, "%s", e).WithHint("write the connection config/%s, or name an existing one: a role's db_name is the "+
		"name of a connection in the mount, not of a database", field.CleanText(e.Name))
}

// ErrUnknownRole returns the error for a request for the credentials of a role that does not exist. list is the path at which roles of its
// kind are listed, and other is the path of the credentials of the other kind, static or dynamic.
func ErrUnknownRole(req *backend.Request, name, list, other string) error {
	mount, name := req.Mount.Path, field.CleanText(name)
	return lease.Errorf(lease.Invalid, "unknown role: %s", name).
		WithHint(`"leasehold list %s%s" shows the roles of this path; dynamic and static ones differ, so it may be %s%s/%s`,
			mount, list, mount, other, name)
}

// hintOfConnecting says what to check if a connection could not be opened. It returns "" if the error suggests nothing.
func (c *Connection) hintOfConnecting(err error) string {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, network := errors.AsType[net.Error](err)

	switch class := c.Dialect().Classify(err); {
	// The URL names an account of its own, so the field username has no effect.
	case class.Login && c.Username != "" && !strings.Contains(c.User(), c.Username):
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
