// Package suggest completes the commands that messages suggest, so that they work as printed.
//
// Namespaces often have mounts of the same name. A command that is pasted without its namespace then acts on another team's mount,
// and succeeds.
package suggest

import (
	"regexp"
	"strings"
)

// command matches the name of a command that works within a namespace, and the flag if the command already has it. Commands for the
// whole cluster, such as those of "operator", are left out.
var command = regexp.MustCompile(
	`\b(leasehold (?:(?:auth|database|kv|lease|namespace|policy|secrets|token)(?: [a-z][a-z-]*)?|` +
		`connect|delete|list|lock(?: list)?|login|path-help|read|run|unwrap|write))\b( -namespace=)?`)

// InNamespace adds -namespace to each command in a text. namespace is a full path, such as "shop/eu/". If it is empty, the text is
// returned unchanged, as is a command that already names a namespace.
func InNamespace(text, namespace string) string {
	if strings.Trim(namespace, "/") == "" {
		return text
	}

	return command.ReplaceAllStringFunc(text, func(name string) string {
		if strings.HasSuffix(name, "=") {
			return name
		}
		return name + " " + Flag(namespace)
	})
}

// Flag returns the flag that selects a namespace, such as -namespace=shop/eu.
func Flag(namespace string) string { return "-namespace=" + Word(strings.Trim(namespace, "/")) }

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// Word returns text as one argument for a shell. It is quoted only if that is necessary.
func Word(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
