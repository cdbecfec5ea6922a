package core

import (
	"maps"
	"net/url"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
)

// asSent has the settings of a connection that are stored in another form, mean the same as none, or have no effect. Reads return them as
// they were sent, as in Vault, because Terraform takes each difference for a change.
type asSent struct {
	// Details has values by field name, which replace those of connection_details. Copies share the map, so it is never changed in place.
	Details map[string]any `json:"details,omitempty"`
	// Unverified means that the last write had verify_connection=false.
	Unverified bool `json:"unverified,omitempty"`
	// AccountInURL means that the account was written in connection_url and not as username. Details then has a URL that names it.
	AccountInURL bool `json:"account_in_url,omitempty"`
}

// read applies the fields that were sent for a connection of a dialect, which may be nil. options are those of all dialects.
func (s *asSent) read(in *field.Reader, d dialect.Dialect, options []dialect.Option) {
	details := map[string]any{}
	maps.Copy(details, s.Details)

	// If a field was sent, keep forgets its earlier value. It records the new one if a read would otherwise return something else.
	keep := func(name string, value any, differs bool) {
		if !in.Has(name) {
			return
		}
		delete(details, name)
		if differs && in.Raw(name) != nil {
			details[name] = value
		}
	}

	// A false, or a text that means the same as none, is otherwise stored like a field that was never sent.
	for _, name := range []string{"disable_escaping", "plain_usernames"} {
		keep(name, in.Bool(name, false), true)
	}
	for _, o := range options {
		if o.Kind == field.Bool {
			keep(o.Name, in.Bool(o.Name, false), true)
		} else if o.Unset != "" {
			keep(o.Name, o.Unset, o.IsUnset(in.String(o.Name)))
		}
	}

	// Durations keep their spelling, such as "1h" for "1h0m0s".
	for _, name := range []string{"max_connection_lifetime", "max_connection_idle_time"} {
		text, _ := in.Raw(name).(string)
		keep(name, text, text != "" && len(text) <= maxDurationText)
	}

	// These values select the default, which a read would show differently.
	keep("max_open_connections", 0, in.Int("max_open_connections", 0) == 0)
	method := in.String("password_authentication")
	keep("password_authentication", method, method == "password")

	// A new username replaces an account that the earlier URL named.
	if s.changesUsername(in) {
		delete(details, "connection_url")
	}

	// A URL with a username is stored with a placeholder instead. It is shown as it was sent only if it has no password.
	address := in.String("connection_url")
	keep("connection_url", address, namesOnlyUser(d, address))

	s.Details, s.Unverified = details, !in.Bool("verify_connection", true)
	if s.changesUsername(in) || in.Has("connection_url") {
		s.AccountInURL = false
	}
}

// changesUsername reports whether a write sets or clears the account's name. While that is in the URL, reads have an empty username,
// and to write that back without the URL must not remove the account.
func (s *asSent) changesUsername(in *field.Reader) bool {
	isWrittenBack := s.AccountInURL && in.String("username") == "" && !in.Has("connection_url")
	return in.Has("username") && !isWrittenBack
}

// keepAccountInURL lets reads show an account in the URL if it was written only there, since Terraform would take a username for a change.
// It follows adoptURL, which has moved the account to its fields.
func (c *Connection) keepAccountInURL(in *field.Reader) {
	if in.String("username") != "" {
		return
	}

	// The URL is parsed once more as it was sent, to see whether it names the account.
	sent := &dialect.Connection{URL: in.String("connection_url")}
	if sent.URL == "" || c.Dialect().Adopt(sent) != nil || sent.Username == "" {
		return
	}

	// If the URL has no sign of the password, reads must show the username, or an import would not know to ask for a password.
	hasPlaceholder := strings.Contains(strings.ReplaceAll(in.String("connection_url"), " ", ""), "{{password}}")
	if c.Password != "" && sent.Password == "" && !hasPlaceholder {
		return
	}

	// The URL must lead to the same account when it is written back, and dialects differ in whether they unescape it.
	for _, name := range []string{url.QueryEscape(c.Username), c.Username} {
		shown := strings.Replace(c.URL, "{{username}}", name, 1)
		again := &dialect.Connection{URL: shown}
		if c.Dialect().Adopt(again) == nil && again.Username == c.Username && again.Password == "" && again.URL == c.URL {
			c.Sent.Details = maps.Clone(c.Sent.Details)
			if c.Sent.Details["connection_url"] == nil {
				c.Sent.Details["connection_url"] = shown
			}
			c.Sent.AccountInURL = true
			return
		}
	}
}

// maxDurationText is the maximum length, in bytes, of a duration whose spelling is kept.
const maxDurationText = 64
