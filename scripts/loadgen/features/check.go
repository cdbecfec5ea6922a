package features

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
)

// This file has the steps that look at an answer. A path, such as data.keys.0, names a field of one in JSON, and "" names all of it.

// text returns the answer as it was received, and that of a Go client as JSON.
func (c *call) text() []byte {
	if text, ok := c.answer.([]byte); ok {
		return text
	}
	return []byte(encode(c.answer))
}

// field returns a field of the answer. It fails if that is missing, null or an empty text.
func (c *call) field(path string) (value any, err error) {
	decoder := json.NewDecoder(bytes.NewReader(c.text()))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return nil, fmt.Errorf("decode the answer %.300q: %w", c.text(), err)
	}

	for name := range strings.FieldsFuncSeq(c.expand(path), func(r rune) bool { return r == '.' }) {
		value = member(value, name)
	}
	if value == nil || value == "" {
		return nil, fmt.Errorf("the answer has no %s: %.300s", path, c.text())
	}
	return value, nil
}

// member returns a member of an object or an element of an array; nil if there is none.
func member(value any, name string) any {
	switch value := value.(type) {
	case map[string]any:
		return value[name]
	case []any:
		if i, err := strconv.Atoi(name); err == nil && i < len(value) {
			return value[i]
		}
	}
	return nil
}

// has checks that the answer has a field.
func has(path string) step {
	return func(c *call) error {
		_, err := c.field(path)
		return err
	}
}

// keep stores a field of the answer in a variable.
func keep(variable, path string) step {
	return func(c *call) error {
		value, err := c.field(path)
		c.variables[variable] = fmt.Sprint(value)
		return err
	}
}

// equals checks the value of a field. Texts in want may name variables.
func equals(path string, want any) step {
	wanted := encode(want)
	return func(c *call) error {
		value, err := c.field(path)
		if err != nil {
			return err
		}
		if got, want := encode(value), c.expand(wanted); got != want {
			return fmt.Errorf("%s is %.150s, want %.150s", path, got, want)
		}
		return nil
	}
}

// counts checks the length of an array.
func counts(path string, want int) step {
	return func(c *call) error {
		value, err := c.field(path)
		if err != nil {
			return err
		}
		if array, ok := value.([]any); !ok || len(array) != want {
			return fmt.Errorf("%s has %d elements, want %d", path, len(array), want)
		}
		return nil
	}
}

// contains checks that the answer has a text.
func contains(text string) step { return containsTimes(text, 1) }

// containsTimes checks that the answer has a text at least n times.
func containsTimes(text string, n int) step {
	return func(c *call) error {
		if got := bytes.Count(c.text(), []byte(c.expand(text))); got < n {
			return fmt.Errorf("the answer has %.100q %d times, want %d: %.300q", c.expand(text), got, n, c.text())
		}
		return nil
	}
}

// lacks checks that the answer does not have a text.
func lacks(text string) step {
	return func(c *call) error {
		if at := bytes.Index(c.text(), []byte(c.expand(text))); at >= 0 {
			return fmt.Errorf("the answer has %.300q", c.text()[at:])
		}
		return nil
	}
}

// refused checks that a request gets a status of failure.
func refused(status int, request step) step {
	return func(c *call) error {
		err := request(c)
		if err == nil {
			return fmt.Errorf("a request has succeeded, want the status %d: %.300s", status, c.text())
		}
		if api.Status(err) != status {
			return fmt.Errorf("want the status %d: %w", status, err)
		}
		return nil
	}
}
