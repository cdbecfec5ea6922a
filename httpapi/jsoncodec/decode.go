package jsoncodec

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease/charset"
)

// These are the limits for one object (T21).
const (
	MaxStrings = 1000 // number of strings, including the names of members
	maxDepth   = 32   // levels of nesting
	maxNumber  = 64   // characters of one number
)

var (
	errUnexpectedEnd  = errors.New("unexpected EOF")
	errTooManyStrings = fmt.Errorf("more than %d strings", MaxStrings)
)

// decoder decodes one JSON object from an untrusted source. In addition to invalid JSON, it refuses a name that appears
// twice in an object, since parsers differ in which one they use, and any data after the object. Errors contain positions
// and names, but no values.
type decoder struct {
	data    []byte
	at      int // the offset in data of the next byte to read
	depth   int // the number of objects and lists that are open
	strings int // the number of strings so far, including names

	unwanted string // what is removed from the beginning of each string

	// These describe members of the outermost object, for a LimitError.
	current        string // the one that is being read
	largest        string // the one with the most strings so far
	largestStrings int    // the number of strings in largest
}

// LimitError is the error for an object with too many strings or levels.
type LimitError struct {
	Limit  string // what an object may have, such as "32 levels"
	Member string // the member of the outermost object that is to blame; "" if no single one is
	text   string // the result of Error
}

func (e *LimitError) Error() string { return e.text }

// DecodeObject returns the members of a JSON object; nil for an empty text and for null. Numbers are json.Number.
func DecodeObject(data []byte) (map[string]any, error) { return decode(&decoder{data: data}) }

// DecodeParameters is DecodeObject for settings and names, as opposed to data that is stored as it is. A byte-order mark at the beginning
// of a string comes from the file that a client has read, and is removed.
func DecodeParameters(data []byte) (map[string]any, error) {
	return decode(&decoder{data: data, unwanted: charset.Mark})
}

func decode(d *decoder) (map[string]any, error) {
	data := d.data
	d.space()
	if d.at == len(data) {
		return nil, nil
	}
	if !utf8.Valid(data) {
		return nil, errors.New("not valid UTF-8")
	}
	if data[d.at] != '{' && !d.startsWith("null") {
		return nil, d.notAnObject()
	}

	// The count is checked before the error, so that errTooManyStrings is replaced by an error that can name a member.
	v, err := d.value()
	if d.strings > MaxStrings {
		return nil, d.tooManyStrings()
	}
	if err != nil {
		return nil, err
	}

	d.space()
	if d.at != len(data) {
		return nil, fmt.Errorf("more than one JSON value: send one object; there is extra data at byte %d", d.at)
	}

	// The value is an object or null, and null gives a nil map.
	obj, _ := v.(map[string]any)
	return obj, nil
}

// tooManyStrings returns the error for an object with more than MaxStrings strings. It blames the member that has more than half of them,
// if there is one. That need not be the member in which the limit was reached.
func (d *decoder) tooManyStrings() error {
	err := &LimitError{Limit: fmt.Sprintf("%d strings, names included", MaxStrings), text: errTooManyStrings.Error()}
	if d.largestStrings > MaxStrings/2 {
		err.Member = d.largest
	}
	return err
}

// startsWith reports whether the unread data begins with word.
func (d *decoder) startsWith(word string) bool {
	return len(d.data)-d.at >= len(word) && string(d.data[d.at:d.at+len(word)]) == word
}

// notAnObject returns the error for a value that is not an object, with the text of Go's decoder.
func (d *decoder) notAnObject() error {
	kind := ""
	switch c := d.data[d.at]; {
	case c == '[':
		kind = "array"
	case c == '"':
		kind = "string"
	case c == 't' || c == 'f':
		kind = "bool"
	case c == '-' || (c >= '0' && c <= '9'):
		kind = "number"
	default:
		return d.invalid()
	}
	return fmt.Errorf("json: cannot unmarshal %s into Go value of type map[string]interface {}", kind)
}

// invalid returns the error for an unexpected byte at the current position, or for the end of the data.
func (d *decoder) invalid() error {
	if d.at >= len(d.data) {
		return errUnexpectedEnd
	}
	return fmt.Errorf("invalid character at byte %d", d.at)
}

// space skips white space.
func (d *decoder) space() {
	for d.at < len(d.data) {
		switch d.data[d.at] {
		case ' ', '\t', '\n', '\r':
			d.at++
		default:
			return
		}
	}
}

// take skips white space, and consumes the next byte if it is c. It reports whether it was.
func (d *decoder) take(c byte) bool {
	d.space()
	if d.at < len(d.data) && d.data[d.at] == c {
		d.at++
		return true
	}
	return false
}

