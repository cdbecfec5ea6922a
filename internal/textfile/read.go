// Package textfile reads the text files that people bring, however they were saved, and writes key files so that an
// interruption never leaves half of one.
//
//	text, err := textfile.Read(path, limit)      // a configuration, a policy, a token
//	text, err := textfile.ReadASCII(path, limit) // PEM, or keys in base64
//
// The errors of these two name the file and show at most one byte of its content.
package textfile

import (
	"cmp"
	"fmt"
	"io"
	"os"

	"github.com/leasehold/leasehold/internal/lease/charset"
)

// Read returns the text of a file of at most limit bytes as UTF-8, without a byte-order mark: see charset.Decode.
func Read(path string, limit int) ([]byte, error) {
	data, err := readBytes(path, limit)
	if err != nil {
		return nil, err
	}

	text, err := Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return text, nil
}

// Decode is charset.Decode for the content of a file, which may be a certificate or a key in binary form.
func Decode(data []byte) ([]byte, error) {
	text, err := charset.Decode(data)
	if err != nil {
		return nil, cmp.Or(refuseDER(data), err)
	}
	return text, nil
}

// ReadASCII returns the text of a file of at most limit bytes, in a format in which only ASCII has a meaning: see charset.ASCII.
func ReadASCII(path string, limit int) ([]byte, error) {
	data, err := readBytes(path, limit)
	if err != nil {
		return nil, err
	}
	if err := refuseDER(data); err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return charset.ASCII(data), nil
}

// readBytes returns the content of a file of at most limit bytes.
func readBytes(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	// A pipe has no size, so one byte more than the limit is read to find out whether the file is too large.
	data, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if err == nil && len(data) > limit {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, limit)
	}
	return data, err
}
