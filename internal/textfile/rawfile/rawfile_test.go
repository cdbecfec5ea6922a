package rawfile_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/textfile/rawfile"
)

// readASCII saves data in a file, and reads it back.
func readASCII(t *testing.T, data []byte) (string, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	text, err := rawfile.ReadASCII(path, 1<<10)
	return string(text), err
}

func TestReadASCII(t *testing.T) {
	for name, data := range map[string]string{
		"two files with marks, joined": "\xef\xbb\xbfa\r\n\xef\xbb\xbfb\r\n",
		"UTF-16":                       "\xfe\xff\x00a\x00\n\x00b\x00\n",
		"UTF-16 appended to UTF-8":     "a\n\xff\xfeb\x00\r\x00\n\x00",
		"UTF-8 appended to UTF-16":     "\xff\xfea\x00\n\x00b\n",
		"carriage returns alone":       "a\rb\r",
	} {
		if got, err := readASCII(t, []byte(data)); got != "a\nb\n" || err != nil {
			t.Errorf("%s: got %q, %v; want two lines", name, got, err)
		}
	}
}

func TestCommentsMayBeInAnyEncoding(t *testing.T) {
	for name, data := range map[string]string{"Latin-1": "#\xfc\na", "Cyrillic in UTF-16": "\xff\xfe#\x00\x1f\x04\n\x00a\x00"} {
		if got, err := readASCII(t, []byte(data)); !strings.HasSuffix(got, "\na") || err != nil {
			t.Errorf("%s: got %q, %v; want the line after the comment", name, got, err)
		}
	}
}

func TestABinaryKeyIsRefused(t *testing.T) {
	der, err := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}

	if got, err := readASCII(t, der); err == nil || !strings.Contains(err.Error(), "is binary, not text") {
		t.Errorf("got %q, %v; want it refused as binary", got, err)
	}
}
