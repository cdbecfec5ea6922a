package leasecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/httpapi/leasetable"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/spelling"
)

// These are the statuses of the leases that only the history still knows.
const (
	statusGone     = "gone"
	statusMayExist = "possibly existing" // it was dropped by force
)

// historyPage is the most leases that a page of the history has.
const historyPage = 1000

// searchPast prints the leases whose credentials existed at a time.
func searchPast(cmd *cobra.Command, c *client.Client, out *kit.Output, at string, which client.Search, how client.SearchOptions) error {
	if at == "" {
		return kit.Usagef("-existed-at has no value: give one, or leave the flag out.")
	}
	for _, name := range []string{"label", "status", "sort", "expires-before", "expires-after", "issued-before", "issued-after"} {
		if cmd.Flags().Changed(name) {
			return kit.Usagef("-existed-at cannot be used with -%s, which the history does not have.", name)
		}
	}

	// No script of an earlier release has this flag, so every format can say what it leaves out.
	out.NotesNamespaces = true

	columns, _, _ := leasetable.Choose(exportColumns)
	file := &exportFile{out: out}
	var found []client.FoundLease
	count := 0

	search := &pastSearch{c: c, which: which, username: how.Username}
	search.explain = func(instant time.Time, historyLeftOut bool) { explainPast(out, instant, historyLeftOut) }
	for page, err := range search.pages(cmd.Context(), at) {
		if err != nil {
			return file.failed(kit.Failed(olderNode(err), "searching the leases that existed at %s", at))
		}

		isCut := how.Limit > 0 && count+len(page) > how.Limit
		if isCut {
			page = page[:how.Limit-count]
		}
		count += len(page)

		if out.Format() != kit.FormatCSV {
			found = append(found, page...)
		} else if len(page) > 0 {
			if err := file.write(rowsOf(columns, page)); err != nil {
				return err
			}
		}

		if isCut {
			defer tellMore(out, count)
			break
		}
	}

	if count == 0 && which.DisplayName != "" {
		defer suggestPastNames(cmd.Context(), c, out, at, which)
	}

	// A file without leases still gets its titles.
	if out.Format() == kit.FormatCSV {
		return file.write(nil)
	}
	return printPast(out, found)
}

// suggestPastNames prints the holders of a time whose names resemble one that has found nothing. Auditors ask about people who have left,
// and whom a preview no longer knows. It is advice, so it ignores failures.
func suggestPastNames(ctx context.Context, c *client.Client, out *kit.Output, at string, which client.Search) {
	const mostLeases, mostNames = 10_000, 5

	sought := which.DisplayName
	which.DisplayName = ""
	others := &pastSearch{c: c.WithResponseCheck(nil), which: which, explain: func(time.Time, bool) {}}

	var names []string
	for page, err := range others.pages(ctx, at) {
		if err != nil || len(names) >= mostLeases {
			break
		}
		for _, l := range page {
			names = append(names, kit.HolderName(l.Requester))
		}
	}

	fmt.Fprintf(out.Stderr, "No lease that meets the criteria had exactly the display name %s.\n", charset.Escape(sought))
	slices.Sort(names)
	if nearest := spelling.People(sought, slices.Compact(names), mostNames); len(nearest) > 0 {
		fmt.Fprintln(out.Stderr, "The nearest that had leases then:", charset.Escape(strings.Join(nearest, ", ")))
	}
}

func rowsOf(columns leasetable.Choice, leases []client.FoundLease) [][]string {
	rows := make([][]string, len(leases))
	for i := range leases {
		rows[i] = columns.AppendRow(nil, &leases[i])
	}
	return rows
}

// printPast prints the result of searchPast in any format but CSV.
func printPast(out *kit.Output, found []client.FoundLease) error {
	if out.Field != "" || out.Format() != kit.FormatTable || len(found) == 0 {
		return printFound(out, found, false)
	}

	rows := [][]string{{"Lease", "Status", "Requester", "Login", "Address", "Issued", "End", "Namespace"}}
	for _, l := range found {
		row := append([]string{l.ID, l.Status}, holderCells(l.Requester)...)
		rows = append(rows, append(row, localTime(l.IssueTime), localTime(l.EndTime), l.Namespace))
	}
	out.Table(withHolders(rows, requestersOf(found)))
	return nil
}

// pastSearch joins the leases that exist with those in the history.
type pastSearch struct {
	c        *client.Client
	explain  func(at time.Time, historyLeftOut bool) // is called before the first page
	which    client.Search
	username string
	noMount  error // the refusal of the search, if its mount does not exist now

	// listed has a digest of the ID of each lease that still existed. It may be gone, and in the history, by the time that is read.
	listed map[[2]uint64]struct{}
	seeds  [2]maphash.Seed
}

