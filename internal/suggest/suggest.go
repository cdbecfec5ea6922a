// Package suggest completes the commands that messages suggest, so that they work as printed.
//
// Namespaces often have mounts of the same name. A command that is pasted without its namespace then acts on another team's mount,
// and succeeds.
package suggest

import (
	"cmp"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
)

const (
	// inNamespace matches commands that act on the content of a namespace. Those about the caller's own token and login are left out: a
	// token may come from a namespace above the one in which it is used.
	inNamespace = `(?:auth|database|kv|lease|policy|secrets) [a-z][a-z-]*|token capabilities|` +
		`connect|delete|list|lock(?: list)?|path-help|read|run|write`
	// inRoot matches commands that exist only in the root namespace, and so would fail where VAULT_NAMESPACE is set.
	inRoot = `operator members|operator diagnose|quota list`
)

// command matches the name of a command with what is around it. Texts also quote targets, where "leasehold" is the usual name of an
// account, so a command must begin the text or be introduced as one: by a quotation mark, a colon, "run" or "or".
var command = lazy.Regexp(`((?:^|["']|: |run |or )leasehold (?:` + inNamespace + `|(` + inRoot + `)))( -namespace=|[ "',;]|$)`)

// InNamespace adds -namespace to the commands in a text that inNamespace lists. namespace is a full path, such as "shop/eu/". If it is
// empty, the text is returned unchanged, as is a command whose name is already followed by -namespace. The commands that inRoot lists get
// -namespace=root.
func InNamespace(text, namespace string) string {
	if strings.Trim(namespace, "/") == "" || !strings.Contains(text, "leasehold ") {
		return text
	}

	return command().ReplaceAllStringFunc(text, func(match string) string {
		// The groups are the command with what introduces it, the command again if it is one of inRoot, and what follows it.
		groups := command().FindStringSubmatch(match)
		name, rootOnly, next := groups[1], groups[2] != "", groups[3]

		switch {
		case next == " -namespace=":
			return match
		case rootOnly:
			return name + " " + Flag("") + next
		}
		return name + " " + Flag(namespace) + next
	})
}

// Flag returns the flag that selects a namespace, such as -namespace=shop/eu. The empty path is that of the root namespace.
func Flag(namespace string) string {
	return "-namespace=" + Word(cmp.Or(strings.Trim(namespace, "/"), "root"))
}

// plainWord matches a text that a shell takes as one argument without quotes.
var plainWord = lazy.Regexp(`^[\w@%+=:,./-]+$`)

// Word returns text as one argument for a shell. A plain word is not quoted.
func Word(text string) string {
	if plainWord().MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
