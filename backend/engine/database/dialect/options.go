package dialect

import (
	"encoding/json"

	"github.com/leasehold/leasehold/backend/field"
)

// Option is a field of a connection that belongs to one dialect. Its Kind is Text, Strings, Int or Bool. An option that is WriteOnly is a
// secret, and must be a Text.
type Option struct {
	field.Field
	// Key is the option's key in Options. It is stored, and must differ from the keys of all other dialects.
	Key string
	// Unset is a value that means the same as leaving the option out, although reads return it as it was sent; "" if there is none.
	Unset string
	// Shared means that the engine gives the option an effect in the other dialects too.
	Shared bool
}

// IsUnset reports whether a text is the option's Unset.
func (o Option) IsUnset(text string) bool { return o.Unset != "" && text == o.Unset }

// Options has the values of a connection's options by Key. Empty values are left out.
type Options map[string]json.RawMessage

// Decode fills a struct whose JSON names are the keys.
func (o Options) Decode(into any) error {
	data, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}