// pages yields the leases that existed at a time, a page at a time. After an error it ends.
func (s *pastSearch) pages(ctx context.Context, at string) iter.Seq2[[]client.FoundLease, error] {
	return func(yield func([]client.FoundLease, error) bool) {
		// The history is asked first, so that nothing is printed if it cannot answer. It also fixes a time such as -2h for all requests.
		first, err := s.c.HistoryAt(ctx, at, s.username, filterOf(s.which), client.Page{Limit: 1})
		if err != nil {
			yield(nil, err)
			return
		}
		instant := *first.Data.ExistedAt
		s.explain(instant, first.Data.NamespacesLeftOut)

		// A lease moves from the first list to the second, so in this order none is missed.
		found := false
		s.listed = make(map[[2]uint64]struct{})
		s.seeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
		for _, read := range []func(context.Context, time.Time, string) ([]client.FoundLease, string, error){s.existing, s.gone} {
			for after, more := "", true; more; more = after != "" {
				var page []client.FoundLease
				page, after, err = read(ctx, instant, after)
				if !yield(page, err) || err != nil {
					return
				}
				found = found || len(page) > 0
			}
		}

		// A mount that neither list knows is more likely mistyped than unused.
		if !found && s.noMount != nil {
			yield(nil, s.noMount)
		}
	}
}

// explainPast says how the time was understood, and what the lists cannot know.
func explainPast(out *kit.Output, at time.Time, historyLeftOut bool) {
	fmt.Fprintf(out.Stderr, "These existed at %s, except in namespaces that were deleted since.\n", at.Local().Format(time.RFC3339))
	if historyLeftOut {
		fmt.Fprintln(out.Stderr, "Note: of a namespace that was left out, the list may still have the leases that are not gone yet.")
	}
}

// existing returns a page of the leases that were issued until a time, and are not gone yet.
func (s *pastSearch) existing(ctx context.Context, at time.Time, after string) (page []client.FoundLease, next string, err error) {
	found, err := s.c.SearchLeases(ctx, s.which, client.SearchOptions{
		Username: s.username, IssuedBefore: at.Add(time.Nanosecond).Format(time.RFC3339Nano),
		Fields: leasetable.All().Names(), Page: client.Page{After: after, Limit: listPage},
	})

	// The history still has the leases of a mount or an auth method that was disabled.
	if isNoMount(err) {
		s.noMount = err
		return nil, "", nil
	}
	if err != nil {
		return nil, "", err
	}

	for _, l := range found.Data.Leases {
		s.listed[s.digest(l.ID)] = struct{}{}
	}
	return found.Data.Leases, found.Data.Next, nil
}

// isNoMount reports whether a search was refused because its mount or its auth method does not exist. The second has no code.
func isNoMount(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && (refused.ErrorCode == client.CodeMountNotFound || strings.HasPrefix(strings.Join(refused.Errors, ""), "auth: no auth method"))
}

// gone returns a page of the leases that existed at a time and are gone, except those that existing has returned.
func (s *pastSearch) gone(ctx context.Context, at time.Time, after string) (page []client.FoundLease, next string, err error) {
	wanted := client.Page{After: after, Limit: historyPage}
	found, err := s.c.HistoryAt(ctx, at.Format(time.RFC3339Nano), s.username, filterOf(s.which), wanted)
	if err != nil {
		return nil, "", err
	}

	for _, e := range found.Data.Leases {
		if _, isListed := s.listed[s.digest(e.LeaseID)]; isListed {
			continue
		}

		// The history does not have the type of the engine.
		l := client.FoundLease{ID: e.LeaseID, Namespace: e.Namespace, Mount: e.Mount, Role: e.Role, Status: statusGone,
			Username: e.Username, Requester: e.Requester, IssueTime: e.IssueTime, ExpireTime: e.ExpireTime, EndTime: e.EndTime}
		if e.Type == client.EventForgotten {
			l.Status = statusMayExist
		}
		page = append(page, l)
	}
	return page, found.Data.Next, nil
}

func (s *pastSearch) digest(id string) [2]uint64 {
	return [2]uint64{maphash.String(s.seeds[0], id), maphash.String(s.seeds[1], id)}
}

// filterOf returns the criteria of a search as the history takes them, which has no labels.
func filterOf(s client.Search) client.LeaseFilter {
	return client.LeaseFilter{Prefix: s.Prefix, Mount: s.Mount, Role: s.Role, Accessor: s.Accessor, DisplayName: s.DisplayName,
		Auth: s.Auth, Address: s.Address}
}

// tellGone says whose a database user was, if the history has its lease. It is advice after an empty search, so it ignores failures.
func tellGone(ctx context.Context, c *client.Client, out *kit.Output, which client.Search, username string) {
	for page, more := (client.Page{}), true; more; more = page.After != "" {
		found, err := c.HistoryOfUser(ctx, username, filterOf(which), page)
		if err != nil {
			return
		}

		for _, e := range found.Data.Leases {
			from := cmp.Or(e.Requester, new(client.Requester))
			who := cmp.Or(kit.PersonName(from), kit.RequesterName(from))
			line := fmt.Sprintf("The history has it: %s in the namespace %s, requested by %s from %s, %s at %s.",
				e.LeaseID, e.Namespace, who, cmp.Or(from.Address, "an unknown address"), e.Type, localTime(&e.Time))
			fmt.Fprintln(out.Stderr, charset.Escape(line))
		}
		page.After = found.Data.Next
	}
}
