package kit

import (
	"context"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/terminal"
)

// CanAsk reports whether standard input is a terminal.
func (in *Input) CanAsk() bool { return IsTerminal(in.Stdin) }

// Echo says whether the terminal shows what is typed.
type Echo bool

const (
	WithEcho    Echo = true
	withoutEcho Echo = false
)

// AskSecret prompts for a line at the terminal without echo.
func AskSecret(ctx context.Context, prompt string) (string, error) {
	return AskTerminal(ctx, prompt, withoutEcho)
}

// askYesNo asks a question at the terminal. Any answer but "y" or "yes" means no.
func askYesNo(ctx context.Context, question string) (bool, error) {
	typed, err := AskTerminal(ctx, question+" (yes/no): ", WithEcho)
	answer := strings.ToLower(strings.TrimSpace(typed))
	return answer == "y" || answer == "yes", err
}

// AskTerminal prompts at the terminal itself, because standard output may be redirected.
func AskTerminal(ctx context.Context, prompt string, typing Echo) (string, error) {
	t, err := terminal.Open()
	if err != nil {
		return "", Local(err, "opening the terminal", "the value from a file (KEY=@FILE) or from standard input (KEY=-).")
	}
	defer t.Close()

	readLine := t.ReadLine
	if typing == withoutEcho {
		show, err := t.Hide()
		if err != nil {
			return "", Local(err, "turning off terminal echo", "the value from a file (KEY=@FILE).")
		}

		// The terminal does not echo the Enter key either, so the prompt's line has to be ended here.
		defer fmt.Fprintln(t.Screen)
		defer show()
		readLine = t.ReadHidden
	}

	fmt.Fprint(t.Screen, prompt)

	// Not every system can interrupt a read of the terminal, so it runs in a goroutine that is abandoned if ctx ends.
	var line string
	read := make(chan error, 1)
	go func() {
		var err error
		line, err = readLine()
		read <- err
	}()

	select {
	case err := <-read:
		if err != nil {
			return "", Local(err, "reading from the terminal", "")
		}
		return line, nil
	case <-ctx.Done():
		// The prompt's line is ended here, unless the deferred call above does it.
		if typing == WithEcho {
			fmt.Fprintln(t.Screen)
		}
		return "", Local(ctx.Err(), "asking", "")
	}
}
