package kit

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
)

// YesFlag adds the flag that skips the confirmation to a command that takes a drastic step.
func YesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, "yes", "y", false, "do not ask for confirmation on a terminal")
}

// ConfirmFunc asks for confirmation before a command takes a drastic step, and returns nil if the command may go on. about describes
// what would be affected, and is called only if the question is asked. refused is the message that is printed if the user says no. Nothing
// is asked if yes is set, in a dry run, or if standard input or standard error is not a terminal.
type ConfirmFunc func(ctx context.Context, yes bool, about func() string, question, refused string) error

// NewConfirm returns a ConfirmFunc that asks at the terminal of the process.
func NewConfirm(conn *Connection, out *Output, in *Input) ConfirmFunc {
	return func(ctx context.Context, yes bool, about func() string, question, refused string) error {
		if yes || conn.IsDryRun() || !in.CanAsk() || !IsTerminal(out.Stderr) {
			return nil
		}

		agreed, err := askYesNo(ctx, about()+".\n"+question)
		if err == nil && !agreed {
			fmt.Fprintln(out.Stderr, refused)
			return ExitCode(ExitLocal)
		}
		return err
	}
}
