// Package dbclient turns the client_url of a database login into the command of that database's own client.
//
// The URL comes from a server, so it is not trusted. It chooses a row of a fixed table and fills in an address, an account, a database and
// a TLS mode, but names no program, file, variable or option. The client gets the password only in its environment, which other users
// cannot read.
package dbclient

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lazy"
)

// tlsMode is how much a connection demands of TLS.
type tlsMode int

const (
	tlsDefault    tlsMode = iota // the URL does not say and the host is loopback, so the client decides
	tlsDisabled                  // no TLS
	tlsAllowed                   // TLS only if the server insists
	tlsPreferred                 // TLS if the server offers it
	tlsRequired                  // TLS; the certificate need not be verified
	tlsVerifyCA                  // TLS with a certificate of a trusted CA
	tlsVerifyHost                // the same, and the certificate must name the host
)

// Target is a parsed client_url.
type Target struct {
	User string // the user of the login; "" if the URL has no account

	kind     *kind
	scheme   string
	host     string
	port     string
	database string // "" if the URL names none
	password string
	tls      tlsMode

	tlsIsImplied bool // the URL has no mode, and tls is that for a host beyond loopback
}

// Address returns the host and the port.
func (t *Target) Address() string { return net.JoinHostPort(t.host, t.port) }

// LacksDatabase reports whether a client would fail because the target names no database. That is so for PostgreSQL, whose client then
// looks for a database with the user's name.
func (t *Target) LacksDatabase() bool { return t.kind == postgres && t.database == "" }

// Parts returns what a person enters in a graphical client, besides the user.
func (t *Target) Parts() (host, port, database, password string) {
	return t.host, t.port, t.database, t.password
}

// TLSMode returns the URL's TLS mode in the words of the database's own clients. Graphical clients have a field for it, and may ignore the
// options of a URL.
func (t *Target) TLSMode() string {
	switch {
	case t.scheme == "rediss":
		return "TLS (rediss://)"
	case t.scheme == "redis":
		return "no TLS (redis://)"
	case t.tls == tlsDefault:
		return "any, since the server is on this machine"
	case t.kind == postgres:
		return t.tlsName("sslmode")
	}

	// MySQL's clients do not know the option "tls", so its values are translated too.
	return strings.ToUpper(t.tlsName("ssl-mode"))
}

// TLSRemedy says what to do if the client cannot verify the server. It returns "" unless that is demanded without a word in the URL or in
// the user's environment.
func (t *Target) TLSRemedy(inherited []string) string {
	if !t.tlsIsImplied || t.isDecidedBy(inherited) {
		return ""
	}
	return t.kind.tlsRemedy
}

// isDecidedBy reports whether the user's environment has the TLS mode that the URL lacks.
func (t *Target) isDecidedBy(inherited []string) bool {
	isMode := func(variable string) bool {
		return strings.HasPrefix(variable, "PGSSLMODE=") && variable != "PGSSLMODE="
	}
	return t.tlsIsImplied && t.kind == postgres && slices.ContainsFunc(inherited, isMode)
}

// tlsName returns the value of a URL's option that stands for the target's TLS mode, or "" if there is none.
func (t *Target) tlsName(option string) string {
	for name, mode := range t.kind.tlsOptions[option] {
		if mode == t.tls {
			return name
		}
	}
	return ""
}

// hostName matches a host's name. It excludes what a client would read as an option, a socket or a list of hosts.
var hostName = lazy.Regexp(`^\w[\w.-]*$`)

// Parse reads a client_url, with or without an account. The URL may contain a password, so the errors quote nothing of it but the name of
// an option.
func Parse(text string) (*Target, error) {
	u, err := url.Parse(text)
	if err != nil || kinds[u.Scheme] == nil {
		return nil, errors.New("client_url is not a URL of PostgreSQL, MySQL, MariaDB or Redis")
	}

	k := kinds[u.Scheme]
	t := &Target{
		User: u.User.Username(), kind: k, scheme: u.Scheme,
		host: u.Hostname(), port: cmp.Or(u.Port(), k.port), database: strings.TrimPrefix(u.Path, "/"),
	}
	t.password, _ = u.User.Password()

	// These parts become arguments or variables of the client, which must not take them for anything else.
	for _, part := range []struct{ name, value string }{{"the host", t.host}, {"the user", t.User}, {"the database", t.database}} {
		if strings.HasPrefix(part.value, "-") || strings.ContainsFunc(part.value, unicode.IsControl) {
			return nil, fmt.Errorf("%s in client_url begins with a dash, or has a control character", part.name)
		}
	}

	if address, err := netip.ParseAddr(t.host); !hostName().MatchString(t.host) && (err != nil || address.Zone() != "") {
		return nil, errors.New("the host in client_url is neither a name nor an IP address")
	}

	if k.numberedDatabases && strings.Trim(t.database, "0123456789") != "" {
		return nil, errors.New("the database in client_url is not a number")
	}

	if t.tls, err = k.readTLSMode(u); err != nil {
		return nil, err
	}

	// The scheme of Redis always has a mode. The other clients would send the password to whoever answers, and without TLS if need be.
	if t.tls == tlsDefault && k.tlsOptions != nil && !dial.IsLoopback(t.host) {
		t.tls, t.tlsIsImplied = tlsVerifyHost, true
	}
	return t, nil
}

// readTLSMode returns the TLS mode that the scheme and the options of a URL ask for. It refuses any other option: ignoring one, such as a
// CA's file, could make the session less safe than was meant.
func (k *kind) readTLSMode(u *url.URL) (tlsMode, error) {
	options, err := url.ParseQuery(u.RawQuery)
	if err != nil || u.Fragment != "" {
		return 0, errors.New("the options of client_url cannot be read")
	}

	mode := tlsDefault
	if u.Scheme == "rediss" {
		mode = tlsVerifyHost
	}

	for _, name := range slices.Sorted(maps.Keys(options)) {
		modes, known := k.tlsOptions[name]
		if !known {
			return 0, fmt.Errorf("client_url has the option %q, and only the TLS mode can be passed to a client", name)
		}
		if mode != tlsDefault || len(options[name]) > 1 {
			return 0, errors.New("client_url has more than one TLS mode")
		}
		if mode, known = modes[strings.ToLower(options.Get(name))]; !known {
			return 0, fmt.Errorf("%s in client_url is none of %s", name, strings.Join(slices.Sorted(maps.Keys(modes)), ", "))
		}
	}
	return mode, nil
}
