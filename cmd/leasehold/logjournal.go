package main

import (
	"bytes"
	"fmt"
	"io"
	"sync"

	"github.com/coreos/go-systemd/v22/journal"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/lazy"
)

// logsToJournal reports whether standard error is connected to systemd's journal.
var logsToJournal = sync.OnceValue(func() bool {
	// If that cannot be determined, it counts as not connected, and the lines get no priority.
	connected, _ := journal.StderrIsJournalStream()
	return connected
})

// logLevel finds the level in a line of the text log or the JSON log. Only the time precedes it.
var logLevel = lazy.Regexp(`level"?[=:]"?([A-Z]+)`)

// journalPriorities are the prefixes that systemd's journal takes as a line's priority, and removes. Without one, a line counts as info.
var journalPriorities = map[string]string{"ERROR": "<3>", "WARN": "<4>", "DEBUG": "<7>"}

// journalWriter gives each line of the log its priority, so that "journalctl -p warning" finds warnings and errors.
type journalWriter struct{ io.Writer }

// Write implements io.Writer. It receives one whole line.
func (w journalWriter) Write(line []byte) (int, error) {
	priority := ""
	if level := logLevel().FindSubmatch(line); level != nil {
		priority = journalPriorities[string(level[1])]
	}

	if _, err := w.Writer.Write(withPriority(priority, line)); err != nil {
		return 0, err
	}
	return len(line), nil
}

// printError prints the error that ends a command, with the priority of an error if it goes to the journal.
func printError(stderr io.Writer, err error) {
	text := fmt.Appendf(nil, "Error: %v\n", err)
	if logsToJournal() {
		text = withPriority(journalPriorities["ERROR"], text)
	}

	// There is nowhere to report a failure of this write.
	stderr.Write(text)
}

// errorForJournal returns what a command that has failed with err should return. Usually that is err. If standard error goes to the
// journal, where the command line's report would count as info, it prints the error itself and returns only the exit code.
func errorForJournal(stderr io.Writer, err error) error {
	if err == nil || !logsToJournal() {
		return err
	}
	printError(stderr, err)
	return kit.ExitCode(kit.ExitLocal)
}

// withPriority puts a priority before each line of a text.
func withPriority(priority string, text []byte) []byte {
	var marked []byte
	for line := range bytes.Lines(text) {
		marked = append(marked, priority...)
		marked = append(marked, line...)
	}
	return marked
}
