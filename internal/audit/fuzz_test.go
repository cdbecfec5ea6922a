package audit_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/leasehold/leasehold/internal/audit"
)

// FuzzData checks that data in a line has its original structure, with each string hashed, on one line. Invalid JSON only
// has to terminate.
func FuzzData(f *testing.F) {
	for _, s := range []string{`{"a":"b"}`, "{ \"a\" :\n[1, -2.5e3,true,null,\"x\\u2028\"]}", `[]`, `"x"`, `{"a":{"b":[{}]}}`, `{"a"`,
		`[1}`, `{"\n":"\\"}`, `{"pin":1}`} {
		f.Add([]byte(s))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		got := audit.Cloak([]byte("key"), data)
		var in, out any
		if !utf8.Valid(data) || json.Unmarshal(data, &in) != nil {
			return
		}

		if err := json.Unmarshal(got, &out); err != nil {
			t.Fatalf("%q became %q: %v", data, got, err)
		}
		for _, c := range string(got) {
			if !unicode.IsPrint(c) {
				t.Fatalf("%q became %q", data, got)
			}
		}
		if !alike(in, out) {
			t.Fatalf("%q became %q", data, got)
		}
	})
}

func alike(in, out any) bool {
	switch in := in.(type) {
	case map[string]any:
		o, ok := out.(map[string]any)
		for name, v := range in {
			if !alike(v, o[name]) {
				return false
			}
		}
		return ok && len(o) == len(in)
	case []any:
		o, ok := out.([]any)
		if !ok || len(o) != len(in) {
			return false
		}
		for i := range in {
			if !alike(in[i], o[i]) {
				return false
			}
		}
		return true
	case string:
		o, ok := out.(string)
		quoted, _ := strings.CutPrefix(string(audit.Cloak([]byte("key"), mustJSON(in))), `"`)
		return ok && o+`"` == quoted && strings.HasPrefix(o, "hmac-sha256:")
	case float64:
		if s, ok := out.(string); ok {
			return strings.HasPrefix(s, "hmac-sha256:") // a number under the name of a secret
		}
		return in == out
	}

	return in == out
}

func mustJSON(v any) []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	if err := enc.Encode(v); err != nil {
		panic(err)
	}
	return bytes.TrimSpace(b.Bytes())
}

// FuzzText checks that any text becomes a JSON string of printable characters that decodes to the original, except for
// invalid UTF-8.
func FuzzText(f *testing.F) {
	for _, s := range hostile {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := audit.AppendText(text)
		var back string
		if err := json.Unmarshal(got, &back); err != nil {
			t.Fatalf("%q became %q: %v", text, got, err)
		}
		if utf8.ValidString(text) && back != text {
			t.Fatalf("%q became %q", text, got)
		}
		for _, c := range string(got) {
			if !unicode.IsPrint(c) {
				t.Fatalf("%q became %q", text, got)
			}
		}
	})
}
