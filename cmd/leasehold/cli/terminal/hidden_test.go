package terminal_test

import (
	"io"
	"os"
	"testing"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/terminal"
)

// What a prompt leaves unread goes to the shell, which would show it and keep it in its history.
func TestARefusedHiddenLineIsReadToItsEnd(t *testing.T) {
	keyboard, keys, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer keyboard.Close()
	if _, err := keys.WriteString("ann\tsecret\rthe next line"); err != nil {
		t.Fatal(err)
	}
	keys.Close()

	tty := terminal.TTY{Keyboard: keyboard}
	if line, err := tty.ReadHidden(); err == nil {
		t.Errorf("got the line %q, want a refusal", line)
	}
	if rest, err := io.ReadAll(keyboard); err != nil || string(rest) != "the next line" {
		t.Errorf("%q is left, with the error %v, want only the next line", rest, err)
	}
}
