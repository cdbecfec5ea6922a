package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

var pathAndData = Args{Min: 1, Max: Unlimited, Hint: "which path?"}

func readCommand(conn *connection, out *output, in *input) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "read PATH [KEY=VALUE...]",
		Short: "Read a path: get a credential, show a role",
		Long: `Reads a path. Reading the creds of a role creates a new credential and leases it to you: the
response has the lease's ID and duration. KEY=VALUE arguments become query parameters.`,
		Example: `  leasehold read hooks/creds/ci
  leasehold read -field=lease_id hooks/creds/ci
  leasehold read sys/leases type=irrevocable`,
	}
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		path, query, err := pathAndQuery(in, args)
		if err != nil {
			return err
		}
		secret, err := c.Read(cmd.Context(), path, query)
		if absent(err) || err == nil && len(secret.Raw()) == 0 {
			return out.nothing(path)
		}
		if err != nil {
			return failed(err, "reading %s", path)
		}
		return out.secret(secret.Raw())
	})
	return out.fieldFlag(cmd)
}

// pathAndQuery parses the arguments of read and delete.
func pathAndQuery(in *input, args []string) (path string, query map[string][]string, err error) {
	if err := pathAndData.Check(args); err != nil {
		return "", nil, err
	}
	query, err = in.parseQuery(args[1:])
	return cleanPath(args[0]), query, err
}

// absent reports whether the server has found nothing and sent no message about it.
func absent(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && refused.Code == client.NotFound && len(refused.Errors) == 0
}

func writeCommand(conn *connection, out *output, in *input) *cobra.Command {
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
	cmd.RunE = conn.withArgs(pathAndData, func(cmd *cobra.Command, c *client.Client, args []string) error {
		if len(args) == 1 && !force {
			return usagef("Must supply data or use -force.")
		}
		path := cleanPath(args[0])
		var body any // sent as null if there is no data
		if len(args) > 1 {
			data, err := in.parseData(args[1:])
			if err != nil {
				return err
			}
			body = data
		}
		return writePath(cmd.Context(), c, out, path, body)
	})
	return out.fieldFlag(cmd)
}

// writePath writes body to a path and prints the response.
func writePath(ctx context.Context, c *client.Client, out *output, path string, body any) error {
	secret, err := c.Write(ctx, path, body)
	if err != nil {
		return failed(err, "writing data to %s", path)
	}
	if len(secret.Raw()) == 0 {
		out.warn(secret.Warnings)
		out.success("Success! Data written to: %s", path)
		return nil
	}
	return out.secret(secret.Raw())
}

func listCommand(conn *connection, out *output) *cobra.Command {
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
	cmd.RunE = conn.atPath(OneArg("which path?"), func(cmd *cobra.Command, c *client.Client, path string) error {
		return listPath(cmd.Context(), c, out, path, page)
	})
	return cmd
}

// listPath prints the keys below a path.
func listPath(ctx context.Context, c *client.Client, out *output, path string, page client.Page) error {
	list, err := c.List(ctx, path, page)
	if absent(err) || err == nil && list.WrapInfo == nil && len(list.Data.Keys) == 0 {
		return out.nothing(path)
	}
	if err != nil {
		return failed(err, "listing %s", path)
	}
	if list.WrapInfo != nil {
		return out.secret(list.Raw())
	}
	out.warn(list.Warnings)
	return out.keys(list.Data.Keys, "Keys")
}

func deleteCommand(conn *connection, out *output, in *input) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete PATH [KEY=VALUE...]",
		Short:   "Delete what is at a path",
		Long:    `Deletes what is at a path, such as a role. To end a lease, use "leasehold lease revoke".`,
		Example: `  leasehold delete hooks/roles/ci`,
	}
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		path, query, err := pathAndQuery(in, args)
		if err != nil {
			return err
		}
		return deletePath(cmd.Context(), c, out, path, query)
	})
	return out.fieldFlag(cmd)
}

// deletePath sends DELETE for a path and prints the response.
func deletePath(ctx context.Context, c *client.Client, out *output, path string, query map[string][]string) error {
	c, result := out.watch(c)
	secret, err := c.Delete(ctx, path, query)
	if err != nil {
		return failed(err, "deleting %s", path)
	}
	if len(secret.Raw()) > 0 {
		return out.secret(secret.Raw())
	}
	out.warn(secret.Warnings)
	result.report("Success! Data deleted (if it existed) at: %s",
		"Nothing was deleted: there is nothing at %s.", path)
	return nil
}
