package sqldb

import (
	"errors"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

var (
	// placeholderSpace matches a placeholder with optional white space.
	placeholderSpace = regexp.MustCompile(`\{\{[ \t]*([a-z]+)[ \t]*\}\}`)
	// usernameValue matches a value in a URL that contains the placeholder for the username, such as {{username}}@server.
	usernameValue       = regexp.MustCompile(`[^\s=&?/:']*\{\{[ \t]*username[ \t]*\}\}[^\s&?/:']*`)
	usernamePlaceholder = regexp.MustCompile(`\{\{[ \t]*username[ \t]*\}\}`)
	// URLScheme matches the start of a URL, including JDBC's and SQLAlchemy's forms.
	URLScheme = regexp.MustCompile(`^(?:jdbc:)?(postgres|postgresql|mysql|mariadb)(?:\+\w+)?://`)

	toTokens = strings.NewReplacer("{{username}}", dialect.UserToken, "{{password}}", dialect.PasswordToken)
)

// WithTokens returns a URL in the form that a driver can parse.
func WithTokens(text string) (string, error) {
	text = toTokens.Replace(placeholderSpace.ReplaceAllString(text, "{{$1}}"))
	if strings.Contains(text, "{{") {
		return "", errors.New("has a placeholder other than {{username}} and {{password}}")
	}
	return text, nil
}

// FillUsername replaces {{username}} by name where it is only a part of a value. name is escaped for text.
func FillUsername(text, name string) string {
	return usernameValue.ReplaceAllStringFunc(text, func(value string) string {
		if usernamePlaceholder.FindString(value) == value {
			return value
		}
		return usernamePlaceholder.ReplaceAllLiteralString(value, name)
	})
}

// LoginName returns the name with which another account logs in, if the URL adds a suffix to names.
func LoginName(d dialect.URLParser, c *dialect.Connection, username string) string {
	other := *c
	other.Username = username
	if name := d.User(&other); name != d.User(c) {
		return name
	}
	return username
}
