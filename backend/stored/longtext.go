package stored

import (
	"bytes"
	"slices"
)

// MaxInline is the length up to which the LongText of a Collection is a part of the value's JSON, in bytes. A longer one is stored behind
// the JSON, since decoding it would slow down every read. Releases before 0.8.0 do not find it there, so it needs a feature level.
const MaxInline = 64 << 10

// endOfJSON precedes a long text. JSON never contains it.
var endOfJSON = []byte{0}

func (c Collection[T]) encode(v *T, name string) ([]byte, error) {
	if c.LongText == nil || len(*c.LongText(v)) <= MaxInline {
		return format(v, c.describe(name))
	}

	rest := *v
	*c.LongText(&rest) = ""
	data, err := format(&rest, c.describe(name))
	return slices.Concat(data, endOfJSON, []byte(*c.LongText(v))), err
}

func (c Collection[T]) decode(data []byte, v *T) error {
	data, text, found := bytes.Cut(data, endOfJSON)
	err := decode(data, v)
	if found && c.LongText != nil {
		*c.LongText(v) = string(text)
	}
	return err
}
