package field

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// MaxPage is the maximum number of keys in one response to a LIST.
const MaxPage = 100_000

// Reader reads the parameters of one request. After the first error, the methods that convert a value return the zero value or the default,
// and Err returns that error. It is not safe for concurrent use.
//
// A field that is read by its name is found under all its names; one that is read by an alias, only under that alias. Reading a field
// panics if the table does not have it, or if it is read as another type than that of its kind.
type Reader struct {
	table  *Table
	params map[string]any // the parameters as they were sent, by name
	err    *lease.Error   // the first error
}

// Read returns a Reader for decoded parameters, whose numbers are json.Number.
func (t *Table) Read(params map[string]any) *Reader {
	if t == nil {
		t = &Table{}
	}
	return &Reader{table: t, params: params}
}

// Field returns the field with a name or alias; nil if the table has none.
func (r *Reader) Field(name string) *Field { return r.table.Find(name) }

// field returns the field with a name, which must be in the table.
func (r *Reader) field(name string) *Field {
	f := r.table.Find(name)
	if f == nil {
		panic(fmt.Sprintf("field: %q is asked for and is not in the table", name))
	}
	return f
}

// SentAs returns the name under which a field was sent, and whether it was sent.
func (r *Reader) SentAs(name string) (string, bool) {
	f := r.field(name)

	// An alias stands only for itself. The main name also finds the aliases, in the order of their list.
	if _, ok := r.params[name]; ok || name != f.Name {
		return name, ok
	}
	for _, alias := range f.Aliases {
		if _, ok := r.params[alias]; ok {
			return alias, true
		}
	}
	return name, false
}

// Has reports whether the field was sent; null counts, since it clears a field.
func (r *Reader) Has(name string) bool {
	_, ok := r.SentAs(name)
	return ok
}

// Sent reports whether the parameter of exactly this name was sent.
func (r *Reader) Sent(name string) bool {
	// The call only makes sure that the table has the field: it panics otherwise.
	r.field(name)
	_, ok := r.params[name]
	return ok
}

// Raw returns the unconverted value of a field; nil when absent.
func (r *Reader) Raw(name string) any {
	name, _ = r.SentAs(name)
	return r.params[name]
}

// Duration reads a duration in whole seconds; zero when absent.
func (r *Reader) Duration(name string) time.Duration { return read[time.Duration](r, name) }

// Leeway reads a duration that may be negative, which becomes -1s; zero when absent.
func (r *Reader) Leeway(name string) time.Duration { return read[time.Duration](r, name) }

// LeewayAsWritten reads a duration as Leeway does, but keeps the amount of a negative one.
func (r *Reader) LeewayAsWritten(name string) time.Duration {
	d := r.Leeway(name)
	if d < 0 {
		// The errors are ignored, because Leeway has just parsed the same value.
		text, _ := ParseString(r.Raw(name))
		amount, _ := ParseDuration(strings.TrimPrefix(text, "-"))
		return min(d, -amount)
	}
	return d
}

// String reads text; "" when absent.
func (r *Reader) String(name string) string { return read[string](r, name) }

// Strings reads a list of texts; nil when absent.
func (r *Reader) Strings(name string) []string { return read[[]string](r, name) }

// Texts reads a list of texts that may contain commas; nil when absent.
func (r *Reader) Texts(name string) []string { return read[[]string](r, name) }

// StringMap reads a map of texts; nil when absent.
func (r *Reader) StringMap(name string) map[string]string { return read[map[string]string](r, name) }

// Object reads a JSON object; nil when absent.
func (r *Reader) Object(name string) map[string]any { return read[map[string]any](r, name) }

// Inner returns a Reader for an Object whose keys are fields. It keeps its own first error, which the caller must check too.
func (r *Reader) Inner(name string) *Reader { return r.field(name).Fields.Read(r.Object(name)) }

// Bool reads a bool; def when absent or null.
func (r *Reader) Bool(name string, def bool) bool { return readOr(r, name, def) }

// Int reads a whole number; def when absent or null.
func (r *Reader) Int(name string, def int) int { return readOr(r, name, def) }

// readOr reads a Bool or an Int, and returns def if it is absent or null. It panics if def contradicts the field's Null.
func readOr[T any](r *Reader, name string, def T) T {
	r.field(name).checkNull(def)
	if r.Raw(name) == nil {
		return def
	}
	return read[T](r, name)
}

// read converts a parameter as its field says. After an error it returns the zero value, and the Reader keeps the first error.
func read[T any](r *Reader, name string) T {
	var v T
	f := r.field(name)
	if r.err != nil {
		return v
	}

	// The type assertion is what panics if the code reads a field as another type than that of its kind.
	under, _ := r.SentAs(name)
	kept, err := f.Value(r.params[under])
	if kept != nil {
		v = kept.(T)
	}
	if err != nil {
		refusal := lease.Invalidf("Field validation failed: error converting input for field %q: %s", under, err)
		switch f.Kind {
		case Duration, Leeway:
			refusal.Hint = "write a duration as a number of seconds, or like 90s, 30m, 1h or 7d"
		case Object:
			refusal.Hint = fmt.Sprintf(`send a JSON object: on the command line %[1]s='{"key": "value"}', or %[1]s=@FILE`, under)
		}
		r.err = refusal
		var zero T
		return zero
	}
	return v
}

// Failf records an error that the caller found, unless there is an earlier one. The message should have the field, the reason and the
// remedy.
func (r *Reader) Failf(format string, args ...any) {
	if r.err == nil {
		r.err = lease.Errorf(lease.Invalid, format, args...)
	}
}

// FailUnsafef is Failf for a refusal that is marked lease.Error.Unsafe.
func (r *Reader) FailUnsafef(format string, args ...any) {
	if r.err == nil {
		r.err = lease.Unsafef(format, args...)
	}
}

// Err returns the first error as a *lease.Error with code Invalid, or nil.
func (r *Reader) Err() error {
	if r.err == nil {
		return nil
	}
	return r.err
}

// Limit returns the requested number of keys of a list, 0 for all. OpenBao's command line sends -1 for all, together with
// "after".
func (r *Reader) Limit() int { return max(r.Int("limit", 0), 0) }

// RequirePaging is for a list of which keys are left out. It records an error unless the caller has asked for a page that one response can
// hold. Any other caller expects all keys, and most clients show neither a warning nor the field "next".
func (r *Reader) RequirePaging() {
	if limit := r.Limit(); limit == 0 || limit > MaxPage {
		r.Failf("the list is too long for one response: send a limit of at most %d, and the next of each page as after", MaxPage)
	}
}

// Page returns the part of a sorted list of keys that the parameters "after" and "limit" select. The result is the data of a LIST
// response, with "next" if there are more keys. It is nil if no keys are left, which Vault answers with 404.
func (r *Reader) Page(keys []string) map[string]any {
	after, limit := r.String("after"), r.Limit()
	if r.err != nil {
		return nil
	}

	// The page begins behind the key "after", which need not exist.
	from, found := slices.BinarySearch(keys, after)
	if found {
		from++
	}
	keys = keys[from:]
	if len(keys) == 0 {
		return nil
	}

	if limit == 0 || limit > MaxPage {
		limit = MaxPage
	}
	if len(keys) <= limit {
		return map[string]any{"keys": keys}
	}

	r.RequirePaging()
	return map[string]any{"keys": keys[:limit], "next": keys[limit-1]}
}
