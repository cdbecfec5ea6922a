package field

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Kind is the type of a field's value. It determines the forms in which the value may be sent.
type Kind uint8

// The kinds.
const (
	Text     Kind = iota + 1 // a text; a number is read as its digits
	Bool                     // a bool, also as a text or as 0 and 1
	Int                      // a whole number, also as a text
	Duration                 // whole seconds, also as a text such as 90s, 1h30m or 7d
	Strings                  // texts, as a JSON list or separated by commas
	Set                      // Strings that are sorted and without duplicates
	Texts                    // texts that may contain commas, as a JSON list, or a single text
	Map                      // texts by key, as a JSON object, its text, or pairs "key=value"
	Object                   // a JSON object, or its text
	Any                      // any JSON, stored as it was sent
	Leeway                   // a Duration in which any negative value means "none"; Field.Value makes it -1s
	Numbers                  // a Set of whole numbers, which are read as texts
	Objects                  // objects by key, each with Fields; only in responses
)

// Field describes a parameter.
type Field struct {
	Name string
	// Aliases are other names of the field. If several are sent, Name comes first, then the first alias in this list.
	Aliases []string

	// OldFormOf lists the fields that this one sets in another form, usually an older one. A policy rule for one of those fields also
	// applies to this one, and the reverse.
	OldFormOf []string
	// CanReplace names a field whose restrictions this one would evade. So a policy rule allows this one only if it allows any value of
	// that field.
	CanReplace string
	// UnlessNamed limits CanReplace to rules that do not allow this field by its name. A rule that does has decided itself which values it
	// may have.
	UnlessNamed bool

	Kind Kind
	Help string // one line, for users

	// Normal converts a text, or each text of a list, to the form in which it is stored, for example to lower case. For a Duration, it is
	// applied to the text before that is parsed. It gets invalid values too. If it is nil, texts are stored as they were sent.
	Normal func(string) string
	// Canonical converts different texts with the same meaning to one form, although the field is stored as it was sent. Only Table.Value
	// applies it.
	Canonical func(string) string
	// Null is the value that null stands for in a Bool or an Int, if that is not false or zero. With Unchanged, null changes nothing.
	Null any

	// InPath means that the value is taken from the path, whatever is sent.
	InPath bool
	// Fields are the fields of an Object; nil if it may have any keys.
	Fields *Table
	// Globs means that the texts are patterns in which "*" matches any text, so that each covers all names that match it.
	Globs bool
	// PEM means that the texts are certificates, keys or revocation lists in PEM: see Table.RefuseLostPEM.
	PEM bool
	// Restriction is set if the empty value means "no restriction": see Table.Lifted.
	Restriction *Restriction

	// The following describes the field in responses. The schema of a response leaves out fields that are InPath or have OldFormOf.

	// WriteOnly means that responses never contain the field.
	WriteOnly bool
	// Optional means that responses contain the field only if it is set.
	Optional bool
	// ShownEmpty marks a field of Leasehold's own that responses contain even if it is empty. Vault does not send it.
	ShownEmpty bool
	// Nullable means that the field may be null in responses.
	Nullable bool
	// ShownAs is the Kind in responses, if it differs: a Duration may be shown as Text.
	ShownAs Kind
	// AliasesShown means that responses also contain the field under an alias, if it was last sent under that.
	AliasesShown bool
}

// Trimmed returns a Text field that is stored without white space at its ends. Written can keep the original for responses.
func Trimmed(name, help string) Field {
	return Field{Name: name, Kind: Text, Normal: strings.TrimSpace, Help: help}
}

// asBefore is the type of Unchanged, so that it equals no other value.
type asBefore struct{}

// Unchanged is the Null of a field that null leaves unchanged, or whose value then depends on something else.
var Unchanged = asBefore{}

