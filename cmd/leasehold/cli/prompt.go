package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/terminal"
)

// canAsk reports whether standard input is a terminal.
func (in *input) canAsk() bool { return isTerminal(in.stdin) }

// echo says whether the terminal shows what is typed.
type echo bool

const (
	withEcho    echo = true
	withoutEcho echo = false
)

// ask prompts for a line at the terminal without echo.
func ask(ctx context.Context, prompt string) (string, error) {
	return askTerminal(ctx, prompt, withoutEcho)
}

// askYesNo asks a question at the terminal. Any answer but "y" or "yes" means no.
func askYesNo(ctx context.Context, question string) (bool, error) {
	typed, err := askTerminal(ctx, question+" (yes/no): ", withEcho)
	answer := strings.ToLower(strings.TrimSpace(typed))
	return answer == "y" || answer == "yes", err
}

// askTerminal prompts at the terminal itself, because standard output may be redirected.
func askTerminal(ctx context.Context, prompt string, typing echo) (string, error) {
	t, err := terminal.Open()
	if err != nil {
		return "", localf(err, "opening the terminal", "the value from a file (KEY=@FILE) or from standard input (KEY=-).")
	}
	defer t.Close()
	if typing == withoutEcho {
		show, err := t.Hide()
		if err != nil {
			return "", localf(err, "turning off terminal echo", "the value from a file (KEY=@FILE).")
		}
		defer fmt.Fprintln(t.Screen) // Enter was not echoed either
		defer show()
	}
	fmt.Fprint(t.Screen, prompt)
	var line string
	read := make(chan error, 1)
	go func() { // not every system can interrupt a read of the terminal
		var err error
		line, err = terminal.ReadLine(t.Keyboard)
		read <- err
	}()
	select {
	case err := <-read:
		if err != nil {
			return "", localf(err, "reading from the terminal", "")
		}
		return line, nil
	case <-ctx.Done():
		if typing == withEcho {
			fmt.Fprintln(t.Screen)
		}
		return "", localf(ctx.Err(), "asking", "")
	}
}
