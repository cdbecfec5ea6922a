package policy

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// kind is the kind of a token: one of the letters below, or a punctuation byte as itself.
type kind byte

const (
	tokenEnd    kind = 0
	tokenIdent  kind = 'i'
	tokenString kind = 's' // quoted or a heredoc; text is the decoded string
	tokenNumber kind = 'n'
)

type token struct {
	kind kind
	text string
	line int
}

// String describes the token for an error.
func (t token) String() string {
	switch t.kind {
	case tokenEnd:
		return "the end of the text"
	case tokenString:
		return fmt.Sprintf("%q", shorten(t.text))
	default:
		return "'" + shorten(t.text) + "'"
	}
}

// shorten prevents an error from repeating a whole heredoc.
func shorten(s string) string {
	const maxLength = 40
	if len(s) <= maxLength {
		return s
	}

	for cut := maxLength; cut > 0; cut-- {
		if utf8.RuneStart(s[cut]) {
			return s[:cut] + "..."
		}
	}
	return "..."
}

// quoteKey returns a key as an error shows it: a name as it is, any other text quoted, so that the error stays one line.
func quoteKey(key string) string {
	if isIdent(key) {
		return shorten(key)
	}
	return strconv.Quote(shorten(key))
}

// lexer splits valid UTF-8 text into tokens, skipping space and comments.
type lexer struct {
	text string
	pos  int // the offset in text of the first byte that has not been read
	line int
}

// next reads one token. At the end of the text it returns one of the kind tokenEnd.
func (l *lexer) next() (token, error) {
	if err := l.skip(); err != nil {
		return token{}, err
	}
	rest := l.text[l.pos:]
	if rest == "" {
		return token{kind: tokenEnd, line: l.line}, nil
	}

	first := rest[0]
	switch {
	case isPunctuation(first):
		l.pos++
		return token{kind: kind(first), text: rest[:1], line: l.line}, nil
	case first == '"':
		return l.quoted()
	case strings.HasPrefix(rest, "<<"):
		return l.heredoc()
	case first == '-' || isDigit(first):
		return l.number()
	default:
		return l.ident()
	}
}

func isPunctuation(c byte) bool { return strings.IndexByte("{}[]=,:", c) >= 0 }

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// skip skips spaces, line ends and the three kinds of comment.
func (l *lexer) skip() error {
	for l.pos < len(l.text) {
		rest := l.text[l.pos:]
		switch {
		case rest[0] == '\n':
			l.line++
			l.pos++
		case rest[0] == ' ' || rest[0] == '\t' || rest[0] == '\r':
			l.pos++
		case rest[0] == '#' || strings.HasPrefix(rest, "//"):
			comment, _, _ := strings.Cut(rest, "\n")
			l.pos += len(comment)
		case strings.HasPrefix(rest, "/*"):
			comment, _, closed := strings.Cut(rest[len("/*"):], "*/")
			if !closed {
				return fmt.Errorf("the comment that begins on line %d is not closed", l.line)
			}
			l.line += strings.Count(comment, "\n")
			l.pos += len("/*") + len(comment) + len("*/")
		default:
			return nil
		}
	}
	return nil
}

// ident reads an identifier.
func (l *lexer) ident() (token, error) {
	rest := l.text[l.pos:]
	length := identLength(rest)
	if length == 0 {
		char, _ := utf8.DecodeRuneInString(rest)
		return token{}, fmt.Errorf("unexpected character %q on line %d", char, l.line)
	}

	l.pos += length
	return token{kind: tokenIdent, text: rest[:length], line: l.line}, nil
}

// isIdent reports whether all of s is one identifier.
func isIdent(s string) bool { return s != "" && identLength(s) == len(s) }

// identLength returns the length in bytes of the identifier that s begins with, 0 if there is none.
func identLength(s string) int {
	for i, char := range s {
		if i == 0 && !beginsIdent(char) {
			return 0
		}
		if !continuesIdent(char) {
			return i
		}
	}
	return len(s)
}

func beginsIdent(char rune) bool { return char == '_' || unicode.IsLetter(char) }

func continuesIdent(char rune) bool {
	return beginsIdent(char) || unicode.IsDigit(char) || char == '-' || char == '.'
}

// number reads a number as JSON defines it.
func (l *lexer) number() (token, error) {
	// The whole word is taken, so that 90s is an invalid number, and not a number followed by an identifier.
	end := l.pos
	for end < len(l.text) && continuesNumber(l.text[end]) {
		end++
	}
	word := l.text[l.pos:end]
	if !isNumber(word) {
		return token{}, fmt.Errorf("invalid number '%s' on line %d", shorten(word), l.line)
	}

	l.pos = end
	return token{kind: tokenNumber, text: word, line: l.line}, nil
}

// continuesNumber reports whether c belongs to a word that began like a number.
func continuesNumber(c byte) bool {
	isASCII := c < utf8.RuneSelf
	return c == '+' || (isASCII && continuesIdent(rune(c)))
}

