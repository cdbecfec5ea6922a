package jsoncodec

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/leasehold/leasehold/internal/charset"
)

// These are the limits for one object (T21).
const (
	MaxStrings = 1000 // number of strings, including the names of members
	maxDepth   = 32   // levels of nesting
	maxNumber  = 64   // characters of one number
)

var errTooManyStrings = fmt.Errorf("more than %d strings", MaxStrings)

// decoder decodes one JSON object from an untrusted source. In addition to invalid JSON, it refuses a name that appears twice in an object,
// since parsers differ in which one they use, and any data after the object.
type decoder struct {
	*tokens
	strings  int    // the number of strings so far, including names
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
func DecodeObject(data []byte) (map[string]any, error) { return decode(data, "") }

// DecodeParameters is DecodeObject for settings and names, as opposed to data that is stored as it is. A byte-order mark at the beginning
// of a string comes from the file that a client has read, and is removed.
func DecodeParameters(data []byte) (map[string]any, error) { return decode(data, charset.Mark) }

func decode(data []byte, unwanted string) (map[string]any, error) {
	if len(trimSpace(data)) == 0 {
		return nil, nil
	}
	if !utf8.Valid(data) {
		return nil, errors.New("not valid UTF-8")
	}

	d := decoder{tokens: openTokens(data), unwanted: unwanted}
	defer d.close()

	// This error has the text of Go's decoder, as it has in Vault.
	if kind, isOther := otherKinds[d.PeekKind()]; isOther {
		return nil, fmt.Errorf("json: cannot unmarshal %s into Go value of type map[string]interface {}", kind)
	}

	// The count is checked before the error, so that errTooManyStrings is replaced by an error that can name a member.
	v, err := d.value()
	if d.strings > MaxStrings {
		return nil, d.tooManyStrings()
	}
	if err != nil {
		return nil, err
	}

	if err := d.checkEnd(); err != nil {
		return nil, err
	}

	// The value is an object or null, and null gives a nil map.
	obj, _ := v.(map[string]any)
	return obj, nil
}

// otherKinds names the values that are neither an object nor null.
var otherKinds = map[jsontext.Kind]string{'[': "array", '"': "string", 't': "bool", 'f': "bool", '0': "number"}

// tooManyStrings returns the error for an object with more than MaxStrings strings. It blames the member that has more than half of them,
// if there is one. That need not be the member in which the limit was reached.
func (d *decoder) tooManyStrings() error {
	err := &LimitError{Limit: fmt.Sprintf("%d strings, names included", MaxStrings), text: errTooManyStrings.Error()}
	if d.largestStrings > MaxStrings/2 {
		err.Member = d.largest
	}
	return err
}

// value reads a value of any kind.
func (d *decoder) value() (any, error) {
	token, err := d.next()
	if err != nil {
		return nil, err
	}
	if d.StackDepth() > maxDepth {
		limit := fmt.Sprintf("%d levels", maxDepth)
		return nil, &LimitError{Limit: limit, Member: d.current, text: "nested deeper than " + limit}
	}

	switch token.Kind() {
	case '{':
		return d.object()
	case '[':
		return d.list()
	case '"':
		return d.text(token)
	case '0':
		return d.number(token)
	case 'n':
		return nil, nil
	}
	return token.Bool(), nil
}

// object reads the members of an object whose opening brace has been read.
func (d *decoder) object() (any, error) {
	obj := make(map[string]any)
	for {
		token, err := d.next()
		if err != nil || token.Kind() == '}' {
			return obj, err
		}

		name, err := d.text(token)
		if err != nil {
			return nil, err
		}
		if _, twice := obj[name]; twice {
			return nil, errTwice(name)
		}

		if obj[name], err = d.member(name); err != nil {
			return nil, err
		}
	}
}

// member reads the value of a member. For members of the outermost object, it also notes what a LimitError needs.
func (d *decoder) member(name string) (any, error) {
	if d.StackDepth() > 1 {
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

// list reads the elements of a list whose opening bracket has been read.
func (d *decoder) list() (any, error) {
	list := []any{}
	for d.PeekKind() != ']' {
		item, err := d.value()
		if err != nil {
			return nil, err
		}
		list = append(list, item)
	}

	_, err := d.next()
	return list, err
}

// text counts a string, and returns it.
func (d *decoder) text(token jsontext.Token) (string, error) {
	d.strings++
	if d.strings > MaxStrings {
		return "", errTooManyStrings
	}
	return strings.TrimPrefix(token.String(), d.unwanted), nil
}

// number returns the text of a number that has just been read.
func (d *decoder) number(token jsontext.Token) (json.Number, error) {
	text := token.String()
	if len(text) > maxNumber {
		return "", fmt.Errorf("the number at byte %d has more than %d characters", int(d.InputOffset())-len(text), maxNumber)
	}
	return json.Number(text), nil
}
