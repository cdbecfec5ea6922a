package leasecmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/revocation"
	"github.com/leasehold/leasehold/httpapi/leasetable"
)

// criteriaFlags adds the flags that select leases for both a search and a revocation, except the prefix, which is an argument.
func criteriaFlags(cmd *cobra.Command, s *client.Search) {
	requesterFlags(cmd, &s.Auth, &s.DisplayName, &s.Accessor, &s.Address, &s.Mount, &s.Role)
	cmd.Flags().StringVar(&s.Label, "label", "", "with this label, as key:value")
}

// requesterFlags adds the flags that select leases by who requested them and where.
func requesterFlags(cmd *cobra.Command, auth, displayName, accessor, address, mount, role *string) {
	flags := cmd.Flags()
	flags.StringVar(auth, "auth", "", "from this login: [NAMESPACE/auth/]METHOD[/ROLE], as in kubernetes/builds")
	flags.StringVar(displayName, "display-name", "", "of the holder with this display name, or requested by tokens that have it")
	flags.StringVar(accessor, "accessor", "", "requested by the token with this accessor")
	flags.Var(&addressValue{cmd: cmd, requester: address}, "address",
		"requested from this IP address or network; a URL names the node, as in other commands")
	flags.StringVar(mount, "mount", "", "issued by the engine or auth method at this path")
	flags.StringVar(role, "role", "", "of this role")
}

// addressValue is the value of an -address that selects leases. That flag hides the global one of the same name, so it passes a URL, which
// cannot be a requester's address, on to that.
type addressValue struct {
	cmd       *cobra.Command
	requester *string // gets every value that is not a URL
	node      string  // the URL, if one was given
}

// Set implements pflag.Value.
func (a *addressValue) Set(value string) error {
	if strings.Contains(value, "://") {
		a.node = value
		return a.cmd.Root().PersistentFlags().Set("address", value)
	}

	*a.requester = value
	return nil
}

// String implements pflag.Value. The requester's address takes precedence, so that refuseEmptyCriteria sees it.
func (a *addressValue) String() string {
	if *a.requester != "" {
		return *a.requester
	}
	return a.node
}

// Type implements pflag.Value.
func (a *addressValue) Type() string { return "string" }

// usernameFlag adds the flag that finds a lease by the name of its user. Revocations do not have it.
func usernameFlag(flags *pflag.FlagSet, username *string) {
	flags.StringVar(username, "username", "", "of the database user with this name, which may be cut short")
}

// refuseEmptyCriteria returns an error if a flag that narrows a command has only slashes, as "$MOUNT/" has if the variable is not set.
// Requests leave empty criteria out, so the command would act on more leases than were meant.
func refuseEmptyCriteria(cmd *cobra.Command) error {
	for _, name := range []string{"auth", "display-name", "accessor", "address", "mount", "role", "label", "prefix", "error"} {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed && kit.CleanPath(f.Value.String()) == "" {
			return kit.EmptyFlag(f)
		}
	}
	return nil
}

func leaseSearchCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var which client.Search
	var how client.SearchOptions
	var all allNamespaces
	var existedAt string
	cmd := &cobra.Command{
		Use:   "search [PREFIX]",
		Short: "Find leases by requester, expiry, labels and more",
		Long: `Finds leases, and shows who holds them. A lease must match every flag that you give. A time is
written as 2026-01-31T15:04:05Z, in seconds since 1970, or from now: +1h, -2d. -sort=expire_time
lists the next leases to expire first; a leading minus reverses the order. The token needs sudo on
sys/leases/search. JSON and YAML give a list of the API's results, -field one of their fields per
line.

-format=csv writes all matches for a spreadsheet, unless -limit is given. -existed-at lists the
credentials that existed at a time, also those that are gone; that needs list and sudo on
sys/leases/lookup too.

"lease revoke -search" revokes what the same flags find, except for -username and the times, and
for a holder's orphans.`,
		Example: `  leasehold lease search -auth=kubernetes/builds
  leasehold lease search -username=v-oidc-car-readonly-lh-0a1b2c3d-sRYMvfr0
  leasehold lease search -sort=expire_time -expires-before=+1h database/creds
  leasehold lease search -address=10.1.0.0/16 -issued-after=-30m
  leasehold lease search -label=team:core -field=id -limit=0 > leases
  leasehold lease search -all-namespaces -format=csv > leases.csv
  leasehold lease search -mount=database -role=app -existed-at=2026-01-27T14:00:00+01:00`,
	}

	flags := cmd.Flags()
	criteriaFlags(cmd, &which)
	usernameFlag(flags, &how.Username)
	flags.StringVar(&how.Status, "status", "", "active, pending, revoking or irrevocable; \"ended\" matches the last two")
	flags.StringVar(&how.ExpiresBefore, "expires-before", "", "ending before this time")
	flags.StringVar(&how.ExpiresAfter, "expires-after", "", "ending after this time")
	flags.StringVar(&how.IssuedBefore, "issued-before", "", "issued before this time")
	flags.StringVar(&how.IssuedAfter, "issued-after", "", "issued after this time")
	flags.StringVar(&existedAt, "existed-at", "", "existing at this time, even if they are gone by now")
	all.register(cmd)
	flags.StringVar(&how.Sort, "sort", "", "id, issue_time or expire_time; a leading minus (-id) reverses the order")
	flags.IntVar(&how.Limit, "limit", listPage, "show at most this many; 0: all")
	flags.StringVar(&out.Field, "field", "", "print only this field of each lease, one per line")

	run := conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
		if which.Prefix, err = onePrefix(args); err != nil {
			return err
		}
		if err := checkPage(how.Page); err != nil {
			return err
		}

		c = all.apply(c.WithWrapTTL(0), out)
		if out.Format() == kit.FormatCSV && out.Field != "" {
			return kit.Usagef("Use -format=csv or -field, not both.")
		}

		// A file, and the answer to who had access, are of no use if they are cut short.
		asksForPast := cmd.Flags().Changed("existed-at")
		if (asksForPast || out.Format() == kit.FormatCSV) && !cmd.Flags().Changed("limit") {
			how.Limit = 0
		}

		switch {
		case asksForPast:
			return searchPast(cmd, c, out, existedAt, which, how)
		case out.Format() == kit.FormatCSV:
			return exportFound(cmd.Context(), c, out, which, how, all)
		}
		return showFound(cmd.Context(), c, out, which, how, all)
	})

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		out.TakesCSV = true
		return run(cmd, args)
	}
	return cmd
}

// showFound searches, and prints the result in any format but CSV.
func showFound(
	ctx context.Context, c *client.Client, out *kit.Output, which client.Search, how client.SearchOptions, all allNamespaces,
) error {
	// Some fields come only on request.
	if leasetable.All().Has(out.Field) && !leasetable.Usual(bool(all)).Has(out.Field) {
		how.Fields = []string{out.Field}
	}

	found, more, err := collectPages(how.Page, func(page client.Page) (*client.Envelope[client.FoundLeases], error) {
		how.Page = page
		return c.SearchLeases(ctx, which, how)
	})
	if err != nil {
		return kit.Failed(olderNode(err), "searching leases")
	}

	// A script that reads one field may capture both streams. But an empty result must never pass for that of all namespaces.
	out.NotesNamespaces = (out.NotesNamespaces && out.Field == "") || len(found) == 0
	if err := printFound(out, found, all); err != nil {
		return err
	}

	if len(found) == 0 {
		// The advice makes calls of its own, whose notes would repeat those of the search.
		c = c.WithResponseCheck(nil)
		revocation.SuggestNames(ctx, c, out, which)
		if all && how.Username != "" {
			tellGone(ctx, c, out, which, how.Username)
		}
	}
	if more {
		tellMore(out, len(found))
	}
	return nil
}

// tellMore says that -limit has cut a result short.
func tellMore(out *kit.Output, shown int) {
	fmt.Fprintf(out.Stderr, "These are the first %s. There may be more: set -limit.\n", kit.Thousands(shown))
}

// collectPages calls fetch for page after page. It returns the first wanted.Limit leases after wanted.After, or all if the limit is 0, and
// whether there may be more.
func collectPages(
	wanted client.Page, fetch func(client.Page) (*client.Envelope[client.FoundLeases], error),
) (found []client.FoundLease, more bool, err error) {
	next := client.Page{After: wanted.After, Limit: listPage}
	for {
		if wanted.Limit > 0 {
			next.Limit = min(wanted.Limit-len(found), listPage)
		}
		page, err := fetch(next)
		if err != nil {
			return nil, false, err
		}

		// A page may be short or empty without being the last, so only Next tells whether to go on.
		found = append(found, page.Data.Leases...)
		next.After = page.Data.Next
		enough := wanted.Limit > 0 && len(found) == wanted.Limit
		if next.After == "" || enough {
			return found, next.After != "", nil
		}
	}
}

