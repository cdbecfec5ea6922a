package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

// The commands of this file send the same requests as those of Vault and OpenBao. A Leasehold node has no such paths,
// because it holds its key for as long as it runs; the server's refusal is shown.

// refusedSeal explains the refusal of a server that does not have the path.
func refusedSeal(err error, doing, instead string) error {
	result := failed(err, "%s", doing)
	f, ok := errors.AsType[*failure](result)
	refused, answered := errors.AsType[*client.Error](err)
	if ok && answered && refused.Code == client.NotFound && refused.ErrorCode != client.CodeNamespaceNotFound {
		f.try = instead
	}
	return result
}

func sealCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "seal",
		Short: "Seal the server (Vault and OpenBao only)",
		Long: `Asks a Vault or OpenBao server to forget the key that opens its secrets. A Leasehold node has its
key for as long as it runs: stop the node instead.`,
		Example: `  leasehold operator seal`,
	}
	cmd.RunE = conn.withoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		if _, err := c.Write(cmd.Context(), "sys/seal", nil); err != nil {
			return refusedSeal(err, "sealing", "stopping the node: a Leasehold node has its key for as long as it runs.")
		}
		out.success("Success! Vault is sealed.")
		return nil
	})
	return cmd
}

func unsealCommand(conn *connection, out *output, in *input) *cobra.Command {
	var reset, migrate bool
	cmd := &cobra.Command{
		Use:   "unseal [KEY]",
		Short: "Unseal the server (Vault and OpenBao only)",
		Long: `Gives a Vault or OpenBao server a share of its unseal key. A Leasehold node reads its key from a
file and needs no unsealing. - reads the share from standard input; without an argument you are
prompted for it, without echo.`,
		Example: "  leasehold operator unseal\n  leasehold operator unseal -reset",
	}
	cmd.Flags().BoolVar(&reset, "reset", false, "forget the shares given so far")
	cmd.Flags().BoolVar(&migrate, "migrate", false, "the share is for a migration of the seal")
	cmd.RunE = conn.withArgs(Args{Max: 1}, func(cmd *cobra.Command, c *client.Client, args []string) error {
		body, err := unsealBody(cmd, in, args, reset, migrate)
		if err != nil {
			return err
		}
		answer, err := c.WithToken("").Write(cmd.Context(), "sys/unseal", body)
		if err != nil {
			return refusedSeal(err, "unsealing",
				`"leasehold status": there is nothing to unseal in a Leasehold node; the setting seal "static" names its key.`)
		}
		if out.format() != formatTable {
			return out.value(answer.Raw())
		}
		var now status
		if err := decode(answer.Raw(), &now.SealStatus); err != nil {
			return localf(err, "reading the response", "")
		}
		out.table(append([][]string{{"Key", "Value"}}, now.rows()...))
		return nil
	})
	return cmd
}

// unsealBody makes the request body, with the share from the arguments or from a prompt.
func unsealBody(cmd *cobra.Command, in *input, args []string, reset, migrate bool) (map[string]any, error) {
	if reset {
		return map[string]any{"reset": true}, NoArgs(cmd, args)
	}
	key := ""
	switch {
	case len(args) == 1:
		text, err := in.text(args[0])
		if err != nil {
			return nil, err
		}
		key = strings.TrimSpace(text)
	case in.canAsk():
		text, err := ask(cmd.Context(), "Unseal key (will be hidden): ")
		if err != nil {
			return nil, err
		}
		key = strings.TrimSpace(text)
	}
	if key == "" {
		return nil, usagef("Missing the share of the key: give it as an argument, or - to read it from standard input.")
	}
	return map[string]any{"key": key, "migrate": migrate, "reset": false}, nil
}

func keyStatusCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "key-status",
		Short: "Show the encryption key's term (Vault and OpenBao only)",
		Long: `Shows the number and age of the encryption key of a Vault or OpenBao server. A Leasehold node's key
is named in its own settings.`,
		Example: `  leasehold operator key-status`,
	}
	cmd.RunE = conn.withoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		found, err := c.Read(cmd.Context(), "sys/key-status", nil)
		if err != nil {
			return refusedSeal(err, "getting key status", `"leasehold status" shows the type of the seal; the node's settings name its key.`)
		}
		if found.WrapInfo != nil || out.format() != formatTable {
			return out.secret(found.Raw())
		}
		rows := [][]string{{"Key", "Value"}}
		for _, field := range [...][2]string{{"Key Term", "term"}, {"Install Time", "install_time"}, {"Encryption Count", "encryptions"}} {
			if value, ok := found.Data[field[1]]; ok {
				rows = append(rows, []string{field[0], cell(field[1], value)})
			}
		}
		out.table(rows)
		return nil
	})
	return cmd
}
