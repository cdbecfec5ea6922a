package field_test

import (
	"encoding/pem"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/charset"
)

var pemFields = field.NewTable(field.Trimmed("ca", "Certificates.").TakingPEM(), field.Field{Name: "keys", Kind: field.Texts, PEM: true})

const keyPart = "-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n"

func TestALostPartOfPEMIsNamedWithItsCause(t *testing.T) {
	windows := strings.ReplaceAll(keyPart, "\n", "\r\n")
	indented := " " + strings.ReplaceAll(keyPart, "\n-", "\n -")
	cutOff, _, _ := strings.Cut(keyPart, "-----END")

	for _, c := range []struct{ text, want string }{
		{"", ""},
		{keyPart + keyPart, ""},
		{"  " + windows + "A comment\n" + strings.TrimSpace(keyPart), ""},

		{strings.TrimSpace(keyPart) + keyPart + keyPart, "2 of 3 parts in PEM cannot be read: part 1 has no line end"},
		{windows + charset.Mark + windows, "1 of 2 parts in PEM cannot be read: part 2 begins with a byte-order mark"},
		{keyPart + indented, "part 2 is indented"},
		{keyPart + "key=" + keyPart, "part 2 does not begin on a new line"},
		{keyPart + strings.ReplaceAll(keyPart, "PUBLIC KEY", "PKCS7"), "part 2 is a bundle in PKCS #7"},
		{cutOff + keyPart, "part 1 is cut off"},
		{strings.ReplaceAll(keyPart, "\n", `\n`), "part 1 has lost its line ends"},
		{keyPart + strings.Replace(keyPart, "AAAA", "A!AA", 1), "part 2 is damaged"},
		{strings.ReplaceAll(keyPart, "PUBLIC KEY", "CERTIFICATE"), "part 1 is not a valid certificate"},
		{strings.ReplaceAll(keyPart, "PUBLIC KEY", "TRUSTED CERTIFICATE"), "part 1 is not a plain certificate"},
	} {
		got := strings.Join(pemFields.LostPEM(map[string]any{"ca": c.text}), "\n")
		if !strings.Contains(got, c.want) {
			t.Errorf("%q: got %q, want %q in it", c.text, got, c.want)
		} else if (got == "") != (c.want == "") {
			t.Errorf("%q: got %q, want no fault", c.text, got)
		}
	}
}

func TestThePartsOfAListAreCountedThroughAllItsTexts(t *testing.T) {
	got := pemFields.LostPEM(map[string]any{"keys": []any{keyPart, keyPart + charset.Mark + keyPart}})

	if len(got) != 1 {
		t.Fatalf("got %q, want one fault", got)
	}
	if !strings.HasPrefix(got[0], "keys: 1 of 3 parts") {
		t.Errorf("got %q, want it to count 1 of 3 parts of keys", got[0])
	}
	if !strings.Contains(got[0], "part 3") {
		t.Errorf("got %q, want it to name part 3", got[0])
	}
}

// A text has a fault exactly if the decoder finds fewer parts than begin in it.
func FuzzLostPEM(f *testing.F) {
	f.Add(keyPart + keyPart)
	f.Add(strings.ReplaceAll(keyPart, "PUBLIC KEY", "PKCS7"))
	f.Add(strings.TrimSpace(keyPart) + keyPart + keyPart)

	f.Fuzz(func(t *testing.T, text string) {
		// Parts of these types can be decoded and still be of no use, so they are given another type.
		text = strings.NewReplacer("CERTIFICATE", "KEY", "PKCS7", "KEY").Replace(strings.TrimSpace(text))

		read := 0
		for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
			read++
		}

		begun := strings.Count(text, "-----BEGIN ")
		if got := pemFields.LostPEM(map[string]any{"ca": text}); (got != nil) != (read < begun) {
			t.Errorf("%q: %d of %d parts are read, and the faults are %q", text, read, begun, got)
		}
	})
}
