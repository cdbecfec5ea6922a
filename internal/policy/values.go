package policy

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Pattern is a value that matches many texts, such as "team-*" among the names that a role allows.
type Pattern interface {
	String() string
	Overlaps(pattern string) bool // whether some text matches both
	Within(pattern string) bool   // whether the other matches every text that this one matches
}

// isDeniedValue reports whether the stored value of a parameter is or contains one of the denied values. If none are listed, every value
// is denied.
func isDeniedValue(name string, denied []any, stored any, reading Reading) bool {
	if len(denied) == 0 {
		return true
	}
	for _, written := range denied {
		normalized := reading.Value(name, written)
		if containsDenied(written, normalized, stored) {
			return true
		}
	}
	return false
}

// containsDenied reports whether the stored value of a parameter is a denied value, or a list or object that contains all of it.
// written is the denied value as the rule gives it, normalized is how it would be stored.
func containsDenied(written, normalized, stored any) bool {
	if written == "*" {
		return true
	}
	if list, ok := listOf(stored); ok {
		return listContainsDenied(list, normalized)
	}
	if object, ok := objectOf(stored); ok {
		return objectContainsDenied(object, normalized)
	}
	return matches(normalized, stored) || matches(written, stored)
}

// listContainsDenied reports whether a stored list has the denied value as an entry or, if that is a list too, all of its entries.
func listContainsDenied(list []any, denied any) bool {
	deniedEntries, isList := listOf(denied)
	if !isList {
		return hasDeniedEntry(list, denied)
	}

	// Every list contains the empty one, which therefore denies only itself.
	if len(deniedEntries) == 0 {
		return len(list) == 0
	}

	for _, deniedEntry := range deniedEntries {
		if !hasDeniedEntry(list, deniedEntry) {
			return false
		}
	}
	return true
}

func hasDeniedEntry(list []any, denied any) bool {
	return slices.ContainsFunc(list, func(entry any) bool { return matchesDenied(denied, entry) })
}

// matchesDenied reports whether an entry of a stored list matches a denied value. For a Pattern it is enough that some text matches both.
func matchesDenied(denied, entry any) bool {
	if pattern, ok := entry.(Pattern); ok {
		text, isScalar := scalarText(denied)
		return isScalar && pattern.Overlaps(text)
	}
	return matches(denied, entry)
}

// objectContainsDenied reports whether the denied value is an object, and a stored object contains all of its members.
func objectContainsDenied(object map[string]any, denied any) bool {
	deniedMembers, isObject := objectOf(denied)
	if !isObject {
		return false
	}

	// Every object contains the empty one, which therefore denies only itself.
	if len(deniedMembers) == 0 {
		return len(object) == 0
	}

	for key, deniedMember := range deniedMembers {
		member, present := object[key]
		if !present || !containsDenied(deniedMember, deniedMember, member) {
			return false
		}
	}
	return true
}

// allowance finds out whether the stored value of a parameter is an allowed value, or a list of allowed values only. The allowed values
// may come from several rules.
type allowance struct {
	name    string
	stored  any
	reading Reading

	whole   bool   // the value is allowed as it is
	entries []bool // if the value is a list, which of its entries are allowed; nil until one could be
}

// add compares the stored value with the allowed values of one rule. If none are listed, every value is allowed.
func (a *allowance) add(allowed []any) {
	if a.whole || len(allowed) == 0 {
		a.whole = true
		return
	}

	list, isList := listOf(a.stored)
	for _, written := range allowed {
		normalized := a.reading.Value(a.name, written)
		if matches(normalized, a.stored) || (!isList && matches(written, a.stored)) {
			a.whole = true
			return
		}

		// An empty list often means "the same as the caller", so it must be allowed explicitly.
		if len(list) == 0 {
			continue
		}
		if entry, ok := asListEntry(written, normalized); ok {
			a.addEntry(entry, list)
		}
	}
}

// addEntry notes which entries of the stored list match an allowed one.
func (a *allowance) addEntry(allowed any, list []any) {
	if a.entries == nil {
		a.entries = make([]bool, len(list))
	}
	for i, entry := range list {
		a.entries[i] = a.entries[i] || matches(allowed, entry)
	}
}

// allows reports whether the values that were added allow the stored one.
func (a *allowance) allows() bool {
	return a.whole || (a.entries != nil && !slices.Contains(a.entries, false))
}

// asListEntry returns the entry of a list that an allowed value permits. ok is false if the value permits a list only as a whole: if it is
// written as a list, or would be stored as a list that does not have exactly one entry.
func asListEntry(written, normalized any) (entry any, ok bool) {
	if _, writtenAsList := written.([]any); writtenAsList {
		return nil, false
	}

	entries, storedAsList := listOf(normalized)
	if !storedAsList {
		return normalized, true
	}
	if len(entries) != 1 {
		return nil, false
	}
	return entries[0], true
}

