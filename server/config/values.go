package config

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/leasehold/leasehold/internal/duration"
)

// wantList returns the error for a value that should be a list, with an example that fits the setting.
func wantList(key string) error {
	example := `["10.0.0.2:8301", "10.0.0.3:8301"]`
	switch block, _ := SplitKey(key); block {
	case "seal.command":
		example = `["/usr/local/bin/program", "argument"]`
	case "seal.age":
		example = `["age1..."]`
	case "issuer_proxy":
		example = `["id.example.com", "keys.example.com"]`
	case "listener":
		example = `["10.0.0.9", "10.0.1.0/24"]`
	}
	return errors.New("must be a list of strings, such as " + example)
}

// setFromValue sets a key from its value in a file, which must not be null.
func setFromValue(c *Config, key string, v cty.Value) error {
	// Vault's files have the trusted proxies in one string, separated by commas.
	if key == trustedProxiesSetting && v.Type() == cty.String {
		return setFromText(c, key, v.AsString())
	}

	s, _ := Find(key)
	if list, ok := s.Field(c).(*[]string); ok {
		if !v.CanIterateElements() {
			return wantList(key)
		}
		*list = nil
		for it := v.ElementIterator(); it.Next(); {
			_, e := it.Element()
			if e.IsNull() || e.Type() != cty.String {
				return wantList(key)
			}
			*list = append(*list, e.AsString())
		}
		return nil
	}

	// All other values go through their text, so that the file accepts the same as variables and flags do.
	text, err := convert.Convert(v, cty.String)
	if err != nil {
		return errors.New("must be a single value")
	}
	return setFromText(c, key, text.AsString())
}

// setFromText sets a key from its text form in the environment and in flags. Lists are separated by commas. Durations have a unit, as in
// "500ms" or "1d", or are a number of seconds.
func setFromText(c *Config, key, text string) error {
	s, ok := Find(key)
	if !ok {
		return fmt.Errorf("unknown setting %q", key)
	}

	switch p := s.Field(c).(type) {
	case *string:
		*p = text
	case *bool:
		b, err := strconv.ParseBool(text)
		if err != nil {
			return fmt.Errorf("%q is neither true nor false", text)
		}
		*p = b
	case *int:
		n, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("%q is not a whole number", text)
		}
		*p = n
	case *time.Duration:
		d, err := duration.Parse(text)
		if err != nil {
			return fmt.Errorf(`%q is not a duration: write a number with a unit, such as "500ms" or "2s", or a number of seconds`, text)
		}
		*p = d
	case *[]string:
		*p = nil
		for _, part := range strings.Split(text, ",") {
			if part = strings.TrimSpace(part); part != "" {
				*p = append(*p, part)
			}
		}
	}
	return nil
}