// listOwn prints the leases of the caller's token and its descendants.
func listOwn(ctx context.Context, c *client.Client, out *kit.Output, wanted client.Page) error {
	found, _, err := collectPages(wanted, func(page client.Page) (*client.Envelope[client.FoundLeases], error) {
		return c.OwnLeases(ctx, page)
	})
	if err != nil {
		return kit.Failed(err, "listing your own leases")
	}
	return printFound(out, found, false)
}

// printFound prints the result of a search or of -own: one field of each lease, JSON or YAML, or a table.
func printFound(out *kit.Output, found []client.FoundLease, all allNamespaces) error {
	if out.Field != "" {
		return printFoundField(out, found)
	}
	if out.Format() != kit.FormatTable {
		// A nil slice would be printed as null, and not as an empty list.
		return out.Value(append([]client.FoundLease{}, found...))
	}
	if len(found) == 0 {
		fmt.Fprintln(out.Stderr, "No lease was found.")
		return nil
	}

	rows := [][]string{{"Lease", "Status", "TTL", "Requester", "Login", "Address"}}

	// A search sets MaxExpireTime only for leases that end early with their token; -own sets it for others too. The two extra columns come
	// last, since scripts count columns.
	hasBounds := slices.ContainsFunc(found, func(l client.FoundLease) bool { return l.MaxExpireTime != nil })
	if hasBounds {
		rows[0] = append(rows[0], "Limited by", "Ends at the latest")
	}
	rows[0] = all.withColumn(rows[0], "Namespace")

	for _, l := range found {
		row := []string{l.ID, l.Status, kit.HumanSeconds(l.TTL)}
		if l.ExpireTime == nil {
			row[2] = "∞"
		}
		row = append(row, holderCells(l.Requester)...)
		if hasBounds {
			row = append(row, l.LimitedBy, localTime(l.MaxExpireTime))
		}
		rows = append(rows, all.withColumn(row, l.Namespace))
	}

	out.TableOf(withHolders(rows, requestersOf(found)), func(row []string, column int) kit.Color {
		if column == 1 {
			return kit.StatusColor(row[1])
		}
		return kit.Plain
	})
	return nil
}

// printFoundField prints the field that -field names, one line for each lease. It may also be a field of the requester. A field that a
// lease does not have is an empty line.
func printFoundField(out *kit.Output, found []client.FoundLease) error {
	for _, l := range found {
		// The detour through JSON gives the fields the names that the API uses.
		raw, err := kit.Encode(l)
		if err != nil {
			return kit.Local(err, "reading the response", "")
		}
		var fields map[string]any
		if err := kit.Decode(raw, &fields); err != nil {
			return kit.Local(err, "reading the response", "")
		}

		value, ok := fields[out.Field]
		if !ok {
			requester, _ := fields["requester"].(map[string]any)
			value = requester[out.Field]
		}

		// The fields about the creator of an orphan are cells of a table, and have other names in JSON.
		if strings.HasPrefix(out.Field, "creator") {
			if chosen, _, known := leasetable.Choose([]string{out.Field}); known {
				value = chosen.AppendRow(nil, &l)[0]
			}
		}

		switch value := value.(type) {
		case nil:
			fmt.Fprintln(out.Stdout)
		case string:
			fmt.Fprintln(out.Stdout, value)
		default:
			text, err := kit.Encode(value)
			if err != nil {
				return kit.Local(err, "reading the response", "")
			}
			fmt.Fprintln(out.Stdout, string(text))
		}
	}
	return nil
}

// listIrrevocable prints the leases that could not be revoked.
func listIrrevocable(ctx context.Context, c *client.Client, out *kit.Output, limit int) error {
	found, err := c.ListIrrevocable(ctx, limit)
	switch {
	case err != nil:
		return kit.Failed(err, "listing irrevocable leases")
	case out.Format() != kit.FormatTable:
		return out.JSON(found.Raw())
	}

	out.Warn(found.Warnings)
	if len(found.Data.Leases) == 0 {
		fmt.Fprintln(out.Stderr, "No lease is irrevocable.")
		return nil
	}

	rows := [][]string{{"Lease", "Requester", "Error"}}
	for _, l := range found.Data.Leases {
		from := ""
		if r := l.Requester; r != nil {
			from = strings.Join(slices.DeleteFunc([]string{kit.RequesterName(r), kit.PersonName(r), r.Address}, isEmpty), " ")
		}
		rows = append(rows, []string{l.LeaseID, from, l.Error})
	}
	out.Table(rows)
	return nil
}
