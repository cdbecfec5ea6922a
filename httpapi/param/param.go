// Package param makes the fields with which the rows of the route table describe their parameters, and has those that several rows share.
package param

import (
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// Text is a field with a string.
func Text(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Text, Help: help}
}

// Flag is a field with a boolean.
func Flag(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Bool, Help: help}
}

// Number is a field with a whole number.
func Number(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Int, Help: help}
}

// Duration is a field with a duration.
func Duration(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Duration, Help: help}
}

// Texts is a field with a map of strings.
func Texts(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Map, Help: help}
}

// InPath is a field whose value is a part of the request's path.
func InPath(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Text, InPath: true, Canonical: withoutSlash, Help: help}
}

// Path is a field with a path, which may have a trailing slash.
func Path(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Text, Canonical: withoutSlash, Help: help}
}

func withoutSlash(path string) string { return strings.TrimSuffix(path, "/") }

// PolicyNames is a field with names of policies, which are stored in lower case.
func PolicyNames(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Set, Normal: strings.ToLower, Help: help}
}

// These fields are shared by several routes.
var (
	Increment = Duration("increment", "The requested TTL, counted from now.")
	Token     = Text("token", "The token.")
	Accessor  = Text("accessor", "The accessor of the token.")

	LeasePrefix = Path("prefix", "The prefix of the lease IDs.")
	After       = *field.Paging.Find("after")
	Limit       = *field.Paging.Find("limit")

	Preview = Flag("preview", "Whether to only report what would be revoked.")
)

// ChildNamespaces is the parameter that makes a read cover the namespaces below its own.
var ChildNamespaces = Flag("include_child_namespaces",
	"Whether to cover the namespaces below too, as far as the caller may make the same call there.")

// LoginRole returns a field for the role of a login, which is converted to the spelling in which auth methods store it.
func LoginRole(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Text, Canonical: lease.FoldName, Help: help}
}

// Network returns a field for an IP address or a network. Its canonical form has no prefix length if it is a single address.
func Network(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Text, Help: help, Canonical: func(text string) string {
		switch network, err := lease.ParseNetwork(text); {
		case err != nil:
			return text
		case network.IsSingleIP():
			return network.Addr().String()
		default:
			return network.String()
		}
	}}
}

// RefuseEmpty records an error in the call's reader if one of the fields that narrow a request was sent without a value, as by a shell
// variable that is not set. Ignoring it would widen the request. outcome begins the message.
func RefuseEmpty(c route.Call, outcome string, fields ...field.Field) {
	for _, f := range fields {
		value, sent := c.Params()[f.Name]
		if text, ok := value.(string); sent && (value == nil || (ok && strings.Trim(text, "/ \t\r\n") == "")) {
			c.Reader().Failf("%s: %s has no value: give one, or leave the parameter out", outcome, f.Name)
		}
	}
}
