// Package charset decodes text files as people save them, and escapes text so that it is safe to show.
//
// Windows programs and spreadsheets put a byte-order mark before a file, or write it in UTF-16 with one; old Macs end lines with a
// lone carriage return. Such text is converted to plain UTF-8 where it is read:
//
//	text, err := charset.Decode(file) // for files, request bodies and standard input
//	text = charset.Lines(text)        // where the text is read line by line
//
// Stored text may contain any character, so it must be escaped before it is shown on a terminal or in a log: see Escape.
package charset

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	encodings "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Mark is the byte-order mark, which has no meaning in UTF-8.
const Mark = "\ufeff"

// Decode returns data as UTF-8 without a byte-order mark. It must be in UTF-8, or in UTF-16 with a mark: no encoding is guessed. The error
// names the line and the remedy, and shows none of the text.
func Decode(data []byte) ([]byte, error) {
	// The decoder would copy plain UTF-8 too, and a node has no memory set aside for a second copy of a request's body.
	text, isUTF8 := bytes.TrimPrefix(data, []byte(Mark)), utf8.Valid(data)
	if !isUTF8 {
		var err error
		if text, _, err = transform.Bytes(newDecoder(), data); err != nil {
			return nil, err
		}
	}

	lineOf := func(at int) int { return 1 + bytes.Count(text[:at], []byte{'\n'}) }

	if at := bytes.IndexByte(text, 0); at >= 0 {
		return nil, fmt.Errorf("is not in UTF-8: line %d has a zero byte, as in binary data, UTF-32, or UTF-16 without a byte-order mark: "+
			"save it as UTF-8, a certificate as PEM, and other binary data in base64", lineOf(at))
	}

	// IndexRune finds both invalid UTF-8, which the decoder passes on, and the U+FFFD that it puts in place of broken UTF-16.
	if !isUTF8 {
		if at := bytes.IndexRune(text, utf8.RuneError); at >= 0 {
			return nil, fmt.Errorf("is not in UTF-8: line %d has an invalid character: save it as UTF-8", lineOf(at))
		}
	}
	return text, nil
}

// NewReader converts a stream of any length as Decode does, but refuses nothing: invalid UTF-8 is passed on, and broken UTF-16 becomes
// U+FFFD. The caller has to check what it reads.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, newDecoder()) }

// newDecoder returns a decoder that honours a byte-order mark, and leaves text without one as it is.
func newDecoder() transform.Transformer { return encodings.BOMOverride(transform.Nop) }

// Lines replaces each carriage return that ends a line on its own with a line feed.
func Lines(text string) string {
	if !strings.Contains(text, "\r") {
		return text
	}

	out := []byte(text)
	for i, b := range out {
		if b == '\r' && (i+1 == len(out) || out[i+1] != '\n') {
			out[i] = '\n'
		}
	}
	return string(out)
}

// Escape returns s with dangerous characters escaped as in Go: control characters, line and paragraph separators, and marks
// that change the direction of writing. They could forge a line, control a terminal or hide a part of s.
func Escape(s string) string {
	if !strings.ContainsFunc(s, needsEscape) {
		return s
	}

	var b strings.Builder
	for _, r := range s {
		switch {
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		case r == '\t':
			b.WriteString(`\t`)
		case needsEscape(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// EscapeJSON escapes the same characters as Escape in lines of JSON. That is needed because a JSON encoder leaves some of them as they are.
func EscapeJSON(lines []byte) []byte {
	// Inside strings, the encoder has escaped the control characters below 0x7f. Those that remain, such as line ends, must stay.
	above := func(r rune) bool { return r >= 0x7f && needsEscape(r) }
	if !bytes.ContainsFunc(lines, above) {
		return lines
	}

	var b bytes.Buffer
	for _, r := range string(lines) {
		if above(r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.Bytes()
}

func needsEscape(r rune) bool {
	return unicode.IsControl(r) || (r > utf8.RuneSelf && unicode.In(r, unicode.Zl, unicode.Zp, unicode.Bidi_Control))
}
