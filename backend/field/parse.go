package field

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/duration"
)

// MaxDuration is the longest duration. A larger number of seconds or days is read as this duration, so that a limit applies to it and no
// overflow occurs (S4, no renewal exceeds the maximum TTL). A value that is too large to be parsed at all is an error.
const MaxDuration = duration.Max

// ParseDuration reads a duration: whole seconds as a number, or a text for duration.Parse. Nil and "" are zero. A positive value below one
// second becomes one second, since zero nearly always means the default; other fractions of a second are cut off. Negative values are
// errors.
func ParseDuration(v any) (time.Duration, error) {
	var d time.Duration
	var err error
	switch v := v.(type) {
	case nil:
		return 0, nil
	case json.Number:
		return ParseDuration(v.String())
	case string:
		d, err = duration.Parse(cmp.Or(v, "0"))
	case int:
		d, err = duration.FromSeconds(int64(v))
	case int64:
		d, err = duration.FromSeconds(v)
	case float64:
		return ParseDuration(strconv.FormatFloat(v, 'f', -1, 64))
	case time.Duration:
		d = v
	default:
		return 0, errors.New("could not parse duration from input")
	}
	if err != nil && !errors.Is(err, duration.ErrRange) {
		return 0, err
	}

	// The error shows whole seconds, unless that would be 0.
	if d < 0 {
		if d > -time.Second {
			return 0, fmt.Errorf("cannot provide negative value '%s'", d)
		}
		return 0, fmt.Errorf("cannot provide negative value '%d'", d/time.Second)
	}

	if d > 0 && d < time.Second {
		return time.Second, nil
	}
	return d.Truncate(time.Second), nil
}

// ParseLeeway reads a duration as ParseDuration does, for fields in which all negative values mean the same. A negative text or json.Number
// is read as -1s.
func ParseLeeway(v any) (time.Duration, error) {
	if n, ok := v.(json.Number); ok {
		v = n.String()
	}

	// What follows a single minus sign must be a valid duration. "-0" is zero.
	if s, ok := v.(string); ok {
		if amount, negative := strings.CutPrefix(s, "-"); negative && amount != "" && amount[0] != '-' {
			d, err := ParseDuration(amount)
			return -min(d, time.Second), err
		}
	}
	return ParseDuration(v)
}

// ParseBool reads true and false, 0 and 1, and the texts of strconv.ParseBool. Nil and "" are
// false.
func ParseBool(v any) (bool, error) {
	switch v := v.(type) {
	case nil:
		return false, nil
	case bool:
		return v, nil
	case json.Number:
		return ParseBool(v.String())
	case string:
		if v == "" {
			return false, nil
		}
		b, err := strconv.ParseBool(v)
		if err != nil {
			return false, numError("bool", err)
		}
		return b, nil
	}
	return false, unconvertible("bool", v)
}

// ParseInt reads a whole number, as a number or in text. Nil and "" are zero.
func ParseInt(v any) (int, error) {
	switch v := v.(type) {
	case nil:
		return 0, nil
	case int:
		return v, nil
	case json.Number:
		return ParseInt(v.String())
	case string:
		if v == "" {
			return 0, nil
		}

		// If the text is not an integer, it may still be a whole number in another notation, such as 8.64e4. It must fit into an int.
		n, err := strconv.ParseInt(v, 10, strconv.IntSize)
		if whole, ok := duration.WholeNumber(v); err != nil && ok && int64(int(whole)) == whole {
			return int(whole), nil
		}
		if err != nil {
			return 0, numError("int", err)
		}
		return int(n), nil
	}
	return 0, unconvertible("int", v)
}

// ParseString reads text. A number becomes its digits, a bool "1" or "0". Nil is "".
func ParseString(v any) (string, error) {
	switch v := v.(type) {
	case nil:
		return "", nil
	case string:
		return v, nil
	case json.Number:
		return v.String(), nil
	case bool:
		if v {
			return "1", nil
		}
		return "0", nil
	}
	return "", unconvertible("string", v)
}

// ParseStrings reads a list of texts, its JSON as a text, or one text with commas as separators. White space around entries is removed, and
// empty entries are dropped.
func ParseStrings(v any) ([]string, error) {
	var raw []any
	switch v := v.(type) {
	case []any:
		raw = v
	case []string:
		for _, s := range v {
			raw = append(raw, s)
		}
	default:
		s, err := ParseString(v)
		if err != nil {
			return nil, unconvertible("[]string", v)
		}

		// The command line sends only texts, so that is how a JSON list arrives from it. Split at its commas, it would match nothing.
		var parts []string
		if !strings.HasPrefix(strings.TrimSpace(s), "[") || json.Unmarshal([]byte(s), &parts) != nil || slices.Contains(parts, "") {
			parts = strings.Split(s, ",")
		}
		for _, part := range parts {
			raw = append(raw, part)
		}
	}

	var list []string
	for _, item := range raw {
		s, err := ParseString(item)
		if err != nil {
			return nil, err
		}
		if s = strings.TrimSpace(s); s != "" {
			list = append(list, s)
		}
	}
	return list, nil
}

