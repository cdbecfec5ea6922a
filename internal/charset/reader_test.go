package charset_test

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/leasehold/leasehold/internal/charset"
)

func TestNewReader(t *testing.T) {
	for data, want := range map[string]string{
		"":                                   "",
		"{}":                                 "{}",
		"\xef\xbb\xbf{ä}":                    "{ä}",
		"\xff\xfe{\x00\xe4\x00=\xd8\x00\xde": "{ä😀",
		"\xfe\xff\x00{\x00\xe4":              "{ä",
		"\xff\xfe{\x00}":                     "{\ufffd",
		"{\xfc":                              "{\xfc",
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
