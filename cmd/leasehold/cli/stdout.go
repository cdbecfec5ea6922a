package cli

import (
	"errors"
	"io"
)

// checkedWriter keeps the first write error, so that a command fails if its output could not be written, for example to
// a full disk.
type checkedWriter struct {
	io.Writer
	failed error
}

// Write implements io.Writer.
func (w *checkedWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil && w.failed == nil {
		w.failed = err
	}
	return n, err
}

// orWriteError returns the error of a command, or the write error if that is the cause.
func (w *checkedWriter) orWriteError(err error) error {
	if f, ok := errors.AsType[*failure](err); ok && f.local {
		return err
	}
	if w.failed != nil && (err == nil || errors.Is(err, w.failed)) {
		return localf(w.failed, "writing the output", "check whether the disk is full.")
	}
	return err
}

// unwrapped returns the writer inside a checkedWriter: child processes and terminal checks need the file itself.
func unwrapped(w any) any {
	if checked, ok := w.(*checkedWriter); ok {
		return checked.Writer
	}
	return w
}
