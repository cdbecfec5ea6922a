package jsoncodec

import (
	"bytes"
	"encoding/json"

	"github.com/go-json-experiment/json/jsontext"
)

// AppendErrorsWithHint appends the body of an error response in Vault's format, with the key hint unless that is empty.
func AppendErrorsWithHint(b []byte, texts []string, hint string) []byte {
	b = append(b, `{"errors":`...)
	b = AppendStrings(b, texts)
	if hint != "" {
		b = append(b, `,"hint":`...)
		b = AppendString(b, hint)
	}
	return append(b, '}', '\n')
}

// AppendStrings appends a list of strings.
func AppendStrings(b []byte, list []string) []byte {
	b = append(b, '[')
	for i, text := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = AppendString(b, text)
	}
	return append(b, ']')
}

// AppendString appends a string.
func AppendString(b []byte, s string) []byte {
	// The only error is that invalid UTF-8 was replaced.
	b, _ = jsontext.AppendQuote(b, s)
	return b
}

// EscapeHTML returns JSON with <, > and & as escapes, as json.Marshal writes them. If it has none of them, the result is text itself.
func EscapeHTML(text []byte) []byte {
	// Three searches for one byte are many times as fast as one search for three.
	escapes := bytes.Count(text, []byte("<")) + bytes.Count(text, []byte(">")) + bytes.Count(text, []byte("&"))
	if escapes == 0 {
		return text
	}

	var escaped bytes.Buffer
	escaped.Grow(len(text) + escapes*len(`u003c`))
	json.HTMLEscape(&escaped, text)
	return escaped.Bytes()
}

// AppendMembers appends the members of an encoded object, each followed by a comma, except for those in without. object must be valid JSON;
// null has no members.
func AppendMembers(b, object []byte, without map[string]bool) []byte {
	t := openTokens(object)
	defer t.close()

	// The first token is the opening brace, or null.
	_, _ = t.next()
	for t.PeekKind() == '"' {
		name, _ := t.skip()
		value, _ := t.skip()
		if !without[string(bytes.Trim(name, `"`))] {
			b = append(append(b, name...), ':')
			b = append(append(b, value...), ',')
		}
	}
	return b
}
