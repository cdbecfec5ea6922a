package sqldb

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lazy"
)

// CheckNoFixedPassword returns an error if a role gives its logins a password that is written in its statements. Whoever knows that one can
// log in as each of them. clause matches the words after which a dialect has a password or its hash.
func CheckNoFixedPassword(role dialect.Role, clause *regexp.Regexp) error {
	for _, p := range []dialect.Purpose{dialect.ForCreation, dialect.ForRenewal} {
		code := Code(role, p)
		for _, match := range clause.FindAllStringIndex(code, -1) {
			if beginsWithFixedPassword(code[match[1]:]) {
				return fmt.Errorf("%s have a fixed password, which would open every user of the role: "+
					"set only '{{password}}', in creation_statements, or none if users log in without one", p.Field())
			}
		}
	}
	return nil
}

var (
	// quotedText matches a text in quotes or dollar quotes. Its groups have the content. Quotes are doubled within another text, as in an
	// EXECUTE. A run of them that is followed by a space is an empty text.
	quotedText = lazy.Regexp(`(?i)^(?:(?:E|U&)?'+([^'\s;,)](?:\\.|''\w|[^'])*)'|"([^"]+)"|\$\w*\$([^$]+)\$|(0x[0-9a-f]+))`)

	// computed matches content that stands for a value from elsewhere: a placeholder of format, or the end of a text that is continued.
	computed = lazy.Regexp(`^(%(\d+\$)?[sL]$|\|\|)`)
)

// beginsWithFixedPassword reports whether code begins with a literal that is not empty, and does not depend on the issued password.
func beginsWithFixedPassword(code string) bool {
	match := quotedText().FindStringSubmatch(code)
	if match == nil {
		return false
	}

	content := strings.Join(match[1:], "")
	return !strings.Contains(content, "{{password}}") && !computed().MatchString(content)
}
