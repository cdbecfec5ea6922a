package admincmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func authCommand(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc) *cobra.Command {
	return kit.NewGroup("auth", "Enable, list, tune, move and disable auth methods",
		`An auth method lets people or machines log in and gives them a token. Its paths begin with auth/
and the path where it is enabled.`,
		`  leasehold auth enable userpass
  leasehold write auth/userpass/users/ann password=- token_policies=app token_max_ttl=8h
  leasehold login -method=userpass username=ann
  leasehold auth disable userpass`,
		authEnableCommand(conn, out), authListCommand(conn, out), authTuneCommand(conn, out), authMoveCommand(conn, out),
		authDisableCommand(conn, out, confirm))
}

func authEnableCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var path string
	var settings mountFlags
	var request client.MountInput
	var options map[string]string
	cmd := &cobra.Command{
		Use:   "enable TYPE",
		Short: "Enable an auth method",
		Long: `Enables an auth method: userpass for people with passwords, approle for machines, jwt for
workloads whose platform gives them a token, oidc for people who log in through a browser. Its path
is auth/TYPE, unless -path says otherwise.`,
		Example: `  leasehold auth enable userpass
  leasehold auth enable -path=machines -max-lease-ttl=1h approle
  leasehold auth enable -options=lockout_threshold=3 userpass
  leasehold auth enable -listing-visibility=unauth oidc`,
	}

	cmd.Flags().StringVar(&path, "path", "", "path below auth/; default: its type")
	cmd.Flags().StringVar(&request.Description, "description", "", "human-readable description")
	optionsFlag(cmd, &options)
	settings.register(cmd, "its tokens")

	want := kit.OneArg("which type of auth method?")
	cmd.RunE = conn.WithArg(want, func(cmd *cobra.Command, c *client.Client, method string) error {
		request.Type, request.Config, request.Options = method, settings.input(), options
		at := kit.CleanPath(cmp.Or(path, method))
		enabled, err := c.WriteAuth(cmd.Context(), at, request)
		if err != nil {
			return kit.Failed(err, "enabling %s auth", method)
		}

		out.Warn(enabled.Warnings)
		out.Success("Success! Enabled %s auth method at: %s/", method, at)
		return nil
	})
	return cmd
}

func authListCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var detailed bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the auth methods",
		Long: `Lists the auth methods with their paths, below auth/, and types. A TTL of "system" is the
default.`,
		Example: "  leasehold auth list\n  leasehold auth list -detailed\n  leasehold auth list -format=json",
	}

	cmd.Flags().BoolVar(&detailed, "detailed", false, "also show their settings")

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		if detailed {
			return listMounts(cmd, out, c.ListAuth, "listing enabled authentications", detailedMethods)
		}
		return listMounts(cmd, out, c.ListAuth, "listing enabled authentications", briefMethods)
	})
	return cmd
}

// briefMethods returns the table of the auth methods, sorted by path, with the titles in its first row.
func briefMethods(methods map[string]client.Mount) [][]string {
	rows := [][]string{{"Path", "Type", "Accessor", "Description", "Version"}}
	for _, path := range slices.Sorted(maps.Keys(methods)) {
		m := methods[path]
		rows = append(rows, []string{path, m.Type, m.Accessor, m.Description, m.PluginVersion})
	}
	return rows
}

// detailedMethods returns the table for -detailed, without the columns that hideDefaults removes.
func detailedMethods(methods map[string]client.Mount) [][]string {
	rows := [][]string{strings.Split("Path,Plugin,Accessor,Default TTL,Max TTL,Token Type,Replication,"+
		"Seal Wrap,External Entropy Access,Options,Description,UUID,Version,Running Version,"+
		"Running SHA256,Deprecation Status", ",")}
	for _, path := range slices.Sorted(maps.Keys(methods)) {
		m := methods[path]
		rows = append(rows, []string{
			path, m.Type, m.Accessor, formatTTL(m.Config.DefaultLeaseTTL), formatTTL(m.Config.MaxLeaseTTL),
			m.Config.TokenType, replication(m), fmt.Sprint(m.SealWrap), fmt.Sprint(m.ExternalEntropyAccess),
			fmt.Sprint(m.Options), m.Description, m.UUID, m.PluginVersion, m.RunningPluginVersion,
			m.RunningSHA256, m.DeprecationStatus,
		})
	}
	return hideDefaults(rows)
}

func authTuneCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var settings mountFlags
	cmd := &cobra.Command{
		Use:   "tune PATH",
		Short: "Change the token lifetimes and options of an auth method",
		Long: `Changes the lifetime of the tokens that an auth method issues from now on, and its options, such as
the number of failed logins after which userpass locks a user out (lockout_threshold,
lockout_duration, lockout_counter_reset, lockout_disable). Other settings are left unchanged.`,
		Example: `  leasehold auth tune -default-lease-ttl=1h -max-lease-ttl=12h userpass
  leasehold auth tune -options=lockout_threshold=3 -options=lockout_duration=1h userpass`,
	}
	settings.register(cmd, "its tokens")
	return tuneCommand(conn, out, authMethod, cmd, settings.input)
}

func authDisableCommand(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc) *cobra.Command {
	return disableCommand(conn, out, confirm, authMethod, "Revoke them with all their leases, and disable the method?", &cobra.Command{
		Use:   "disable PATH",
		Short: "Revoke an auth method's tokens and disable it",
		Long: `Revokes every token of an auth method and their leases, then removes the method with its users and
roles. On a terminal it shows the number of tokens and asks first, unless -yes is given. -preview
shows what would be revoked, and disables nothing.`,
		Example: `  leasehold auth disable userpass
  leasehold auth disable -preview userpass`,
	})
}