// isNumber reports whether s matches JSON's grammar: -?int frac? exp?
func isNumber(s string) bool {
	rest := strings.TrimPrefix(s, "-")
	integer, rest := cutDigits(rest)
	hasLeadingZero := len(integer) > 1 && integer[0] == '0'
	if integer == "" || hasLeadingZero {
		return false
	}

	if strings.HasPrefix(rest, ".") {
		var fraction string
		fraction, rest = cutDigits(rest[1:])
		if fraction == "" {
			return false
		}
	}

	if beginsWithOneOf(rest, "eE") {
		rest = rest[1:]
		if beginsWithOneOf(rest, "+-") {
			rest = rest[1:]
		}
		var exponent string
		exponent, rest = cutDigits(rest)
		if exponent == "" {
			return false
		}
	}
	return rest == ""
}

// cutDigits splits s after the digits that it begins with.
func cutDigits(s string) (digits, rest string) {
	end := 0
	for end < len(s) && isDigit(s[end]) {
		end++
	}
	return s[:end], s[end:]
}

func beginsWithOneOf(s, chars string) bool { return s != "" && strings.IndexByte(chars, s[0]) >= 0 }

// quoted reads "...". "${" has no special meaning: policies have no interpolation.
func (l *lexer) quoted() (token, error) {
	var decoded strings.Builder
	i := l.pos + 1
	for i < len(l.text) && l.text[i] != '\n' {
		switch c := l.text[i]; c {
		case '"':
			// A compiled policy may keep the string, so it gets no spare capacity.
			l.pos = i + 1
			return token{kind: tokenString, text: strings.Clone(decoded.String()), line: l.line}, nil
		case '\\':
			char, length := unescape(l.text[i+1:])
			if length == 0 {
				return token{}, fmt.Errorf("invalid escape in the string on line %d", l.line)
			}
			decoded.WriteRune(char)
			i += 1 + length
		default:
			decoded.WriteByte(c)
			i++
		}
	}
	return token{}, fmt.Errorf("the string that begins on line %d is not closed", l.line)
}

var escapes = map[byte]rune{'"': '"', '\\': '\\', '/': '/', 'a': '\a', 'b': '\b', 'f': '\f', 'n': '\n',
	'r': '\r', 't': '\t', 'v': '\v'}

// unescape decodes the escape at the start of s, which is the text after a backslash. length is the number of bytes of s that belong to
// the escape, 0 if it is invalid.
func unescape(s string) (char rune, length int) {
	if s == "" {
		return 0, 0
	}
	if char, ok := escapes[s[0]]; ok {
		return char, 1
	}

	switch s[0] {
	case 'u':
		return unescapeUTF16(s)
	case 'U':
		char, ok := hexRune(s[1:], 8)
		if !ok || !utf8.ValidRune(char) {
			return 0, 0
		}
		return char, len("UXXXXXXXX")
	default:
		return 0, 0
	}
}

// unescapeUTF16 is unescape for text that begins with "u".
func unescapeUTF16(s string) (char rune, length int) {
	first, ok := hexRune(s[1:], 4)
	if !ok {
		return 0, 0
	}
	if !utf16.IsSurrogate(first) {
		return first, len("uXXXX")
	}

	// A surrogate is half of a character. The other half must follow in an escape of its own.
	rest, ok := strings.CutPrefix(s[len("uXXXX"):], `\u`)
	if !ok {
		return 0, 0
	}
	second, ok := hexRune(rest, 4)
	if !ok {
		return 0, 0
	}

	char = utf16.DecodeRune(first, second)
	if char == utf8.RuneError {
		return 0, 0
	}
	return char, len(`uXXXX\uXXXX`)
}

// hexRune decodes the given number of hex digits at the start of s.
func hexRune(s string, digits int) (char rune, ok bool) {
	if len(s) < digits {
		return 0, false
	}

	n, err := strconv.ParseUint(s[:digits], 16, 32)
	return rune(n), err == nil
}

// heredoc reads <<WORD up to a line that contains only WORD. With <<-WORD the common indentation is removed.
func (l *lexer) heredoc() (token, error) {
	firstLine := l.line
	header, body, hasBody := strings.Cut(l.text[l.pos+len("<<"):], "\n")
	header = strings.TrimSuffix(header, "\r")
	word, dedent := strings.CutPrefix(header, "-")
	if !hasBody || !isIdent(word) {
		return token{}, fmt.Errorf("invalid heredoc on line %d", firstLine)
	}

	var lines []string
	pos := len(l.text) - len(body)
	for pos < len(l.text) {
		line, _, _ := strings.Cut(l.text[pos:], "\n")
		if strings.TrimSpace(line) == word {
			l.pos = pos + len(line)
			l.line += len(lines) + 1
			if dedent {
				removeIndent(lines)
			}
			return token{kind: tokenString, text: joinLines(lines), line: firstLine}, nil
		}

		lines = append(lines, line)
		pos += len(line) + 1
	}
	return token{}, fmt.Errorf("the heredoc that begins on line %d is not closed by '%s'", firstLine, shorten(word))
}

// removeIndent removes from each line as many spaces and tabs as the least indented line has.
func removeIndent(lines []string) {
	common := math.MaxInt
	for _, line := range lines {
		text := strings.TrimLeft(line, " \t")
		common = min(common, len(line)-len(text))
	}

	for i := range lines {
		lines[i] = lines[i][common:]
	}
}

// joinLines returns the lines with a newline after each.
func joinLines(lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return strings.Join(lines, "\n") + "\n"
}
