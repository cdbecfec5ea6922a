package admincmd

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func quotaCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	return kit.NewGroup("quota", "Limit leases and requests, and see who uses them",
		`A quota limits how many leases live at the same time: in the cluster, a namespace, a mount, below a
path, or for a login role. A rate limit limits requests.`,
		`  leasehold quota list
  leasehold quota write database path=database max_leases=5000
  leasehold quota write ci path=auth/jwt role=ci max_leases=200 include_secrets=true
  leasehold quota write -rate logins path=auth/jwt rate=50 interval=1m
  leasehold quota delete database`,
		quotaListCommand(conn, out), quotaReadCommand(conn, out), quotaWriteCommand(conn, out, in),
		quotaDeleteCommand(conn, out), quotaConfigCommand(conn, out, in), quotaStorageCommand(conn, out))
}

var quotaArg = kit.Args{Min: 1, Max: 1, Missing: `Give the name of one quota; "leasehold quota list" shows them.`}

// quotaPath returns the API path of a lease quota or, with rate, of a rate limit. If name is "", it is the path of all of that kind.
func quotaPath(rate bool, name string) string {
	kind := "sys/quotas/lease-count"
	if rate {
		kind = "sys/quotas/rate-limit"
	}
	return strings.TrimSuffix(kind+"/"+name, "/")
}

// rateFlag adds the flag that selects rate limits.
func rateFlag(cmd *cobra.Command, rate *bool) {
	cmd.Flags().BoolVar(rate, "rate", false, "use a rate limit instead of a lease quota")
}

func quotaListCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var rate bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the quotas with their usage",
		Long:    `Lists the lease quotas, fullest first, with their largest users. -rate lists rate limits.`,
		Example: "  leasehold quota list\n  leasehold quota list -rate\n  leasehold quota list -format=json",
	}

	rateFlag(cmd, &rate)

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		if rate {
			return listRateQuotas(cmd, c, out)
		}

		// A limit of 0 leaves the number of quotas to the server, which reports how many it has left out.
		usage, err := c.QuotaUsage(cmd.Context(), 0)
		if err != nil {
			return kit.Failed(err, "listing quotas")
		}

		if out.Format() != kit.FormatTable {
			return kit.PrintData(out, usage)
		}
		if len(usage.Data.Quotas) == 0 {
			fmt.Fprintln(out.Stderr, "There are no lease quotas.")
			return kit.ExitCode(kit.ExitServer)
		}

		rows := [][]string{{"Name", "For", "Leases", "Limit", "Used", "Largest users"}}
		for _, q := range usage.Data.Quotas {
			rows = append(rows, []string{q.Name, quotaScope(q.Path, q.Role), strconv.Itoa(q.Counter), strconv.Itoa(q.MaxLeases),
				fmt.Sprintf("%.0f %%", 100*q.UsedRatio), quotaUsers(&q)})
		}
		out.Table(rows)
		if n := usage.Data.LeftOut; n > 0 {
			fmt.Fprintf(out.Stderr, "%d more quotas have lower usage: \"leasehold list sys/quotas/lease-count\" lists them all.\n", n)
		}
		return nil
	})
	return cmd
}

// listRateQuotas prints the rate limits: as a table with their settings, or only their names in the other formats.
func listRateQuotas(cmd *cobra.Command, c *client.Client, out *kit.Output) error {
	names, err := c.RateQuotas(cmd.Context())
	if kit.IsAbsent(err) {
		fmt.Fprintln(out.Stderr, "There are no rate limits.")
		return kit.ExitCode(kit.ExitServer)
	}
	if err != nil {
		return kit.Failed(err, "listing rate limits")
	}

	if out.Format() != kit.FormatTable {
		return kit.PrintData(out, names)
	}

	// The list has only the names, so each rate limit is read by itself.
	rows := [][]string{{"Name", "For", "Rate", "By"}}
	for _, name := range names.Data.Keys {
		q, err := c.RateQuota(cmd.Context(), name)
		if err != nil {
			return kit.Failed(err, "reading the rate limit %s", name)
		}
		rows = append(rows,
			[]string{name, quotaScope(q.Data.Path, q.Data.Role), fmt.Sprintf("%g in %d s", q.Data.Rate, q.Data.Interval), q.Data.GroupBy})
	}
	out.Table(rows)
	return nil
}

// quotaScope describes for a table cell to what a quota applies.
func quotaScope(path, role string) string {
	switch {
	case path == "":
		return "the cluster"
	case role != "":
		return path + " role " + role
	}
	return path
}

