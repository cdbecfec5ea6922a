package core

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// Options are the fields that a dialect adds to connections. A connection stores those of all dialects, whichever dialect it has. What the
// engine records about the nodes of a dialect.Distributed is stored among them, under these keys.
const (
	// writtenKey has the password that an operator last wrote. A node that is new, or has not saved its users, has it even after rotations.
	writtenKey = "written"
	// announcedKey has the nodes that a round last found. A new leader reaches them even if no server that announces them responds.
	announcedKey = "announced"
	// repairedKey has the lineage in which an operator has asked to repair older leases as well.
	repairedKey = "repaired"
)

func (c *Connection) writtenPassword() string { return option[string](c, writtenKey) }

// Announced returns the addresses of the nodes that a round last found.
func (c *Connection) Announced() []string { return option[[]string](c, announcedKey) }

// option returns the value of an option; the zero value if there is none.
func option[T any](c *Connection, key string) (value T) {
	if raw, ok := c.Options[key]; ok {
		// The error can be ignored, because setOption has encoded the value.
		_ = json.Unmarshal(raw, &value)
	}
	return value
}

// setOption sets an option, or removes it for an empty value.
func setOption[T string | []string | int | bool](c *Connection, key string, value T) {
	// The map is replaced, because copies of the connection share it and must keep their values.
	options := dialect.Options{}
	maps.Copy(options, c.Options)

	// Encoding these types cannot fail.
	switch raw, _ := field.FormatJSON(value); string(raw) {
	case `""`, "null", "[]", "0", "false":
		delete(options, key)
	default:
		options[key] = raw
	}
	c.Options = options
}

// readOptions applies the options that were sent.
func (c *Connection) readOptions(in *field.Reader) {
	for _, o := range c.dialects.options {
		switch {
		case !in.Has(o.Name):
		case o.Kind == field.Bool:
			setOption(c, o.Key, in.Bool(o.Name, false))
		case o.Kind == field.Int:
			setOption(c, o.Key, in.Int(o.Name, 0))
		case o.Kind == field.Strings:
			setOption(c, o.Key, in.Strings(o.Name))
		case o.IsUnset(in.String(o.Name)):
			setOption(c, o.Key, "")
		default:
			setOption(c, o.Key, in.String(o.Name))
		}
	}
}

// showOptions adds the options to the details of a connection, except those that are secrets.
func (c *Connection) showOptions(details map[string]any) {
	var own []dialect.Option
	if d := c.Dialect(); d != nil {
		own, _ = d.Options()
	}

	for _, o := range c.dialects.options {
		_, shown := details[o.Name]
		isOwn := slices.ContainsFunc(own, func(other dialect.Option) bool { return other.Key == o.Key })

		switch {
		// An option that is not set is shown only if it is of the connection's own dialect, and details has no value for it yet.
		case o.WriteOnly, c.Options[o.Key] == nil && (shown || !isOwn):
		case o.Kind == field.Bool:
			details[o.Name] = option[bool](c, o.Key)
		case o.Kind == field.Int:
			details[o.Name] = option[int](c, o.Key)
		case o.Kind == field.Strings:
			details[o.Name] = NotNil(option[[]string](c, o.Key))
		default:
			details[o.Name] = option[string](c, o.Key)
		}
	}
}

// secretOptions returns the values of the options that reads do not show.
func (c *Connection) secretOptions() (secrets []string) {
	for _, o := range c.dialects.options {
		if o.WriteOnly {
			secrets = append(secrets, option[string](c, o.Key))
		}
	}
	return secrets
}

// foreignOption is an option that has no effect on a connection, because it belongs to another dialect.
type foreignOption struct {
	dialect.Option
	products string // the products that use it
}

// foreignOptions returns the options of the other dialects.
func (c *Connection) foreignOptions() (foreign []foreignOption) {
	for _, d := range c.dialects.all {
		if d != c.Dialect() {
			options, products := d.Options()
			for _, o := range options {
				if !o.Shared {
					foreign = append(foreign, foreignOption{o, products})
				}
			}
		}
	}
	return foreign
}

// refuseIdleRestrictions returns an error if the connection has a restriction of another dialect. An operator must not believe that it
// has an effect.
func (c *Connection) refuseIdleRestrictions() error {
	for _, o := range c.foreignOptions() {
		if o.Restriction != nil && c.Options[o.Key] != nil {
			return lease.Unsafef("%s has no effect, since only %s use it: leave it out or clear it; "+
				"TLS is set with connection_url and tls_ca", o.Name, o.products)
		}
	}
	return nil
}

// warnOfForeignOptions returns a warning if other options of another dialect were sent with a value.
func (c *Connection) warnOfForeignOptions(in *field.Reader) []string {
	var names []string
	var products string
	for _, o := range c.foreignOptions() {
		if field.HasValue(in.Raw(o.Name)) {
			names, products = append(names, o.Name), o.products
		}
	}

	if names == nil {
		return nil
	}
	return []string{"these parameters have no effect, since only " + products + " use them: " + strings.Join(names, ", ")}
}
