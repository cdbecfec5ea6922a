package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func secretsCommand(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc) *cobra.Command {
	return kit.NewGroup("secrets", "Enable, list, tune, freeze, move and disable secrets engines",
		`A secrets engine issues leased credentials. It serves the paths below the one where it is enabled.`,
		`  leasehold secrets enable -path=hooks webhook
  leasehold secrets list
  leasehold secrets tune -max-lease-ttl=24h hooks
  leasehold secrets freeze -reason="the directory is being moved" -for=1h hooks
  leasehold secrets disable hooks`,
		secretsEnableCommand(conn, out), secretsListCommand(conn, out), secretsTuneCommand(conn, out), secretsFreezeCommand(conn, out),
		secretsThawCommand(conn, out), secretsMoveCommand(conn, out), secretsDisableCommand(conn, out, confirm))
}

// mountFlags are the settings of every mount, for enabling and tuning it.
type mountFlags struct {
	defaultTTL, maxTTL kit.Seconds
	visibility         string // the value of -listing-visibility
}

// register adds the flags to cmd. what names, for their help, the things that the mount issues, such as "leases".
func (f *mountFlags) register(cmd *cobra.Command, what string) {
	cmd.Flags().Var(&f.defaultTTL, "default-lease-ttl", "how long "+what+" live by default")
	cmd.Flags().Var(&f.maxTTL, "max-lease-ttl", "how long "+what+" can live at most")
	cmd.Flags().StringVar(&f.visibility, "listing-visibility", "", "unauth: also list it for users who are not logged in, "+
		"as on the web UI's login page; hidden: do not")
}

// input returns the settings for a request. A TTL that was not given is "0s", which means the default.
func (f *mountFlags) input() client.MountConfigInput {
	return client.MountConfigInput{DefaultLeaseTTL: f.defaultTTL.Wire(), MaxLeaseTTL: f.maxTTL.Wire(), ListingVisibility: f.visibility}
}

// optionsFlag adds the flag -options to cmd. When a mount is tuned, the given options replace all existing ones.
func optionsFlag(cmd *cobra.Command, options *map[string]string) {
	usage := "key=value option of the mount; may be repeated"
	if cmd.Name() == "tune" {
		usage += ", and replaces all that were set before"
	}
	cmd.Flags().StringToStringVar(options, "options", nil, usage)
}

// tuned converts the settings for enabling a mount to those for tuning it. Flags that are not set leave the settings unchanged.
func tuned(cmd *cobra.Command, request client.MountConfigInput, description string, options map[string]string) client.MountConfigInput {
	request.Options = options

	// A TTL whose flag was not given is sent as "", because "0s" would restore the default.
	for flag, text := range map[string]*string{
		"default-lease-ttl": &request.DefaultLeaseTTL, "max-lease-ttl": &request.MaxLeaseTTL,
	} {
		if !cmd.Flags().Changed(flag) {
			*text = ""
		}
	}

	if cmd.Flags().Changed("description") {
		request.Description = &description
	}
	return request
}

func secretsEnableCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var path, version string
	var tune tuneFlags
	var request client.MountInput
	var options map[string]string
	cmd := &cobra.Command{
		Use:   "enable TYPE",
		Short: "Enable a secrets engine",
		Long:  `Enables a secrets engine. Its path is its type, unless -path says otherwise.`,
		Example: `  leasehold secrets enable lease
  leasehold secrets enable -path=hooks -max-lease-ttl=24h webhook
  leasehold secrets enable -path=db -revoke-rate=20 -reconcile-interval=1h database
  leasehold secrets enable -path=secret -version=1 kv`,
	}

	cmd.Flags().StringVar(&version, "version", "", "same as -options=version=VERSION, for kv")
	cmd.Flags().StringVar(&path, "path", "", "path of the engine; default: its type")
	cmd.Flags().StringVar(&request.Description, "description", "", "human-readable description")
	optionsFlag(cmd, &options)
	tune.register(cmd)

	want := kit.OneArg("which type of engine?")
	cmd.RunE = conn.WithArg(want, func(cmd *cobra.Command, c *client.Client, engine string) error {
		if version != "" {
			if options == nil {
				options = map[string]string{}
			}
			options["version"] = version
		}

		request.Type, request.Config, request.Options = engine, tune.input(cmd), options
		at := kit.CleanPath(cmp.Or(path, engine))
		enabled, err := c.WriteMount(cmd.Context(), at, request)
		if err != nil {
			return kit.Failed(err, "enabling %s at %s/", engine, at)
		}

		out.Warn(enabled.Warnings)
		out.Success("Success! Enabled the %s secrets engine at: %s/", engine, at)
		return nil
	})
	return cmd
}

func secretsListCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var detailed bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the secrets engines",
		Long: `Lists the secrets engines with their paths and types. A TTL of "system" is the default. -detailed
also shows changed revocation settings, and which engines are frozen, being moved, or have a target
that is down.`,
		Example: "  leasehold secrets list\n  leasehold secrets list -detailed\n  leasehold secrets list -format=json",
	}

	cmd.Flags().BoolVar(&detailed, "detailed", false, "also show settings and state")

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		if detailed {
			// The errors of the targets are printed below the table. listMounts calls the function only if it prints one.
			var failures []string
			err := listMounts(cmd, out, c.Mounts, "listing secrets engines", func(mounts map[string]client.Mount) [][]string {
				failures = failuresOfTargets(mounts)
				return detailedMounts(mounts)
			})
			if len(failures) > 0 {
				fmt.Fprintf(out.Stdout, "\n%s\n", strings.Join(failures, "\n"))
			}
			return err
		}
		return listMounts(cmd, out, c.Mounts, "listing secrets engines", briefMounts)
	})
	return cmd
}

