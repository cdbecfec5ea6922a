package database

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
)

// Placeholders for the account while a driver parses the URL.
const (
	userToken     = "leasehold_username"
	passwordToken = "leasehold_password"
)

var (
	// placeholderSpace matches a placeholder with optional white space.
	placeholderSpace = regexp.MustCompile(`\{\{[ \t]*([a-z]+)[ \t]*\}\}`)
	// usernameValue matches a value in a URL that contains the placeholder for the username, such as {{username}}@server.
	usernameValue       = regexp.MustCompile(`[^\s=&?/:']*\{\{[ \t]*username[ \t]*\}\}[^\s&?/:']*`)
	usernamePlaceholder = regexp.MustCompile(`\{\{[ \t]*username[ \t]*\}\}`)
	// urlScheme matches the start of a URL, including JDBC's and SQLAlchemy's forms.
	urlScheme = regexp.MustCompile(`^(?:jdbc:)?(postgres|postgresql|mysql|mariadb)(?:\+\w+)?://`)

	toTokens   = strings.NewReplacer("{{username}}", userToken, "{{password}}", passwordToken)
	fromTokens = strings.NewReplacer(userToken, "{{username}}", passwordToken, "{{password}}")
)

// withTokens returns a URL in the form that a driver can parse.
func withTokens(text string) (string, error) {
	text = toTokens.Replace(placeholderSpace.ReplaceAllString(text, "{{$1}}"))
	if strings.Contains(text, "{{") {
		return "", errors.New("has a placeholder other than {{username}} and {{password}}")
	}
	return text, nil
}

// fillUsername replaces {{username}} by name where it is only a part of a value. name is escaped for text.
func fillUsername(text, name string) string {
	return usernameValue.ReplaceAllStringFunc(text, func(value string) string {
		if usernamePlaceholder.FindString(value) == value {
			return value
		}
		return usernamePlaceholder.ReplaceAllLiteralString(value, name)
	})
}

// adoptURL checks the URL. If it was sent and contains an account, this replaces the stored one.
func (c *connection) adoptURL(d dialect, in *field.Reader) error {
	sent := *c
	sent.Username, sent.Password = "", ""
	if in.Has("connection_url") {
		sent.Username, sent.Password = in.String("username"), in.String("password")
	}
	if err := d.adopt(&sent); err != nil || !in.Has("connection_url") {
		return err
	}
	c.URL = sent.URL
	if sent.Username != "" {
		c.Username = sent.Username
	}
	if sent.Password != "" {
		c.Password = sent.Password
	}
	return nil
}

// adoptAccount moves "user:password" from a URL to the fields of c, and returns the text that replaces it in the URL.
func adoptAccount(c *connection, account string, unescape func(string) (string, error)) (string, error) {
	user, password, both := strings.Cut(account, ":")
	take := func(text, name string, field *string) (string, error) {
		if text == "" || strings.Contains(text, "{{") {
			return text, nil
		}
		plain, err := unescape(text)
		switch {
		case err != nil:
			return "", fmt.Errorf("its %s has a %% that is not followed by a valid escape: write {{%s}} in its place, and the %s into that field", name, name, name)
		case *field != "" && *field != plain:
			return "", fmt.Errorf("its %s is not that of the field: write {{%s}} in its place", name, name)
		}
		*field = plain
		return "{{" + name + "}}", nil
	}
	user, err := take(user, "username", &c.Username)
	if err != nil || !both {
		return user, err
	}
	password, err = take(password, "password", &c.Password)
	return user + ":" + password, err
}

// checkText returns why text cannot be the value of the field username, password or connection_url.
func checkText(name, text string) error {
	switch {
	case len(text) > MaxURL:
		return fmt.Errorf("%d bytes long, at most %d are allowed", len(text), MaxURL)
	case strings.ContainsAny(text, "\r\n"):
		return errors.New("contains a line break, as the content of a file often does: remove it")
	case strings.Contains(text, "\x00"):
		return errors.New("contains a NUL byte: remove it")
	case name == "username" && strings.ContainsAny(text, `\{`):
		return errors.New(`contains \ or {, which are not allowed in an account name`)
	}
	return nil
}