// Value returns the value to store for a value that was sent: a string, bool, int, time.Duration, []string, map[string]string or
// map[string]any. For the kind Any it returns the value itself, and for a null that changes nothing, nil. The error has Vault's text.
func (f *Field) Value(v any) (any, error) {
	if s, ok := v.(string); ok && f.Normal != nil && f.Kind == Duration {
		v = f.Normal(s)
	}

	if v == nil && f.Null != nil {
		if f.Null == Unchanged {
			return nil, nil
		}
		return f.Null, nil
	}

	switch f.Kind {
	case Text:
		s, err := ParseString(v)
		if f.Normal != nil {
			s = f.Normal(s)
		}
		return s, err
	case Bool:
		return result(ParseBool(v))
	case Int:
		return result(ParseInt(v))
	case Duration:
		return result(ParseDuration(v))
	case Leeway:
		return result(ParseLeeway(v))
	case Strings, Set, Numbers:
		list, err := ParseStrings(v)
		return f.normal(list), err
	case Texts:
		list, err := ParseTexts(v)
		return f.normal(list), err
	case Map:
		return result(ParseStringMap(v))
	case Object:
		return result(parseMap(v))
	}
	return v, nil
}

// result converts the typed result of a Parse function to that of Value.
func result[T any](v T, err error) (any, error) { return v, err }

// normal converts a list, in place, to the form in which it is stored.
func (f *Field) normal(list []string) []string {
	if f.Normal != nil {
		for i, s := range list {
			list[i] = f.Normal(s)
		}
	}
	if f.Kind == Set || f.Kind == Numbers {
		slices.Sort(list)
		list = slices.Compact(list)
	}
	return list
}

// checkNull panics if def, the default that code passes to a Reader, differs from what the table says that null means. Policies go by the
// table, so they would judge another value than the one that is used.
func (f *Field) checkNull(def any) {
	want := f.Null
	if want == nil {
		want = map[Kind]any{Bool: false, Int: 0}[f.Kind]
	}
	if want != Unchanged && want != def {
		panic(fmt.Sprintf("field: null is %v to the reader of %q, and %v in its table", def, f.Name, want))
	}
}

// Table has the fields of a request, a response or an object in one. It does not change after NewTable and is safe for concurrent use.
// The nil Table has no fields.
type Table struct {
	fields []Field
	byName map[string]*Field   // the fields, by their names and aliases
	names  map[string][]string // for each name and alias, all names by which a policy rule can refer to its field
	open   bool                // the table is free-form: no parameter is unknown
	schema string              // the name in the OpenAPI document; see Named

	// harmless are the names of Harmless.
	harmless []string
	// hint is the text of WithHint.
	hint string
	// says is the function of WithImplied; nil if the table has none.
	says func(params map[string]any) map[string]any
}

// NewTable returns a table. It panics if a name occurs twice.
func NewTable(fields ...Field) *Table {
	t := &Table{fields: fields, byName: make(map[string]*Field), names: make(map[string][]string)}
	for i := range fields {
		f := &fields[i]
		for _, name := range append([]string{f.Name}, f.Aliases...) {
			if t.byName[name] != nil {
				panic(fmt.Sprintf("field: %q is in a table twice", name))
			}
			t.byName[name] = f
		}
	}

	// A policy rule can refer to a field by its own names, and by those of its older and newer forms.
	for i := range fields {
		f := &fields[i]
		same := append([]string{f.Name}, f.Aliases...)
		for _, other := range f.OldFormOf {
			same = append(same, other)
			same = append(same, t.byName[other].Aliases...)
		}
		for _, other := range fields {
			if slices.Contains(other.OldFormOf, f.Name) {
				same = append(append(same, other.Name), other.Aliases...)
			}
		}

		for _, name := range append([]string{f.Name}, f.Aliases...) {
			t.names[name] = same
		}
	}
	return t
}

// WithImplied returns a copy of the table with a function for fields whose values are contained in other parameters, such as the account in
// a URL. The function gets all parameters as they were sent, and returns the values by the names of these fields.
func (t *Table) WithImplied(says func(params map[string]any) map[string]any) *Table {
	with := *t
	with.says = says
	return &with
}

// With returns a new table with the fields of t and the given ones. It does not keep what Named, WithHint and WithImplied have set.
func (t *Table) With(fields ...Field) *Table {
	return NewTable(slices.Concat(t.fields, fields)...).Harmless(t.harmless...)
}

// Pick returns copies of the fields with these names. It panics if the table lacks one.
func (t *Table) Pick(names ...string) []Field {
	var picked []Field
	for _, name := range names {
		picked = append(picked, *t.byName[name])
	}
	return picked
}

