package leasecmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/revocation"
)

// statsPage is the largest number of names that allStats asks for in one request.
const statsPage = 1000

func leaseStatsCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var page client.Page
	var by string
	var all allNamespaces
	cmd := &cobra.Command{
		Use:   "stats [PREFIX]",
		Short: "Count leases by status, in total and per path",
		Long: `Counts the leases below a prefix by status: active, pending (being issued), revoking (ended, not yet
destroyed) and irrevocable (ended, and revocation has failed repeatedly). It then shows when the
active ones end, and the same counts for each name below the prefix. Counting is cheap for any
number of leases. The token needs sudo. JSON and YAML give one page of the API's response.

-by groups all leases, largest group first: by display_name (of the token that requested them), auth
(that token's login), role, mount, namespace or label:KEY.`,
		Example: `  leasehold lease stats
  leasehold lease stats hooks/creds
  leasehold lease stats -by=auth -limit=10
  leasehold lease stats -all-namespaces -by=namespace
  leasehold lease stats -field=irrevocable hooks`,
	}

	cmd.Flags().StringVar(&by, "by", "", "count by display_name, auth, role, mount, namespace or label:KEY")
	all.register(cmd)
	cmd.Flags().IntVar(&page.Limit, "limit", 0, "show at most this many names")
	cmd.Flags().StringVar(&page.After, "after", "", "start after this name")

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		prefix, err := onePrefix(args)
		if err != nil {
			return err
		}
		if err := checkPage(page); err != nil {
			return err
		}

		c = all.apply(c, out)
		if by != "" {
			if prefix != "" || page.After != "" {
				return kit.Usagef("With -by, all leases are counted: leave out the prefix and -after.")
			}
			return countLeasesBy(cmd.Context(), c, out, by, page.Limit, all)
		}

		// Programs get one response of the API as it is. Only the table joins the pages.
		if out.Field != "" || out.Format() != kit.FormatTable {
			found, err := c.Stats(cmd.Context(), prefix, page)
			if err != nil {
				return kit.Failed(err, "counting leases below %s", describePrefix(prefix))
			}
			out.NotesNamespaces = found.Data.Total == 0
			return out.Secret(found.Raw())
		}

		stats, err := allStats(cmd.Context(), c.WithWrapTTL(0), prefix, page)
		if err != nil {
			return kit.Failed(err, "counting leases below %s", describePrefix(prefix))
		}
		printStats(out, stats, all)
		return nil
	})
	return out.FieldFlag(cmd)
}

// onePrefix returns the optional prefix argument; "" means all leases.
func onePrefix(args []string) (string, error) {
	prefix, err := kit.Args{Max: 1}.First(args)
	return kit.CleanPath(prefix), err
}

// checkPage returns a usage error if -limit is negative.
func checkPage(page client.Page) error {
	if page.Limit < 0 {
		return kit.Usagef("The -limit of %d is negative: leave it out for all.", page.Limit)
	}
	return nil
}

// describePrefix returns a prefix for messages, or a description if it is "".
func describePrefix(prefix string) string {
	if prefix == "" {
		return "the root"
	}
	return prefix
}

// allStats returns the counts of a prefix with all the names below it, or as many as page allows.
func allStats(ctx context.Context, c *client.Client, prefix string, page client.Page) (*client.LeaseStats, error) {
	request := client.Page{After: page.After, Limit: statsPage}
	if page.Limit > 0 {
		request.Limit = min(page.Limit, statsPage)
	}

	first, err := c.Stats(ctx, prefix, request)
	if err != nil {
		return nil, err
	}

	// The totals are those of the first response. Further pages only add names.
	all := &first.Data
	for next := all.Next; next != ""; {
		if page.Limit > 0 {
			request.Limit = min(page.Limit-len(all.Children), statsPage)
			if request.Limit <= 0 {
				break
			}
		}

		request.After = next
		more, err := c.Stats(ctx, prefix, request)
		if err != nil {
			return nil, err
		}
		all.Children = append(all.Children, more.Data.Children...)
		next = more.Data.Next
	}
	return all, nil
}

