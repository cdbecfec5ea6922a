package cli

import "github.com/spf13/cobra"

// Print prints rows as a table, with the titles in the first row, or value in the format of the flag -format of cmd
// or of VAULT_FORMAT.
func Print(cmd *cobra.Command, rows [][]string, value any) error {
	out := &output{stdout: cmd.OutOrStdout(), stderr: cmd.ErrOrStderr()}
	if flag := cmd.Flags().Lookup("format"); flag != nil {
		out.chosen = flag.Value.String()
	}
	if err := out.checkFormat(); err != nil {
		return err
	}
	if out.format() != formatTable {
		return out.marshalled(value)
	}
	out.table(rows)
	return nil
}

// Usagef returns an error for a wrong command line. The CLI prints it with a hint at the help.
func Usagef(format string, args ...any) error { return usagef(format, args...) }

// Group is the RunE of a command that only has subcommands.
func Group(cmd *cobra.Command, args []string) error { return group(cmd, args) }
