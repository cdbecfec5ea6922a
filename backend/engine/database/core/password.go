package core

import (
	"io"
	"strings"

	"github.com/leasehold/leasehold/backend/naming"
)

// passwordLen is the length of a password from NewPassword, including its dash. The other characters have 136 bits of entropy.
const passwordLen = 24

// NewPassword returns a password that meets common rules: upper and lower case, digits, and a dash that is neither first nor
// last.
func NewPassword(random io.Reader) (string, error) {
	for {
		text, err := naming.RandomText(random, passwordLen-1)
		if err != nil {
			return "", err
		}

		// A text that lacks one of the three kinds of characters is drawn again.
		capitals, small, digits := naming.Alphabet[:26], naming.Alphabet[26:52], naming.Alphabet[52:]
		if strings.ContainsAny(text, capitals) && strings.ContainsAny(text, small) && strings.ContainsAny(text, digits) {
			at := passwordLen / 2
			return text[:at] + "-" + text[at:], nil
		}
	}
}
