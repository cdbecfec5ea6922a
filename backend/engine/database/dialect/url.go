package dialect

import (
	"fmt"
	"strings"
)

// These stand for {{username}} and {{password}} while a driver parses a URL. The engine puts the placeholders back in errors.
const (
	UserToken     = "leasehold_username"
	PasswordToken = "leasehold_password"
)

// AdoptAccount moves "user:password" from a URL to the fields of c, and returns the text that replaces it in the URL.
func (c *Connection) AdoptAccount(account string, unescape func(string) (string, error)) (string, error) {
	user, password, both := strings.Cut(account, ":")

	// take moves one of the two parts to its field, and returns its placeholder. A part that is empty or has a placeholder stays.
	take := func(text, name string, field *string) (string, error) {
		if text == "" || strings.Contains(text, "{{") {
			return text, nil
		}

		plain, err := unescape(text)
		switch {
		case err != nil:
			return "", fmt.Errorf("its %s has a %% that is not followed by a valid escape: "+
				"write {{%s}} in its place, and the %s into that field", name, name, name)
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
