package policy

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"unicode"
)

// Limits of a password policy.
const (
	MinPasswordLength = 4 // characters
	MaxPasswordLength = 100
	MaxPasswordText   = 16 << 10 // bytes of the policy's text
	maxCharsetRules   = 32
)

// Password is a parsed password policy. It is immutable, and safe for concurrent use.
type Password struct {
	length   int
	rules    []charsetRule
	alphabet []rune // of all rules, sorted and without duplicates
	counts   *passwordCounts
}

// charsetRule asks for at least so many characters of a set.
type charsetRule struct {
	chars []rune // sorted
	least int
}

// ParsePassword parses a password policy in HCL or JSON. It refuses rules that no password can meet.
func ParsePassword(text string) (*Password, error) {
	if len(text) > MaxPasswordText {
		return nil, fmt.Errorf("the policy has %d bytes; at most %d are allowed", len(text), MaxPasswordText)
	}
	items, err := parseText(text)
	if err != nil {
		return nil, err
	}
	p := new(Password)
	for i, it := range items {
		switch it.key {
		case "length":
			if err = it.checkOnce(items[:i]); err == nil {
				p.length, err = it.value.count(it.key)
			}
		case "rule":
			err = p.addRules(it.labels, it.value)
		default:
			err = it.unknown("length", "rule")
		}
		if err != nil {
			return nil, err
		}
	}
	switch {
	case p.length < MinPasswordLength || p.length > MaxPasswordLength:
		return nil, fmt.Errorf("passwords must be between %d and %d characters: set length", MinPasswordLength, MaxPasswordLength)
	case len(p.rules) == 0:
		return nil, errors.New(`no charset specified: add a block such as rule "charset" { charset = "abcdef" }`)
	}
	slices.Sort(p.alphabet)
	p.alphabet = slices.Compact(p.alphabet)
	if p.counts, err = countPasswords(p); err != nil {
		return nil, err
	}
	return p, nil
}

// Alphabet returns all characters that a password may have.
func (p *Password) Alphabet() string { return string(p.alphabet) }

// addRules adds the rules of one "rule" item: `rule "charset" {...}`, or in JSON {"rule": {"charset": {...}}}, where each object may
// be a list of objects.
func (p *Password) addRules(labels []string, v value) error {
	if len(labels) > 1 || (len(labels) == 1 && labels[0] != "charset") {
		return fmt.Errorf(`unknown rule %q on line %d: there is only rule "charset"`, shorten(labels[len(labels)-1]), v.line)
	}
	switch is := v.is.(type) {
	case []value:
		for _, element := range is {
			if err := p.addRules(labels, element); err != nil {
				return err
			}
		}
	case []item:
		if len(labels) == 1 {
			return p.addCharset(is, v.line)
		}
		for _, it := range is {
			if err := p.addRules(append([]string{it.key}, it.labels...), it.value); err != nil {
				return err
			}
		}
	default:
		return fmt.Errorf(`expected rule "charset" { ... }, not %s, on line %d`, v.what(), v.line)
	}
	return nil
}

func (p *Password) addCharset(fields []item, line int) error {
	var r charsetRule
	for i, it := range fields {
		err := it.checkOnce(fields[:i])
		switch {
		case err != nil:
		case it.key == "charset":
			r.chars, err = it.value.charset()
		case it.key == "min-chars":
			r.least, err = it.value.count(it.key)
		default:
			err = it.unknown("charset", "min-chars")
		}
		if err != nil {
			return err
		}
	}
	switch {
	case len(r.chars) == 0:
		return fmt.Errorf("the rule on line %d has no characters: set charset", line)
	case len(p.rules) == maxCharsetRules:
		return fmt.Errorf("the policy has more than %d rules", maxCharsetRules)
	}
	p.rules, p.alphabet = append(p.rules, r), append(p.alphabet, r.chars...)
	return nil
}

// checkOnce returns an error if one of the earlier items has the same key.
func (it item) checkOnce(earlier []item) error {
	if slices.ContainsFunc(earlier, func(other item) bool { return other.key == it.key }) {
		return fmt.Errorf("%s is given twice, again on line %d", quoteKey(it.key), it.line)
	}
	return nil
}

func (it item) unknown(known ...string) error {
	return fmt.Errorf("invalid key %q on line %d%s", shorten(it.key), it.line, didYouMean(it.key, known))
}

// count returns a number of characters, which may be written as a string.
func (v value) count(key string) (int, error) {
	text, _ := v.is.(string)
	if number, ok := v.is.(json.Number); ok {
		text = string(number)
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%s: expected a number of characters, not %s, on line %d", key, v.what(), v.line)
	}
	return n, nil
}

// charset returns the characters of a string, sorted and without duplicates.
func (v value) charset() ([]rune, error) {
	text, err := v.text()
	if err != nil {
		return nil, fmt.Errorf("charset: %w", err)
	}
	chars := []rune(text)
	for _, c := range chars {
		if c == unicode.ReplacementChar {
			return nil, fmt.Errorf("charset: %U on line %d replaces a character that was lost: save the policy as UTF-8", c, v.line)
		}
		if !unicode.IsPrint(c) {
			return nil, fmt.Errorf("charset: the character %U on line %d is not printable: leave it out", c, v.line)
		}
	}
	slices.Sort(chars)
	return slices.Compact(chars), nil
}