// ParseTexts reads a list of texts, one text, or a JSON list as text. The last two may be in base64, as for SQL in Vault's API.
// Unlike ParseStrings it does not split a text at commas, because SQL contains them. Empty entries are dropped.
func ParseTexts(v any) ([]string, error) {
	var list []string
	switch v := v.(type) {
	case nil:
		return nil, nil
	case string:
		list = DecodeTexts(v)
	case []string:
		list = slices.Clone(v)
	case []any:
		for _, item := range v {
			s, ok := item.(string)
			if !ok {
				return nil, errors.New("send a list of strings")
			}
			list = append(list, s)
		}
	default:
		return nil, errors.New("send a string or a list of strings")
	}

	list = slices.DeleteFunc(list, func(s string) bool { return strings.TrimSpace(s) == "" })
	if len(list) == 0 {
		return nil, nil
	}
	return list, nil
}

// DecodeTexts returns the texts that one text stands for: the entries of a JSON list, or else the text itself. Either may be in base64.
// Vault keeps statements in these forms, and reads them back as entries of a list. ParseTexts leaves such entries as they are, so that they
// read back as written, and whoever uses them calls DecodeTexts.
func DecodeTexts(text string) []string {
	if plain, ok := fromBase64(text); ok {
		return DecodeTexts(plain)
	}
	if list, ok := fromJSON(text); ok {
		return list
	}
	return []string{text}
}

// fromJSON decodes a JSON list of texts, and reports whether text is one. Other texts may begin with a bracket too.
func fromJSON(text string) (list []string, ok bool) {
	ok = strings.HasPrefix(strings.TrimSpace(text), "[") && json.Unmarshal([]byte(text), &list) == nil
	return list, ok
}

// fromBase64 decodes a text that is in base64, as some clients of Vault send it, and reports whether it was. A statement with spaces is
// never valid base64. A single word may be by chance, so the result must also be a JSON list, or look like a statement: printable text with
// white space.
func fromBase64(text string) (string, bool) {
	data, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err == nil {
		data, err = charset.Decode(data)
	}
	if err != nil {
		return "", false
	}

	plain := string(data)
	if _, ok := fromJSON(plain); ok {
		return plain, true
	}

	// Line breaks and tabs are allowed in a statement, so they become spaces before CheckText looks for control characters.
	return plain, strings.ContainsAny(plain, " \t\n") && CheckText(strings.Join(strings.Fields(plain), " ")) == nil
}

// ParseStringMap reads a JSON object with plain values, the same object as text, or one or more pairs "key=value". Nil and ""
// give a nil map.
func ParseStringMap(v any) (map[string]string, error) {
	// A text that is not a JSON object is a single pair.
	if text, ok := v.(string); ok && !strings.HasPrefix(strings.TrimSpace(text), "{") {
		if text == "" {
			return nil, nil
		}
		return pairs([]any{text})
	}

	switch v := v.(type) {
	case []any:
		return pairs(v)
	case []string:
		list := make([]any, len(v))
		for i, s := range v {
			list[i] = s
		}
		return pairs(list)
	}

	obj, err := parseMap(v)
	if obj == nil || err != nil {
		return nil, err
	}

	out := make(map[string]string, len(obj))
	for key, value := range obj {
		s, err := ParseString(value)
		if err != nil {
			// The key takes the place of the empty name in the error.
			return nil, fmt.Errorf("'%s' %w", key, errors.Unwrap(err))
		}
		out[key] = s
	}
	return out, nil
}

// pairs reads a list of texts of the form "key=value". Of a repeated key, the last value counts.
func pairs(list []any) (map[string]string, error) {
	out := make(map[string]string, len(list))
	for _, item := range list {
		s, err := ParseString(item)
		if err != nil {
			return nil, err
		}
		key, value, ok := strings.Cut(s, "=")
		if !ok {
			return nil, fmt.Errorf("invalid key pair %q", s)
		}
		out[key] = value
	}
	return out, nil
}

// parseMap reads a JSON object, decoded or as text. Nil and "" give a nil map.
func parseMap(v any) (map[string]any, error) {
	switch v := v.(type) {
	case nil:
		return nil, nil
	case map[string]any:
		return v, nil
	case string:
		if v == "" {
			return nil, nil
		}
		return ParseObject([]byte(v))
	}
	return nil, fmt.Errorf("'' expected a map, got '%s'", kind(v))
}

// kind returns the name of a value's type as in the errors of Vault's decoder.
func kind(v any) string {
	switch v.(type) {
	case nil:
		return "nil"
	case json.Number:
		return "json.Number"
	}
	return fmt.Sprintf("%T", v)
}

// namelessError has the form of an error of Vault's decoder: an empty name in quotes, then the reason. The reason is wrapped, so that
// callers can insert a better name.
type namelessError struct{ reason error }

func (e namelessError) Error() string { return "'' " + e.reason.Error() }
func (e namelessError) Unwrap() error { return e.reason }

// unconvertible returns the error for a value whose type cannot be converted to the type want.
func unconvertible(want string, v any) error {
	return namelessError{fmt.Errorf("expected type '%s', got unconvertible type '%s'", want, kind(v))}
}

// numError returns the error for a text that strconv could not parse as the type want. It does not quote the text.
func numError(want string, err error) error {
	var num *strconv.NumError
	if errors.As(err, &num) {
		return namelessError{fmt.Errorf("cannot parse value as '%s': strconv.%s: %w", want, num.Func, num.Err)}
	}
	return namelessError{fmt.Errorf("cannot parse value as '%s': %w", want, err)}
}
