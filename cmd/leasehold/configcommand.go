package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/server/config"
)

func configCommand() *cobra.Command {
	var from sources
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show a node's effective settings and where each comes from",
		Long: `Shows every setting that "leasehold server" would use with the same flags and environment, and where
it comes from: the default, a line of the file, a variable or a flag. Secrets are hidden. If the
configuration has errors, it lists them instead.

-format=json prints one object, by setting, with "value", "source" and "from".`,
		Example: "  leasehold config -config=/etc/leasehold/leasehold.hcl\n  leasehold config -dev -format=json",
		Args:    kit.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := from.load(cmd)
			if err != nil {
				return err
			}
			for _, name := range l.Unknown {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+name+" is not a setting")
			}

			// Both forms of the output are built, since kit.Print chooses between them by -format.
			shown := make(map[string]config.Shown, len(config.Settings))
			rows := [][]string{{"Setting", "Value", "Source"}}
			for _, s := range config.Settings {
				one := l.Show(s)
				shown[s.Key] = one
				rows = append(rows, []string{s.Key, inTable(one.Value), strings.TrimSpace(one.Source + " " + one.From)})
			}
			return kit.Print(cmd, rows, shown)
		},
	}

	from.register(cmd)
	cmd.Flags().String("format", "", "table, json or yaml (VAULT_FORMAT; default table)")
	return cmd
}

// inTable formats the value of a setting for a cell of the table.
func inTable(value any) string {
	if list, ok := value.([]string); ok {
		return strings.Join(list, ", ")
	}
	return fmt.Sprint(value)
}