// Named returns a copy of the table with a name for its schema in the OpenAPI document. By default, the name is derived from the path.
func (t *Table) Named(schema string) *Table {
	named := *t
	named.schema = schema
	return &named
}

// Schema returns the name that Named has set; "" without one.
func (t *Table) Schema() string {
	if t == nil {
		return ""
	}
	return t.schema
}

// FreeForm returns the table for requests and responses that consist of free data.
func FreeForm() *Table { return &Table{open: true} }

// IsFreeForm reports whether the parameters are free data, so that none is unknown.
func (t *Table) IsFreeForm() bool { return t != nil && t.open }

// Fields returns all fields in the order of their definition. They must not be changed.
func (t *Table) Fields() []Field {
	if t == nil {
		return nil
	}
	return t.fields
}

// Find returns the field with a name or alias; nil if there is none.
func (t *Table) Find(parameter string) *Field {
	if t == nil {
		return nil
	}
	return t.byName[parameter]
}

// lookup returns the field with a name or alias, and the table that has it. Unlike Find, it also searches the fields of objects.
func (t *Table) lookup(parameter string) (*Field, *Table) {
	if f := t.Find(parameter); f != nil {
		return f, t
	}
	for i := range t.Fields() {
		if f, in := t.fields[i].Fields.lookup(parameter); f != nil {
			return f, in
		}
	}
	return nil, nil
}

// Names returns all names with which a policy rule can refer to a parameter, including its own; nil if it is not a field, here or
// within an object.
func (t *Table) Names(parameter string) []string {
	f, in := t.lookup(parameter)
	if f == nil {
		return nil
	}
	return in.names[f.Name]
}

// CanReplace returns the name of the field whose restrictions a parameter would evade; "" if there is none, or the parameter is unknown.
// named says whether the policy rule allows the parameter by its name.
func (t *Table) CanReplace(parameter string, named bool) string {
	if f := t.Find(parameter); f != nil && !(named && f.UnlessNamed) {
		return f.CanReplace
	}
	return ""
}

// Value returns a parameter's value as policy rules compare it: the value that would be stored, but in the Canonical form if the field has
// one, and with patterns as Globs. The fields of an object are converted as well, each under its main name. If the parameter is unknown or
// the value invalid, it returns the value itself.
func (t *Table) Value(parameter string, v any) any {
	f, _ := t.lookup(parameter)
	if f == nil {
		return v
	}

	// A copy of the field converts the value, with Canonical in the place of Normal.
	if f.Canonical != nil {
		normalized := *f
		normalized.Normal, f = f.Canonical, &normalized
	}

	read, err := f.Value(v)
	if err != nil {
		return v
	}

	if list, ok := read.([]string); ok && f.Globs {
		return globs(list)
	}

	object, ok := read.(map[string]any)
	if !ok || f.Fields == nil {
		return read
	}

	// If a field was sent under its main name and under an alias, the main name wins, as it does for a Reader.
	kept := make(map[string]any, len(object))
	for name, v := range object {
		first := name
		if f := f.Fields.Find(name); f != nil {
			first = f.Name
		}
		if _, twice := object[first]; first == name || !twice {
			kept[first] = f.Fields.Value(name, v)
		}
	}
	return kept
}

// Implied returns the values of fields that were not sent as separate parameters, by name: fields within objects, and values
// contained in other parameters.
func (t *Table) Implied(params map[string]any) map[string]any {
	inner := make(map[string]any)
	if t != nil && t.says != nil {
		maps.Copy(inner, t.says(params))
	}

	// An object contributes its members, and what those imply in turn. One that cannot be parsed implies nothing.
	for i := range t.Fields() {
		f := &t.fields[i]
		if f.Fields == nil {
			continue
		}
		if object, err := parseMap(params[f.Name]); err == nil {
			maps.Copy(inner, f.Fields.Implied(object))
			maps.Copy(inner, object)
		}
	}
	return inner
}

// Paging has the fields of a LIST request.
var Paging = NewTable(
	Field{Name: "after", Kind: Text, Help: "The key after which the list continues."},
	Field{Name: "limit", Kind: Int, Help: "The maximum number of keys to return."},
	Field{Name: "list", Kind: Bool, Help: "True to request a list with GET."},
)