// mountsOf is the response that lists the mounts of one kind, by path.
type mountsOf = client.Envelope[map[string]client.Mount]

// listMounts fetches mounts with list and prints them. rows makes the table, and doing describes the request in an error.
func listMounts(cmd *cobra.Command, out *kit.Output, list func(context.Context) (*mountsOf, error), doing string,
	rows func(map[string]client.Mount) [][]string) error {
	mounts, err := list(cmd.Context())
	switch {
	case err != nil:
		return kit.Failed(err, "%s", doing)
	case mounts.WrapInfo != nil:
		return out.Secret(mounts.Raw())
	case out.Format() != kit.FormatTable:
		return kit.PrintData(out, mounts)
	}
	out.Table(rows(mounts.Data))
	return nil
}

// briefMounts returns the table of "secrets list", sorted by path.
func briefMounts(mounts map[string]client.Mount) [][]string {
	rows := [][]string{{"Path", "Type", "Accessor", "Description"}}
	for _, path := range slices.Sorted(maps.Keys(mounts)) {
		m := mounts[path]
		rows = append(rows, []string{path, m.Type, m.Accessor, m.Description})
	}
	return rows
}

// detailedMounts returns the table of "secrets list -detailed", sorted by path, without the columns that hideDefaults removes.
func detailedMounts(mounts map[string]client.Mount) [][]string {
	rows := [][]string{strings.Split("Path,Plugin,Accessor,Default TTL,Max TTL,Force No Cache,Replication,"+
		"Seal Wrap,External Entropy Access,Options,Description,UUID,Version,Running Version,"+
		"Running SHA256,Deprecation Status,Revocation,Frozen,Target Down,Moving To,Last Call", ",")}
	for _, path := range slices.Sorted(maps.Keys(mounts)) {
		m := mounts[path]
		rows = append(rows, []string{
			path, m.Type, m.Accessor, formatTTL(m.Config.DefaultLeaseTTL), formatTTL(m.Config.MaxLeaseTTL),
			fmt.Sprint(m.Config.ForceNoCache), replication(m), fmt.Sprint(m.SealWrap),
			fmt.Sprint(m.ExternalEntropyAccess), fmt.Sprint(m.Options), m.Description, m.UUID,
			m.PluginVersion, m.RunningPluginVersion, m.RunningSHA256, m.DeprecationStatus,
			formatRevocation(m.Config), kit.FormatFrozen(m.Frozen), formatDownSince(m.TargetDown), m.MovingTo,
			formatLastCall(m.Target),
		})
	}
	return hideDefaults(rows)
}

// alwaysShown is the number of columns that detailed lists of mounts always have: path, type, accessor and the two
// TTLs.
const alwaysShown = 5

// hideDefaults returns the table without the columns in which every mount has one of the usual defaults. The first alwaysShown columns
// stay, and so does "Token Type".
func hideDefaults(rows [][]string) [][]string {
	// These are the texts that a cell has for a default, in one column or another.
	unset := []string{"", "false", "map[]", "replicated", "supported", "system"}
	var columns []int
	for i := range rows[0] {
		if i < alwaysShown || slices.ContainsFunc(rows[1:], func(row []string) bool { return !slices.Contains(unset, row[i]) }) {
			columns = append(columns, i)
		}
	}

	shown := make([][]string, len(rows))
	for n, row := range rows {
		for _, i := range columns {
			shown[n] = append(shown[n], row[i])
		}
	}
	return shown
}

// formatTTL formats a TTL of a mount as a number of seconds. 0 becomes "system", for the system's default.
func formatTTL(n int64) string {
	if n == 0 {
		return "system"
	}
	return fmt.Sprint(n)
}

// replication returns the cell of the column "Replication".
func replication(m client.Mount) string {
	if m.Local {
		return "local"
	}
	return "replicated"
}

func secretsTuneCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var tune tuneFlags
	cmd := &cobra.Command{
		Use:   "tune PATH",
		Short: "Change the lease lifetimes and revocation settings of an engine",
		Long: `Changes how long an engine's leases live and how their revocation is retried. Other settings are
left unchanged; 0 restores the default.`,
		Example: `  leasehold secrets tune -default-lease-ttl=10m -max-lease-ttl=1h hooks
  leasehold secrets tune -revoke-attempts=10 -revoke-rate=5 hooks
  leasehold secrets tune -reconcile-interval=1h db`,
	}
	tune.register(cmd)
	return tuneCommand(conn, out, secretsEngine, cmd, func() client.MountConfigInput { return tune.input(cmd) })
}

func secretsDisableCommand(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc) *cobra.Command {
	const question = "Revoke them all and disable the engine with its configuration?"
	return disableCommand(conn, out, confirm, secretsEngine, question, &cobra.Command{
		Use:   "disable PATH",
		Short: "Revoke an engine's leases and disable it",
		Long: `Revokes every lease of an engine, then removes the engine. If something cannot be destroyed, the
engine stays but issues nothing more; fix the cause and disable it again. On a terminal it shows the
number of leases and asks first, unless -yes is given. -preview shows what would be revoked, and
disables nothing.`,
		Example: `  leasehold secrets disable hooks
  leasehold secrets disable -preview hooks`,
	})
}
