package charset_test

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/leasehold/leasehold/internal/charset"
)

func utf16As(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func TestDecode(t *testing.T) {
	const text = "# Zugänge 🔑\r\npath \"a\" {}\n"
	for what, data := range map[string]string{
		"plain": text, "a mark": "\ufeff" + text,
		"UTF-16, as PowerShell writes it": "\xff\xfe" + utf16As(binary.LittleEndian, text),
		"UTF-16, the other way round":     "\xfe\xff" + utf16As(binary.BigEndian, text),
	} {
		if got, err := charset.Decode([]byte(data)); err != nil || string(got) != text {
			t.Errorf("%s: got %q, %v; want %q", what, got, err, text)
		}
	}

	for data, want := range map[string]string{
		"\xff\xfe\x00\x00a\x00\x00\x00":    "line 1 has a zero byte",
		utf16As(binary.LittleEndian, text): "line 1 has a zero byte, as in binary data, UTF-32, or UTF-16 without a byte-order mark",
		utf16As(binary.BigEndian, "token"): "line 1 has a zero byte",
		"a\nb\xfc":                         "is not in UTF-8: line 2 has an invalid character: save it as UTF-8",
		"\ufeffa\nb\xfc":                   "line 2 has an invalid character",
		"\xff\xfea\x00\n\x00b":             "line 2 has an invalid character", // cut in the middle of a character
		"\xff\xfe=\xd8a\x00":               "line 1 has an invalid character", // half of a surrogate pair
	} {
		if got, err := charset.Decode([]byte(data)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v; want an error with %q", data, got, err, want)
		}
	}

	for _, same := range []string{"", "a", "a\x1b[0m", "a\ufffd", "a\ufeff"} {
		if got, err := charset.Decode([]byte(same)); err != nil || string(got) != same {
			t.Errorf("%q: got %q, %v; want it as it is", same, got, err)
		}
	}
}

func TestLines(t *testing.T) {
	for text, want := range map[string]string{"a\rb\r": "a\nb\n", "a\r\nb\nc": "a\r\nb\nc", "a\r\r\n": "a\n\r\n", "a": "a"} {
		if got := charset.Lines(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestEscape(t *testing.T) {
	for text, want := range map[string]string{
		"Größe 👩\u200d💻\u00a0x": "Größe 👩\u200d💻\u00a0x", "a\r\n\tb": `a\r\n\tb`, "\x1b[2J\x00\u009b": `\u001b[2J\u0000\u009b`,
		"a\u202eb\u2028": `a\u202eb\u2028`,
	} {
		if got := charset.Escape(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	if got := string(charset.EscapeJSON([]byte("{\"a\":\"ü\u009b\u202e\"}\n"))); got != `{"a":"ü\u009b\u202e"}`+"\n" {
		t.Errorf("JSON: got %q", got)
	}
}

func TestPlainTextIsNotCopied(t *testing.T) {
	data := []byte(`{"name":"Zoë"}`)
	if text, err := charset.Decode(data); err != nil || &text[0] != &data[0] {
		t.Errorf("got %q and %v, want the same bytes in the same memory", text, err)
	}
}
