package field

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/spelling"
)

// These limit what a message repeats of a request, so that nobody can make a response large, which wrapping would store.
const (
	maxShownNames = 8   // the number of names
	maxShownName  = 128 // the characters of each
)

// alwaysHarmless are ignored by every table that lacks them. Set-up scripts give a description to all kinds of objects. The client
// node-vault sends all arguments of a call in its body, also the mount_point of its path.
var alwaysHarmless = []string{"description", "mount_point"}

// Harmless returns a copy of the table that also accepts parameters of these names, with any value, and ignores them. They are those that a
// read returns, and those of Vault's that nobody could expect to restrict anything.
func (t *Table) Harmless(names ...string) *Table {
	with := *t
	with.harmless = slices.Concat(t.harmless, names)
	return &with
}

// WithHint returns a copy of the table whose refusal of an unknown parameter has this hint, in place of the list of its fields.
func (t *Table) WithHint(hint string) *Table {
	with := *t
	with.hint = hint
	return &with
}

// Ignores reports whether a parameter may be dropped in silence: it is harmless, has no value, or is one that the path overrides.
func (t *Table) Ignores(name string, value any) bool {
	if f := t.Find(name); f != nil {
		return f.InPath || !HasValue(value)
	}
	if slices.Contains(alwaysHarmless, name) || (t != nil && slices.Contains(t.harmless, name)) {
		return true
	}
	return !HasValue(value) && !IsCondition(name, value)
}

// IsCondition reports whether a parameter is a version for check-and-set. There even 0 has a meaning: nothing must exist yet.
func IsCondition(name string, value any) bool {
	return (name == "cas" || strings.HasSuffix(name, "_cas")) && value != nil
}

// HasValue reports whether a parameter is anything but empty, zero or false. Clients that send whole structures use those for what their
// user has not set, and the command line sends them as texts.
func HasValue(value any) bool {
	switch v := value.(type) {
	case nil:
		return false
	case bool:
		return v
	case json.Number:
		n, err := v.Float64()
		return n != 0 || err != nil
	case string:
		return !slices.Contains([]string{"", "0", "0s", "false"}, strings.TrimSpace(v))
	case []any:
		return len(v) > 0
	case map[string]any:
		return len(v) > 0
	}
	return true
}

// Unknown is a parameter with a value that would be lost, because its table does not have it.
type Unknown struct {
	Name   string
	Within string // the field with the object that has it; "" at the top level
	table  *Table // the table that lacks it
}

// Unknowns are the unknown parameters of a request, sorted.
type Unknowns []Unknown

// Unknown returns the parameters that the table neither has nor ignores, also those inside objects with fixed keys.
func (t *Table) Unknown(params map[string]any) Unknowns {
	found := t.unknownWithin("", params)
	slices.SortFunc(found, func(a, b Unknown) int { return cmp.Or(cmp.Compare(a.Within, b.Within), cmp.Compare(a.Name, b.Name)) })
	return found
}

func (t *Table) unknownWithin(object string, params map[string]any) (found Unknowns) {
	if t.IsFreeForm() {
		return nil
	}

	for name, value := range params {
		switch f := t.Find(name); {
		case f == nil && !t.Ignores(name, value):
			found = append(found, Unknown{Name: name, Within: object, table: t})
		case f != nil && f.Fields != nil:
			// The error is ignored, because the handler reports it.
			members, _ := parseMap(value)
			found = append(found, f.Fields.unknownWithin(name, members)...)
		}
	}
	return found
}

// Refusal returns the error for a request that must not be carried out without these parameters; nil if there are none.
func (list Unknowns) Refusal() *lease.Error {
	if len(list) == 0 {
		return nil
	}

	var reasons []string
	for _, u := range list.shown() {
		reasons = append(reasons, u.describe())
	}
	refusal := lease.Invalidf("nothing was done: %s%s", strings.Join(reasons, "; "), list.more()).WithCode(lease.CodeParameterUnknown)

	switch first := list[0]; {
	case first.suggestion() != "":
	case len(first.table.settable()) == 0:
		refusal.Hint = "leave it out: no parameters are taken here"
	default:
		refusal.Hint = cmp.Or(first.table.hint, "leave it out, or use one of: "+strings.Join(first.table.settable(), ", "))
	}
	return refusal
}

// Warnings returns Vault's warning for a request that was carried out without these parameters, and the likely spellings.
func (list Unknowns) Warnings() []string {
	if len(list) == 0 {
		return nil
	}

	var names, suggestions []string
	for _, u := range list.shown() {
		names = append(names, ShownName(u.Name))
		if u.suggestion() != "" {
			suggestions = append(suggestions, u.describe())
		}
	}

	ignored := fmt.Sprintf("Endpoint ignored these unrecognized parameters: %v%s", names, list.more())
	return append([]string{ignored}, suggestions...)
}

// shown returns the parameters that a message names, and more counts the others.
func (list Unknowns) shown() Unknowns { return list[:min(len(list), maxShownNames)] }

func (list Unknowns) more() string {
	if len(list) <= maxShownNames {
		return ""
	}
	return fmt.Sprintf(" and %d more", len(list)-maxShownNames)
}

// ShownName returns the name of a parameter as a message may repeat it.
func ShownName(name string) string { return CleanText(fmt.Sprintf("%.*s", maxShownName, name)) }

func (u Unknown) describe() string {
	place := "here"
	if u.Within != "" {
		place = "inside " + u.Within
	}

	text := fmt.Sprintf("%q is not known %s", ShownName(u.Name), place)
	if suggestion := u.suggestion(); suggestion != "" {
		text += ": " + suggestion
	}
	return text
}

// suggestion says how the parameter was probably meant; "" if that is not clear.
func (u Unknown) suggestion() string {
	for _, f := range u.table.Fields() {
		if f.Fields.Find(u.Name) != nil {
			return "it belongs inside " + f.Name
		}
	}

	if meant := spelling.Field(ShownName(u.Name), u.table.settable()); meant != "" {
		return fmt.Sprintf("did you mean %q?", meant)
	}
	return ""
}

// settable returns the names of the fields that a request can set.
func (t *Table) settable() (names []string) {
	for _, f := range t.Fields() {
		if !f.InPath {
			names = append(names, f.Name)
		}
	}
	return names
}
