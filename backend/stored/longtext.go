package stored

import (
	"bytes"
	"slices"
)

// MaxInline is the length up to which the LongText of a Collection is a part of the value's JSON, in bytes. A longer one is stored behind
// the JSON, since decoding it would slow down every read.
const MaxInline = 64 << 10

// endOfJSON separates the JSON of a value from its long text. JSON never contains this byte.
var endOfJSON = []byte{0}

// encode returns a value as it is stored: its JSON, followed by the long text if that is longer than MaxInline.
func (c Collection[T]) encode(v *T, name string) ([]byte, error) {
	if c.LongText == nil || len(*c.LongText(v)) <= MaxInline {
		return format(v, c.describe(name))
	}

	// The text is removed from a copy, so that the caller's value does not change.
	rest := *v
	*c.LongText(&rest) = ""
	data, err := format(&rest, c.describe(name))
	return slices.Concat(data, endOfJSON, []byte(*c.LongText(v))), err
}

// decode reads what encode has written into v.
func (c Collection[T]) decode(data []byte, v *T) error {
	data, text, found := bytes.Cut(data, endOfJSON)
	err := decode(data, v)
	if found && c.LongText != nil {
		*c.LongText(v) = string(text)
	}
	return err
}
