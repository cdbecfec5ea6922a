package audit

import (
	"encoding/json"
	"slices"
	"strconv"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// appendText appends s as a JSON string in which everything that is not printable is escaped. So no reader takes a part of it for the end
// of the line, and no terminal takes one for a command (T14).
func appendText(b []byte, s string) []byte {
	b = append(b, '"')

	// Text that needs no escape is copied in runs. The current run begins at runStart.
	runStart := 0
	for i := 0; i < len(s); {
		if isPlainASCII(s[i]) {
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(s[i:])
		if isPlainNonASCII(r) {
			i += size
			continue
		}

		b = append(b, s[runStart:i]...)
		if r == '"' || r == '\\' {
			b = append(b, '\\', byte(r))
		} else {
			b = appendEscaped(b, r)
		}
		i += size
		runStart = i
	}

	b = append(b, s[runStart:]...)
	return append(b, '"')
}

// isPlainASCII reports whether c is an ASCII character that needs no escape.
func isPlainASCII(c byte) bool {
	printable := c >= ' ' && c <= '~'
	return printable && c != '"' && c != '\\'
}

// isPlainNonASCII reports whether r is a character beyond ASCII that needs no escape. RuneError needs one, since it also stands for
// invalid bytes, which must not be copied.
func isPlainNonASCII(r rune) bool {
	return r >= utf8.RuneSelf && r != utf8.RuneError && unicode.IsPrint(r)
}

// appendEscaped appends \uXXXX, or a surrogate pair if r needs one.
func appendEscaped(b []byte, r rune) []byte {
	if r > 0xffff {
		high, low := utf16.EncodeRune(r)
		b = appendEscaped(b, high)
		return appendEscaped(b, low)
	}

	const digits = "0123456789abcdef"
	return append(b, '\\', 'u', digits[r>>12&0xf], digits[r>>8&0xf], digits[r>>4&0xf], digits[r&0xf])
}

// appendTexts appends a JSON list of strings.
func appendTexts(b []byte, list []string) []byte {
	b = append(b, '[')
	for i, s := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendText(b, s)
	}
	return append(b, ']')
}

// secretNumbers are the names whose numeric values are hashed: clients send a password of digits as a string or as a
// number. Other numbers are hashed only in a user's data.
var secretNumbers = map[string]bool{
	"password": true, "passphrase": true, "pin": true, "token": true, "secret": true, "secret_id": true,
	"secret_key": true, "private_key": true, "input": true,
}

// jsonHasher copies valid JSON with its strings hashed. Names are not hashed, since they explain the values. White space is
// omitted.
type jsonHasher struct {
	hash *hasher // nil if nothing is hashed
	// allNumbers means that every number is hashed, except in the members at the top level that metadata names.
	allNumbers bool
	metadata   []string

	in         []byte
	pos        int  // the offset of the first byte that has not been read
	depth      int  // how many objects and lists are open
	inMetadata bool // pos is in a member that metadata names
}

// append appends the hashed form of text to b.
func (j *jsonHasher) append(b []byte, text []byte) []byte {
	j.in = text
	j.pos = 0
	return j.value(b, "")
}

// peek skips white space and returns the next byte without consuming it, 0 at the end.
func (j *jsonHasher) peek() byte {
	for j.pos < len(j.in) {
		c := j.in[j.pos]
		if !isSpace(c) {
			return c
		}
		j.pos++
	}
	return 0
}

// skip consumes the next byte after white space if it is c.
func (j *jsonHasher) skip(c byte) {
	if j.peek() == c {
		j.pos++
	}
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

// value copies one value. name is that of the member whose value it is, "" if there is none.
func (j *jsonHasher) value(b []byte, name string) []byte {
	hashing := j.hash != nil
	switch j.peek() {
	case '{':
		return j.members(b, '}')

	case '[':
		return j.members(b, ']')

	case '"':
		text := j.readString()
		if hashing {
			return j.hash.appendQuoted(b, text)
		}
		return appendText(b, text)

	default:
		word := j.readWord()
		isSecret := secretNumbers[name] || (j.allNumbers && !j.inMetadata)
		if hashing && isSecret && isNumber(word) {
			return j.hash.appendQuoted(b, string(word))
		}
		return append(b, word...)
	}
}

// readWord reads a number, true, false or null.
func (j *jsonHasher) readWord() []byte {
	start := j.pos
	for j.pos < len(j.in) && !endsWord(j.in[j.pos]) {
		j.pos++
	}
	return j.in[start:j.pos]
}

func endsWord(c byte) bool { return isSpace(c) || c == ',' || c == ']' || c == '}' }

// isNumber reports whether a result of readWord is a number.
func isNumber(word []byte) bool {
	if len(word) == 0 {
		return false
	}
	first := word[0]
	return first == '-' || (first >= '0' && first <= '9')
}

// members copies an object or a list, whose closing bracket is end. The input was checked to be JSON. Should it not be, the copy is
// closed where it cannot go on.
func (j *jsonHasher) members(b []byte, end byte) []byte {
	isObject := end == '}'
	b = append(b, j.in[j.pos])
	j.pos++

	j.depth++
	defer func() { j.depth-- }()

	for first := true; ; first = false {
		next := j.peek()
		if next == end || next == 0 {
			j.pos++
			return append(b, end)
		}

		j.skip(',')
		if !first {
			b = append(b, ',')
		}

		name := ""
		if isObject {
			if j.peek() != '"' {
				return append(b, end)
			}
			name = j.readString()
			j.skip(':')
			b = appendText(b, name)
			b = append(b, ':')
		}

		if j.depth == 1 {
			j.inMetadata = slices.Contains(j.metadata, name)
		}

		valueStart := j.pos
		b = j.value(b, name)
		if j.pos == valueStart {
			return append(b, end)
		}
	}
}

// readString reads and decodes the string at the current position.
func (j *jsonHasher) readString() string {
	start := j.pos
	hasEscapes := false
	j.pos++
	for j.pos < len(j.in) && j.in[j.pos] != '"' {
		if j.in[j.pos] == '\\' {
			hasEscapes = true
			j.pos++
		}
		j.pos++
	}

	// The calls of min matter only if the closing quote is missing.
	j.pos = min(j.pos+1, len(j.in))
	if !hasEscapes {
		textEnd := j.pos - 1
		textStart := min(start+1, textEnd)
		return string(j.in[textStart:textEnd])
	}

	var text string
	if err := json.Unmarshal(j.in[start:j.pos], &text); err != nil {
		return "" // not JSON, which cannot happen: the input was checked
	}
	return text
}

// elided returns the data of a list with the number of entries in place of the entries.
func elided(data []byte) []byte {
	var members map[string]json.RawMessage
	err := json.Unmarshal(data, &members)
	if err != nil || members == nil {
		return data
	}

	for _, name := range [...]string{"keys", "key_info"} {
		if count, ok := countEntries(members[name]); ok {
			members[name] = strconv.AppendInt(nil, int64(count), 10)
		}
	}

	short, err := json.Marshal(members)
	if err != nil {
		return data
	}
	return short
}

// countEntries returns the number of entries of a list or an object, and 0 for null. ok is false for anything else.
func countEntries(text json.RawMessage) (count int, ok bool) {
	if text == nil {
		return 0, false
	}

	var list []json.RawMessage
	if json.Unmarshal(text, &list) == nil {
		return len(list), true
	}

	var object map[string]json.RawMessage
	if json.Unmarshal(text, &object) == nil {
		return len(object), true
	}
	return 0, false
}
