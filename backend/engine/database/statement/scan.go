package statement

import (
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
)

// braces matches a placeholder. Other braces, as in the array '{{1,2},{3,4}}', are text.
var braces = lazy.Regexp(`^\{\{[ \t]*([A-Za-z_][A-Za-z0-9_]*)[ \t]*\}\}`)

// dollarTag matches the tag that begins or ends a dollar quote, such as $$ or $body$.
var dollarTag = lazy.Regexp(`^\$(?:[A-Za-z_[:^ascii:]][A-Za-z0-9_[:^ascii:]]*)?\$`)

// partialTag matches text that a value could complete to a dollar tag.
var partialTag = lazy.Regexp(`\$[A-Za-z0-9_[:^ascii:]]*$`)

// versionMark matches the beginning of a version comment, such as /*!50001 or MariaDB's /*M!100100. A server of that version or a later one
// runs what is in it.
var versionMark = lazy.Regexp(`^/\*M?![0-9]*`)

// scanner reads a text once, byte by byte, and tracks the quotes and comments around each byte.
type scanner struct {
	syntax Syntax
	text   string

	at      int     // the index of the next byte
	from    int     // the index of the first byte that is not yet in a piece
	quoting quoting // the quotes or comment around the next byte
	tag     string  // the tag of the current dollar quote, such as $body$
	depth   int     // the number of block comments that are open

	versioned bool // the next byte is in a version comment, whose content is read as code

	pieces []piece     // the pieces of the current statement so far
	done   []*Template // the statements that are complete

	lineComments []piece // the pieces of all line comments, also of those that belong to no statement
}

// run reads the whole text, and collects its statements in done.
func (s *scanner) run() error {
	for s.at < len(s.text) {
		// Placeholders are recognized within quotes and comments too.
		if m := s.placeholder(); m != nil {
			s.cut()

			// Together with the dollar sign before it, the value could form the tag that ends the quote.
			if s.quoting == dollar && partialTag().MatchString(s.text[:s.at]) {
				return fmt.Errorf("has {{%s}} after a dollar sign within a dollar quote: put a space between", m[1])
			}

			s.pieces = append(s.pieces, piece{placeholder: m[1], quoting: s.quoting, versioned: s.versioned})
			s.at += len(m[0])
			s.from = s.at
			continue
		}

		if s.quoting == bare {
			s.outside()
		} else {
			s.inside()
		}
	}

	// The last statement needs no semicolon. The end of the text also ends a line comment, but nothing else that is open.
	s.end()
	switch {
	case s.quoting != bare && s.quoting != line:
		return fmt.Errorf("ends inside %s: close it", s.quoting)
	case s.versioned:
		return errors.New("ends inside a version comment: close it")
	}
	return nil
}

// placeholder returns the text and the name of the placeholder that begins at the next byte; nil if none does.
func (s *scanner) placeholder() []string {
	if s.text[s.at] != '{' {
		return nil
	}
	return braces().FindStringSubmatch(s.text[s.at:])
}

// cut ends the current piece.
func (s *scanner) cut() {
	if s.from < s.at {
		s.pieces = append(s.pieces, piece{text: s.text[s.from:s.at], quoting: s.quoting})
	}
	s.from = s.at
}

// quote reads n bytes that open quotes. They belong to the piece before the quotes.
func (s *scanner) quote(p quoting, n int) {
	s.at += n
	s.cut()
	s.quoting = p
}

// openComment reads n bytes that begin a comment. They belong to the comment.
func (s *scanner) openComment(p quoting, n int) {
	s.cut()
	s.quoting = p
	s.at += n
}

// leave reads n bytes that end a quote or a comment. They belong to it.
func (s *scanner) leave(n int) {
	s.at += n
	s.cut()
	s.quoting = bare
}

// mark reads n bytes that begin or end a version comment. Only they count as a comment, and not the code between them.
func (s *scanner) mark(n int) {
	s.openComment(block, 0)
	s.leave(n)
}

// outside reads the next part of the text outside quotes and comments.
func (s *scanner) outside() {
	rest := s.text[s.at:]
	switch c := rest[0]; {
	case c == ';' && !s.versioned:
		s.end()
		s.at++
		s.from = s.at

	case c == '\'' && s.syntax == PostgreSQL && s.escapeString():
		s.quote(escaped, 1)
	case c == '\'':
		s.quote(single, 1)
	case c == '"':
		s.quote(double, 1)
	case c == '`' && s.syntax == MySQL:
		s.quote(backtick, 1)

	case c == '#' && s.syntax == MySQL:
		s.openComment(line, 1)
	case strings.HasPrefix(rest, "--") && s.lineComment(rest):
		s.openComment(line, 2)
	case c == '/' && s.syntax == MySQL && versionMark().MatchString(rest):
		s.mark(len(versionMark().FindString(rest)))
		s.versioned = true
	case s.versioned && strings.HasPrefix(rest, "*/"):
		s.mark(2)
		s.versioned = false
	case strings.HasPrefix(rest, "/*"):
		s.depth = 1
		s.openComment(block, 2)

	// A dollar sign without a tag, as in $1, is ordinary text.
	case c == '$' && s.syntax == PostgreSQL && !s.afterWord(s.at):
		if s.tag = dollarTag().FindString(rest); s.tag != "" {
			s.quote(dollar, len(s.tag))
			return
		}
		s.at++
	default:
		s.at++
	}
}

