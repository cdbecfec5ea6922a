package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/client"
)

// criteriaFlags adds the flags that select leases, except the prefix, which is an argument.
func criteriaFlags(flags *pflag.FlagSet, s *client.Search) {
	requesterFlags(flags, &s.Auth, &s.DisplayName, &s.Accessor, &s.Address, &s.Mount, &s.Role)
	flags.StringVar(&s.Label, "label", "", "with this label, as key:value")
}

// requesterFlags adds the flags that select leases by who requested them and where.
func requesterFlags(flags *pflag.FlagSet, auth, displayName, accessor, address, mount, role *string) {
	flags.StringVar(auth, "auth", "", "from this login: an auth method, or method and role (kubernetes/builds)")
	flags.StringVar(displayName, "display-name", "", "requested by tokens with this display name")
	flags.StringVar(accessor, "accessor", "", "requested by the token with this accessor")
	flags.StringVar(address, "address", "", "requested from this IP address or network")
	flags.StringVar(mount, "mount", "", "issued by the engine or auth method at this path")
	flags.StringVar(role, "role", "", "of this role")
}

// refuseEmptyCriteria returns an error if a flag that narrows a command was given without a value, as by a shell variable that is not
// set. Requests leave empty criteria out, so the command would act on more leases than were meant.
func refuseEmptyCriteria(cmd *cobra.Command) error {
	for _, name := range []string{"auth", "display-name", "accessor", "address", "mount", "role", "label", "prefix", "error"} {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed && cleanPath(f.Value.String()) == "" {
			return usagef("-%s has no value, so nothing was done: give one, or leave the flag out.", name)
		}
	}
	return nil
}

func leaseSearchCommand(conn *connection, out *output) *cobra.Command {
	var which client.Search
	var how client.SearchOptions
	cmd := &cobra.Command{
		Use:   "search [PREFIX]",
		Short: "Find leases by requester, expiry, labels and more",
		Long: `Finds leases, and shows who requested them. A lease must match every flag that you give. A time is
written as 2026-01-31T15:04:05Z, in seconds since 1970, or from now: +1h, -2d. -sort=expire_time
lists the next leases to expire first; a leading minus reverses the order. The token needs sudo on
sys/leases/search. JSON and YAML give a list of the API's results, -field one of their fields per
line.

"lease revoke -search" revokes what the same flags find.`,
		Example: `  leasehold lease search -auth=kubernetes/builds
  leasehold lease search -sort=expire_time -expires-before=+1h database/creds
  leasehold lease search -address=10.1.0.0/16 -issued-after=-30m
  leasehold lease search -label=team:core -field=id -limit=0 > leases`,
	}
	flags := cmd.Flags()
	criteriaFlags(flags, &which)
	flags.StringVar(&how.Status, "status", "", "active, pending, revoking or irrevocable; \"ended\" matches the last two")
	flags.StringVar(&how.ExpiresBefore, "expires-before", "", "ending before this time")
	flags.StringVar(&how.ExpiresAfter, "expires-after", "", "ending after this time")
	flags.StringVar(&how.IssuedBefore, "issued-before", "", "issued before this time")
	flags.StringVar(&how.IssuedAfter, "issued-after", "", "issued after this time")
	flags.StringVar(&how.Sort, "sort", "", "id, issue_time or expire_time; a leading minus (-id) reverses the order")
	flags.IntVar(&how.Limit, "limit", listPage, "show at most this many; 0: all")
	flags.StringVar(&out.field, "field", "", "print only this field of each lease, one per line")
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
		if which.Prefix, err = onePrefix(args); err != nil {
			return err
		}
		if err := checkPage(how.Page); err != nil {
			return err
		}
		found, more, err := findLeases(cmd.Context(), c.WithWrapTTL(0), which, how)
		if err != nil {
			return failed(err, "searching leases")
		}
		if err := printFound(out, found); err != nil {
			return err
		}
		if more {
			fmt.Fprintf(out.stderr, "These are the first %s. There may be more: set -limit.\n", thousands(len(found)))
		}
		return nil
	})
	return cmd
}

// findLeases returns the first how.Limit leases that match, all if that is 0, and whether there may be more.
func findLeases(ctx context.Context, c *client.Client, which client.Search, how client.SearchOptions) (found []client.FoundLease, more bool, err error) {
	limit := how.Limit
	for {
		how.Limit = listPage
		if limit > 0 {
			how.Limit = min(limit-len(found), listPage)
		}
		page, err := c.SearchLeases(ctx, which, how)
		if err != nil {
			return nil, false, err
		}
		found = append(found, page.Data.Leases...)
		if how.After = page.Data.Next; how.After == "" || len(found) == limit && limit > 0 {
			return found, how.After != "", nil
		}
	}
}

