package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// read returns the value at the request's path in version 1, as it is stored; nil if there is none.
func read(req *backend.Request) (*backend.Response, error) {
	text, ok, err := req.Store.Get(req.Path)
	if err != nil || !ok {
		return nil, err
	}

	if err := checkStored(text); err != nil {
		return nil, err
	}
	return &backend.Response{Encoded: text, Duration: readAgain(req.Mount, text)}, nil
}

// checkStored returns an error for stored data that is not a value, such as the metadata that a read of version 1 finds if the mount has
// just been upgraded. The braces tell: the seal vouches for the rest, since only encodeValue produces values.
func checkStored(text []byte) error {
	if !bytes.HasPrefix(text, []byte("{")) || !bytes.HasSuffix(text, []byte("}")) {
		return unreadable(errors.New("not a JSON object"))
	}
	return nil
}

// parseStored decodes a stored value.
func parseStored(text []byte) (map[string]any, error) {
	value, err := field.ParseObject(text)
	if err != nil {
		return nil, unreadable(err)
	}
	return value, nil
}

func unreadable(cause error) error {
	return &lease.Error{Code: lease.Internal, Message: "the value cannot be read", Err: cause}
}

// readAgain returns the interval at which to read a stored value again. An entry in the value may exceed the mount's limits, since
// there is no lease to which they could apply. An entry that is not a duration is ignored.
func readAgain(m *lease.Mount, text []byte) time.Duration {
	interval, ok := member(text, "ttl")
	if !ok {
		interval, ok = member(text, "lease")
	}

	if ok {
		if d, err := field.ParseDuration(interval); err == nil {
			return d
		}
	}
	return m.Config.WithDefaults().DefaultTTL
}

// member returns a member of a stored value, without decoding the others. Its name must need no escapes.
func member(text []byte, name string) (value any, ok bool) {
	// Most values have the name nowhere, which a search shows many times as fast as a parser.
	quoted := []byte(`"` + name + `"`)
	if !bytes.Contains(text, quoted) {
		return nil, false
	}

	// The first token is the opening brace. After an error, the kind of the next one is invalid.
	dec := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true))
	_, _ = dec.ReadToken()
	for dec.PeekKind() == '"' {
		next, _ := dec.ReadValue()
		found := bytes.Equal(next, quoted)

		raw, err := dec.ReadValue()
		if err != nil {
			break
		}
		if found {
			alone, err := field.ParseObject(fmt.Appendf(nil, "{%s:%s}", quoted, []byte(raw)))
			return alone[name], err == nil
		}
	}
	return nil, false
}

// write replaces the value by all parameters of the request.
func write(ctx context.Context, req *backend.Request) error {
	if len(req.Params) == 0 {
		return lease.Errorf(lease.Invalid, "missing data fields")
	}
	text, err := encodeValue(req.Params)
	if err != nil {
		return err
	}
	return req.Store.Put(ctx, req.Path, text)
}

// encodeValue checks a value, and returns its stored form.
func encodeValue(value map[string]any) ([]byte, error) {
	if err := checkValue(value, 1); err != nil {
		return nil, err
	}

	text, err := field.FormatJSON(value)
	if err != nil {
		return nil, lease.Errorf(lease.Invalid, "value: not encodable as JSON: send a JSON object")
	}
	if len(text) > MaxValue {
		return nil, lease.Errorf(lease.TooLarge,
			"value: %d bytes as JSON, at most %d are allowed: split it over several paths", len(text), MaxValue)
	}
	return text, nil
}

// remove deletes the value; it is no error if there is none.
func remove(ctx context.Context, req *backend.Request) error {
	if req.Path == "" {
		return nil
	}
	return req.Store.Delete(ctx, req.Path)
}

// checkValue returns an error if a later read could fail or return another value: for nesting that is too deep, and for text that
// the encoding would change (a form can contain any bytes). Errors do not contain the value.
func checkValue(v any, level int) error {
	switch v := v.(type) {
	case string:
		return checkText(v)
	case map[string]any:
		if level > field.MaxDepth {
			return errTooDeep
		}
		for name, member := range v {
			if err := checkText(name); err != nil {
				return err
			}
			if err := checkValue(member, level+1); err != nil {
				return err
			}
		}
	case []any:
		if level > field.MaxDepth {
			return errTooDeep
		}
		for _, item := range v {
			if err := checkValue(item, level+1); err != nil {
				return err
			}
		}
	}
	return nil
}

var errTooDeep = lease.Errorf(lease.Invalid, "value: nested deeper than %d levels: flatten it", field.MaxDepth)

func checkText(s string) error {
	if !utf8.ValidString(s) {
		return lease.Errorf(lease.Invalid, "value: contains text that is not valid UTF-8: encode it, for example as base64")
	}
	return nil
}
