package audit

import (
	"encoding/json"
	"strconv"
	"unicode"
	"unicode/utf8"
)

// appendText appends s as a JSON string in which everything that is not printable is escaped. So no reader mistakes a part
// of it for the end of the line, and no terminal for a command (T14).
func appendText(b []byte, s string) []byte {
	b = append(b, '"')
	start := 0
	for i := 0; i < len(s); {
		if c := s[i]; c >= ' ' && c < 0x7f && c != '"' && c != '\\' {
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(s[i:])
		if r >= utf8.RuneSelf && r != utf8.RuneError && unicode.IsPrint(r) {
			i += size
			continue
		}
		b = append(b, s[start:i]...)
		if r == '"' || r == '\\' {
			b = append(b, '\\', byte(r))
		} else {
			b = appendEscaped(b, r)
		}
		i += size
		start = i
	}
	b = append(b, s[start:]...)
	return append(b, '"')
}

// appendEscaped appends \uXXXX, or a surrogate pair if r needs one.
func appendEscaped(b []byte, r rune) []byte {
	if r > 0xffff {
		r -= 0x10000
		return appendEscaped(appendEscaped(b, 0xd800+(r>>10)), 0xdc00+(r&0x3ff))
	}
	const digits = "0123456789abcdef"
	return append(b, '\\', 'u', digits[r>>12&0xf], digits[r>>8&0xf], digits[r>>4&0xf], digits[r&0xf])
}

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
// number. All other numbers are not hashed, as in Vault.
var secretNumbers = map[string]bool{
	"password": true, "passphrase": true, "pin": true, "token": true, "secret": true, "secret_id": true,
	"secret_key": true, "private_key": true, "input": true,
}

// jsonHasher copies valid JSON with its strings hashed. Names are not hashed, since they explain the values. White space is
// omitted.
type jsonHasher struct {
	hash *hasher // nil if nothing is hashed
	in   []byte
	at   int
}

// append appends the hashed form of text to b.
func (c *jsonHasher) append(b []byte, text []byte) []byte {
	c.in, c.at = text, 0
	return c.value(b, "")
}

func (c *jsonHasher) space() {
	for c.at < len(c.in) {
		switch c.in[c.at] {
		case ' ', '\t', '\r', '\n':
			c.at++
		default:
			return
		}
	}
}

// next skips white space and returns the next byte, 0 at the end.
func (c *jsonHasher) next() byte {
	c.space()
	if c.at < len(c.in) {
		return c.in[c.at]
	}
	return 0
}

func (c *jsonHasher) value(b []byte, name string) []byte {
	switch c.next() {
	case '{':
		return c.members(b, '}')
	case '[':
		return c.members(b, ']')
	case '"':
		text := c.text()
		if c.hash == nil {
			return appendText(b, text)
		}
		return c.hashed(b, text)
	}
	start := c.at
	for c.at < len(c.in) && !ends(c.in[c.at]) {
		c.at++
	}
	word := c.in[start:c.at]
	if c.hash != nil && secretNumbers[name] && len(word) > 0 && (word[0] == '-' || (word[0] >= '0' && word[0] <= '9')) {
		return c.hashed(b, string(word))
	}
	return append(b, word...)
}

// ends reports whether ch ends a number or a literal.
func ends(ch byte) bool {
	switch ch {
	case ' ', '\t', '\r', '\n', ',', ']', '}':
		return true
	}
	return false
}

func (c *jsonHasher) hashed(b []byte, text string) []byte {
	b = append(b, '"')
	b = c.hash.append(b, text)
	return append(b, '"')
}

// members copies an object or a list.
func (c *jsonHasher) members(b []byte, end byte) []byte {
	b = append(b, c.in[c.at])
	c.at++
	for first := true; ; first = false {
		switch ch := c.next(); {
		case ch == end || ch == 0:
			c.at++
			return append(b, end)
		case ch == ',':
			c.at++
		}
		if !first {
			b = append(b, ',')
		}
		name := ""
		if end == '}' {
			if c.next() != '"' {
				return append(b, end) // not JSON, which cannot happen: the input was checked
			}
			name = c.text()
			b = append(appendText(b, name), ':')
			if c.next() == ':' {
				c.at++
			}
		}
		before := c.at
		b = c.value(b, name)
		if c.at == before {
			return append(b, end) // not JSON, again
		}
	}
}

// text reads the string at the current position.
func (c *jsonHasher) text() string {
	start, escaped := c.at, false
	for c.at++; c.at < len(c.in) && c.in[c.at] != '"'; c.at++ {
		if c.in[c.at] == '\\' {
			escaped = true
			c.at++
		}
	}
	c.at = min(c.at+1, len(c.in))
	if !escaped {
		return string(c.in[min(start+1, c.at-1) : c.at-1])
	}
	var s string
	if err := json.Unmarshal(c.in[start:c.at], &s); err != nil {
		return "" // not JSON, which cannot happen: the input was checked
	}
	return s
}

// elided returns the data of a list with the number of entries in place of the entries.
func elided(data []byte) []byte {
	var members map[string]json.RawMessage
	if json.Unmarshal(data, &members) != nil || members == nil {
		return data
	}
	for _, name := range [...]string{"keys", "key_info"} {
		var list []json.RawMessage
		var info map[string]json.RawMessage
		switch text := members[name]; {
		case text == nil:
		case json.Unmarshal(text, &list) == nil:
			members[name] = strconv.AppendInt(nil, int64(len(list)), 10)
		case json.Unmarshal(text, &info) == nil:
			members[name] = strconv.AppendInt(nil, int64(len(info)), 10)
		}
	}
	short, err := json.Marshal(members)
	if err != nil {
		return data
	}
	return short
}
