package database

import (
	"maps"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
)

// asSent has the settings of a connection that are stored in another form, mean the same as none, or have no effect. Reads return
// them as they were sent, as in Vault: Terraform takes each difference for a change.
type asSent struct {
	Details    map[string]any `json:"details,omitempty"`    // replace those of connection_details; never changed in place
	Unverified bool           `json:"unverified,omitempty"` // by the last write
}

// read applies the fields that were sent for a connection of a dialect, which may be nil. options are those of all dialects.
func (s *asSent) read(in *field.Reader, d dialect.Dialect, options []dialect.Option) {
	details := map[string]any{}
	maps.Copy(details, s.Details)
	keep := func(name string, value any, differs bool) {
		if !in.Has(name) {
			return
		}
		delete(details, name)
		if differs && in.Raw(name) != nil {
			details[name] = value
		}
	}
	for _, name := range []string{"disable_escaping", "plain_usernames"} {
		keep(name, in.Bool(name, false), true)
	}
	for _, o := range options {
		if o.Kind == field.Bool {
			keep(o.Name, in.Bool(o.Name, false), true)
		}
	}
	for _, name := range []string{"max_connection_lifetime", "max_connection_idle_time"} {
		text, _ := in.Raw(name).(string)
		keep(name, text, text != "" && len(text) <= maxDurationText)
	}
	keep("max_open_connections", 0, in.Int("max_open_connections", 0) == 0)
	if method := in.String("password_authentication"); method != "" {
		keep("password_authentication", method, method != scramSHA256)
	}
	if in.Has("username") { // it replaces an account in the earlier URL
		delete(details, "connection_url")
	}
	url := in.String("connection_url")
	keep("connection_url", url, namesOnlyUser(d, url))
	s.Details, s.Unverified = details, !in.Bool("verify_connection", true)
}

const maxDurationText = 64 // bytes
