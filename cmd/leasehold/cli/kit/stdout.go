package kit

import (
	"errors"
	"io"
)

// CheckedWriter keeps the first write error, so that a command fails if its output could not be written, for example to
// a full disk.
type CheckedWriter struct {
	io.Writer
	failed error
}

// Write implements io.Writer.
func (w *CheckedWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil && w.failed == nil {
		w.failed = err
	}
	return n, err
}

// OrWriteError returns the error of a command, or the write error if that is the cause.
func (w *CheckedWriter) OrWriteError(err error) error {
	if f, ok := errors.AsType[*Failure](err); ok && f.local {
		return err
	}
	if w.failed != nil && (err == nil || errors.Is(err, w.failed)) {
		return Local(w.failed, "writing the output", "check whether the disk is full.")
	}
	return err
}

// Unwrapped returns the writer inside a CheckedWriter: child processes and terminal checks need the file itself.
func Unwrapped(w any) any {
	if checked, ok := w.(*CheckedWriter); ok {
		return checked.Writer
	}
	return w
}
