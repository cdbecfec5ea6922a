// Package pathcmd has the commands that work on any path of the API: "read", "write", "list", "delete", "path-help" and "unwrap".
package pathcmd

import (
	"context"
	"github.com/spf13/cobra"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// Commands returns "read", "write", "list", "delete" and "unwrap".
func Commands(conn *kit.Connection, out *kit.Output, in *kit.Input) []*cobra.Command {
	return []*cobra.Command{
		readCommand(conn, out, in), writeCommand(conn, out, in), listCommand(conn, out), deleteCommand(conn, out, in),
		unwrapCommand(conn, out, in),
	}
}

// pathAndData describes the arguments of a command that takes a path, and then any number of KEY=VALUE pairs.
var pathAndData = kit.Args{Min: 1, Max: kit.Unlimited, Hint: "which path?"}

func readCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "read PATH [KEY=VALUE...]",
		Short: "Read a path: get a credential, show a role",
		Long: `Reads a path. Reading the creds of a role creates a new credential and leases it to you: the
response has the lease's ID and duration. KEY=VALUE arguments become query parameters.`,
		Example: `  leasehold read hooks/creds/ci
  leasehold read -field=lease_id hooks/creds/ci
  leasehold read sys/leases type=irrevocable`,
	}

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		path, query, err := pathAndQuery(in, args)
		if err != nil {
			return err
		}

		format := strings.ToLower(strings.Join(query["format"], ","))
		if strings.HasSuffix(path, "sys/leases/search") && (format == "csv" || format == "ndjson") {
			return kit.Usagef(`"read" prints only responses in JSON: use "leasehold lease search -format=csv".`)
		}
		out.NotesNamespaces = out.Format() == kit.FormatTable

		// A response without a body is reported like a path at which there is nothing.
		secret, err := c.Read(cmd.Context(), path, query)
		if kit.IsAbsent(err) || (err == nil && len(secret.Raw()) == 0) {
			return out.NotFound(path)
		}
		if err != nil {
			return kit.Failed(err, "reading %s", path)
		}
		return out.Secret(secret.Raw())
	})
	return out.FieldFlag(cmd)
}

// pathAndQuery parses the arguments of "read" and "delete": a path, and KEY=VALUE pairs that become its query.
func pathAndQuery(in *kit.Input, args []string) (path string, query map[string][]string, err error) {
	if err := pathAndData.Check(args); err != nil {
		return "", nil, err
	}

	query, err = in.ParseQuery(args[1:])
	return kit.CleanPath(args[0]), query, err
}

func writeCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "write PATH [KEY=VALUE...]",
		Short: "Write to a path: take a lease, define a role, configure an engine",
		Long: `Writes data to a path. Give a value as KEY=VALUE, from a file as KEY=@FILE, or from standard input
as KEY=-. Give a whole JSON object as @FILE or as - (standard input).`,
		Example: `  leasehold write demo/jobs/nightly ttl=10m
  leasehold write hooks/roles/ci revoke_url=https://ci.example/revoke secret=@signing.key
  echo '{"ttl": "10m", "labels": {"team": "a"}}' | leasehold write demo/jobs/nightly -
  leasehold write -force sys/leases/tidy`,
	}

	cmd.Flags().BoolVarP(&force, "force", "f", false, "write without data")

	// Only the server knows for which fields a blank is a slip.
	cmd.PreRun = func(_ *cobra.Command, args []string) {
		if slices.ContainsFunc(args, isBlankPair) {
			conn.AddHeader(client.TypedBlanksHeader, "true")
		}
	}

	cmd.RunE = conn.WithArgs(pathAndData, func(cmd *cobra.Command, c *client.Client, args []string) error {
		if len(args) == 1 && !force {
			return kit.Usagef("Must supply data or use -force.")
		}

		path := kit.CleanPath(args[0])
		if err := refuseFolderOfSecrets(cmd.Context(), conn, c, args[0]); err != nil {
			return err
		}

		// Without data the body stays nil, which is sent as null.
		var body any
		if len(args) > 1 {
			data, err := in.ParseData(args[1:])
			if err != nil {
				return err
			}
			body = data
		}

		return kit.WritePath(cmd.Context(), c, out, path, body)
	})
	return out.FieldFlag(cmd)
}

// refuseFolderOfSecrets is kit.RefuseFolder for a path of any mount. Outside of kv, a final slash is common and harmless.
func refuseFolderOfSecrets(ctx context.Context, conn *kit.Connection, c *client.Client, path string) error {
	refusal := kit.RefuseFolder(path)
	if refusal == nil || conn.IsDryRun() {
		return nil
	}

	// A mount that is not found may be of kv, as when the path begins with a namespace. The request would succeed then.
	mayBeKV := !strings.Contains("/"+path, "/sys/") && !strings.Contains("/"+path, "/auth/")
	if found, err := c.WithWrapTTL(0).MountAt(ctx, kit.CleanPath(path)); err == nil {
		mayBeKV = found.Data.Type == "kv" || found.Data.Type == "generic"
	}
	if !mayBeKV {
		return nil
	}
	return refusal
}

// isBlankPair reports whether an argument has the form "KEY=" or "KEY=,", as with variables that are not set.
func isBlankPair(arg string) bool {
	_, value, isPair := strings.Cut(arg, "=")
	return isPair && strings.TrimSpace(strings.ReplaceAll(value, ",", "")) == ""
}

func listCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var page client.Page
	cmd := &cobra.Command{
		Use:   "list PATH",
		Short: "List the names below a path",
		Long: `Lists the names directly below a path. A name that ends in a slash is a folder. For leases, use
"leasehold lease list".`,
		Example: `  leasehold list sys/leases/lookup
  leasehold list sys/leases/lookup/hooks/creds/ci
  leasehold list -limit=1000 -after=last-key sys/leases/lookup/lease/jobs`,
	}

	cmd.Flags().IntVar(&page.Limit, "limit", 0, "list at most this many")
	cmd.Flags().StringVar(&page.After, "after", "", "start after this key")

	cmd.RunE = conn.AtPath(kit.OneArg("which path?"), func(cmd *cobra.Command, c *client.Client, path string) error {
		return kit.ListPath(cmd.Context(), c, out, path, page)
	})
	return cmd
}

func deleteCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete PATH [KEY=VALUE...]",
		Short:   "Delete what is at a path",
		Long:    `Deletes what is at a path, such as a role. To end a lease, use "leasehold lease revoke".`,
		Example: `  leasehold delete hooks/roles/ci`,
	}

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		path, query, err := pathAndQuery(in, args)
		if err != nil {
			return err
		}
		if err := refuseFolderOfSecrets(cmd.Context(), conn, c, args[0]); err != nil {
			return err
		}
		return kit.DeletePath(cmd.Context(), c, out, path, query)
	})
	return out.FieldFlag(cmd)
}
