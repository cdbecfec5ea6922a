// Package rawfile reads files that need no decoding: as bytes, or in a format in which only ASCII has a meaning, such as PEM and base64.
// It imports only the standard library, because the client reads its certificates with it. Its errors name the file, and show none of its
// content.
package rawfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// Read returns the content of a file of at most limit bytes.
func Read(path string, limit int) ([]byte, error) {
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

// The byte-order marks of UTF-8, and of UTF-16 in both orders.
const markUTF8, markLittle, markBig = "\ufeff", "\xff\xfe", "\xfe\xff"

// ErrBinary is wrapped by the error for a file that is not text.
var ErrBinary = errors.New("is binary, not text")

// ReadASCII returns the text of a file of at most limit bytes, cleaned up by ASCII. It refuses a file that is not text.
func ReadASCII(path string, limit int) ([]byte, error) {
	data, err := Read(path, limit)
	if err != nil {
		return nil, err
	}

	// No text has these control characters. In UTF-16 their bytes can be halves of a letter.
	isUTF16 := bytes.HasPrefix(data, []byte(markLittle)) || bytes.HasPrefix(data, []byte(markBig))
	if !isUTF16 && bytes.ContainsAny(data, "\x01\x02\x03\x04\x05\x06") {
		return nil, fmt.Errorf("%s %w: save a certificate or its key as PEM, and any other key in base64", path, ErrBinary)
	}
	return ASCII(data), nil
}

// ASCII cleans up the text of a format in which only ASCII has a meaning. Such files are often joined from parts that different programs
// saved, and their comments may be in any encoding, so no one decoder fits them. It drops byte-order marks and the zero bytes of UTF-16
// wherever they are, and ends all lines with a line feed.
func ASCII(data []byte) []byte { return []byte(lineEnds.Replace(encodingBytes.Replace(string(data)))) }

var (
	encodingBytes = strings.NewReplacer(markUTF8, "", markLittle, "", markBig, "", "\x00", "")
	lineEnds      = strings.NewReplacer("\r\n", "\n", "\r", "\n")
)
