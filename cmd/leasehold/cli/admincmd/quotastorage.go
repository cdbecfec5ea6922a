package admincmd

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func quotaStorageCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "storage",
		Short: "Show whose data fills the cluster",
		Long: `Lists the tenants, largest first, with an estimate of the memory that their data takes. A tenant is
a namespace directly below the root with all below it, or the root namespace by itself.

To set a limit: leasehold write sys/quotas/storage/TENANT max_bytes=N`,
		Example: "  leasehold quota storage\n  leasehold quota storage -format=json",
	}

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		usage, err := c.StorageUsage(cmd.Context())
		if err != nil {
			return kit.Failed(err, "reading what the tenants store")
		}
		if out.Format() != kit.FormatTable {
			return kit.PrintData(out, usage)
		}

		rows := [][]string{{"Tenant", "Stored", "Limit", "Leases and tokens", "Mounts", "Policies"}}
		for _, t := range usage.Data.Tenants {
			limit := "none"
			if t.MaxBytes > 0 {
				limit = kit.FormatSize(t.MaxBytes)
			}
			rows = append(rows, []string{t.Name, kit.FormatSize(t.Bytes), limit,
				kit.FormatSize(t.LeaseBytes), kit.FormatSize(t.MountBytes), kit.FormatSize(t.PolicyBytes)})
		}
		out.Table(rows)
		return nil
	})
	return cmd
}
