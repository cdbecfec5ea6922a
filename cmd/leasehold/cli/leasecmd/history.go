package leasecmd

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func leaseHistoryCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var filter client.LeaseFilter
	var username string
	var all allNamespaces
	page := client.Page{}
	cmd := &cobra.Command{
		Use:   "history [ID]",
		Short: "Show the history of leases that have ended",
		Long: `Shows what happened to a lease: who requested it, its renewals, why it ended, failed attempts to
destroy it, and when it was removed. Without an ID it lists removed leases, newest first. The
cluster keeps this for 7 days unless it is configured otherwise. JSON and YAML give one page of the
API's response.`,
		Example: `  leasehold lease history database/creds/app/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold lease history -prefix=database/creds
  leasehold lease history -username=v-oidc-car-readonly-lh-0a1b2c3d-sRYMvfr0
  leasehold lease history -auth=kubernetes/builds -limit=1000`,
	}

	flags := cmd.Flags()
	flags.StringVar(&filter.Prefix, "prefix", "", "list leases below this prefix")
	requesterFlags(cmd, &filter.Auth, &filter.DisplayName, &filter.Accessor, &filter.Address, &filter.Mount, &filter.Role)
	usernameFlag(flags, &username)
	all.register(cmd)
	flags.IntVar(&page.Limit, "limit", 100, "list at most this many")
	flags.StringVar(&page.After, "after", "", "continue a list: the value of next from the previous page")

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		// Any filter, or the lack of an ID, asks for the list.
		if filter != (client.LeaseFilter{}) || username != "" || len(args) == 0 {
			if len(args) > 0 {
				return kit.Usagef("Give the ID of one lease, or -prefix and other filters, not both.")
			}
			return listHistory(cmd, all.apply(c, out), out, username, filter, page, all)
		}
		if all {
			return kit.Usagef("The history of one lease is in its namespace: use -namespace, or find it with -all-namespaces -prefix=ID.")
		}

		id, err := idArg.First(args)
		if err != nil {
			return err
		}
		found, err := c.LeaseHistory(cmd.Context(), kit.CleanPath(id))
		if err != nil {
			return kit.Failed(err, "looking up the history of lease %s", id)
		}

		if out.Field != "" || out.Format() != kit.FormatTable {
			return out.Secret(found.Raw())
		}
		printHistory(out, &found.Data)
		return nil
	})
	return out.FieldFlag(cmd)
}

// printHistory prints what is known of one lease, and its events.
func printHistory(out *kit.Output, h *client.LeaseHistory) {
	from := client.Requester{}
	if h.Requester != nil {
		from = *h.Requester
	}

	rows := [][]string{{"Key", "Value"}, {"lease_id", h.LeaseID}, {"status", h.Type}, {"requested by", kit.RequesterName(h.Requester)},
		{"display name", from.DisplayName}, {"accessor", from.Accessor}, {"address", from.Address}, {"issued", localTime(h.IssueTime)},
		{"renewals", fmt.Sprint(h.Renewals)}, {"last renewal", localTime(h.LastRenewal)}, {"expires", localTime(h.ExpireTime)},
		{"ended", localTime(h.EndTime)}, {"cause", h.Cause}, {"failed attempts", fmt.Sprint(h.Attempts)}, {"last error", h.RevokeError}}

	// These rows are left out where they do not apply.
	login := kit.HolderLogin(h.Requester)
	more := [][]string{{"logged in at", login.AuthNamespace}, {"username", h.Username}}
	if login.DisplayName != from.DisplayName {
		more = append(more, []string{"holder", login.DisplayName})
	}
	if from.Creator != nil {
		more = append(more, []string{"orphan of", from.Creator.DisplayName})
	}
	rows = append(rows, slices.DeleteFunc(more, func(row []string) bool { return row[1] == "" })...)

	// For a lease that is gone, h.Time is when it was removed.
	if !h.Living {
		rows = append(rows, []string{"gone", localTime(&h.Time)})
	}
	out.Table(rows)

	if len(h.Events) == 0 {
		return
	}

	rows = [][]string{{"Time", "Event", "Details"}}
	for i := range h.Events {
		e := &h.Events[i]
		rows = append(rows, []string{localTime(&e.Time), e.Type, eventDetails(e)})
	}
	fmt.Fprintln(out.Stdout)
	out.Table(rows)
}

// localTime formats a time in this machine's time zone; "" for nil and for the zero time.
func localTime(t *time.Time) string {
	if t == nil || t.IsZero() {
		return ""
	}
	return t.Local().Format(time.DateTime)
}

// listHistory prints leases that are gone. For a table it reads page after page until it has page.Limit of them. With JSON, YAML, -field or
// a limit of 0, it prints only the first response.
func listHistory(
	cmd *cobra.Command, c *client.Client, out *kit.Output, username string, filter client.LeaseFilter, page client.Page, all allNamespaces,
) error {
	if err := checkPage(page); err != nil {
		return err
	}

	// The server adds its note only to an empty result, which must never pass for that of all namespaces.
	out.NotesNamespaces = true

	rows := [][]string{all.withColumn([]string{"Gone", "Lease", "Event", "Cause", "Requested by", "Issued", "Display name"}, "Namespace")}
	var requesters []*client.Requester
	var usernames []string
	for want := page.Limit; ; {
		found, err := c.HistoryOfUser(cmd.Context(), username, filter, page)
		if err != nil {
			return kit.Failed(err, "listing removed leases")
		}
		if out.Field != "" || out.Format() != kit.FormatTable {
			return out.Secret(found.Raw())
		}

		for i := range found.Data.Leases {
			e := &found.Data.Leases[i]
			row := []string{localTime(&e.Time), e.LeaseID, e.Type, e.Cause, kit.RequesterName(e.Requester), localTime(e.IssueTime),
				kit.HolderName(e.Requester)}
			rows = append(rows, all.withColumn(row, e.Namespace))
			requesters, usernames = append(requesters, e.Requester), append(usernames, e.Username)
		}

		// The first row is the header, which does not count toward the limit.
		page.After = found.Data.Next
		page.Limit = want - len(rows) + 1
		if page.After == "" || page.Limit <= 0 {
			break
		}
	}

	if len(rows) == 1 {
		return out.NotFound("sys/leases/history")
	}
	out.Table(withHolders(withLastColumn(rows, "Username", usernames), requesters))
	if page.After != "" {
		fmt.Fprintf(out.Stderr, "There are more: -after=%s\n", page.After)
	}
	return nil
}
