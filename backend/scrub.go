package backend

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lazy"
)

// MaxErrorText limits, in bytes, how much of a target's error message an engine passes on (T12, no secrets in logs and errors).
const MaxErrorText = 256

// urlQuery matches the query of a URL or path in a text. Its first group is what comes before the query.
var urlQuery = lazy.Regexp(`(/[^\s"<>?]*)\?[^\s"<>=]+=[^\s"<>]*`)

// Scrub prepares a text that may contain a target's message for the log and for the error of a lease: it removes the secrets
// and the queries of URLs, which may hold one, puts all on one line and limits the length.
func Scrub(text string, secrets []string) string {
	return shorten(urlQuery().ReplaceAllString(withoutSecrets(text, secrets), "$1"))
}

// ScrubUserMessage is Scrub for a text that a target has written for the caller: its links stay whole.
func ScrubUserMessage(text string, secrets []string) string {
	return shorten(withoutSecrets(text, secrets))
}

// withoutSecrets replaces each of the secrets in text with "[redacted]". It also finds a secret that is quoted in JSON, up to maxNesting
// times over. Encoders differ in what they escape, so it decodes the text and does not encode the secret. The text keeps its escapes unless
// they hide a secret.
func withoutSecrets(text string, secrets []string) string {
	const maxNesting = 3

	// The longest come first, since one may contain another.
	secrets = slices.SortedFunc(slices.Values(secrets), func(a, b string) int { return len(b) - len(a) })
	parts := splitAt([]string{strings.ToValidUTF8(text, "?")}, secrets)

	// Each round decodes one level of escapes. More parts than before mean that it has uncovered a secret.
	decoded := slices.Clone(parts)
	for range maxNesting {
		for i, part := range decoded {
			decoded[i] = jsonEscapes().ReplaceAllStringFunc(part, unescape)
		}
		if decoded = splitAt(decoded, secrets); len(decoded) > len(parts) {
			parts = slices.Clone(decoded)
		}
	}
	return strings.Join(parts, "[redacted]")
}

// splitAt returns what lies between the secrets in parts.
func splitAt(parts, secrets []string) []string {
	for _, secret := range secrets {
		if secret == "" {
			continue
		}
		var smaller []string
		for _, part := range parts {
			smaller = append(smaller, strings.Split(part, secret)...)
		}
		parts = smaller
	}
	return parts
}

// jsonEscapes matches a run of escapes, so that a surrogate pair stays together.
var jsonEscapes = lazy.Regexp(`(?:\\(?:["\\/bfnrt]|u[0-9A-Fa-f]{4}))+`)

// unescape decodes a match of jsonEscapes.
func unescape(escapes string) (text string) {
	// The error is ignored, because jsonEscapes matches only valid escapes.
	_ = json.Unmarshal([]byte(`"`+escapes+`"`), &text)
	return text
}

// shorten puts a text on one line, and cuts it to MaxErrorText bytes without splitting a character.
func shorten(text string) string {
	text = strings.Join(strings.Fields(field.CleanText(text)), " ")
	if len(text) > MaxErrorText {
		text = strings.ToValidUTF8(text[:MaxErrorText], "")
	}
	return text
}