func printFound(out *output, found []client.FoundLease) error {
	if out.field != "" {
		return printFoundField(out, found)
	}
	if out.format() != formatTable {
		return out.marshalled(slices.Concat([]client.FoundLease{}, found))
	}
	if len(found) == 0 {
		fmt.Fprintln(out.stderr, "No lease was found.")
		return nil
	}
	rows := [][]string{{"Lease", "Status", "TTL", "Requester", "Login", "Address"}}
	for _, l := range found {
		row := []string{l.ID, l.Status, humanSeconds(l.TTL), "", "", ""}
		if l.ExpireTime == nil {
			row[2] = "∞"
		}
		if r := l.Requester; r != nil {
			row[3], row[4], row[5] = r.DisplayName, r.Auth+r.AuthRole, r.Address
		}
		rows = append(rows, row)
	}
	out.tableOf(rows, func(row []string, column int) colour {
		if column == 1 {
			return statusColour(row[1])
		}
		return plain
	})
	return nil
}

// printFoundField prints one field of each lease, also those of the requester. A field that a lease does not have is an empty line.
func printFoundField(out *output, found []client.FoundLease) error {
	for _, l := range found {
		raw, err := encode(l)
		if err != nil {
			return localf(err, "reading the response", "")
		}
		var fields map[string]any
		if err := decode(raw, &fields); err != nil {
			return localf(err, "reading the response", "")
		}
		value, ok := fields[out.field]
		if requester, _ := fields["requester"].(map[string]any); !ok {
			value = requester[out.field]
		}
		switch value := value.(type) {
		case nil:
			fmt.Fprintln(out.stdout)
		case string:
			fmt.Fprintln(out.stdout, value)
		default:
			text, err := encode(value)
			if err != nil {
				return localf(err, "reading the response", "")
			}
			fmt.Fprintln(out.stdout, string(text))
		}
	}
	return nil
}

// revokeSearch revokes what a search finds.
func revokeSearch(cmd *cobra.Command, c *client.Client, out *output, confirm confirmFunc, flags *revokeFlags, how client.Revocation) error {
	which := flags.criteria
	if which == (client.Search{}) {
		return usagef("A search without criteria finds every lease: give a prefix, or flags such as -auth.")
	}
	if flags.preview {
		return previewRevocation(cmd.Context(), c, out, which)
	}
	about := func() string { return aboutSearch(cmd.Context(), c, which) }
	if err := confirm(cmd.Context(), flags.yes, about, "Revoke all of them, and the leases of any tokens among them?", "Nothing was revoked."); err != nil {
		return err
	}
	selector := "search:" + describeSearch(which)
	if which == (client.Search{Prefix: which.Prefix}) {
		selector = "prefix:" + cleanPath(which.Prefix)
	}
	var done client.Revoked
	err := following(cmd.Context(), c, out, selector, func() (err error) {
		done, err = c.RevokeFound(cmd.Context(), which, flags.atMost, how)
		return err
	})
	if err != nil {
		return failed(err, "revoking the matching leases")
	}
	if done.Leases == 0 && done.Warning == "" {
		fmt.Fprintf(out.stderr, "Nothing was revoked: there are no leases with %s.\n", describeSearch(which))
		return nil
	}
	printRevoked(out, done, how, "Success! Revoked the matching leases.")
	if how == client.Queued {
		printJobHint(out, done.Job)
	}
	return nil
}

// listIrrevocable prints the leases that could not be revoked.
func listIrrevocable(ctx context.Context, c *client.Client, out *output, limit int) error {
	found, err := c.ListIrrevocable(ctx, limit)
	switch {
	case err != nil:
		return failed(err, "listing irrevocable leases")
	case out.format() != formatTable:
		return out.value(found.Raw())
	}
	out.warn(found.Warnings)
	if len(found.Data.Leases) == 0 {
		fmt.Fprintln(out.stderr, "No lease is irrevocable.")
		return nil
	}
	rows := [][]string{{"Lease", "Requester", "Error"}}
	for _, l := range found.Data.Leases {
		from := ""
		if r := l.Requester; r != nil {
			from = strings.TrimSpace(who(r) + " " + r.Address)
		}
		rows = append(rows, []string{l.LeaseID, from, l.Error})
	}
	out.table(rows)
	return nil
}

// countLeasesBy prints the counts of leases by what they have in common.
func countLeasesBy(ctx context.Context, c *client.Client, out *output, by string, limit int) error {
	found, err := c.CountLeasesBy(ctx, by, limit)
	if err != nil {
		return failed(err, "counting leases by %s", by)
	}
	if out.field != "" || out.format() != formatTable {
		return out.secret(found.Raw())
	}
	rows := [][]string{{"Total", "Active", "Revoking", "Irrevocable", by}}
	for _, g := range found.Data.Groups {
		key := g.Key
		switch {
		case key == "":
			key = "(unknown)"
		case g.Mount != "":
			key = g.Mount + " " + key
		}
		rows = append(rows, []string{thousands(g.Total), thousands(g.Active), thousands(g.Revoking), thousands(g.Irrevocable), key})
	}
	out.table(rows)
	if rest := found.Data.GroupCount - len(found.Data.Groups); rest > 0 {
		fmt.Fprintf(out.stderr, "There are %s more: set -limit.\n", thousands(rest))
	}
	return nil
}
