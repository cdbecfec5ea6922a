package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/server/config"
)

// exitRemoved is the exit code of a node that was removed from its cluster. The systemd unit does not start it again.
const exitRemoved = 3

// droppedLogLines counts the lines that could not be written. It is global because standard error belongs to the process.
var droppedLogLines atomic.Uint64

// serverOutput buffers all that a server prints, so that a reader that stalls or goes away stops nothing. An audit device on standard
// output bypasses it, because it must know whether a record was written.
type serverOutput struct {
	log   *slog.Logger
	level *slog.LevelVar // the level of log, which a reload can change

	stdout, stderr logBuffer
	endCapture     func() // ends captureStderr, if that was called
}

// openServerOutput creates the log and the buffers in front of standard output and standard error.
func openServerOutput(c config.Config, stdout, stderr io.Writer) (*serverOutput, error) {
	o := &serverOutput{endCapture: func() {}}

	var lines io.Writer = &o.stderr
	if logsToJournal() {
		lines = journalWriter{lines}
	}
	o.log, o.level = newLogger(c, lines)

	log := o.log.With("node", c.NodeID)
	dropped := func(lines int) { droppedLogLines.Add(uint64(lines)) }
	resumed := func(lines int) {
		log.Error("log lines were dropped because they could not be written in time", "lines", lines)
	}
	o.stdout = logBuffer{to: kit.Unwrapped(stdout).(io.Writer), dropped: dropped, resumed: resumed}
	o.stderr = logBuffer{to: stderr, dropped: dropped, resumed: resumed}

	// By default, a broken pipe ends the process. The signal is caught and dropped, since child processes would inherit signal.Ignore.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	// Libraries write to the process's standard error. If the log goes elsewhere, as in a test, that is left alone.
	if stderr != os.Stderr {
		return o, nil
	}
	return o, o.captureStderr(log)
}

// captureStderr logs what libraries write to os.Stderr, from now on. Some have copied that pointer during initialization, so the File
// behind it is replaced. Descriptor 2 stays as it is: the runtime prints a crash there, and no goroutine could read a pipe then.
func (o *serverOutput) captureStderr(log *slog.Logger) error {
	r, w, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("capture standard error: %w", err)
	}

	originalStderr = *os.Stderr
	*os.Stderr = *w
	o.stderr.to = &originalStderr

	// Each line that arrives in the pipe becomes an entry of the log.
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer r.Close()

		lines := bufio.NewReader(r)
		for {
			line, _, err := lines.ReadLine()
			if err != nil {
				return
			}
			log.Warn("message from a library", "text", string(line))
		}
	}()

	o.endCapture = func() {
		w.Close()
		<-done
	}
	return nil
}

// originalStderr is the File that os.Stderr was before captureStderr. It is global because the garbage collector closes a File that nothing
// refers to.
var originalStderr os.File

// Write prints the startup block on standard output. The flushes keep its place among the log's lines in a terminal.
func (o *serverOutput) Write(lines []byte) (int, error) {
	o.stderr.flush()
	defer o.stdout.flush()
	return o.stdout.Write(lines)
}

// report prints the error that ends the server, and returns only its exit code. If the command line printed the error, a reader that has
// stalled would keep the process from exiting.
func (o *serverOutput) report(err error) error {
	if err == nil {
		return nil
	}

	printError(&o.stderr, err)
	if errors.Is(err, cluster.ErrRemoved) {
		return kit.ExitCode(exitRemoved)
	}
	return kit.ExitCode(kit.ExitLocal)
}

// close ends the capture of standard error, and waits until the rest of the log is written. It gives up after flushLimit.
func (o *serverOutput) close() {
	o.endCapture()
	o.stderr.flush()
}

// newLogger creates the logger that the settings describe. Its level can be changed.
func newLogger(c config.Config, w io.Writer) (*slog.Logger, *slog.LevelVar) {
	level := new(slog.LevelVar)

	// Reading the settings has already refused a level that does not parse.
	_ = level.UnmarshalText([]byte(c.LogLevel))

	options := &slog.HandlerOptions{Level: level}
	if c.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(escapingWriter{w}, options)), level
	}
	return slog.New(slog.NewTextHandler(w, options)), level
}

// escapingWriter escapes unprintable characters in the JSON log. The text log quotes them itself.
type escapingWriter struct{ io.Writer }

// Write implements io.Writer. It receives whole lines.
func (w escapingWriter) Write(lines []byte) (int, error) {
	if _, err := w.Writer.Write(charset.EscapeJSON(lines)); err != nil {
		return 0, err
	}
	return len(lines), nil
}
