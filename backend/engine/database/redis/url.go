package redis

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// Adopt implements dialect.Connections. The URL is optional.
func (Dialect) Adopt(c *dialect.Connection) error {
	if c.URL == "" {
		return nil
	}

	u, account, err := splitURL(c.URL)
	if err != nil || account == "" {
		return err
	}

	// The account moves to the fields of the connection, and the URL gets placeholders in its place.
	if account, err = c.AdoptAccount(account, url.PathUnescape); err != nil {
		return err
	}
	c.URL = u.Scheme + "://" + account + "@" + u.Host + u.EscapedPath()
	return nil
}

// MayNameAccount implements dialect.Connections. It is always true, since User never falls back to a default.
func (Dialect) MayNameAccount(string) bool { return true }

// User implements dialect.Connections.
func (Dialect) User(c *dialect.Connection) string { return c.Username }

// splitURL returns a URL without its account, and the account as it is written there. The error does not contain the URL.
func splitURL(text string) (u *url.URL, account string, err error) {
	// The account is cut off by hand, because url.Parse refuses the braces of placeholders in it.
	scheme, rest, _ := strings.Cut(text, "://")
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		account = rest[:at]
		rest = rest[at+1:]
	}

	u, err = url.Parse(scheme + "://" + rest)
	if err != nil || !slices.Contains([]string{"redis", "rediss", "valkey", "valkeys"}, scheme) || u.Host == "" {
		return nil, "", errors.New("is not of the form redis://{{username}}:{{password}}@host:6379, or rediss:// for TLS")
	}
	if u.RawQuery != "" || u.Fragment != "" {
		return nil, "", errors.New("has options, which are not read: use the fields of the connection")
	}
	return u, account, nil
}
