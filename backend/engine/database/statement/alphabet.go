package statement

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// CheckAlphabet returns an error if a value of these characters might not stay text in the place of a placeholder. Render escapes a
// value once, which is enough only if the server reads it once:
//
//   - As a text of its own in a statement that sets a password, it may have any character.
//   - As a text of its own elsewhere, a function or a later statement may put it between quotes, or convert it.
//   - As a part of a longer text, it may be in anything: code, a format, a URL.
//
// A backslash is never safe in MySQL: no spelling of it is right both with and without NO_BACKSLASH_ESCAPES.
func (t *Template) CheckAlphabet(placeholder, alphabet string) error {
	for i, p := range t.pieces {
		if p.placeholder != placeholder {
			continue
		}

		// alone means that the value is a literal of its own, and not a part of a longer text. To an older server, a version comment
		// is one.
		alone := !p.versioned && (p.quoting == bare || t.fillsQuotes(i))
		for _, c := range alphabet {
			switch {
			case c == '\\' && t.syntax == MySQL:
				return ErrBackslash
			case c <= unicode.MaxASCII && (unicode.IsLetter(c) || unicode.IsDigit(c)), strings.ContainsRune("_-.", c):
			case !alone:
				return fmt.Errorf("%q cannot be escaped where {{%s}} is inside a longer text, such as a DO block: "+
					"only ASCII letters, digits, and _ - . are safe there", c, placeholder)
			case !t.setsPassword() && (c > unicode.MaxASCII || strings.ContainsRune("'\"`\\", c)):
				return fmt.Errorf("%q may be interpreted as SQL where {{%s}} is passed on, as to a function: "+
					"only ASCII without quotes and backslashes is safe there", c, placeholder)
			}
		}
	}
	return nil
}

// ErrBackslash is the error for a backslash in a value for MySQL.
var ErrBackslash = errors.New("the meaning of a backslash depends on the server's sql_mode (NO_BACKSLASH_ESCAPES)")

// setsPassword reports whether the statement is of a kind that takes a password directly, such as CREATE ROLE. These do not pass their
// texts on to be read again.
func (t *Template) setsPassword() bool {
	switch t.verb {
	case "CREATE", "ALTER":
		return t.second == "ROLE" || t.second == "USER"
	case "SET":
		return t.second == "PASSWORD"
	}
	return t.verb == "GRANT"
}

// fillsQuotes reports whether the placeholder at index i is the whole content of a quoted text. A text with a prefix such as U& does not
// count, except for E.
func (t *Template) fillsQuotes(i int) bool {
	if i == 0 || i+1 == len(t.pieces) {
		return false
	}

	// The opening quote ends the piece before the placeholder, and the closing quote must be all of the piece after it.
	before, p, after := t.pieces[i-1], t.pieces[i], t.pieces[i+1]
	if before.quoting != bare || len(after.text) != 1 || after.quoting != p.quoting {
		return false
	}

	switch p.quoting {
	case single:
		// The byte before the opening quote would belong to a prefix.
		n := len(before.text)
		return after.text == "'" && (n < 2 || !touches(before.text[n-2]))
	case escaped:
		return after.text == "'"
	}

	// Double quotes make a text only in MySQL. In PostgreSQL they make a name.
	return p.quoting == double && t.syntax == MySQL && after.text == `"`
}
