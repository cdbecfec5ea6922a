package jsoncodec

import (
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/backend/field"
)

// ErrTooMany means that a list has more elements than allowed.
var ErrTooMany = errors.New("too many elements")

// Elements returns the texts of the elements of the list that an object has under name, without decoding them, so that one that exceeds a
// limit does not affect the others. Other members of the object are returned as the text of an object. If the list has more than limit
// elements, the error is ErrTooMany.
func Elements(data []byte, name string, limit int) (elements [][]byte, others []byte, err error) {
	t := openTokens(data)
	defer t.close()

	if first, err := t.next(); err != nil || first.Kind() != '{' {
		return nil, nil, fmt.Errorf("no object that begins with {%q: [", name)
	}

	others = []byte{'{'}
	found := false
	for {
		token, err := t.next()
		if err != nil {
			return nil, nil, err
		}
		if token.Kind() == '}' {
			break
		}

		switch member := token.String(); {
		case member != name:
			others, err = t.copyMember(others, member)
		case found:
			err = errTwice(name)
		default:
			found = true
			elements, err = t.elements(name, limit)
		}
		if err != nil {
			return nil, nil, err
		}
	}

	if err := t.checkEnd(); err != nil {
		return nil, nil, err
	}
	if !found {
		return nil, nil, fmt.Errorf("%q is missing", name)
	}
	return elements, append(others, '}'), nil
}

func errTwice(name string) error { return fmt.Errorf("%q appears twice", field.CleanText(name)) }

// copyMember adds a member with the next value to an object that is still open.
func (t *tokens) copyMember(object []byte, name string) ([]byte, error) {
	value, err := t.skip()
	if len(object) > len("{") {
		object = append(object, ',')
	}
	object = append(AppendString(object, name), ':')
	return append(object, value...), err
}

// elements reads a list of at most limit elements, and returns their texts. name is the member that it belongs to, for errors.
func (t *tokens) elements(name string, limit int) (list [][]byte, err error) {
	if first, err := t.next(); err != nil || first.Kind() != '[' {
		return nil, fmt.Errorf("%q is not a list", name)
	}

	for t.PeekKind() != ']' {
		text, err := t.skip()
		if err != nil {
			return nil, err
		}
		if len(list) == limit {
			return nil, ErrTooMany
		}
		list = append(list, text)
	}

	_, err = t.next()
	return list, err
}