// value reads a value of any kind.
func (d *decoder) value() (any, error) {
	d.space()
	if d.at == len(d.data) {
		return nil, errUnexpectedEnd
	}

	switch c := d.data[d.at]; {
	case c == '{' || c == '[':
		d.depth++
		if d.depth > maxDepth {
			limit := fmt.Sprintf("%d levels", maxDepth)
			return nil, &LimitError{Limit: limit, Member: d.current, text: "nested deeper than " + limit}
		}
		defer func() { d.depth-- }()

		d.at++
		if c == '{' {
			return d.object()
		}
		return d.list()
	case c == '"':
		return d.text()
	case c == 't':
		return true, d.word("true")
	case c == 'f':
		return false, d.word("false")
	case c == 'n':
		return nil, d.word("null")
	default:
		return d.number()
	}
}

// word consumes true, false or null, whichever w is.
func (d *decoder) word(w string) error {
	for i := range len(w) {
		if d.at >= len(d.data) || d.data[d.at] != w[i] {
			return d.invalid()
		}
		d.at++
	}
	return nil
}

// object reads the members of an object whose opening brace has been consumed.
func (d *decoder) object() (any, error) {
	obj := make(map[string]any)
	if d.take('}') {
		return obj, nil
	}

	for {
		d.space()
		if d.at == len(d.data) || d.data[d.at] != '"' {
			return nil, d.invalid()
		}
		name, err := d.text()
		if err != nil {
			return nil, err
		}

		if _, twice := obj[name]; twice {
			return nil, fmt.Errorf("%q appears twice", field.CleanText(name))
		}
		if !d.take(':') {
			return nil, d.invalid()
		}

		if obj[name], err = d.member(name); err != nil {
			return nil, err
		}
		if d.take('}') {
			return obj, nil
		}
		if !d.take(',') {
			return nil, d.invalid()
		}
	}
}

// member reads the value of a member. For members of the outermost object, it also notes what a LimitError needs.
func (d *decoder) member(name string) (any, error) {
	if d.depth > 1 {
		return d.value()
	}

	d.current = name
	before := d.strings
	v, err := d.value()
	if n := d.strings - before; n > d.largestStrings {
		d.largest, d.largestStrings = name, n
	}
	return v, err
}

// list reads the elements of a list whose opening bracket has been consumed.
func (d *decoder) list() (any, error) {
	list := []any{}
	if d.take(']') {
		return list, nil
	}

	for {
		item, err := d.value()
		if err != nil {
			return nil, err
		}
		list = append(list, item)
		if d.take(']') {
			return list, nil
		}
		if !d.take(',') {
			return nil, d.invalid()
		}
	}
}

// text reads a string. A string without escapes, which is nearly every one, is copied directly.
func (d *decoder) text() (string, error) {
	d.strings++
	if d.strings > MaxStrings {
		return "", errTooManyStrings
	}

	// Find the closing quote. Escapes are only skipped here, and left to encoding/json below.
	start, escaped := d.at, false
	for d.at++; d.at < len(d.data); d.at++ {
		switch c := d.data[d.at]; {
		case c == '\\':
			escaped = true
			d.at++
		case c < ' ':
			return "", d.invalid()
		case c == '"':
			d.at++
			if !escaped {
				return strings.TrimPrefix(string(d.data[start+1:d.at-1]), d.unwanted), nil
			}

			var s string
			if err := json.Unmarshal(d.data[start:d.at], &s); err != nil {
				return "", fmt.Errorf("invalid escape in the string at byte %d", start)
			}
			return strings.TrimPrefix(s, d.unwanted), nil
		}
	}
	return "", errUnexpectedEnd
}

// number reads a number, and returns its text as a json.Number.
func (d *decoder) number() (any, error) {
	// Take all bytes that can be part of a number, and let encoding/json check their order.
	start := d.at
	for d.at < len(d.data) && numberByte(d.data[d.at]) {
		d.at++
	}

	token := d.data[start:d.at]
	switch {
	case len(token) == 0:
		return nil, d.invalid()
	case len(token) > maxNumber:
		return nil, fmt.Errorf("the number at byte %d has more than %d characters", start, maxNumber)
	case !json.Valid(token):
		return nil, fmt.Errorf("invalid number at byte %d", start)
	}
	return json.Number(token), nil
}

func numberByte(c byte) bool {
	return (c >= '0' && c <= '9') || c == '-' || c == '+' || c == '.' || c == 'e' || c == 'E'
}
