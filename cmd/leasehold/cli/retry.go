package cli

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

func leaseRetryCommand(conn *connection, out *output) *cobra.Command {
	var which client.RetryRequest
	cmd := &cobra.Command{
		Use:   "retry [-prefix=PREFIX] [-mount=PATH] [-error=TEXT] [ID]",
		Short: "Retry failed revocations now",
		Long: `Retries failed revocations now instead of at their scheduled time, including irrevocable ones: use
it when the target works again. Give a lease ID or at least one flag; a lease must match all of
them. Leases of a frozen engine wait until it is thawed.`,
		Example: `  leasehold lease retry hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold lease retry -mount=hooks
  leasehold lease retry -prefix=hooks/creds/ci -error="connection refused"`,
	}
	cmd.Flags().StringVar(&which.Prefix, "prefix", "", "leases below this prefix")
	cmd.Flags().StringVar(&which.Mount, "mount", "", "leases of the mount at this path")
	cmd.Flags().StringVar(&which.Error, "error", "", "leases whose last error contains this text")
	cmd.RunE = conn.withArgs(Args{Max: 1}, func(cmd *cobra.Command, c *client.Client, args []string) error {
		if err := refuseEmptyCriteria(cmd); err != nil {
			return err
		}
		if len(args) == 1 {
			var err error
			if which.LeaseID, err = idArg.First(args); err != nil {
				return err
			}
		}
		which.Prefix, which.Mount = cleanPath(which.Prefix), cleanPath(which.Mount)
		if which == (client.RetryRequest{}) {
			return usagef("Missing what to retry! Give a lease's ID, -prefix, -mount or -error.")
		}
		tried, err := c.RetryRevocations(cmd.Context(), which)
		if err != nil {
			return failed(err, "trying revocations again")
		}
		if tried.WrapInfo != nil || out.field != "" || out.format() != formatTable {
			return out.secret(tried.Raw())
		}
		out.warn(tried.Warnings)
		switch n := tried.Data.LeaseCount; n {
		case 0:
			out.success("Nothing to retry: no such revocation has failed.")
		case 1:
			out.success("Success! One revocation is being retried.")
		default:
			out.success("Success! %d revocations are being retried.", n)
		}
		return nil
	})
	return out.fieldFlag(cmd)
}
