package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

// yesFlag adds the flag that skips the confirmation to a command that revokes or replaces much.
func yesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, "yes", "y", false, "do not ask for confirmation on a terminal")
}

// confirmFunc asks for confirmation at a terminal before a command revokes or replaces much. about returns a description
// of the extent; refused is the message that nothing was done. Scripts and dry runs are not asked.
type confirmFunc func(ctx context.Context, yes bool, about func() string, question, refused string) error

func newConfirm(conn *connection, out *output, in *input) confirmFunc {
	return func(ctx context.Context, yes bool, about func() string, question, refused string) error {
		if yes || conn.isDryRun() || !in.canAsk() || !isTerminal(out.stderr) {
			return nil
		}
		agreed, err := askYesNo(ctx, about()+".\n"+question)
		if err == nil && !agreed {
			fmt.Fprintln(out.stderr, refused)
			return exitCode(exitLocal)
		}
		return err
	}
}

// leasesBelow describes how many leases are below a prefix. where is its name in the text; "" is the whole namespace.
func leasesBelow(ctx context.Context, c *client.Client, prefix, where string) string {
	found, err := c.WithWrapTTL(0).Stats(ctx, prefix, client.Page{Limit: 1})
	if err != nil {
		return "Could not count the leases " + where
	}
	stats := &found.Data
	return fmt.Sprintf("There are %s leases %s: %s active, %s being revoked, %s irrevocable", thousands(stats.Total),
		where, thousands(stats.Active), thousands(stats.Revoking), thousands(stats.Irrevocable))
}

// membersWithout describes how many members there are, and how many remain without node.
func membersWithout(ctx context.Context, c *client.Client, node string) string {
	found, err := c.RaftConfiguration(ctx)
	if err != nil {
		return "Could not count the cluster's members"
	}
	members, there := len(found.Data.Config.Servers), false
	for _, s := range found.Data.Config.Servers {
		there = there || s.NodeID == node
	}
	if !there {
		return fmt.Sprintf("The cluster has %d members, and %s is not one of them", members, node)
	}
	return fmt.Sprintf("The cluster has %d members; removing %s leaves %d", members, node, members-1)
}
