// Package textfile reads the text files that people bring, however they were saved, and writes key files so that an
// interruption never leaves half of one.
//
//	text, err := textfile.Read(path, limit) // a configuration, a policy, a token
//
// Its errors name the file, and show none of its content. PEM and keys in base64 are read by package rawfile.
package textfile

import (
	"fmt"

	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/textfile/rawfile"
)

// Read returns the text of a file of at most limit bytes as UTF-8, without a byte-order mark: see charset.Decode.
func Read(path string, limit int) ([]byte, error) {
	data, err := rawfile.Read(path, limit)
	if err != nil {
		return nil, err
	}

	text, err := charset.Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return text, nil
}
