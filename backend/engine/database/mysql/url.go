package mysql

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

const urlForm = "write it as {{username}}:{{password}}@tcp(host:3306)/?tls=true"

var errURL = errors.New("cannot be read: " + urlForm)

// accountAndAddress matches the end of an account, and the start of the address that follows it.
var accountAndAddress = regexp.MustCompile(`@(tcp[46]?|unix)\(`)

// Adopt implements dialect.URLParser.
func (d Dialect) Adopt(c *dialect.Connection) error {
	m := sqldb.URLScheme.FindStringSubmatch(c.URL)
	end := strings.LastIndexByte(c.URL, '/')
	switch {
	case c.URL == "":
		return errors.New("is missing: " + urlForm)
	case m != nil && strings.HasPrefix(m[1], "postgres"):
		return errors.New("begins with " + m[0] + ", but plugin_name is that of MySQL: change it, or " + urlForm)
	case m != nil:
		return errors.New("begins with " + m[0] + ", which this driver does not support: " + urlForm)
	case end < 0, accountAndAddress.MatchString(c.URL[end:]): // the last / is then a part of the password
		return errors.New("has no / after the address: " + urlForm)
	}
	if at := strings.LastIndexByte(c.URL[:end], '@'); at >= 0 {
		same := func(text string) (string, error) { return text, nil }
		account, err := c.AdoptAccount(c.URL[:at], same)
		if err != nil {
			return err
		}
		c.URL = account + c.URL[at:]
	}
	_, err := d.config(c)
	return err
}

// Resolve implements dialect.URLParser.
func (Dialect) Resolve(c *dialect.Connection) string {
	at := strings.LastIndexByte(c.URL[:max(strings.LastIndexByte(c.URL, '/'), 0)], '@')
	if at < 0 {
		return c.URL
	}
	return sqldb.FillUsername(c.URL[:at], c.Username) + c.URL[at:]
}

// strictOption matches an option at which the driver panics.
var strictOption = regexp.MustCompile(`[?&]strict=[^/]*$`)

// parseDSN reads a URL. The driver's errors are not passed on, because they quote parts of it, which may be parts of a password.
func parseDSN(text string) (*gomysql.Config, error) {
	if strictOption.MatchString(text) {
		return nil, errors.New("the driver has no option strict: leave it out")
	}
	config, err := gomysql.ParseDSN(text)
	if err == nil {
		return config, nil
	}
	_, query, _ := strings.Cut(text[strings.LastIndexByte(text, '/')+1:], "?")
	for option := range strings.SplitSeq(query, "&") {
		if _, err := gomysql.ParseDSN("/?" + option); err == nil {
			continue
		}
		key, _, _ := strings.Cut(option, "=")
		switch {
		case key == "tls":
			return nil, errors.New("tls must be true, false, preferred or skip-verify; send a CA of your own as tls_ca")
		case strings.HasSuffix(strings.ToLower(key), "timeout"):
			return nil, fmt.Errorf("%.40s must be a duration with a unit, such as 5s", key)
		}
		return nil, fmt.Errorf("the option %.40q has a value that the driver does not accept", key)
	}
	switch {
	case strings.Contains(err.Error(), "default addr for network"):
		return nil, errors.New("the address must be in tcp(…): " + urlForm)
	case strings.Contains(err.Error(), "escape a param value"):
		return nil, errors.New("has text between the address and the /, or a / in an option, which must be written as %2F")
	}
	return nil, errURL
}

// MayNameAccount is always true: the driver has no default user.
func (Dialect) MayNameAccount(string) bool { return true }

// TakesFromNode implements dialect.NodeUser. A server can log a session on a Unix socket in by the node's user, without a password.
func (d Dialect) TakesFromNode(c *dialect.Connection) []dialect.Borrowed {
	config, err := d.config(c)
	if err != nil || strings.HasPrefix(config.Net, "tcp") {
		return nil
	}
	return []dialect.Borrowed{{What: "the nodes' socket", Which: config.Addr, Instead: "write the address as tcp(host:3306)"}}
}