// lineComment reports whether the two dashes at the start of rest begin a comment. In MySQL, white space, a control character or the end
// must follow them.
func (s *scanner) lineComment(rest string) bool {
	return s.syntax != MySQL || len(rest) == 2 || rest[2] <= ' ' || rest[2] == 0x7f
}

// escapeString reports whether the current quote begins an E'…' string.
func (s *scanner) escapeString() bool {
	return s.at > s.from && (s.text[s.at-1] == 'e' || s.text[s.at-1] == 'E') && !s.afterWord(s.at-1)
}

// afterWord reports whether the byte before at is part of a word: a dollar sign or an E at this position then belongs to the
// word. A placeholder is not a word, since it gets quotes.
func (s *scanner) afterWord(at int) bool {
	if at == s.from {
		return false
	}
	c := s.text[at-1]
	return c == '_' || c == '$' || c >= 0x80 || ('0' <= c && c <= '9') || ('a' <= c|0x20 && c|0x20 <= 'z')
}

// inside reads the next part of the text within quotes or a comment.
func (s *scanner) inside() {
	rest := s.text[s.at:]
	switch s.quoting {
	case single, escaped:
		s.quoted(rest, '\'')
	case double:
		s.quoted(rest, '"')
	case backtick:
		s.quoted(rest, '`')
	case dollar:
		if strings.HasPrefix(rest, s.tag) {
			s.leave(len(s.tag))
			return
		}
		s.at++
	case line:
		if rest[0] == '\n' || (rest[0] == '\r' && s.syntax == PostgreSQL) {
			s.leave(1)
			return
		}
		s.at++
	case block:
		s.comment(rest)
	}
}

// quoted reads the next part of the text within single-byte quotes. A doubled quote does not end them, nor does an escaped one if
// the backslash escapes.
func (s *scanner) quoted(rest string, quote byte) {
	switch {
	case rest[0] == '\\' && s.backslash():
		s.at += min(2, len(rest))
	case rest[0] == quote && len(rest) > 1 && rest[1] == quote:
		s.at += 2
	case rest[0] == quote:
		s.leave(1)
	default:
		s.at++
	}
}

// backslash reports whether a backslash escapes the next byte within the current quotes. For MySQL, it assumes the default sql_mode.
func (s *scanner) backslash() bool {
	return s.quoting == escaped || (s.syntax == MySQL && s.quoting != backtick)
}

// comment reads the next part of a block comment. Such comments nest in PostgreSQL, but not in MySQL.
func (s *scanner) comment(rest string) {
	switch {
	case strings.HasPrefix(rest, "*/"):
		s.depth--
		if s.depth == 0 {
			s.leave(2)
			return
		}
		s.at += 2
	case strings.HasPrefix(rest, "/*") && s.syntax == PostgreSQL:
		s.depth++
		s.at += 2
	default:
		s.at++
	}
}

// end ends the current statement, and drops it if it is empty.
func (s *scanner) end() {
	s.cut()
	for _, p := range s.pieces {
		if p.quoting == line {
			s.lineComments = append(s.lineComments, p)
		}
	}

	pieces := trim(s.pieces)
	s.pieces = nil
	if len(pieces) == 0 {
		return
	}

	t := &Template{syntax: s.syntax, pieces: pieces}
	t.verb, t.second = words(pieces)
	s.done = append(s.done, t)
}

// trim removes white space at both ends. It returns nil if there is nothing but white space and comments.
func trim(pieces []piece) []piece {
	says := false
	for _, p := range pieces {
		says = says || (!p.comment() && (p.placeholder != "" || strings.TrimSpace(p.text) != ""))
	}
	if !says {
		return nil
	}

	// White space within quotes or a comment stays.
	if first := &pieces[0]; first.quoting == bare && first.placeholder == "" {
		first.text = strings.TrimLeft(first.text, " \t\r\n\f\v")
	}
	if last := &pieces[len(pieces)-1]; last.quoting == bare && last.placeholder == "" {
		last.text = strings.TrimRight(last.text, " \t\r\n\f\v")
	}
	return pieces
}

// word matches a keyword at the start of a text.
var word = lazy.Regexp(`^[A-Za-z_]+`)

// words returns the first two words of a statement in capitals, skipping comments. A word is "" if something else comes in its place.
func words(pieces []piece) (first, second string) {
	// Placeholders and quoted parts are replaced by a NUL byte, so that they are neither taken for words nor skipped like white space.
	var text strings.Builder
	for _, p := range pieces {
		switch {
		case p.comment():
			continue
		case p.quoting != bare || p.placeholder != "":
			text.WriteByte(0)
			continue
		}
		text.WriteString(p.text + " ")
	}

	rest := strings.TrimSpace(text.String())
	first = word().FindString(rest)
	second = word().FindString(strings.TrimSpace(rest[len(first):]))
	return strings.ToUpper(first), strings.ToUpper(second)
}
