package kit

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/lazy"
)

// commandLike matches a word that may have been meant as a command.
var commandLike = lazy.Regexp(`^[\pL_-]{0,24}$`)

// Group is the RunE of a command that only has subcommands. It runs only if none of them was named: it then prints the help, or reports the
// unknown command.
func Group(cmd *cobra.Command, args []string) error {
	// A missing subcommand is wrong usage, so the help goes to standard error and the command fails.
	if len(args) == 0 {
		cmd.SetOut(cmd.ErrOrStderr())
		return errors.Join(cmd.Help(), ExitCode(ExitLocal))
	}

	if hint := absentHint(cmd.CommandPath(), args[0]); hint != "" {
		return Usagef("Leasehold does not have Vault's command %s. %s", Quote(args[0]), hint)
	}

	// Any other word is not repeated, because it may be a secret, as in "auth TOKEN".
	if !commandLike().MatchString(args[0]) {
		return Usagef("Unknown command for %s.", Quote(cmd.CommandPath()))
	}

	message := "Unknown command " + Quote(args[0]) + " for " + Quote(cmd.CommandPath()) + "."

	// A command is suggested if it is at most two edits away, or begins with the word.
	cmd.SuggestionsMinimumDistance = 2
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		message += " Did you mean " + Quote(near[0]) + "?"
	}
	return Usagef("%s", message)
}

// NewGroup makes a command that only has subcommands.
func NewGroup(use, short, long, example string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Long: long, Example: example, RunE: Group}
	cmd.AddCommand(commands...)
	return cmd
}
