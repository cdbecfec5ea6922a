// Package charset decodes text files as people save them, and escapes text so that it is safe to show.
//
// Windows programs and spreadsheets put a byte-order mark before a file, or write it in UTF-16; old Macs end lines with a
// lone carriage return. Such text is converted to plain UTF-8 where it is read:
//
//	text, err := charset.Decode(file) // for files, request bodies and standard input
//	text = charset.Lines(text)        // where the text is read line by line
//
// Stored text may contain any character, so it must be escaped before it is shown on a terminal or in a log: see Escape.
package charset

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Mark is the byte-order mark, which has no meaning in UTF-8.
const Mark = "\ufeff"

var errHalfCharacter = errors.New("is in UTF-16 and ends with an incomplete character: save it again, as UTF-8")

// Decode returns data as UTF-8 without a byte-order mark. It accepts UTF-8 and UTF-16, with or without a mark; see looksUTF16 for the
// latter. The error names the likely encoding of the data and the remedy, and shows at most one byte of the text.
func Decode(data []byte) ([]byte, error) {
	order, mark, err := detect(data)
	switch {
	case err != nil:
		return nil, err
	case order != nil && mark > 0:
		return fromUTF16(data[mark:], order)

	// Without a mark, UTF-16 is only a guess. If the result is no plausible text, the data is treated as UTF-8.
	case order != nil:
		if text, err := fromUTF16(data, order); err == nil && !bytes.Contains(text, []byte{0}) {
			return text, nil
		}
	}

	data = bytes.TrimPrefix(data, []byte(Mark))
	if !utf8.Valid(data) {
		return nil, notUTF8(data)
	}
	return data, nil
}

// ASCII cleans up the text of a format in which only ASCII has a meaning, such as PEM and base64. Such files are often joined from parts
// that different programs saved, and their comments may be in any encoding. So unlike Decode it never fails: it drops byte-order marks and
// the zero bytes of UTF-16 wherever they are, and ends all lines with a line feed.
func ASCII(data []byte) []byte { return []byte(lineEnds.Replace(encodingBytes.Replace(string(data)))) }

var (
	encodingBytes = strings.NewReplacer(Mark, "", "\xff\xfe", "", "\xfe\xff", "", "\x00", "")
	lineEnds      = strings.NewReplacer("\r\n", "\n", "\r", "\n")
)

// looksUTF16 reports whether data begins like two ASCII characters in UTF-16: each of the first two pairs of bytes has exactly one zero, in
// the same position. Text in UTF-8 does not begin like that.
func looksUTF16(data []byte) bool {
	return len(data) > 3 && (data[0] == 0) != (data[1] == 0) && (data[0] == 0) == (data[2] == 0) && (data[1] == 0) == (data[3] == 0)
}

// fromUTF16 converts UTF-16 with this byte order to UTF-8, and drops a byte-order mark at its start.
func fromUTF16(data []byte, order binary.ByteOrder) ([]byte, error) {
	if len(data)%2 != 0 {
		return nil, errHalfCharacter
	}

	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	return []byte(strings.TrimPrefix(string(utf16.Decode(units)), Mark)), nil
}

// notUTF8 returns an error that names the likely encoding of data, which must not be valid UTF-8.
func notUTF8(data []byte) error {
	// Find the first byte that is not valid, so that the message can name its line.
	at := 0
	for at < len(data) {
		r, size := utf8.DecodeRune(data[at:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}

	return fmt.Errorf("is not in UTF-8 but, by the byte 0x%02X on line %d, seems to be in %s: save it as UTF-8",
		data[at], 1+bytes.Count(data[:at], []byte{'\n'}), codePage(data))
}

// codePage guesses which legacy encoding data is in. Western European text rarely has more than two letters beyond ASCII in a row, while
// other languages have whole words of them. Windows-1252 has letters and signs from 0x80 to 0x9f, and ISO 8859-1 has none there.
func codePage(data []byte) string {
	name, run := "ISO 8859-1 or Windows-1252", 0
	for _, b := range data {
		if b < 0x80 {
			run = 0
			continue
		}

		if run++; run > 2 {
			return "a code page such as Windows-1251, GBK or Shift JIS"
		}
		if b < 0xa0 {
			name = "Windows-1252"
		}
	}
	return name
}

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
