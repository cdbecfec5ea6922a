package core

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/dbclient"
	"github.com/leasehold/leasehold/internal/lazy"
)

// maxClientURL is the maximum length of a client_url, in bytes.
const maxClientURL = 2048

// ClientFields are the additional fields of a login whose connection has a client_url. Their names are long because "run -prefix=PG" turns
// each into an environment variable, and PGHOST or PGPORT would replace the program's own.
var ClientFields = []field.Field{
	{Name: "client_host", Optional: true, Kind: field.Text, Help: "The host of the connection's client_url."},
	{Name: "client_port", Optional: true, Kind: field.Int, Help: "Its port."},
	{Name: "client_database", Optional: true, Kind: field.Text, Help: "Its database; may be empty."},
	{Name: "client_url", Optional: true, Kind: field.Text, Help: "The URL with the name and the password. It is a secret."},
}

// clientAddress is a parsed client_url.
type clientAddress struct {
	url  *url.URL
	port int // the URL's port, or else the default one of its kind of database
}

// clientAddress parses and checks the connection's client_url. It returns nil if there is none. Its errors never quote the URL, which may
// have a password by mistake.
func (c *Connection) clientAddress() (*clientAddress, error) {
	if c.ClientURL == "" {
		return nil, nil
	}

	if len(c.kind.Schemes) == 0 {
		return nil, errors.New("this plugin does not support it")
	}

	if len(c.ClientURL) > maxClientURL {
		return nil, fmt.Errorf("it is %d bytes long, at most %d are allowed", len(c.ClientURL), maxClientURL)
	}

	u, err := url.Parse(strings.TrimSpace(c.ClientURL))
	switch {
	case strings.Contains(c.ClientURL, "{{"), err == nil && hasAccount(u):
		return nil, errors.New("leave out the name and the password, also as placeholders: each login gets its own")
	case err != nil, u.Hostname() == "", !slices.Contains(c.kind.Schemes, u.Scheme):
		return nil, fmt.Errorf("write it as %s://HOST:PORT/DATABASE", c.kind.Schemes[0])
	case strings.Contains(u.Host, ","):
		return nil, errors.New("give only one host, such as that of a balancer")
	}

	address := &clientAddress{url: u, port: c.kind.Port}
	if u.Port() != "" {
		port, err := strconv.ParseUint(u.Port(), 10, 16)
		if err != nil || port == 0 {
			return nil, errors.New("the port must be between 1 and 65535")
		}
		address.port = int(port)
	}
	return address, nil
}

// accountOption matches an option of a URL that names a user or has a password.
var accountOption = lazy.Regexp(`(?i)(^|[&;])(user|username|\w*password\d?)=`)

// hostInPath matches the path that a URL gets if its password contains a slash: the rest of the password, an @, and the real host.
var hostInPath = lazy.Regexp(`@.*[:/]`)

// hasAccount reports whether a URL has a username or a password. It also looks at the options, which most drivers prefer to the part before
// the host.
func hasAccount(u *url.URL) bool {
	options, err := url.QueryUnescape(u.RawQuery)
	if err != nil {
		options = u.RawQuery
	}
	return u.User != nil || hostInPath().MatchString(u.EscapedPath()) || accountOption().MatchString(options)
}

// adviceOnClientURL warns of a URL that programs may be able to use, but with which "connect" fails.
func (c *Connection) adviceOnClientURL() []string {
	if c.ClientURL == "" {
		return nil
	}

	target, err := dbclient.Parse(strings.TrimSpace(c.ClientURL))
	switch {
	case err != nil:
		return []string{`"leasehold connect" will refuse this connection: ` + field.CleanText(err.Error())}
	case target.LacksDatabase():
		return []string{"client_url names no database, so clients will ask for one with the leased user's name: add /DATABASE after the port"}
	}
	return nil
}

// DescribeLogin returns the data of a response with a login: its name and password, and ClientFields if there is a client_url.
func (c *Connection) DescribeLogin(name, password string) map[string]any {
	data := map[string]any{"username": name, "password": password}

	// The error can be ignored, because the write of the connection has checked the URL.
	address, _ := c.clientAddress()
	if address == nil {
		return data
	}

	address.url.User = url.UserPassword(name, password)
	data["client_host"] = address.url.Hostname()
	data["client_port"] = address.port
	data["client_database"] = strings.TrimPrefix(address.url.Path, "/")
	data["client_url"] = address.url.String()
	return data
}
