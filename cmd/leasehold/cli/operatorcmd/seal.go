package operatorcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// The commands of this file send the same requests as those of Vault and OpenBao. A Leasehold node has no such paths,
// because it holds its key for as long as it runs.

// refusedSeal returns the failure for one of these requests. instead is the advice if the server does not have the path.
func refusedSeal(err error, doing, instead string) error {
	result := kit.Failed(err, "%s", doing)

	// An unknown namespace gives a 404 too, but needs other advice.
	f, ok := errors.AsType[*kit.Failure](result)
	refused, responded := errors.AsType[*client.Error](err)
	if ok && responded && refused.Code == client.NotFound && refused.ErrorCode != client.CodeNamespaceNotFound {
		f.Try = instead
	}
	return result
}

func sealCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "seal",
		Short: "Seal the server (Vault and OpenBao only)",
		Long: `Asks a Vault or OpenBao server to forget the key that opens its secrets. A Leasehold node has its
key for as long as it runs: stop the node instead.`,
		Example: `  leasehold operator seal`,
	}

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		if _, err := c.Write(cmd.Context(), "sys/seal", nil); err != nil {
			return refusedSeal(err, "sealing", "stopping the node: a Leasehold node has its key for as long as it runs.")
		}
		out.Success("Success! Vault is sealed.")
		return nil
	})
	return cmd
}

func unsealCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	var reset, migrate bool
	cmd := &cobra.Command{
		Use:   "unseal [KEY]",
		Short: "Unseal the server (Vault and OpenBao only)",
		Long: `Gives a Vault or OpenBao server a share of its unseal key. A Leasehold node gets its key by itself
and needs no unsealing. - reads the share from standard input; without an argument you are prompted
for it, without echo.`,
		Example: "  leasehold operator unseal\n  leasehold operator unseal -reset",
	}

	cmd.Flags().BoolVar(&reset, "reset", false, "forget the shares given so far")
	cmd.Flags().BoolVar(&migrate, "migrate", false, "the share is for a migration of the seal")

	cmd.RunE = conn.WithArgs(kit.Args{Max: 1}, func(cmd *cobra.Command, c *client.Client, args []string) error {
		// The server is identified first, so that nobody is asked for a key that does not exist. A dry run shows only its first request.
		c = c.WithToken("")
		if !conn.IsDryRun() && isLeasehold(cmd.Context(), c) {
			fmt.Fprintf(out.Stderr, "%s unsealing: there is nothing to unseal: a Leasehold node gets its seal key by itself.\n\n"+
				"Try: \"leasehold status\" shows whether the node is ready.\n", out.Paint(out.Stderr, kit.Red, "Error"))
			return kit.ExitCode(kit.ExitServer)
		}

		body, err := unsealBody(cmd, in, args, reset, migrate)
		if err != nil {
			return err
		}

		response, err := c.Write(cmd.Context(), "sys/unseal", body)
		if err != nil {
			return refusedSeal(err, "unsealing",
				`"leasehold status": there is nothing to unseal in a Leasehold node; the setting seal "static" names its key.`)
		}

		if out.Format() != kit.FormatTable {
			return out.JSON(response.Raw())
		}

		// The response is the status of the seal, and is printed as "status" prints it.
		var now status
		if err := kit.Decode(response.Raw(), &now.SealStatus); err != nil {
			return kit.Local(err, "reading the response", "")
		}
		out.Table(append([][]string{{"Key", "Value"}}, now.rows()...))
		return nil
	})
	return cmd
}

// isLeasehold reports whether the server says that it is a Leasehold node. A failure is left for the next request to report.
func isLeasehold(ctx context.Context, c *client.Client) bool {
	seal, err := c.WithWrapTTL(0).SealStatus(ctx)
	return err == nil && seal.LeaseholdVersion != ""
}

// unsealBody returns the request body, with the share from the argument, from standard input or from a prompt. -reset needs no share.
func unsealBody(cmd *cobra.Command, in *kit.Input, args []string, reset, migrate bool) (map[string]any, error) {
	if reset {
		return map[string]any{"reset": true}, kit.NoArgs(cmd, args)
	}

	key := ""
	switch {
	case len(args) == 1:
		text, err := in.Text(args[0])
		if err != nil {
			return nil, err
		}
		key = strings.TrimSpace(text)
	case in.CanAsk():
		text, err := kit.AskSecret(cmd.Context(), "Unseal key (will be hidden): ")
		if err != nil {
			return nil, err
		}
		key = strings.TrimSpace(text)
	}

	if key == "" {
		return nil, kit.Usagef("Missing the share of the key: give it as an argument, or - to read it from standard input.")
	}
	return map[string]any{"key": key, "migrate": migrate, "reset": false}, nil
}

func keyStatusCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "key-status",
		Short: "Show the encryption key's term (Vault and OpenBao only)",
		Long: `Shows the number and age of the encryption key of a Vault or OpenBao server. A Leasehold node's key
is named in its own settings.`,
		Example: `  leasehold operator key-status`,
	}

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		found, err := c.Read(cmd.Context(), "sys/key-status", nil)
		if err != nil {
			return refusedSeal(err, "getting key status",
				`"leasehold status" shows the type of the seal; the node's settings name its key.`)
		}

		// A wrapped response has only the wrapping token, and none of the fields below.
		if found.WrapInfo != nil || out.Format() != kit.FormatTable {
			return out.Secret(found.Raw())
		}

		rows := [][]string{{"Key", "Value"}}
		for _, field := range [...][2]string{{"Key Term", "term"}, {"Install Time", "install_time"}, {"Encryption Count", "encryptions"}} {
			if value, ok := found.Data[field[1]]; ok {
				rows = append(rows, []string{field[0], kit.Cell(field[1], value)})
			}
		}
		out.Table(rows)
		return nil
	})
	return cmd
}
