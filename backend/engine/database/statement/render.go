package statement

import (
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
)

// plain matches values that need no escaping. Nothing can be escaped in comments, or in dollar quotes, which may contain code. So fit
// allows only verifiers there, and plain values without "--".
var plain = lazy.Regexp(`^[A-Za-z0-9_]([A-Za-z0-9_.:+@ -]*[A-Za-z0-9_])?$`)

// verifier matches a SCRAM verifier, which is as safe as a plain value. A colon follows each of its dollar signs before the next one, so
// none of them begins a tag. It can end neither quotes nor a comment.
var verifier = lazy.Regexp(`^SCRAM-SHA-256\$[0-9]+:[A-Za-z0-9+/]+=+\$[A-Za-z0-9+/]+=:[A-Za-z0-9+/]+=$`)

// Render replaces the placeholders by values. Inside quotes, a value is escaped for them. Outside, "name" and "username" become a
// quoted name, and all others a quoted text. It returns an error if a placeholder has no value, or if a value is not allowed in
// its position.
func (t *Template) Render(values map[string]string) (string, error) {
	var b strings.Builder
	for i, p := range t.pieces {
		if p.placeholder == "" {
			b.WriteString(p.text)
			continue
		}

		value, ok := values[p.placeholder]
		if !ok {
			return "", fmt.Errorf("the placeholder {{%s}} has no value here", p.placeholder)
		}
		text, err := t.syntax.fit(p, value)
		if err != nil {
			return "", err
		}

		// In plain quotes, the meaning of a backslash depends on standard_conforming_strings. So the opening quote, which is already
		// written, is replaced by E'.
		if p.quoting == single && t.syntax == PostgreSQL && strings.Contains(value, `\`) && t.fillsQuotes(i) {
			before := strings.TrimSuffix(b.String(), "'")
			b.Reset()
			text = before + "E'" + t.syntax.escape(value, '\'', true)
		}
		if p.quoting == bare {
			text = apart(b.String(), text, t.pieces[i+1:])
		}

		b.WriteString(text)
	}
	return b.String(), nil
}

// apart adds spaces around a quoted value if the text next to it would change its meaning: an adjacent quote would become part of
// it, and a letter before it would be read as a prefix such as E.
func apart(before, text string, after []piece) string {
	if before != "" && touches(before[len(before)-1]) {
		text = " " + text
	}
	if len(after) > 0 && (after[0].placeholder != "" || (after[0].text != "" && touches(after[0].text[0]))) {
		text += " "
	}
	return text
}

// touches reports whether a byte next to a quoted value might change its meaning.
func touches(c byte) bool {
	switch {
	case c >= '0' && c <= '9', c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= 0x80:
		return true
	}
	return strings.IndexByte("'\"`_$&", c) >= 0
}

// fit returns value escaped or quoted for the position of the placeholder p, or an error if it is not safe there.
func (s Syntax) fit(p piece, value string) (string, error) {
	if strings.IndexByte(value, 0) >= 0 {
		return "", errors.New("a value contains a NUL byte")
	}

	// A server that is older than a version comment looks only for its end, and pays no attention to quotes.
	if p.versioned && (strings.Contains(value, "/") || strings.HasSuffix(value, "*")) {
		return "", fmt.Errorf("{{%s}} is in a version comment, which its value could end: move it out", p.placeholder)
	}

	switch p.quoting {
	case single:
		return s.escape(value, '\'', s == MySQL), nil
	case escaped:
		return s.escape(value, '\'', true), nil
	case double:
		return s.escape(value, '"', s == MySQL), nil
	case backtick:
		return s.escape(value, '`', false), nil
	case bare:
		if p.placeholder == "name" || p.placeholder == "username" {
			return s.QuoteName(value), nil
		}
		return s.QuoteText(value), nil
	}

	// Only dollar quotes and comments remain. Two dashes would begin a comment in the code within dollar quotes.
	if (!plain().MatchString(value) && !verifier().MatchString(value)) || strings.Contains(value, "--") {
		return "", fmt.Errorf("{{%s}} is in %s, where its value cannot be escaped: move it out", p.placeholder, p.quoting)
	}
	return value, nil
}

// escape doubles the quotes in value, and with backslash also the backslashes.
func (Syntax) escape(value string, quote byte, backslash bool) string {
	if backslash {
		value = strings.ReplaceAll(value, `\`, `\\`)
	}
	return strings.ReplaceAll(value, string(quote), string(quote)+string(quote))
}

// QuoteName returns name as an identifier; in MySQL, where user names are texts, as a text.
func (s Syntax) QuoteName(name string) string {
	if s == MySQL {
		return s.QuoteText(name)
	}
	return `"` + s.escape(name, '"', false) + `"`
}

// QuoteText returns text as a literal. In PostgreSQL, a text with a backslash gets a form that does not depend on the server's
// settings.
func (s Syntax) QuoteText(text string) string {
	switch {
	case s == MySQL:
		return "'" + s.escape(text, '\'', true) + "'"

	// The space keeps the E from joining a word before it.
	case strings.Contains(text, `\`):
		return " E'" + s.escape(text, '\'', true) + "'"
	}
	return "'" + s.escape(text, '\'', false) + "'"
}
