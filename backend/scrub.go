package backend

import (
	"encoding/json"
	"regexp"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
)

// MaxErrorText limits, in bytes, how much of a target's error message an engine passes on (T12, no secrets in logs and errors).
const MaxErrorText = 256

// urlQuery matches the query of a URL or path in a text. Its first group is what comes before the query.
var urlQuery = regexp.MustCompile(`(/[^\s"<>?]*)\?[^\s"<>=]+=[^\s"<>]*`)

// Scrub prepares a text that may contain a target's message for the log and for the error of a lease: it removes the secrets
// and the queries of URLs, which may hold one, puts all on one line and limits the length.
func Scrub(text string, secrets []string) string {
	return shorten(urlQuery.ReplaceAllString(withoutSecrets(text, secrets), "$1"))
}

// ScrubUserMessage is Scrub for a text that a target has written for the caller: its links stay whole.
func ScrubUserMessage(text string, secrets []string) string {
	return shorten(withoutSecrets(text, secrets))
}

func withoutSecrets(text string, secrets []string) string {
	text = strings.ToValidUTF8(text, "?")
	for _, secret := range secrets {
		if secret == "" {
			continue
		}
		// A target may quote it in JSON, with or without escapes for HTML.
		encoded, _ := json.Marshal(secret)
		for _, quoted := range []string{string(encoded), strconv.Quote(secret)} {
			if escaped := quoted[1 : len(quoted)-1]; escaped != secret {
				text = strings.ReplaceAll(text, escaped, "[redacted]")
			}
		}
		text = strings.ReplaceAll(text, secret, "[redacted]")
	}
	return text
}

func shorten(text string) string {
	text = strings.Join(strings.Fields(field.CleanText(text)), " ")
	if len(text) > MaxErrorText {
		text = strings.ToValidUTF8(text[:MaxErrorText], "")
	}
	return text
}
