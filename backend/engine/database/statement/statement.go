// Package statement parses the SQL templates that operators write into roles and connections, such as
//
//	CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'; GRANT reader TO "{{name}}";
//
// Parse splits a text at the semicolons that end statements and finds the placeholders; Render inserts the values. The package
// knows quotes, dollar quotes and comments, so it ignores semicolons inside them. A value is escaped so that it stays inside the
// quotes around its placeholder, and is quoted if there are none. Where nothing can be escaped, as in dollar quotes, only harmless
// values are accepted (T18, SQL injection).
//
// The package is pure. Templates never change and are safe for concurrent use.
package statement

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
)

// Limits of one text that is passed to Parse.
const (
	MaxStatements = 64
	MaxBytes      = 32 << 10
)

// Syntax is a dialect of SQL.
type Syntax uint8

// The dialects.
const (
	PostgreSQL Syntax = iota + 1
	MySQL             // and MariaDB
)

// quoting is the kind of quotes or comment around a piece of a statement.
type quoting uint8

const (
	bare     quoting = iota // outside quotes and comments
	single                  // '…'
	escaped                 // E'…' in PostgreSQL, where the backslash escapes
	double                  // "…"
	backtick                // `…` in MySQL
	dollar                  // $tag$…$tag$ in PostgreSQL
	line                    // -- … or # …
	block                   // /* … */
)

// String describes the quoting for an error.
func (p quoting) String() string {
	return [...]string{"", "a quoted text", "a quoted text", "a quoted name", "a quoted name",
		"a dollar-quoted text", "a comment", "a comment"}[p]
}

// piece is either plain text or a placeholder.
type piece struct {
	text        string  // the text as it was written; empty for a placeholder
	placeholder string  // the name of the placeholder; empty for text
	quoting     quoting // the quotes or comment around the piece
	versioned   bool    // it is a placeholder within a version comment
}

func (p piece) comment() bool { return p.quoting == line || p.quoting == block }

// Template is one statement with placeholders, without a semicolon at its end.
type Template struct {
	syntax Syntax
	pieces []piece
	verb   string // first word in capitals, "" if the statement does not begin with a word
	second string // second word in capitals
}

// Parse splits text into templates. It may be a JSON list, or in base64 (see field.DecodeTexts). Empty statements, which have only white
// space and comments, are dropped; what is in a version comment of MySQL counts as code. The error describes the fault, and quotes nothing
// of the text but the name of a placeholder.
func Parse(syntax Syntax, text string) (all []*Template, err error) {
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("is %d bytes long, at most %d are allowed: put the work into a function at the database",
			len(text), MaxBytes)
	}

	for _, plain := range field.DecodeTexts(text) {
		list, err := split(syntax, plain)
		if err != nil {
			return nil, err
		}
		all = append(all, list...)
	}

	if n := len(all); n > MaxStatements {
		return nil, fmt.Errorf("has %d statements, at most %d are allowed: put the work into a function at the database", n, MaxStatements)
	}
	return all, nil
}

// split returns the statements of a plain text.
func split(syntax Syntax, text string) ([]*Template, error) {
	if strings.IndexByte(text, 0) >= 0 {
		return nil, errors.New("contains a NUL byte: leave it out")
	}

	s := scanner{syntax: syntax, text: text}
	if err := s.run(); err != nil {
		return nil, err
	}

	// The scanner has taken these dashes for text, because a semicolon follows. Without it, they are the end of what is sent.
	for _, t := range s.done {
		if last := t.pieces[len(t.pieces)-1]; syntax == MySQL && last.quoting == bare && strings.HasSuffix(last.text, "--") {
			return nil, errors.New("has a statement that ends in --, which only some servers read as a comment: leave it out")
		}
	}
	return s.done, nil
}

// Placeholders returns the names of the placeholders in t, sorted and without duplicates, including those in comments.
func (t *Template) Placeholders() []string {
	var names []string
	for _, p := range t.pieces {
		if p.placeholder != "" {
			names = append(names, p.placeholder)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Uses reports whether the value of the placeholder affects t: one in a comment does not count.
func (t *Template) Uses(name string) bool {
	return slices.ContainsFunc(t.pieces, func(p piece) bool {
		return p.placeholder == name && !p.comment()
	})
}

// Verb returns the statement's first word in capitals, such as "CREATE"; "" if it does not begin with a word.
func (t *Template) Verb() string { return t.verb }

// Transactional reports whether the statement begins, ends or divides a transaction.
func (t *Template) Transactional() bool {
	switch t.verb {
	case "BEGIN", "COMMIT", "ROLLBACK", "ABORT", "SAVEPOINT", "RELEASE", "END":
		return true
	case "START", "PREPARE":
		return t.second == "TRANSACTION"
	}
	return false
}

// Ends reports whether the statement names the login, and is of a kind that drops it, alters it or takes something from it. Such a
// statement has nothing to do once the login is gone. The kind is judged by the first two words.
func (t *Template) Ends() bool {
	if !t.Uses("name") && !t.Uses("username") {
		return false
	}

	switch t.verb {
	case "REVOKE", "REASSIGN":
		return true
	case "DROP", "ALTER":
		return slices.Contains([]string{"ROLE", "USER", "GROUP", "OWNED", "DEFAULT"}, t.second)
	}
	return false
}

// Lasting reports whether the statement is of a kind that changes the session for later statements, such as SET. It does not see changes
// that a function or a DO block makes.
func (t *Template) Lasting() bool {
	switch t.verb {
	case "SET", "RESET", "USE", "DISCARD", "PREPARE", "LISTEN", "LOCK":
		// In MySQL, LOCAL means the session.
		return t.second != "LOCAL" || t.syntax == MySQL
	}
	return false
}

// String returns the template as it was written, but without white space at its ends and within its placeholders.
func (t *Template) String() string { return join(t.pieces) }

// WithoutComments returns the template like String, but with a space in place of each comment.
func (t *Template) WithoutComments() string {
	pieces := slices.Clone(t.pieces)
	for i, p := range pieces {
		if p.comment() {
			pieces[i] = piece{text: " "}
		}
	}
	return join(pieces)
}

// join returns the text of pieces, with placeholders in the form {{name}}.
func join(pieces []piece) string {
	var b strings.Builder
	for _, p := range pieces {
		if p.placeholder != "" {
			b.WriteString("{{" + p.placeholder + "}}")
		} else {
			b.WriteString(p.text)
		}
	}
	return b.String()
}
