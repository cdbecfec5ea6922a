package kit

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/suggest"
)

// coverage collects the server's notes about what the result of a command does not cover, such as the namespaces below. It is safe for
// concurrent use.
type coverage struct {
	mu    sync.Mutex // guards notes
	notes []string   // in the order of their arrival, without duplicates
}

// check collects the notes in the headers of a successful response. It returns a missError if they say that the request has missed.
func (cov *coverage) check(h http.Header) error {
	if h.Get(client.OtherNamespaceHeader) != "" {
		return Missed("nothing was found in this namespace", charset.Escape(strings.Join(h.Values(client.WarningHeader), "; ")))
	}
	if what := h.Get(client.MissedHeader); what != "" {
		return Missed(charset.Escape(what), "check the name, and -namespace")
	}

	cov.mu.Lock()
	defer cov.mu.Unlock()
	for _, note := range h.Values(client.NotCoveredHeader) {
		if !slices.Contains(cov.notes, note) {
			cov.notes = append(cov.notes, note)
		}
	}
	return nil
}

// print prints the notes, after the result that they qualify.
func (cov *coverage) print(out *Output) {
	cov.mu.Lock()
	defer cov.mu.Unlock()
	for _, note := range cov.notes {
		if out.showsNote(note) {
			fmt.Fprintf(out.Stderr, "Note: %s.\n", charset.Escape(note))
		}
	}
}

// showsNote reports whether a note of the server is printed beside the command's result.
func (out *Output) showsNote(note string) bool {
	switch {
	case strings.HasPrefix(note, client.SomeLeftOut):
		// The command was asked for all namespaces, so its result is wrong without this.
		return true
	case out.printedField && !IsTerminal(out.Stderr):
		// A script that reads one field may capture both streams, and would take the note for a part of the value.
		return false
	}

	// Other commands read for their own purposes, and do not have the flag.
	return !strings.HasSuffix(note, client.AddAllNamespaces) || out.NotesNamespaces || (out.TakesAllNamespaces && IsTerminal(out.Stderr))
}

// Suggestf prints a line for people that suggests commands, and adds the namespace of this command to them.
func (out *Output) Suggestf(format string, args ...any) {
	fmt.Fprintln(out.Stderr, out.inNamespace(fmt.Sprintf(format, args...)))
}

// inNamespace adds -namespace to the commands that text suggests, if this command works in a namespace.
func (out *Output) inNamespace(text string) string { return suggest.InNamespace(text, out.namespace) }

// Absent reports that there is no value at path, as NotFound does, and adds the server's advice if err has any. err may be nil.
func (out *Output) Absent(path string, err error) error {
	code := out.NotFound(path)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Hint != "" {
		fmt.Fprintf(out.Stderr, "Note: %s.\n", charset.Escape(refused.Hint))
	}
	return code
}
