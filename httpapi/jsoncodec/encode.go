package jsoncodec

import (
	"encoding/json"
	"unicode/utf8"
)

// AppendErrors appends the body of an error response in Vault's format.
func AppendErrors(b []byte, texts []string) []byte { return AppendErrorsWithHint(b, texts, "") }

// AppendErrorsWithHint is AppendErrors with the key hint, unless that is empty.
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

// AppendString appends a string. An ASCII string that needs no escapes, which is nearly every one, is copied directly.
func AppendString(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c == '"' || c == '\\' || c >= utf8.RuneSelf {
			// A string can always be encoded, so the error does not occur.
			quoted, err := json.Marshal(s)
			if err != nil {
				quoted = []byte(`""`)
			}
			return append(b, quoted...)
		}
	}

	b = append(b, '"')
	b = append(b, s...)
	return append(b, '"')
}

// AppendMembers appends the members of an encoded object, each followed by a comma, except for those in without. object
// must come from json.Marshal; null has no members.
func AppendMembers(b, object []byte, without map[string]bool) []byte {
	// start is the offset of the current member. The first one begins after the opening brace.
	depth, start, quoted := 0, 1, false
	for i := 0; i < len(object); i++ {
		switch ch := object[i]; {
		case ch == '\\':
			// The next byte is escaped, and cannot end the string.
			i++
		case ch == '"':
			quoted = !quoted
		case quoted:
			// Brackets and commas inside a string have no meaning.
		case ch == '{' || ch == '[':
			depth++
		case ch == ',' && depth == 1:
			b = appendMember(b, object[start:i], without)
			start = i + 1
		case ch == '}' || ch == ']':
			depth--
			if depth == 0 {
				return appendMember(b, object[start:i], without)
			}
		}
	}

	// Only null comes here, since an object ends at its closing brace.
	return b
}

// appendMember appends a member and a comma, unless its name is in without. The member of an empty object is empty, and nothing is appended
// for it.
func appendMember(b, member []byte, without map[string]bool) []byte {
	// The name lies between the quote at offset 0 and the next one.
	for i := 1; i < len(member); i++ {
		if member[i] != '"' {
			continue
		}
		if without[string(member[1:i])] {
			return b
		}
		b = append(b, member...)
		return append(b, ',')
	}
	return b
}
