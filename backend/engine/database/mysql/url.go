package mysql

import (
	"errors"
	"fmt"
	"strings"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lazy"
)

const urlForm = "write it as {{username}}:{{password}}@tcp(host:3306)/?tls=true"

var errURL = errors.New("cannot be read: " + urlForm)

// accountAndAddress matches the end of an account, and the start of the address that follows it.
var accountAndAddress = lazy.Regexp(`@(tcp[46]?|unix)\(`)

// Adopt implements dialect.Connections.
func (d Dialect) Adopt(c *dialect.Connection) error {
	if err := checkURLForm(c.URL); err != nil {
		return err
	}

	at := endOfAccount(c.URL)
	if at >= 0 {
		// The driver takes the user and the password as they are written, so there is nothing to unescape.
		verbatim := func(text string) (string, error) { return text, nil }
		account, err := c.AdoptAccount(c.URL[:at], verbatim)
		if err != nil {
			return err
		}
		c.URL = account + c.URL[at:]
	}

	_, err := d.config(c)
	return err
}

// checkURLForm returns an error for a URL that does not have the outline of a DSN.
func checkURLForm(url string) error {
	if url == "" {
		return errors.New("is missing: " + urlForm)
	}

	match := sqldb.URLScheme().FindStringSubmatch(url)
	if match != nil {
		beginning := match[0]
		scheme := match[1]
		if strings.HasPrefix(scheme, "postgres") {
			return errors.New("begins with " + beginning + ", but plugin_name is that of MySQL: change it, or " + urlForm)
		}
		return errors.New("begins with " + beginning + ", which this driver does not support: " + urlForm)
	}

	// If the address comes after the last slash, that slash is a part of the password.
	slash := strings.LastIndexByte(url, '/')
	if slash < 0 || accountAndAddress().MatchString(url[slash:]) {
		return errors.New("has no / after the address: " + urlForm)
	}
	return nil
}

// endOfAccount returns the index of the @ that ends the account in a URL, which is the last one before the last slash. It returns -1 if
// there is none.
func endOfAccount(url string) int {
	slash := strings.LastIndexByte(url, '/')
	if slash < 0 {
		return -1
	}
	return strings.LastIndexByte(url[:slash], '@')
}

// resolveURL returns the URL of c with the username filled in where {{username}} is only a part of a value.
func resolveURL(c *dialect.Connection) string {
	at := endOfAccount(c.URL)
	if at < 0 {
		return c.URL
	}
	return sqldb.FillUsername(c.URL[:at], c.Username) + c.URL[at:]
}

// strictOption matches an option at which the driver panics.
var strictOption = lazy.Regexp(`[?&]strict=[^/]*$`)

// parseDSN reads a URL. The driver's errors are not passed on, because they quote parts of it, which may be parts of a password.
func parseDSN(text string) (*gomysql.Config, error) {
	if strictOption().MatchString(text) {
		return nil, errors.New("the driver has no option strict: leave it out")
	}

	config, err := gomysql.ParseDSN(text)
	if err == nil {
		return config, nil
	}

	if optionErr := checkOptions(text); optionErr != nil {
		return nil, optionErr
	}
	switch {
	case strings.Contains(err.Error(), "default addr for network"):
		return nil, errors.New("the address must be in tcp(…): " + urlForm)
	case strings.Contains(err.Error(), "escape a param value"):
		return nil, errors.New("has text between the address and the /, or a / in an option, which must be written as %2F")
	}
	return nil, errURL
}

// checkOptions gives the driver the options of a URL one by one, and returns an error for the first that it refuses.
func checkOptions(url string) error {
	slash := strings.LastIndexByte(url, '/')
	_, options, _ := strings.Cut(url[slash+1:], "?")

	for option := range strings.SplitSeq(options, "&") {
		_, err := gomysql.ParseDSN("/?" + option)
		if err == nil {
			continue
		}

		key, _, _ := strings.Cut(option, "=")
		switch {
		case key == "tls":
			return errors.New("tls must be true, false, preferred or skip-verify; send a CA of your own as tls_ca")
		case strings.HasSuffix(strings.ToLower(key), "timeout"):
			return fmt.Errorf("%.40s must be a duration with a unit, such as 5s", key)
		}
		return fmt.Errorf("the option %.40q has a value that the driver does not accept", key)
	}
	return nil
}

// MayNameAccount is always true: the driver has no default user.
func (Dialect) MayNameAccount(string) bool { return true }

// TakesFromNode implements dialect.Connections. A server can log a session on a Unix socket in by the node's user, without a password.
func (d Dialect) TakesFromNode(c *dialect.Connection) []dialect.Borrowed {
	config, err := d.config(c)
	if err != nil || !isSocket(config) {
		return nil
	}
	return []dialect.Borrowed{{What: "the nodes' socket", Which: config.Addr, Instead: "write the address as tcp(host:3306)"}}
}
