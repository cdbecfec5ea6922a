package jsoncodec

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/backend/field"
)

// Elements returns the texts of the elements of the list that an object has under name, without decoding them, so that a fault in one of
// them does not affect the others. Other members of the object are returned as the text of an object. If the list has more than
// limit elements, the error is ErrTooMany.
func Elements(data []byte, name string, limit int) (elements [][]byte, others []byte, err error) {
	d := &decoder{data: data}
	if !d.take('{') {
		return nil, nil, fmt.Errorf("no object that begins with {%q: [", name)
	}

	var members [][]byte
	found := false
	for first := true; !d.take('}'); first = false {
		if !first && !d.take(',') {
			return nil, nil, d.invalid()
		}

		// Read the name of the member, and the colon after it.
		d.space()
		if d.at == len(data) || data[d.at] != '"' {
			return nil, nil, d.invalid()
		}
		start := d.at
		member, err := d.text()
		if err != nil {
			return nil, nil, err
		}
		if !d.take(':') {
			return nil, nil, d.invalid()
		}

		switch {
		case member != name:
			_, err = d.skip()
			members = append(members, data[start:d.at])
		case found:
			err = fmt.Errorf("%q appears twice", field.CleanText(name))
		default:
			found = true
			elements, err = d.elements(name, limit)
		}
		if err != nil {
			return nil, nil, err
		}
	}

	d.space()
	if d.at != len(data) {
		return nil, nil, fmt.Errorf("more than one JSON value: send one object; there is extra data at byte %d", d.at)
	}
	if !found {
		return nil, nil, fmt.Errorf("%q is missing", name)
	}
	return elements, fmt.Appendf(nil, "{%s}", bytes.Join(members, []byte(","))), nil
}

// ErrTooMany means that a list has more elements than allowed.
var ErrTooMany = errors.New("too many elements")

// elements reads a list of at most limit elements, and returns their texts. name is the member that it belongs to, for errors.
func (d *decoder) elements(name string, limit int) ([][]byte, error) {
	if !d.take('[') {
		return nil, fmt.Errorf("%q is not a list", name)
	}

	var list [][]byte
	if d.take(']') {
		return list, nil
	}

	for {
		text, err := d.skip()
		if err != nil {
			return nil, err
		}
		if len(list) == limit {
			return nil, ErrTooMany
		}
		list = append(list, text)

		if d.take(']') {
			return list, nil
		}
		if !d.take(',') {
			return nil, d.invalid()
		}
	}
}

// skip passes over one value and returns its text. It checks only what is needed to find the end.
func (d *decoder) skip() ([]byte, error) {
	d.space()
	start, depth := d.at, 0
	for d.at < len(d.data) {
		switch c := d.data[d.at]; c {
		case '"':
			if err := d.skipText(); err != nil {
				return nil, err
			}
			continue
		case '{', '[':
			depth++
		case '}', ']', ',':
			// Outside of all brackets, the character follows a string, a number or a word, and is no part of it.
			if depth == 0 {
				if d.at == start {
					return nil, d.invalid()
				}
				return d.data[start:d.at], nil
			}

			// A comma inside of brackets closes nothing. The break only leaves the switch.
			if c == ',' {
				break
			}
			depth--
			if depth == 0 {
				d.at++
				return d.data[start:d.at], nil
			}
		}
		d.at++
	}
	return nil, errUnexpectedEnd
}

// skipText passes over the string whose opening quote is at the current position.
func (d *decoder) skipText() error {
	for d.at++; d.at < len(d.data); d.at++ {
		switch d.data[d.at] {
		case '\\':
			d.at++
		case '"':
			d.at++
			return nil
		}
	}
	return errUnexpectedEnd
}
