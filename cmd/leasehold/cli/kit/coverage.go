package kit

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease/charset"
	"github.com/leasehold/leasehold/internal/suggest"
)

// otherNamespaceError is a request that the server has accepted, and that has found nothing because it was sent to the wrong namespace.
// The API must report success to Vault's clients, but a person would take that for an all-clear.
type otherNamespaceError struct{ advice string }

func (e *otherNamespaceError) Error() string { return "nothing was found in this namespace" }

// coverage collects what the responses to a command say that they have not covered.
type coverage struct {
	mu    sync.Mutex // guards notes
	notes []string
}

// check looks at the headers of a successful response.
func (cov *coverage) check(h http.Header) error {
	if h.Get(client.OtherNamespaceHeader) != "" {
		return &otherNamespaceError{advice: charset.Escape(strings.Join(h.Values(client.WarningHeader), "; "))}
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
	// As with warnings, a script may capture both streams, and take all of it for the value of a field.
	if out.printedField && !IsTerminal(out.Stderr) {
		return
	}

	cov.mu.Lock()
	defer cov.mu.Unlock()
	for _, note := range cov.notes {
		fmt.Fprintf(out.Stderr, "Note: %s.\n", charset.Escape(note))
	}
}

// Suggestf prints a line for people that suggests commands, and adds the namespace of this command to them.
func (out *Output) Suggestf(format string, args ...any) {
	fmt.Fprintln(out.Stderr, out.inNamespace(fmt.Sprintf(format, args...)))
}

func (out *Output) inNamespace(text string) string { return suggest.InNamespace(text, out.namespace) }

// Absent is NotFound for the error of a request, with the server's advice if it has sent any.
func (out *Output) Absent(path string, err error) error {
	code := out.NotFound(path)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Hint != "" {
		fmt.Fprintf(out.Stderr, "Note: %s.\n", charset.Escape(refused.Hint))
	}
	return code
}