// printStats prints the counts, the expiry times, and the counts by name.
func printStats(out *kit.Output, s *client.LeaseStats, all allNamespaces) {
	rows := [][]string{{"Key", "Value"}}
	add := func(key string, n int) { rows = append(rows, []string{key, kit.Thousands(n)}) }
	add("total", s.Total)
	add("active", s.Active)
	add("pending", s.Pending)
	add("revoking", s.Revoking)
	add("irrevocable", s.Irrevocable)
	rows = append(rows, []string{"next_expiry", formatExpiry(out, s.NextExpiry)})

	// The server sends its own counters only for the whole root namespace.
	if s.Counters != nil {
		since := " since " + s.Node + " started"
		add("issued"+since, int(s.Counters.Issued))
		add("renewed"+since, int(s.Counters.Renewed))
		add("revoked"+since, int(s.Counters.Revoked))
		add("expired"+since, int(s.Counters.Expired))
		add("failed"+since, int(s.Counters.Failed))
	}

	// The counts of revoking and irrevocable leases are colored unless they are zero.
	out.TableOf(rows, func(row []string, column int) kit.Color {
		if column == 1 && row[1] != "0" {
			return kit.StatusColor(row[0])
		}
		return kit.Plain
	})

	if s.Sweeping > 0 {
		fmt.Fprintf(out.Stderr, "Note: the leases of %d revoked tokens are still being collected, "+
			"and count as active until then.\n", s.Sweeping)
	}

	printExpiring(out, s)
	if len(s.Children) == 0 {
		return
	}

	titles := []string{"Below", "Total", "Active", "Pending", "Revoking", "Irrevocable", "Next Expiry"}
	rows = [][]string{all.withColumn(titles, "Namespace")}
	for _, child := range s.Children {
		row := []string{child.Key, kit.Thousands(child.Total), kit.Thousands(child.Active), kit.Thousands(child.Pending),
			kit.Thousands(child.Revoking), kit.Thousands(child.Irrevocable), formatExpiry(out, child.NextExpiry)}
		rows = append(rows, all.withColumn(row, child.Namespace))
	}

	fmt.Fprintln(out.Stdout)
	out.TableOf(rows, func(row []string, column int) kit.Color {
		// Column 5 counts the irrevocable leases.
		if column == 5 && row[5] != "0" {
			return kit.Red
		}
		return kit.Plain
	})
}

// printExpiring prints how many active leases expire in each time span, up to the last span that has any.
func printExpiring(out *kit.Output, s *client.LeaseStats) {
	rows := [][]string{{"Ending Within", "Leases"}}
	last := 0 // the number of rows up to that span
	for _, e := range s.Expiring {
		within := "later"
		if e.Before != nil {
			within = kit.HumanSeconds(*e.Before)
		}
		rows = append(rows, []string{within, kit.Thousands(e.Leases)})
		if e.Leases > 0 {
			last = len(rows)
		}
	}

	if last > 0 {
		fmt.Fprintln(out.Stdout)
		out.Table(rows[:last])
	}
}

// formatExpiry formats the next expiry for a table cell.
func formatExpiry(out *kit.Output, t *time.Time) string {
	if t == nil {
		return ""
	}
	return out.WithRelativeTime("next_expiry", kit.FormatTime(*t))
}

// countLeasesBy prints the counts of leases, grouped as -by says.
func countLeasesBy(ctx context.Context, c *client.Client, out *kit.Output, by string, limit int, all allNamespaces) error {
	found, err := c.CountLeasesBy(ctx, by, limit)
	if err != nil {
		return kit.Failed(err, "counting leases by %s", by)
	}
	if out.Field != "" || out.Format() != kit.FormatTable {
		out.NotesNamespaces = found.Data.Total == 0
		return out.Secret(found.Raw())
	}

	// The key of such a group names its namespace already.
	if by == "namespace" {
		all = false
	}

	rows := [][]string{all.withColumn([]string{"Total", "Active", "Revoking", "Irrevocable", by}, "Namespace")}
	for _, g := range found.Data.Groups {
		key := g.Key
		switch {
		case key == "":
			key = "(unknown)"
		case g.Mount != "":
			key = g.Mount + " " + key
		}
		row := []string{kit.Thousands(g.Total), kit.Thousands(g.Active), kit.Thousands(g.Revoking), kit.Thousands(g.Irrevocable), key}
		rows = append(rows, all.withColumn(row, g.Namespace))
	}

	out.Table(withLastColumn(rows, "Login", revocation.Namesakes(found.Data.Groups)))
	if rest := found.Data.GroupCount - len(found.Data.Groups); rest > 0 {
		fmt.Fprintf(out.Stderr, "There are %s more: set -limit.\n", kit.Thousands(rest))
	}
	return nil
}
