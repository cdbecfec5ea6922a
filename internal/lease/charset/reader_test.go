package charset_test

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/leasehold/leasehold/internal/lease/charset"
)

func TestNewReader(t *testing.T) {
	for data, want := range map[string]string{
		"":                                   "",
		"{}":                                 "{}",
		"\xef\xbb\xbf{ä}":                    "{ä}",
		"\xff\xfe{\x00\xe4\x00=\xd8\x00\xde": "{ä😀",
		"\xfe\xff\x00{\x00\xe4":              "{ä",
		"{\x00}\x00":                         "{}",
		"\x00{\x00}":                         "{}",
		"\xff\xfe{\x00}":                     "{is in UTF-16 and ends with an incomplete character: save it again, as UTF-8",
		"\xff\xfe\x00\x00{\x00\x00\x00":      "is in UTF-32: save it as UTF-8",
	} {
		for _, in := range []io.Reader{strings.NewReader(data), iotest.OneByteReader(strings.NewReader(data))} {
			got, err := io.ReadAll(charset.NewReader(in))
			if err != nil {
				got = append(got, err.Error()...)
			}
			if string(got) != want {
				t.Errorf("%q: got %q, want %q", data, got, want)
			}
		}
	}
}

func TestASCII(t *testing.T) {
	for name, data := range map[string]string{
		"two files with marks, joined": "\xef\xbb\xbfa\r\n\xef\xbb\xbfb\r\n",
		"UTF-16":                       "\xfe\xff\x00a\x00\n\x00b\x00\n",
		"UTF-16 appended to UTF-8":     "a\n\xff\xfeb\x00\r\x00\n\x00",
		"UTF-8 appended to UTF-16":     "\xff\xfea\x00\n\x00b\n",
		"carriage returns alone":       "a\rb\r",
	} {
		if got := string(charset.ASCII([]byte(data))); got != "a\nb\n" {
			t.Errorf("%s: got %q, want two lines", name, got)
		}
	}
}
