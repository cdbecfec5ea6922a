package field_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/field"
)

var table = field.NewTable(
	field.Field{Name: "name", Kind: field.Text, InPath: true},
	field.Field{Name: "token_ttl", Aliases: []string{"ttl", "lease"}, Kind: field.Duration},
	field.Field{Name: "policies", Kind: field.Set, Normal: strings.ToLower},
	field.Field{Name: "hosts", Kind: field.Strings, Canonical: strings.ToLower},
	field.Field{Name: "statements", Kind: field.Texts},
	field.Field{Name: "renewable", Kind: field.Bool, Null: true},
	field.Field{Name: "uses", Kind: field.Int, Null: field.Unchanged},
	field.Field{Name: "arn", Kind: field.Text, OldFormOf: []string{"role_arns"}},
	field.Field{Name: "role_arns", Kind: field.Strings},
	field.Field{Name: "config", Kind: field.Object, Fields: field.NewTable(
		field.Field{Name: "max_ttl", Aliases: []string{"most"}, Kind: field.Duration}, field.Field{Name: "note", Kind: field.Any})},
)

func TestReaderFindsAFieldUnderEachOfItsNames(t *testing.T) {
	for sent, want := range map[string]time.Duration{
		`{"token_ttl": "1m"}`: time.Minute, `{"ttl": "1m"}`: time.Minute, `{"lease": 60, "ttl": 120}`: 2 * time.Minute,
		`{"token_ttl": null, "ttl": "1m"}`: 0, `{}`: 0,
	} {
		in := table.Read(object(t, sent))
		if got := in.Duration("token_ttl"); got != want || in.Err() != nil {
			t.Errorf("%s: got %v, %v; want %v", sent, got, in.Err(), want)
		}
		if got, want := in.Has("token_ttl"), sent != "{}"; got != want {
			t.Errorf("%s: has it %v, want %v", sent, got, want)
		}
	}

	in := table.Read(object(t, `{"lease": 60, "ttl": 120}`))
	if got := in.Duration("lease"); got != time.Minute {
		t.Errorf("by an alias: got %v, want what was sent by that name", got)
	}

	in = table.Read(object(t, `{"ttl": "x"}`))
	in.Duration("token_ttl")
	want := `Field validation failed: error converting input for field "ttl": time: invalid duration "x"`
	if got := text(in.Err()); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReaderWritesTextsAsTheyAreKept(t *testing.T) {
	in := table.Read(object(t,
		`{"policies": " B,a,b", "hosts": "B,a", "statements": "a, b", "config": "{\"most\": \"1h\"}", "other": 1, "name": "x"}`))

	if got, want := in.Strings("policies"), []string{"a", "b"}; !reflect.DeepEqual(got, want) {
		t.Errorf("policies: got %q, want %q", got, want)
	}
	if got, want := in.Strings("hosts"), []string{"B", "a"}; !reflect.DeepEqual(got, want) {
		t.Errorf("hosts: got %q, want %q", got, want)
	}
	if got, want := in.Strings("statements"), []string{"a, b"}; !reflect.DeepEqual(got, want) {
		t.Errorf("statements: got %q, want %q", got, want)
	}
	if got := in.Inner("config").Duration("max_ttl"); got != time.Hour {
		t.Errorf("max_ttl within config: got %v, want 1h", got)
	}

	if in.Err() != nil {
		t.Errorf("the reader's error = %v, want none", in.Err())
	}
}

// A Reader must not differ from its table.
func TestReaderAsksForNothingThatTheTableDoesNotSay(t *testing.T) {
	for name, ask := range map[string]func(*field.Reader){
		"a field that is not there":  func(in *field.Reader) { in.Has("unknown") },
		"another kind":               func(in *field.Reader) { in.String("policies") },
		"null is something else":     func(in *field.Reader) { in.Bool("renewable", false) },
		"an object of another table": func(in *field.Reader) { in.Inner("config").Has("renewable") },
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: got no panic, want one", name)
				}
			}()
			ask(table.Read(nil))
		}()
	}

	in := table.Read(object(t, `{"renewable": null, "uses": null}`))
	if got := in.Bool("renewable", true); !got {
		t.Error("renewable: got false for null, want true")
	}
	if got := in.Int("uses", 7); got != 7 {
		t.Errorf("uses: got %d for null, want what the reader says", got)
	}
}

func TestNamesByWhichARuleMeansAParameter(t *testing.T) {
	for parameter, want := range map[string][]string{
		"token_ttl": {"token_ttl", "ttl", "lease"}, "lease": {"token_ttl", "ttl", "lease"}, "policies": {"policies"},
		"arn": {"arn", "role_arns"}, "role_arns": {"role_arns", "arn"}, "most": {"max_ttl", "most"}, "Policies": nil, "x": nil,
	} {
		if got := table.Names(parameter); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %q, want %q", parameter, got, want)
		}
	}

	if (*field.Table)(nil).Names("x") != nil {
		t.Error("a nil table: got names, want none")
	}
	if field.FreeForm().Names("x") != nil {
		t.Error("a free-form table: got names, want none")
	}
}

func TestValueIsWhatIsKept(t *testing.T) {
	number := func(s string) json.Number { return json.Number(s) }

	for _, test := range []struct {
		parameter  string
		sent, want any
	}{
		{"ttl", "30d", 720 * time.Hour}, {"ttl", number("60"), time.Minute}, {"ttl", "x", "x"},
		{"policies", "B, a", []string{"a", "b"}}, {"policies", []any{"B"}, []string{"b"}}, {"policies", "", []string(nil)},
		{"hosts", "B,a", []string{"b", "a"}}, {"renewable", "1", true}, {"renewable", nil, true}, {"uses", "010", 10}, {"uses", nil, nil},
		{"config", map[string]any{"most": "1h", "note": "1h", "x": "1h"}, map[string]any{"max_ttl": time.Hour, "note": "1h", "x": "1h"}},
		{"config", `{"most": "1h", "max_ttl": 1}`, map[string]any{"max_ttl": time.Second}},
		{"most", "1h", time.Hour}, {"unknown", "1h", "1h"},
	} {
		if got := table.Value(test.parameter, test.sent); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s = %#v: got %#v, want %#v", test.parameter, test.sent, got, test.want)
		}
	}

	inner := table.Implied(object(t, `{"config": {"most": "1h", "x": 1}, "ttl": 1}`))
	if want := object(t, `{"most": "1h", "x": 1}`); !reflect.DeepEqual(inner, want) {
		t.Errorf("within objects: got %v, want %v", inner, want)
	}
}

func TestParametersSayOfOthers(t *testing.T) {
	saying := table.WithImplied(func(params map[string]any) map[string]any { return map[string]any{"hosts": params["uses"]} })
	got, want := saying.Implied(object(t, `{"uses": "x", "config": {"note": 1}}`)), object(t, `{"hosts": "x", "note": 1}`)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := table.Implied(object(t, `{"uses": "x"}`)); len(got) != 0 {
		t.Errorf("the table that it was made of: got %v, want nothing", got)
	}
}

func object(t *testing.T, text string) map[string]any {
	t.Helper()
	obj, err := field.ParseObject([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return obj
}