// matches compares a rule's value with a request's. Numbers, booleans and strings are compared as text, because the API
// accepts both 60 and "60". A rule's string may begin or end in "*". Each string is compared with every usual spelling of
// a duration.
func matches(ruleValue, stored any) bool {
	if pattern, ok := stored.(Pattern); ok {
		text, isScalar := scalarText(ruleValue)
		return isScalar && pattern.Within(text)
	}

	if glob, ok := ruleValue.(string); ok {
		return slices.ContainsFunc(spellings(stored), func(text string) bool { return matchesGlob(glob, text) })
	}
	if text, ok := scalarText(stored); ok {
		want, isScalar := scalarText(ruleValue)
		return isScalar && want == text
	}
	if stored == nil {
		return ruleValue == nil
	}

	if list, ok := listOf(stored); ok {
		want, isList := listOf(ruleValue)
		return isList && slices.EqualFunc(want, list, matches)
	}
	if object, ok := objectOf(stored); ok {
		want, isObject := objectOf(ruleValue)
		return isObject && maps.EqualFunc(want, object, matches)
	}
	return false
}

// spellings returns the usual ways to write a value; none if it is not a single value.
func spellings(v any) []string {
	if duration, ok := v.(time.Duration); ok {
		return durationSpellings(duration)
	}
	if text, ok := scalarText(v); ok {
		return []string{text}
	}
	return nil
}

// durationUnits are the units in which a duration is written as a whole number.
var durationUnits = [...]struct {
	length time.Duration
	suffix string
}{
	{time.Second, ""},
	{time.Second, "s"},
	{time.Minute, "m"},
	{time.Hour, "h"},
	{24 * time.Hour, "d"},
}

// durationSpellings returns the usual ways to write a duration, such as 1h30m0s, 1h30m, 5400, 5400s and 90m.
func durationSpellings(d time.Duration) []string {
	short := d.String()
	if strings.HasSuffix(short, "m0s") {
		short = strings.TrimSuffix(short, "0s")
	}
	if strings.HasSuffix(short, "h0m") {
		short = strings.TrimSuffix(short, "0m")
	}

	texts := []string{d.String(), short}
	for _, unit := range durationUnits {
		if d%unit.length == 0 {
			count := int64(d / unit.length)
			texts = append(texts, strconv.FormatInt(count, 10)+unit.suffix)
		}
	}
	return texts
}

// listOf returns the entries of v if it is a list.
func listOf(v any) ([]any, bool) {
	switch v := v.(type) {
	case []any:
		return v, true
	case []string:
		list := make([]any, len(v))
		for i, s := range v {
			list[i] = s
		}
		return list, true
	}
	return nil, false
}

// objectOf returns the values of v if it is an object.
func objectOf(v any) (map[string]any, bool) {
	switch v := v.(type) {
	case map[string]any:
		return v, true
	case map[string]string:
		object := make(map[string]any, len(v))
		for key, s := range v {
			object[key] = s
		}
		return object, true
	}
	return nil, false
}

// matchesGlob reports whether s matches a rule's string, in which a "*" at the beginning or the end stands for any text.
func matchesGlob(glob, s string) bool {
	text, anyBefore := strings.CutPrefix(glob, "*")
	text, anyAfter := strings.CutSuffix(text, "*")
	switch {
	case anyBefore && anyAfter:
		return strings.Contains(s, text)
	case anyBefore:
		return strings.HasSuffix(s, text)
	case anyAfter:
		return strings.HasPrefix(s, text)
	default:
		return s == text
	}
}

// scalarText returns the text of a string, Pattern, number or boolean. That of a duration is its whole seconds.
func scalarText(v any) (string, bool) {
	switch v := v.(type) {
	case string:
		return v, true
	case Pattern:
		return v.String(), true
	case bool:
		return strconv.FormatBool(v), true
	case time.Duration:
		return strconv.FormatInt(int64(v/time.Second), 10), true
	case json.Number:
		return numberText(string(v)), true
	case int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64:
		return fmt.Sprint(v), true
	case float32:
		return numberText(strconv.FormatFloat(float64(v), 'g', -1, 32)), true
	case float64:
		return numberText(strconv.FormatFloat(v, 'g', -1, 64)), true
	}
	return "", false
}

// numberText returns the same text for equal numbers below 2^53, such as 1e3, 1000.0 and 1000. Larger integers keep all their digits if
// they are written as integers and fit an int64.
func numberText(s string) string {
	integer, err := strconv.ParseInt(s, 10, 64)
	if err == nil {
		return strconv.FormatInt(integer, 10)
	}

	float, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return s
	}

	// Beyond 2^53, a float64 cannot tell neighboring integers apart.
	const exactLimit = 1 << 53
	isExact := float > -exactLimit && float < exactLimit
	integer = int64(float)
	if isExact && float64(integer) == float {
		return strconv.FormatInt(integer, 10)
	}
	return strconv.FormatFloat(float, 'g', -1, 64)
}
