package runcmd

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
)

func TestValuesEnterATemplateUnchanged(t *testing.T) {
	template := fileTemplate{text: "user={{username}}\r\npassword={{ password }}\r\nport={{port}} {{port}}"}
	fields := map[string]any{"username": "{{password}}", "password": `$1 \" ä%20`, "port": json.Number("5432")}

	got, err := template.fill(fields)
	if want := "user={{password}}\r\npassword=$1 \\\" ä%20\r\nport=5432 5432"; string(got) != want {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

func TestAValueWithAControlCharacterIsRefusedAndNotShown(t *testing.T) {
	for _, value := range []string{"secret\nhost=elsewhere", "secret\r", "secret\x00", "secret\t", "secret\u0085"} {
		_, err := fileTemplate{text: "{{password}}"}.fill(map[string]any{"password": value})
		if err == nil || strings.Contains(errors.Unwrap(err).Error(), "secret") {
			t.Errorf("%q: got %v, want a refusal without the value", value, err)
		}
	}
}
