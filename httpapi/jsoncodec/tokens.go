package jsoncodec

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/go-json-experiment/json/jsontext"
)

// tokens reads JSON from memory, without copying it.
type tokens struct {
	jsontext.Decoder
	data   []byte
	buffer bytes.Buffer
}

var idleTokens = sync.Pool{New: func() any { return new(tokens) }}

// These options leave duplicate names to the callers, which have a better message and a map of the names anyway. They also let an escape
// name half of a surrogate pair, as encoding/json does.
var (
	anyNames   = jsontext.AllowDuplicateNames(true)
	anyEscapes = jsontext.AllowInvalidUTF8(true)
)

// openTokens returns a reader of data, which the caller must close.
func openTokens(data []byte) *tokens {
	t := idleTokens.Get().(*tokens)
	t.reset(data)
	return t
}

func (t *tokens) reset(data []byte) {
	t.data, t.buffer = data, *bytes.NewBuffer(data)
	t.Reset(&t.buffer, anyNames, anyEscapes)
}

// close makes the reader available again, without its reference to the data.
func (t *tokens) close() {
	t.reset(nil)
	idleTokens.Put(t)
}

// next reads a token, which is valid until the next read.
func (t *tokens) next() (jsontext.Token, error) {
	token, err := t.ReadToken()
	return token, withoutValues(err)
}

// skip passes over a value, and returns its part of the data.
func (t *tokens) skip() ([]byte, error) {
	value, err := t.ReadValue()
	if err != nil {
		return nil, withoutValues(err)
	}

	end := int(t.InputOffset())
	return t.data[end-len(value) : end], nil
}

// checkEnd returns an error if anything but white space follows what has been read.
func (t *tokens) checkEnd() error {
	if rest := trimSpace(t.data[t.InputOffset():]); len(rest) > 0 {
		return fmt.Errorf("more than one JSON value: send one object; there is extra data at byte %d", len(t.data)-len(rest))
	}
	return nil
}

// trimSpace removes JSON's white space from the beginning of data.
func trimSpace(data []byte) []byte { return bytes.TrimLeft(data, " \t\r\n") }

// withoutValues replaces an error of package jsontext, whose text quotes the input.
func withoutValues(err error) error {
	if err == nil {
		return nil
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok && !errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("invalid character at byte %d", syntax.ByteOffset)
	}
	return io.ErrUnexpectedEOF
}
