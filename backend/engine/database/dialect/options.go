package dialect

import (
	"encoding/json"

	"github.com/leasehold/leasehold/backend/field"
)

// Configurable is a Dialect whose connections have fields of their own. The engine reads, stores and shows them.
type Configurable interface {
	// Options returns the fields, and the products that use them as a warning names them, such as "Redis and Valkey".
	Options() (options []Option, products string)
}

// Option is a field of a connection of the kind Text, Strings, Int or Bool. One that is WriteOnly is a secret Text.
type Option struct {
	field.Field
	// Key is its name in Options. It is stored, and must differ from the keys of all other dialects.
	Key string
	// Unset is a text that means the same as none, and is read back as it was sent; "" if there is none.
	Unset string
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
