package dialect

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"
)

// Limits of a connection.
const (
	MaxText = 4 << 10   // bytes of a URL, a username or a password
	MaxPEM  = 64 << 10  // bytes of a client certificate, or of its key
	MaxCA   = 224 << 10 // bytes of the trusted certificates; the rest of a log entry is for the other settings

	// ConnectTimeout is the longest time that opening one connection to a server may take.
	ConnectTimeout = 10 * time.Second
)

// Connection has the settings with which a dialect reaches a server. A dialect may keep it, and changes it only in Connections.Adopt.
type Connection struct {
	URL      string // the connection_url, with {{username}} and {{password}} in the place of the account
	Username string
	Password string // the password that was last written, or confirmed by a rotation

	// Passwords are all passwords that the account may have, beginning with Password. During and after a rotation any of them may be in
	// force, so a Server tries the others if one is refused.
	Passwords []string

	Hashed bool // the engine puts verifiers into statements, instead of passwords (see Statements.Verifier)
	// Conceals makes the dialect replace a password in a statement by the hash that the server would store, so that no log has it.
	Conceals bool
	// FallBack, if it is set, allows the password itself at a server that refuses its hash, and is called once that has worked. Otherwise
	// the error is ErrHashRefused.
	FallBack func()

	Replicas []string // further servers at which sessions are ended, as host:port
	TLS      TLS
	// NoDefaultCertificate withholds the client certificate that the driver finds on the node by itself.
	NoDefaultCertificate bool

	MaxOpen, MaxIdle int           // the most connections that one pool may have open, and may keep while idle
	IdleTime         time.Duration // the time after which an unused connection is closed
	MaxLifetime      time.Duration // how long one connection to the server may be used; 0: unlimited

	Options   Options  // the values of the options of all dialects, of which each reads its own (see Connections.Options)
	Announced []string // the addresses that Nodes.Announced last returned

	// LoggedIn tells the engine that a password has worked. A Server that reports ErrorClass.WrongPassword calls it for each new connection
	// that is accepted. It may be nil.
	LoggedIn func()
}

// SplitAddress splits an entry of Connection.Replicas into its host and port. ok is false unless it is of the form host:port.
func SplitAddress(addr string) (host string, port uint16, ok bool) {
	host, digits, err := net.SplitHostPort(addr)
	n, badPort := strconv.ParseUint(digits, 10, 16)

	// A host with one of these characters is rather a part of a URL or a connection string.
	return host, uint16(n), err == nil && badPort == nil && n > 0 && host != "" && len(host) <= 255 && !strings.ContainsAny(host, "/@({= ")
}

// CheckText returns an error if text cannot be the value of the field name, such as username, password or connection_url.
func CheckText(name, text string) error {
	switch {
	case len(text) > MaxText:
		return fmt.Errorf("%d bytes long, at most %d are allowed", len(text), MaxText)
	case strings.ContainsAny(text, "\r\n"):
		return errors.New("contains a line break, as the content of a file often does: remove it")
	case strings.Contains(text, "\x00"):
		return errors.New("contains a NUL byte: remove it")
	case name == "username" && strings.ContainsAny(text, `\{`):
		return errors.New(`contains \ or {, which are not allowed in an account name`)
	}
	return nil
}

// Borrowed is something that a connection takes from the node that it runs on.
type Borrowed struct {
	What, Which, Instead string // the texts for the fields of the same names in backend.NodeUse
	// Completes means that it can supply the server, the account or the database, which the URL then does not show.
	Completes bool
	// Harmless means that a tenant needs no grant for it, since the URL could name any other value.
	Harmless bool
}

// DefaultCertificate is the Borrowed.What of the client certificate that Connection.NoDefaultCertificate withholds.
const DefaultCertificate = "the nodes' default client certificate"
