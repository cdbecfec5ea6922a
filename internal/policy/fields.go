package policy

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/duration"
)

// ruleKeys are the valid arguments of a path.
var ruleKeys = []string{"capabilities", "policy", "lease_scope", "allowed_parameters", "denied_parameters",
	"required_parameters", "min_wrapping_ttl", "max_wrapping_ttl", "comment"}

// unenforced are arguments of Vault and OpenBao that restrict a rule in ways that are not implemented here. Ignoring them
// would grant more than the policy's author intended.
var unenforced = []string{"mfa_methods", "control_group", "pagination_limit", "expiration",
	"list_scan_response_keys_filter_path", "subscribe_event_types"}

// set applies one argument of a path. Errors do not name the path.
func (r *Rule) set(it item) error {
	if it.labels != nil {
		return fmt.Errorf("expected %s = ..., not a block with a label, on line %d", quoteKey(it.key), it.line)
	}

	var err error
	switch it.key {
	case "capabilities":
		err = r.setCapabilities(it.value)
	case "policy":
		err = r.setLegacy(it.value)
	case "lease_scope":
		err = r.setScope(it.value)
	case "allowed_parameters":
		r.Allowed, err = it.value.parameters(it.key)
	case "denied_parameters":
		r.Denied, err = it.value.parameters(it.key)
	case "required_parameters":
		r.Required, err = it.value.parameterNames(it.key)
	case "min_wrapping_ttl":
		r.MinWrap, err = r.parseDuration(it)
	case "max_wrapping_ttl":
		r.MaxWrap, err = r.parseDuration(it)
	case "comment":
		_, err = it.value.text()
	default:
		err = refuseArgument(it)
	}
	return err
}

// refuseArgument returns the error for an argument of a path that is not among ruleKeys.
func refuseArgument(it item) error {
	if slices.Contains(unenforced, it.key) {
		return unsupportedf(ErrUnknownRestriction, "%s on line %d is not supported; a policy with a restriction that would not be "+
			"enforced is refused", it.key, it.line)
	}
	hint := didYouMean(it.key, ruleKeys)
	return unsupportedf(ErrUnknownRestriction, "invalid key %q on line %d%s", shorten(it.key), it.line, hint)
}

func (r *Rule) setCapabilities(v value) error {
	names, err := v.texts("capabilities")
	if err != nil {
		return err
	}

	for _, name := range names {
		if name == "write" {
			return fmt.Errorf(`invalid capability "write" on line %d: use "create" and "update"`, v.line)
		}
		capability, ok := capabilityNamed(name)
		if !ok {
			hint := didYouMean(name, capabilityNames[:])
			return capabilityError{fmt.Errorf("invalid capability %q on line %d%s", shorten(name), v.line, hint)}
		}
		r.Capabilities |= capability
	}
	return nil
}

// setLegacy applies the old argument `policy = "..."`.
func (r *Rule) setLegacy(v value) error {
	name, err := v.text()
	if err != nil {
		return fmt.Errorf("policy: %w", err)
	}

	capabilities, ok := legacyCapabilities[name]
	if !ok {
		hint := didYouMean(name, []string{"deny", "read", "write", "sudo"})
		return fmt.Errorf("invalid policy %q on line %d%s", shorten(name), v.line, hint)
	}
	r.Capabilities |= capabilities
	return nil
}

func (r *Rule) setScope(v value) error {
	scope, err := v.text()
	if err != nil {
		return fmt.Errorf("lease_scope: %w", err)
	}
	if scope != "own" {
		return fmt.Errorf(`invalid lease_scope %q on line %d: the one scope is "own"; leave it out for every lease`,
			shorten(scope), v.line)
	}
	r.Own = true
	return nil
}

// describe returns the value, or the type of a list or an object, as an error shows it.
func (v value) describe() string {
	switch content := v.content.(type) {
	case string:
		return fmt.Sprintf("%q", shorten(content))
	case json.Number:
		return "the number " + shorten(string(content))
	case bool:
		return strconv.FormatBool(content)
	case []value:
		return "a list"
	case []item:
		return "an object"
	default:
		return "null"
	}
}

func (v value) text() (string, error) {
	s, ok := v.content.(string)
	if !ok {
		return "", fmt.Errorf("expected a string, not %s, on line %d", v.describe(), v.line)
	}
	return s, nil
}

func (v value) texts(key string) ([]string, error) {
	list, ok := v.content.([]value)
	if !ok {
		return nil, fmt.Errorf("%s: expected a list of strings, not %s, on line %d", key, v.describe(), v.line)
	}

	texts := make([]string, 0, len(list))
	for _, element := range list {
		text, err := element.text()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
		texts = append(texts, text)
	}
	return texts, nil
}

// parameterNames parses a list of names, and returns them in lower case.
func (v value) parameterNames(key string) ([]string, error) {
	names, err := v.texts(key)
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		names[i] = strings.ToLower(name)
	}
	return names, nil
}

// stringOrNumber returns the text of a string or a number. ok is false for any other value.
func (v value) stringOrNumber() (text string, ok bool) {
	switch content := v.content.(type) {
	case string:
		return content, true
	case json.Number:
		return string(content), true
	default:
		return "", false
	}
}

// parseDuration parses the argument of a rule that is a duration, as a number or a string.
func (r *Rule) parseDuration(it item) (time.Duration, error) {
	text, ok := it.value.stringOrNumber()
	if !ok {
		return 0, fmt.Errorf("%s: expected a duration, not %s, on line %d", it.key, it.value.describe(), it.value.line)
	}

	d, err := duration.Parse(text)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("%s: invalid duration %q on line %d: write seconds, or as in 90s, 15m, 24h", it.key, shorten(text), it.value.line)
	}

	if !duration.IsBasic(text) {
		r.extendedDuration = true
	}
	return d, nil
}

// parameters parses { "name" = [values] }.
func (v value) parameters(key string) (map[string][]any, error) {
	items, ok := v.content.([]item)
	if !ok {
		return nil, fmt.Errorf(`%s: expected { "name" = [...] }, not %s, on line %d`, key, v.describe(), v.line)
	}

	params := make(map[string][]any, len(items))
	for _, it := range items {
		list, isList := it.value.content.([]value)
		if !isList || it.labels != nil {
			return nil, fmt.Errorf("%s: expected %q = [...] on line %d; an empty list means any value", key, shorten(it.key), it.line)
		}

		name := strings.ToLower(it.key)
		if _, twice := params[name]; twice {
			return nil, fmt.Errorf("%s: %q is given twice, again on line %d", key, shorten(it.key), it.line)
		}
		params[strings.Clone(name)] = plainList(list)
	}
	return params, nil
}

// plain converts a value to the types of a decoded request. The result keeps no part of the text in memory.
func (v value) plain() any {
	switch content := v.content.(type) {
	case []value:
		return plainList(content)
	case []item:
		object := make(map[string]any, len(content))
		for _, it := range content {
			object[strings.Clone(it.key)] = it.value.plain()
		}
		return object
	case json.Number:
		return json.Number(strings.Clone(string(content)))
	default:
		return content
	}
}

func plainList(list []value) []any {
	out := make([]any, len(list))
	for i, v := range list {
		out[i] = v.plain()
	}
	return out
}
