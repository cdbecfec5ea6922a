package jsoncodec_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/leasehold/leasehold/httpapi/jsoncodec"
)

func TestOnlyAMemberWithMostStringsIsBlamed(t *testing.T) {
	list := func(n int) string { return "[" + strings.Repeat(`"",`, n-1) + `""]` }
	for text, want := range map[string]string{
		`{"a":{"inner":` + list(990) + `},"b":` + list(20) + `}`:              "a",
		`{"a":` + list(400) + `,"b":` + list(400) + `,"c":` + list(400) + `}`: "",
	} {
		_, err := jsoncodec.DecodeObject([]byte(text))
		if over, ok := errors.AsType[*jsoncodec.LimitError](err); !ok || over.Member != want {
			t.Errorf("%.30s: got %#v, want a LimitError for %q", text, err, want)
		}
	}
}

func TestDecodeObject(t *testing.T) {
	for in, want := range map[string]string{
		`{"a":[1,{"b":null}],"c":{},"d":"x\u00e9","e":true,"f":false}`: "",
		` {} `: "", "": "", "  ": "", "null": "",
		`nul`: "unexpected EOF", `nullx`: "more than one JSON value: send one object; there is extra data at byte 4",
		`{"a" 1}`:  "invalid character at byte 5",
		`{"a":1,}`: "invalid character at byte 6", `{,}`: "invalid character at byte 1", `{"a":[1,]}`: "invalid character at byte 7",
		`{"a":01}`: "invalid character at byte 6", `{"a":1e}`: "invalid character at byte 7", `{"a":-}`: "invalid character at byte 6",
		`{"a":tru}`: "invalid character at byte 8", `{"a":"\x"}`: "invalid character at byte 6", `{1:2}`: "invalid character at byte 1",
		"{\"a\":\"\n\"}": "invalid character at byte 6", "{\"a\":\"\xff\"}": "not valid UTF-8", `{"a":`: "unexpected EOF",
		`{"a":1`: "unexpected EOF", `{"a":"x\`: "unexpected EOF", `{"x":{"a":1,"a":2}}`: `"a" appears twice`,
		`{"a":` + strings.Repeat("1", 65) + `}`: "the number at byte 5 has more than 64 characters",
		`{"a":` + strings.Repeat("[", 5000):     "nested deeper than 32 levels",
		`true`:                                  "json: cannot unmarshal bool into Go value of type map[string]interface {}",
	} {
		got := ""
		if _, err := jsoncodec.DecodeObject([]byte(in)); err != nil {
			got = err.Error()
		}

		if got != want {
			t.Errorf("%.60s: got %q, want %q", in, got, want)
		}
	}
}

// FuzzDecodeObject compares the decoder with the standard one. Accepted objects must have the same meaning there, and
// refused ones must be invalid there, exceed a limit or contain a duplicate name.
func FuzzDecodeObject(f *testing.F) {
	for _, s := range []string{
		`{}`, `{"a":[1,{"b":null}]}`, `{"a":1,"a":2}`, `{"a":"\ud800\u00e9"}`, `{"a":1e400}`,
		`{"a":[1,]}`, `null`, ` {"a" : true , "b":false } `, `{"a":-0.5E+3}`, `{"":""}{}`, `{"a":"\ufeffb"}`, "{\"a\":\"\ufeffb\"}",
	} {
		f.Add([]byte(s))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := jsoncodec.DecodeObject(data)
		dec := json.NewDecoder(bytes.NewReader(data))
		dec.UseNumber()
		var want map[string]any
		stdErr := dec.Decode(&want)

		if err == nil {
			if len(bytes.TrimSpace(data)) > 0 && (stdErr != nil || !reflect.DeepEqual(got, want)) {
				t.Fatalf("%q: got %v, want %v, %v", data, got, want, stdErr)
			}
			return
		}

		bounds := strings.Contains(err.Error(), "twice") || strings.Contains(err.Error(), "more than") ||
			strings.Contains(err.Error(), "deeper") || strings.Contains(err.Error(), "UTF-8")
		if !bounds && stdErr == nil {
			t.Fatalf("%q: refused with %v, which the standard decoder takes for %v", data, err, want)
		}
	})
}

func FuzzAppendString(f *testing.F) {
	for _, s := range []string{"", "a", `"`, "\\", "\n", "é", "\xff", "<&>", "\u2028"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		var got string
		if err := json.Unmarshal(jsoncodec.AppendString(nil, s), &got); err != nil {
			t.Fatalf("%q: %v", s, err)
		}
		if utf8.ValidString(s) && got != s {
			t.Fatalf("got %q, want %q", got, s)
		}
	})
}

