package sqldb

import (
	"errors"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lazy"
)

var (
	// placeholderSpace matches a placeholder with optional white space.
	placeholderSpace = lazy.Regexp(`\{\{[ \t]*([a-z]+)[ \t]*\}\}`)
	// usernameValue matches a value in a URL that contains the placeholder for the username, such as {{username}}@server.
	usernameValue = lazy.Regexp(`[^\s=&?/:']*\{\{[ \t]*username[ \t]*\}\}[^\s&?/:']*`)
	// usernamePlaceholder matches that placeholder alone.
	usernamePlaceholder = lazy.Regexp(`\{\{[ \t]*username[ \t]*\}\}`)
	// URLScheme matches the start of a URL, including JDBC's and SQLAlchemy's forms.
	URLScheme = lazy.Regexp(`^(?:jdbc:)?(postgres|postgresql|mysql|mariadb)(?:\+\w+)?://`)

	// toTokens replaces the placeholders by words that the drivers accept in a URL.
	toTokens = strings.NewReplacer("{{username}}", dialect.UserToken, "{{password}}", dialect.PasswordToken)
)

// WithTokens returns a URL with dialect.UserToken and dialect.PasswordToken in place of the placeholders, so that a driver can parse it.
func WithTokens(text string) (string, error) {
	text = toTokens.Replace(placeholderSpace().ReplaceAllString(text, "{{$1}}"))
	if strings.Contains(text, "{{") {
		return "", errors.New("has a placeholder other than {{username}} and {{password}}")
	}
	return text, nil
}

// FillUsername replaces {{username}} by name where it is only a part of a value. The caller must have escaped name for the syntax of text.
func FillUsername(text, name string) string {
	return usernameValue().ReplaceAllStringFunc(text, func(value string) string {
		if usernamePlaceholder().FindString(value) == value {
			return value
		}
		return usernamePlaceholder().ReplaceAllLiteralString(value, name)
	})
}

// LoginName returns the name with which another account logs in: username, with whatever the URL adds to {{username}}, such as @server.
func LoginName(d dialect.Connections, c *dialect.Connection, username string) string {
	other := *c
	other.Username = username

	// If the name does not change with the username, the URL has a fixed user, which says nothing about other accounts.
	if name := d.User(&other); name != d.User(c) {
		return name
	}
	return username
}
