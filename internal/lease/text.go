package lease

import (
	"errors"
	"strings"
	"unicode"
)

// Printable returns s on one line, fit for a log, a header or a message. Characters that are not printable become spaces, and
// bytes that are not UTF-8 become "?".
func Printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, strings.ToValidUTF8(s, "?"))
}

// ErrorText returns the text of a backend's failure for clients: the message of an Error without its cause, on one line, without
// control characters, and at most MaxErrorText long.
func ErrorText(err error) string {
	if own, ok := errors.AsType[*Error](err); ok {
		return cutLine(own.Message)
	}
	return cutLine(err.Error())
}

// CauseText is ErrorText for logs. It includes the cause as the target worded it; the backend has already removed secrets.
func CauseText(err error) string { return cutLine(err.Error()) }

func cutLine(text string) string { return CutError(strings.TrimSpace(Printable(text))) }