// TestAppendMembers checks that the members of an object are copied unchanged, except for those that are omitted.
func TestAppendMembers(t *testing.T) {
	without := map[string]bool{"data": true, "lease_id": true, "renewable": true}
	for in, want := range map[string]string{
		`{}`: "", `null`: "", `{"a":1}`: `"a":1,`, `{"data":1,"a":[1,{"b":"},{"}],"renewable":true}`: `"a":[1,{"b":"},{"}],`,
		`{"a\"b":"c\\","lease_id":"x"}`: `"a\"b":"c\\",`,
	} {
		if got := string(jsoncodec.AppendMembers(nil, []byte(in), without)); got != want {
			t.Errorf("%s: got %s, want %s", in, got, want)
		}
	}
}

func TestElements(t *testing.T) {
	tests := []struct{ body, want string }{
		{`{"items":[{"a":"]}\""},[1,{}], 7 ,"x"]}`, `{"a":"]}\""}|[1,{}]|7|"x"`},
		{` {"note":{"items":[1]},"items":[]} `, `; others {"note":{"items":[1]}}`},
		{`{"a":1,"items":[],"b":"c"}`, `; others {"a":1,"b":"c"}`},
		{`{"items":[{"a":1,"a":2}, {"b":1}]}`, `{"a":1,"a":2}|{"b":1}`}, // the fault belongs to the first alone
		{`{"items":[{"a":nonsense}, {"b":1}]}`, `error: invalid character at byte 16`},
		{`{"items":[1,2,3,4,5]}`, `error: too many elements`},
		{`{"items":[{"a":1`, `error: unexpected EOF`},
		{`{"items":[1],"items":[2]}`, `error: "items" appears twice`},
		{`{"items":{}}`, `error: "items" is not a list`},
		{`{}`, `error: "items" is missing`},
		{`[1]`, `error: no object that begins with {"items": [`},
		{`{"items":[1]} {}`, `error: more than one JSON value: send one object; there is extra data at byte 14`},
		{`{"items":[1,]}`, `error: invalid character at byte 11`},
	}

	for _, tt := range tests {
		list, others, err := jsoncodec.Elements([]byte(tt.body), "items", 4)
		got := string(bytes.Join(list, []byte("|")))
		if string(others) != "{}" {
			got += "; others " + string(others)
		}
		if err != nil {
			got = "error: " + err.Error()
		}

		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.body, got, tt.want)
		}
	}
}

// FuzzElements checks that an accepted list has the elements that Go's decoder finds.
func FuzzElements(f *testing.F) {
	f.Add([]byte(`{"items":[{"a":"]}\""},[1,{}],7,"x"]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var object map[string]json.RawMessage
		var want []json.RawMessage
		list, _, err := jsoncodec.Elements(body, "items", 100)
		if err != nil || !json.Valid(body) || json.Unmarshal(body, &object) != nil || json.Unmarshal(object["items"], &want) != nil {
			return
		}
		if len(list) != len(want) {
			t.Fatalf("%q: got %d elements, want %d", body, len(list), len(want))
		}
		for i := range list {
			if got := bytes.TrimSpace(list[i]); !bytes.Equal(got, want[i]) {
				t.Errorf("%q: element %d: got %q, want %q", body, i, got, want[i])
			}
		}
	})
}
