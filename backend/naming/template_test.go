package naming_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/naming"
)

// vaultTemplate is Vault's default template for AWS.
const vaultTemplate = `{{ if (eq .Type "STS") }}{{ printf "vault-%s-%s" (unix_time) (random 20) | truncate 32 }}` +
	`{{ else }}{{ printf "vault-%s-%s" .Type (random 20) | truncate 60 }}{{ end }}`

func expand(text string) (string, error) {
	return naming.Expand(text, naming.Values{
		Fields: map[string]string{"Type": "IAM", "Mark": "lh-0", "Random": "r4"}, Now: time.Unix(1_800_000_000, 0), Random: naming.Zeros,
	})
}

func TestExpand(t *testing.T) {
	for text, want := range map[string]string{
		"a{{.Mark}}":                    "alh-0",
		vaultTemplate:                   "vault-IAM-AAAAAAAAAAAAAAAAAAAA",
		`{{if eq .Type "STS"}}x{{end}}`: "",
		"{{unix_time}}{{uuid}}":         "180000000000000000-0000-0000-0000-000000000000",
		`{{timestamp "2006"}}`:          "2027",
		`{{"long-name" | truncate_sha256 12 | uppercase}}`:         "LONG-NAME",
		`{{"a-long-name" | truncate_sha256 10 | replace "-" "_"}}`: "a_78f428ed",
	} {
		if got, err := expand(text); err != nil || got != want {
			t.Errorf("%s: got %q, %v, want %q", text, got, err, want)
		}
	}
}

// Forbidden parts and faults of a template get a short error.
func TestTemplatesAreChecked(t *testing.T) {
	for _, good := range []string{"x", vaultTemplate, `{{sha256 .Random}}{{uuid}}{{unix_time_millis}}{{base64 "x"}}`,
		`{{if and (ne .Type "STS") (not false)}}a{{end}}`, "{{- .Mark -}}{{/* why */}}"} {
		if _, err := expand(good); err != nil {
			t.Errorf("%q: %v", good, err)
		}
	}

	for bad, want := range map[string]string{
		"{{": "cannot be read", "{{.Nope}}": ".Nope is not known", "{{.Type.X}}": "is not known", "{{nope}}": "cannot be read",
		"{{range .Type}}{{end}}": "is not allowed", "{{with .Type}}{{end}}": "is not allowed", "{{$x := .Type}}": "has a variable",
		`{{define "x"}}{{end}}{{.Type}}`: "defines a template", `{{template "x"}}`: "is not allowed", `{{call .Type}}`: "call is not known",
		`{{index .Type 0}}`: "index is not known", "{{random 0}}": "random 0", "{{random 101}}": "random 101",
		"{{truncate 0 .Type}}": "truncate 0", "{{truncate_sha256 8 .Type}}": "truncate_sha256 8", `{{printf "%100d" 1}}`: "printf",
		`{{printf "%[1]s%[1]s" .Type}}`: "printf", `{{replace "" "x" .Type}}`: "replace", "{{.}}": "is not allowed",
		" {{/* nothing */}}{{template}}": "cannot be read", strings.Repeat("x", 1025): "1025 bytes long",
		strings.Repeat("x", 600): "longer than 512 bytes",
	} {
		if _, err := expand(bad); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: got %v, want %q", bad, err, want)
		} else if len(err.Error()) > 400 {
			t.Errorf("%.60q: the error is %d bytes long, want at most 400: %v", bad, len(err.Error()), err)
		}
	}
}