// quotaUsers names for a table cell the three largest users of a quota, each with its number of leases.
func quotaUsers(q *client.QuotaUse) string {
	var list []string
	for _, u := range q.Logins[:min(3, len(q.Logins))] {
		name := kit.RequesterName(&client.Requester{DisplayName: u.DisplayName, Auth: u.Auth, AuthRole: u.AuthRole})
		if u.Namespace != "" {
			name += " in " + u.Namespace
		}
		list = append(list, fmt.Sprintf("%s %d", name, u.Leases))
	}
	return strings.Join(list, ", ")
}

func quotaReadCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var rate bool
	cmd := &cobra.Command{
		Use:     "read NAME",
		Short:   "Show a quota",
		Long:    `Shows a lease quota with its current count, or with -rate a rate limit.`,
		Example: "  leasehold quota read database\n  leasehold quota read -field=counter database",
	}

	rateFlag(cmd, &rate)

	cmd.RunE = conn.WithArgs(quotaArg, func(cmd *cobra.Command, c *client.Client, args []string) error {
		found, err := c.Read(cmd.Context(), quotaPath(rate, args[0]), nil)
		if kit.IsAbsent(err) {
			return out.NotFound(quotaPath(rate, args[0]))
		}
		if err != nil {
			return kit.Failed(err, "reading the quota %s", args[0])
		}
		return out.Details(found.Raw())
	})
	return out.FieldFlag(cmd)
}

func quotaWriteCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	var rate bool
	cmd := &cobra.Command{
		Use:   "write NAME K=V...",
		Short: "Create or change a quota",
		Long: `Creates or changes a quota. Give max_leases or rate; fields that you leave out are unchanged.

leases: max_leases, path (default: the cluster), role, include_secrets, inheritable
-rate:  rate, interval (1s), block_interval, path, role, inheritable, group_by (ip, token, role or
        none), secondary_rate, cluster, additive`,
		Example: `  leasehold quota write database path=database max_leases=5000
  leasehold quota write -rate logins path=auth/jwt rate=50 interval=1m`,
	}

	rateFlag(cmd, &rate)

	want := kit.Args{Min: 2, Max: kit.Unlimited,
		Missing: "Give a name and what the quota allows, such as: leasehold quota write database path=database max_leases=5000"}
	cmd.RunE = conn.WithArgs(want, func(cmd *cobra.Command, c *client.Client, args []string) error {
		data, err := in.ParseData(args[1:])
		if err != nil {
			return err
		}

		response, err := c.Write(cmd.Context(), quotaPath(rate, args[0]), data)
		if err != nil {
			return kit.Failed(err, "writing the quota %s", args[0])
		}

		out.Warn(response.Warnings)
		out.Success("Success! Wrote the quota: %s", args[0])
		return nil
	})
	return cmd
}

func quotaDeleteCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var rate bool
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a quota",
		Long:    `Deletes a lease quota, or with -rate a rate limit. No lease is revoked.`,
		Example: "  leasehold quota delete database\n  leasehold quota delete -rate logins",
	}

	rateFlag(cmd, &rate)

	cmd.RunE = conn.WithArgs(quotaArg, func(cmd *cobra.Command, c *client.Client, args []string) error {
		c, result := out.WatchOutcome(c)
		remove := c.DeleteLeaseQuota
		if rate {
			remove = c.DeleteRateQuota
		}
		if err := remove(cmd.Context(), args[0]); err != nil {
			return kit.Failed(err, "deleting the quota %s", args[0])
		}

		return result.ReportRemoval("Success! Deleted the quota (if it existed): %s",
			"Nothing was deleted: there is no such quota: %s", args[0])
	})
	return cmd
}

func quotaConfigCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	return &cobra.Command{
		Use:   "config [K=V...]",
		Short: "Show or change the settings of all quotas",
		Long: `Shows the settings that apply to all quotas, or changes those that you give.

warn_at                             percentage of a lease quota at which warnings start
enable_rate_limit_response_headers  report in each response how many requests are left
enable_rate_limit_audit_logging     record requests that a rate limit refuses
rate_limit_exempt_paths             paths without a rate limit, separated by commas`,
		Example: "  leasehold quota config\n  leasehold quota config warn_at=70",
		RunE: conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if len(args) == 0 {
				found, err := c.Read(cmd.Context(), "sys/quotas/config", nil)
				if err != nil {
					return kit.Failed(err, "reading the settings of quotas")
				}
				return out.Details(found.Raw())
			}

			data, err := in.ParseData(args)
			if err != nil {
				return err
			}
			response, err := c.Write(cmd.Context(), "sys/quotas/config", data)
			if err != nil {
				return kit.Failed(err, "changing the settings of quotas")
			}

			out.Warn(response.Warnings)
			out.Success("Success! Changed the settings of quotas")
			return nil
		}),
	}
}
