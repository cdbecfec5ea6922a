package tokens

import (
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
)

// accessorForm matches an accessor. Those of Vault may end in the ID of a namespace.
var accessorForm = lazy.Regexp(fmt.Sprintf(`^[A-Za-z0-9]{%d}(\.[A-Za-z0-9]+)?$`, accessorLen))

// CheckBearer returns why a text that no token has cannot be the secret of a token that is gone, nil if it can. The error does not quote
// the text. A chosen secret may be almost anything, so look for the token first.
func CheckBearer(bearer string) error {
	const quotes = `"'`

	switch {
	case strings.Trim(bearer, quotes) != bearer:
		return errors.New("this is no token: send it without quotes")
	case bearer == "null" || bearer == "None" || bearer == "undefined":
		return errors.New("this is no token, but what a script prints for a field that is missing")
	case CheckRootSecret(bearer) == nil:
		return nil
	case strings.HasPrefix(bearer, bearerPrefix):
		return fmt.Errorf("this is no token: one has %d characters after %q, and this has %d",
			bearerLen, bearerPrefix, len(bearer)-len(bearerPrefix))
	}
	return fmt.Errorf("this is no token: one has at most %d printable ASCII characters, and no spaces", maxCustomID)
}

// CheckAccessor returns why a text cannot be an accessor, nil if it can. The error does not quote the text, which may be a token.
func CheckAccessor(accessor string) error {
	if !accessorForm().MatchString(accessor) {
		return fmt.Errorf("this is no accessor: one has %d letters and digits, and the lookup of its token shows it", accessorLen)
	}
	return nil
}
