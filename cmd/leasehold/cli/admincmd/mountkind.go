package admincmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/revocation"
)

// mountKind holds the differences between the commands for secrets engines and those for auth methods.
type mountKind struct {
	what    string // the name of the kind, as Vault's CLI calls it
	below   string // the prefix of its paths
	leases  string // the words between the number of its leases and its path, in the confirmation
	purpose string // the help text of -description

	arg     kit.Args // the rule for the argument that gives its path
	disable func(c *client.Client, ctx context.Context, path string) error
}

var (
	secretsEngine = mountKind{what: "secrets engine", leases: "below ", purpose: "human-readable description", arg: engineArg,
		disable: (*client.Client).DisableMount}
	authMethod = mountKind{what: "auth method", below: "auth/", leases: "of tokens below ", purpose: "human-readable description",
		arg: kit.OneArg("give the auth method's path."), disable: (*client.Client).DisableAuth}
)

// path returns the full path of a mount, with a slash at its end. The name of an auth method may be given with or without "auth/".
func (kind mountKind) path(name string) string {
	return kind.below + strings.TrimPrefix(name, kind.below) + "/"
}

// tuneCommand completes cmd as the command "tune" of a kind of mount: it adds the flags that both kinds have, and the action. settings
// returns the values of the flags that cmd has already.
func tuneCommand(
	conn *kit.Connection, out *kit.Output, kind mountKind, cmd *cobra.Command, settings func() client.MountConfigInput,
) *cobra.Command {
	var description string
	var options map[string]string
	optionsFlag(cmd, &options)
	cmd.Flags().StringVar(&description, "description", "", kind.purpose)
	kit.InsteadOfEmpty(cmd.Flags(), "description",
		"To remove the description: leasehold write sys/mounts/"+kind.below+"PATH/tune description=")

	cmd.RunE = conn.AtPath(kind.arg, func(cmd *cobra.Command, c *client.Client, path string) error {
		written, err := c.WriteTuning(cmd.Context(), kind.below+path, tuned(cmd, settings(), description, options))
		if err != nil {
			return kit.Failed(err, "tuning %s %s/", kind.what, path)
		}

		out.Warn(written.Warnings)
		out.Success("Success! Tuned the %s at: %s/", kind.what, path)
		return nil
	})
	return cmd
}

// disableCommand completes cmd as the command "disable" of a kind of mount. The confirmation shows the number of leases, and then asks
// question.
func disableCommand(
	conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc, kind mountKind, question string, cmd *cobra.Command,
) *cobra.Command {
	var yes, preview bool
	kit.YesFlag(cmd, &yes)
	revocation.PreviewFlag(cmd, &preview)

	cmd.RunE = conn.AtPath(kind.arg, func(cmd *cobra.Command, c *client.Client, path string) error {
		at := kind.below + path
		if preview {
			return revocation.Preview(cmd.Context(), c, out, client.Search{Mount: at})
		}

		// The leases are counted only if the user is really asked.
		about := func() string { return revocation.LeasesBelow(cmd.Context(), c, at, kind.leases+at) }
		if err := confirm(cmd.Context(), yes, about, question, "Nothing was disabled."); err != nil {
			return err
		}

		// Only the request to disable goes through watched, so that the requests for the progress do not overwrite its outcome.
		watched, result := out.WatchOutcome(c)
		disable := func() error { return kind.disable(watched, cmd.Context(), path) }
		if err := revocation.Follow(cmd.Context(), c, out, "mount:"+at+"/", disable); err != nil {
			return kit.Failed(err, "disabling %s at %s/", kind.what, path)
		}

		return result.ReportRemoval("Success! Disabled the %s (if it existed) at: %s/",
			"Nothing was disabled: there is no %s at %s/.", kind.what, path)
	})
	return cmd
}
