package statement

import (
	"errors"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lazy"
)

// verbs are the words with which the statements of roles usually begin.
const verbs = `(ALTER|CALL|CREATE|DELETE|DO|DROP|FLUSH|GRANT|INSERT|REASSIGN|REVOKE|SELECT|SET|UPDATE)`

// These match the text of a line comment. Prose has the same words as SQL, so they also ask for capitals, a placeholder or a semicolon.
var (
	// afterSemicolon matches a statement that follows a semicolon. Vault splits a text there, and so runs it.
	afterSemicolon = lazy.Regexp(`;\s*(` + verbs + `\s|(?i:` + verbs + `)\s.*(\{\{|;))`)
	// afterProse matches a statement about the login that follows other words.
	afterProse = lazy.Regexp(`\w.*(\s|\\n)(` + verbs + `\s.*\{\{|(?i:` + verbs + `)\s.*\{\{.*;)`)
	// commentedOut matches a comment that begins with a statement, which is how one is turned off on purpose.
	commentedOut = lazy.Regexp(`^[-#\s]+` + verbs + `\s`)
)

// CheckComments returns an error if a line comment has a statement that its author probably expects to run. That happens when a text has
// lost its line breaks, as in folded YAML, or comes from Vault. Parse accepts such a text, so that stored ones keep working.
func CheckComments(syntax Syntax, text string) error {
	for _, plain := range field.DecodeTexts(text) {
		// Parse reports a text that cannot be read.
		s := scanner{syntax: syntax, text: plain}
		_ = s.run()

		isOneLine := !strings.Contains(strings.TrimSpace(plain), "\n")
		for comment := range strings.Lines(strings.ReplaceAll(join(s.lineComments), "\r", syntax.carriageReturn())) {
			swallows := isOneLine && afterProse().MatchString(comment) && !commentedOut().MatchString(comment)
			if swallows || afterSemicolon().MatchString(comment) {
				return errors.New("a comment reaches to the end of its line, and has a statement that would not run: " +
					"begin a new line before the statement, or put what must not run between /* and */")
			}
		}
	}
	return nil
}

// carriageReturn returns what that character means in a line comment.
func (s Syntax) carriageReturn() string {
	if s == PostgreSQL {
		return "\n"
	}
	return " "
}
