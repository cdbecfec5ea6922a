package field

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/lease"
)

// Restriction marks a field whose empty value means "no restriction". A script that fails sends such a value without anybody having chosen
// it. So a blank is refused wherever there is a deliberate spelling: see Table.RefuseBlanks. A text has none, and a write that empties it
// is reported.
type Restriction struct {
	// Without says who or what is admitted when the field is empty, as a clause: "tokens can now be used from any address".
	Without string
	// Holds reports whether Without is true of an object as a read returns it. It is for restrictions that depend on other fields, and nil
	// for the others.
	Holds func(shown Shown) bool
	// Unset is a text that means the same as the empty one; "" if there is none.
	Unset string
}

// Restricts returns the Restriction of a field that depends on no other.
func Restricts(without string) *Restriction { return &Restriction{Without: without} }

// Restricting returns f as a field with a Restriction.
func (f Field) Restricting(r *Restriction) Field {
	f.Restriction = r
	return f
}

// Shown is the data of a read.
type Shown map[string]any

// Lacks reports whether all the named fields of the top level are empty or absent.
func (s Shown) Lacks(names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !isEmpty(s[name]) })
}

// HasRestrictions reports whether a field of the table has a Restriction.
func (t *Table) HasRestrictions() bool {
	return slices.ContainsFunc(t.Fields(), func(f Field) bool { return f.Restriction != nil })
}

// Lifted returns the fields whose restrictions an object has lost between two reads of it.
func (t *Table) Lifted(before, after Shown) (lifted []Field) {
	for _, f := range t.Fields() {
		if f.Restriction == nil || !t.isSet(before, &f) || t.isSet(after, &f) {
			continue
		}
		if holds := f.Restriction.Holds; holds == nil || holds(after) {
			lifted = append(lifted, f)
		}
	}
	return lifted
}

// RefuseBlanks returns an error if a write would lift a restriction of the stored object by a blank in the place of anything but a text.
// Where nothing is stored, a blank passes, because hvac sends it for fields that are not set.
func (t *Table) RefuseBlanks(stored Shown, params map[string]any) error {
	in := t.Read(params)

	// Some restrictions depend on other fields, so the whole object is compared with what the write would make of it.
	after := Shown{}
	maps.Copy(after, stored)
	for _, f := range t.Fields() {
		switch {
		case f.isBlank(in.Raw(f.Name)):
			after[f.Name] = nil
		case in.Has(f.Name):
			after[f.Name] = t.Value(f.Name, in.Raw(f.Name))
		}
	}

	for _, f := range t.Lifted(stored, after) {
		if f.isBlank(in.Raw(f.Name)) {
			name, _ := in.SentAs(f.Name)
			return lease.Invalidf("nothing was done: %[1]s is blank, and would lose its stored value: "+
				"leave it out to keep that, or send %[1]s=%[2]s to remove it", name, f.Empty())
		}
	}
	return nil
}

// blankInGuides are the fields of roles that widely copied guides for Vault leave blank on purpose.
var blankInGuides = []string{"token_period", "secret_id_ttl"}

// RefuseTypedBlanks returns an error for a blank from a caller that sends one only where its user has typed it, whatever is stored. Only a
// text that restricts nothing may be blank then, and the fields in blankInGuides.
func (t *Table) RefuseTypedBlanks(params map[string]any) error {
	in := t.Read(params)
	for _, f := range t.Fields() {
		name, _ := in.SentAs(f.Name)
		text, isText := params[name].(string)
		isBlank := f.isBlank(params[name]) || (isText && strings.TrimSpace(text) == "")
		mayBeBlank := (f.Empty() == "" && f.Restriction == nil) || slices.Contains(blankInGuides, f.Name)
		if !isBlank || mayBeBlank {
			continue
		}

		none := name + "=" + f.Empty()
		if f.Empty() == "" {
			none = `the JSON {"` + name + `": ""} on standard input`
		}
		return lease.Invalidf("nothing was done: %s is blank, as from a variable that is not set: "+
			"give it a value, leave it out, or send %s for none", name, none)
	}
	return nil
}

// Empty returns the deliberate spelling of the field's empty value; "" if it has none, as a text.
func (f *Field) Empty() string {
	switch f.Kind {
	case Strings, Set, Texts, Numbers:
		return "[]"
	case Map, Object:
		return "{}"
	case Int, Duration, Leeway:
		return "0"
	case Bool:
		return "false"
	}
	return ""
}

// isBlank reports whether a value that is no text consists only of blank texts, as when it was made of variables that were not set.
func (f *Field) isBlank(sent any) bool {
	switch v := sent.(type) {
	case string:
		return f.Empty() != "" && strings.TrimSpace(strings.ReplaceAll(v, ",", "")) == ""
	case []any:
		return len(v) > 0 && !slices.ContainsFunc(v, func(entry any) bool { return entry != nil && !f.isBlank(entry) })
	}
	return false
}

// shownValue returns what a read shows for one of the table's fields; nil if it has nothing.
func (t *Table) shownValue(shown Shown, f *Field) any {
	// Only the objects that are no fields of the write are searched. The keys of the others are a user's, such as the names of claims.
	value, found := shown[f.Name]
	for name, nested := range shown {
		if details, isObject := nested.(map[string]any); isObject && !found && t.Find(name) == nil {
			value, found = details[f.Name]
		}
	}
	return value
}

// isSet reports whether a read shows a value for one of the table's fields.
func (t *Table) isSet(shown Shown, f *Field) bool {
	value := t.shownValue(shown, f)

	// Some reads show a duration as a text, such as "0s".
	text, isText := value.(string)
	if isText && (f.Kind == Duration || f.Kind == Leeway) {
		d, _ := ParseLeeway(text)
		return d != 0
	}
	return !isEmpty(value) && (!isText || text != f.Restriction.Unset)
}

// Warning returns the warning for a write that has lifted the field's restriction.
func (f *Field) Warning() string { return f.Name + " was removed: " + f.Restriction.Without }

// isEmpty reports whether a value of a read is zero, blank or without entries. Reads show texts as they were written, so a blank one may
// stand for an empty one.
func isEmpty(value any) bool {
	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.Invalid:
		return true
	case reflect.String:
		return strings.TrimSpace(v.String()) == ""
	case reflect.Slice:
		return v.Len() == 0
	case reflect.Map:
		return !hasEntries(v)
	default:
		return v.IsZero()
	}
}

// hasEntries reports whether a map has anything but maps without entries, such as a virtual host with no topic below it.
func hasEntries(m reflect.Value) bool {
	for _, value := range m.Seq2() {
		if inner := reflect.ValueOf(value.Interface()); inner.Kind() != reflect.Map || hasEntries(inner) {
			return true
		}
	}
	return false
}
