package config

import (
	"fmt"
	"reflect"
	"strings"
	"time"
)

// redacted is shown in place of a secret value.
const redacted = "(hidden)"

// Shown is a setting as "leasehold config" prints it.
type Shown struct {
	Value  any    `json:"value"`
	Source string `json:"source"`         // default, file, environment or flag
	From   string `json:"from,omitempty"` // the file and line, the variable, or the flag
}

// Show returns the value of a setting, unless it is secret, and where that came from.
func (l *Loader) Show(s Setting) Shown {
	one := Shown{Value: PlainValue(&l.Config, s), Source: "default"}

	// The root token of a -dev server takes the place of bootstrap_root_token.
	key := s.Key
	if key == "bootstrap_root_token" && l.Config.DevRootTokenID != "" {
		key, one.Value = DevRootTokenID, l.Config.DevRootTokenID
	}
	if s.Secret() && one.Value != "" {
		one.Value = redacted
	}

	standard := Default()
	switch o, given := l.origins[key]; {
	case given && strings.HasPrefix(o.name, "-"):
		one.Source, one.From = "flag", o.name
	case given && o.name != "":
		one.Source, one.From = "environment", o.name
	case given:
		one.Source, one.From = "file", fmt.Sprintf("%s:%d", l.file, o.at.Start.Line)
	// Nobody has given the setting, but -dev has changed its default.
	case l.Config.Dev && !derived[s.Key] && !reflect.DeepEqual(one.Value, PlainValue(&standard, s)):
		one.Source, one.From = "flag", "-dev"
	}
	return one
}

// derived are the settings that complete fills in from others if they are not set.
var derived = map[string]bool{"api_addr": true, "cluster_addr": true}

// PlainValue returns the value of a setting: text, a number, a boolean or a list.
func PlainValue(c *Config, s Setting) any {
	switch p := s.Field(c).(type) {
	case *time.Duration:
		return p.String()
	case *[]string:
		// The copy is never nil, so that JSON shows an empty list and not null.
		return append([]string{}, *p...)
	default:
		return reflect.ValueOf(p).Elem().Interface()
	}
}
