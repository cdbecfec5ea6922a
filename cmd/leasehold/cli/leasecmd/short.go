package leasecmd

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// ShortCommands returns "renew" and "revoke", the short forms of "lease renew" and "lease revoke". Help does not list them.
func ShortCommands(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc) []*cobra.Command {
	return []*cobra.Command{shortRenewCommand(conn, out), shortRevokeCommand(conn, out, confirm)}
}

func shortRenewCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var increment kit.Seconds
	cmd := &cobra.Command{
		Use:     "renew ID [INCREMENT]",
		Short:   `Renew a lease (short for "lease renew")`,
		Example: `  leasehold renew hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2 3600`,
		Hidden:  true,
	}

	kit.IncrementFlag(cmd, &increment)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		// Unlike "lease renew", this form also takes the increment as a second argument.
		if len(args) == 2 {
			if err := increment.Set(args[1]); err != nil {
				return kit.Usagef("%s", kit.Sentence("the increment "+err.Error()))
			}
			args = args[:1]
		}

		id, err := idArg.First(args)
		if err != nil {
			return err
		}
		return renewLease(cmd, c, out, id, increment.Duration())
	})
	return out.FieldFlag(cmd)
}

func shortRevokeCommand(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc) *cobra.Command {
	var flags revokeFlags
	cmd := &cobra.Command{
		Use:   "revoke ID | revoke -prefix PREFIX",
		Short: `Revoke leases (short for "lease revoke")`,
		Example: `  leasehold revoke hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold revoke -prefix hooks/creds/ci`,
		Hidden: true,
	}

	flags.register(cmd)
	cmd.RunE = revokeRunE(conn, out, confirm, &flags)
	return cmd
}
