package cli

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

func pathHelpCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "path-help PATH",
		Short:   "Describe a path of the API",
		Long:    `Shows what a path is for and which parameters it takes.`,
		Example: "  leasehold path-help sys/leases/renew\n  leasehold path-help demo/jobs",
	}
	cmd.RunE = conn.atPath(OneArg("which path?"), func(cmd *cobra.Command, c *client.Client, path string) error {
		// The response has no envelope: its text is a top-level field.
		found, err := c.WithWrapTTL(0).Read(cmd.Context(), path, url.Values{"help": {"1"}})
		if err != nil {
			return failed(err, "retrieving help for %s", path)
		}
		if out.format() != formatTable {
			return out.value(found.Raw())
		}
		var told struct {
			Help string `json:"help"`
		}
		if err := decode(found.Raw(), &told); err != nil {
			return localf(err, "reading the response", "")
		}
		if strings.TrimSpace(told.Help) == "" {
			return localf(fmt.Errorf("the response contains no help"), "retrieving help for "+path, "")
		}
		fmt.Fprintln(out.stdout, strings.TrimRight(told.Help, "\n"))
		return nil
	})
	return cmd
}

func printCommand(conn *connection, out *output) *cobra.Command {
	return newGroup("print", "Print values that the other commands use",
		`Prints values that the other commands use, for scripts.`,
		`  leasehold print token`,
		printTokenCommand(conn, out))
}

func printTokenCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Print the token in use",
		Long: `Prints the token that the other commands would send: that of -token, of VAULT_TOKEN, or the one
that "login" stored. It does not check whether the token is valid.`,
		Example: `  curl -H "X-Vault-Token: $(leasehold print token)" $VAULT_ADDR/v1/sys/mounts`,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := NoArgs(cmd, args); err != nil {
			return err
		}
		config, err := conn.config()
		if err != nil {
			return err
		}
		if config.Token == "" {
			fmt.Fprintln(out.stderr, "There is no token: neither -token nor VAULT_TOKEN is set, and \"login\" has stored none.")
		}
		return out.line(config.Token, map[string]string{"token": config.Token})
	}
	return cmd
}
