// Package terminal reads from the terminal of the process, with or without echo, wherever its standard streams lead.
package terminal

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"runtime"
	"unicode/utf8"

	"golang.org/x/term"
)

// Is reports whether file is a terminal. Other devices, such as /dev/null, are not.
func Is(file *os.File) bool {
	is := false
	err := WithDescriptor(file, func(fd int) error {
		is = term.IsTerminal(fd)
		return nil
	})
	return err == nil && is
}

// WithDescriptor calls do with the descriptor of file. It avoids File.Fd, after which Close would not interrupt a read.
func WithDescriptor(file *os.File, do func(fd int) error) error {
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}

	var failed error
	err = raw.Control(func(fd uintptr) { failed = do(int(fd)) })
	return cmp.Or(err, failed)
}

// TTY is the terminal of the process. Keyboard is for reading from it, and Screen for writing to it.
type TTY struct{ Keyboard, Screen *os.File }

// Open opens the terminal of the process.
func Open() (*TTY, error) {
	in, out := "/dev/tty", "/dev/tty"
	if runtime.GOOS == "windows" {
		in, out = "CONIN$", "CONOUT$"
	}

	keyboard, err := os.OpenFile(in, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	screen, err := os.OpenFile(out, os.O_RDWR, 0)
	if err != nil {
		keyboard.Close()
		return nil, err
	}
	return &TTY{Keyboard: keyboard, Screen: screen}, nil
}

// Close closes the terminal. It does not wait for a pending read.
func (t *TTY) Close() {
	t.Screen.Close()

	// On Windows, closing the keyboard waits for a read that was abandoned.
	go t.Keyboard.Close()
}

// Hide turns off the echo until show is called, which must not be done after an error. It uses raw mode, because term.ReadPassword cannot
// be interrupted, and echoes what is typed between the prompt and its call.
func (t *TTY) Hide() (show func(), err error) {
	var before *term.State
	err = WithDescriptor(t.Keyboard, func(fd int) (err error) {
		before, err = term.MakeRaw(fd)
		return err
	})

	return func() {
		// This cannot fail unless the terminal is gone.
		_ = WithDescriptor(t.Keyboard, func(fd int) error { return term.Restore(fd, before) })
	}, err
}

// SaveMode returns a function that puts the terminal's present mode back.
func SaveMode(tty *os.File) (restore func()) {
	// If the mode cannot be read, as when the terminal is gone, there is nothing to restore.
	var before *term.State
	_ = WithDescriptor(tty, func(fd int) (err error) {
		before, err = term.GetState(fd)
		return err
	})

	return func() {
		if before != nil {
			_ = WithDescriptor(tty, func(fd int) error { return term.Restore(fd, before) })
		}
	}
}

// ReadLine returns what is typed up to the end of the line or of the input. The terminal does the line editing.
func (t *TTY) ReadLine() (string, error) {
	lines := bufio.NewScanner(t.Keyboard)
	lines.Scan()
	return lines.Text(), lines.Err()
}

// ReadHidden is ReadLine for a terminal on which Hide was called. For Ctrl-C it returns context.Canceled.
func (t *TTY) ReadHidden() (string, error) {
	keys := &hiddenKeys{keyboard: t.Keyboard, Writer: io.Discard}
	line, err := term.NewTerminal(keys, "").ReadPassword("")
	if err != nil {
		return "", err
	}

	// The editor drops these without a word. They are refused only at the end of the line, or the shell would get the rest of a secret.
	// Esc with a bracket comes from a key such as an arrow, which the editor obeys.
	hasStrayEsc := bytes.Count(keys.typed, []byte("\x1b")) > bytes.Count(keys.typed, []byte("\x1b["))
	switch {
	case bytes.ContainsRune(keys.typed, '\t'), hasStrayEsc, !utf8.Valid(keys.typed):
		return "", errors.New("a tab, Esc, or a character that is not in UTF-8 cannot be typed here: " + giveAFile)
	case utf8.RuneCountInString(line) >= editorLimit:
		return "", errors.New("so long a value cannot be typed here: " + giveAFile)
	}
	return line, nil
}

// editorLimit is the number of characters after which the line editor ignores further ones.
const editorLimit = 4096

const giveAFile = "give the value in a file (KEY=@FILE)"

// hiddenKeys is the keyboard as the line editor reads it, and a screen that shows nothing.
type hiddenKeys struct {
	keyboard io.Reader
	io.Writer
	typed []byte
}

const ctrlC, ctrlD = 0x03, 0x04

// Read returns a single key, so that what is typed ahead is left for the next prompt.
func (k *hiddenKeys) Read(key []byte) (int, error) {
	if n, err := k.keyboard.Read(key[:1]); n == 0 {
		return 0, err
	}

	k.typed = append(k.typed, key[0])

	// The editor would take Ctrl-C for the end of the input.
	switch key[0] {
	case ctrlC:
		return 0, context.Canceled
	case ctrlD:
		key[0] = '\r'
	}
	return 1, nil
}
