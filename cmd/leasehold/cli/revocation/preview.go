// Package revocation has what the commands that revoke many leases share: the preview before a revocation, and the progress of its
// job afterwards.
package revocation

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/charset"
)

// Preview prints what revoking the leases that match a search would end. It revokes nothing.
func Preview(ctx context.Context, c *client.Client, out *kit.Output, which client.Search) error {
	found, err := c.PreviewRevocation(ctx, which)
	if err != nil {
		return kit.Failed(err, "previewing the revocation")
	}

	if out.Format() != kit.FormatTable {
		return out.JSON(found.Raw())
	}

	p := &found.Data
	fmt.Fprintln(out.Stdout, describePreview(p)+". Nothing was revoked.")
	if p.Undestroyed > 0 {
		fmt.Fprintf(out.Stdout, "Already ended, with credentials still to be destroyed: %s. "+
			"They may work until their target is fixed, and force only forgets them.\n", kit.Thousands(p.Undestroyed))
	}

	defer printOrphans(out, p, which.IncludeOrphans)
	if p.Leases == 0 {
		printNearestNames(ctx, c, out, which, p)
		return nil
	}

	if p.Oldest != nil && p.Newest != nil {
		fmt.Fprintf(out.Stdout, "Issued between %s and %s.\n", p.Oldest.Format(time.RFC3339), p.Newest.Format(time.RFC3339))
	}
	out.Table(groupRows(p))
	fmt.Fprintf(out.Stdout, "\nFor example:\n  %s\n", strings.Join(p.Examples, "\n  "))
	if p.LookedAt < p.Leases {
		fmt.Fprintf(out.Stderr, "The groups and times are estimated from %s of these leases.\n", kit.Thousands(p.LookedAt))
	}
	return nil
}

// groupRows returns the table of a preview's leases, counted by mount, by role and by requester.
func groupRows(p *client.RevocationPreview) [][]string {
	rows := [][]string{{"Leases", "By", "Name"}}
	add := func(by string, groups []client.GroupStats, name func(key string) string) {
		for _, g := range groups {
			rows = append(rows, []string{kit.Thousands(g.Total), by, g.Namespace + strings.TrimSpace(g.Mount+" "+name(g.Key))})
		}
	}
	unchanged := func(key string) string { return key }

	add("mount", p.Mounts, unchanged)
	add("role", p.Roles, unchanged)
	add("requester", p.Logins, kit.LoginName)
	for i, login := range Namesakes(p.Owners) {
		g := p.Owners[i]
		rows = append(rows, []string{kit.Thousands(g.Total), "display name", strings.TrimSpace(g.Key + " " + login)})
	}
	add("token", p.Tokens, unchanged)
	return rows
}

// Namesakes returns, for each group of a holder or a login, its auth method as -auth takes it, if another group has the same name in the
// same namespace. For all others it has "".
func Namesakes(groups []client.GroupStats) []string {
	type name struct{ key, mount, namespace string }
	count := map[name]int{}
	for _, g := range groups {
		count[name{g.Key, g.Mount, g.Namespace}]++
	}

	logins := make([]string, len(groups))
	for i, g := range groups {
		if count[name{g.Key, g.Mount, g.Namespace}] > 1 {
			// The key of a login is its path already.
			logins[i] = kit.LoginIn(g.AuthNamespace, cmp.Or(g.Auth, g.Key))
		}
	}
	return logins
}

// printOrphans prints the leases of a preview that depend on the holder's orphans. ended means that the revocation includes them.
func printOrphans(out *kit.Output, p *client.RevocationPreview, ended bool) {
	switch {
	case p.OrphanLeases == 0:
		return
	case ended:
		fmt.Fprintf(out.Stdout, "\nAmong them are orphan tokens and their leases: %s.\n", kit.Thousands(p.OrphanLeases))
	default:
		fmt.Fprintf(out.Stdout, "\nOrphan tokens and their leases that end only with -include-orphans: %s.\n",
			kit.Thousands(p.OrphanLeases))
	}

	rows := [][]string{{"Leases", "Orphan"}}
	for _, g := range p.Orphans {
		rows = append(rows, []string{kit.Thousands(g.Total), strings.TrimSpace(g.Namespace + " " + g.Key)})
	}
	out.Table(rows)
}

// SuggestNames prints similar display names after a search for one has found nothing. It prints nothing if the search has no display name,
// or if the preview fails, as for a token that may not make one.
func SuggestNames(ctx context.Context, c *client.Client, out *kit.Output, which client.Search) {
	if which.DisplayName == "" {
		return
	}

	if found, err := c.WithWrapTTL(0).PreviewRevocation(ctx, which); err == nil {
		printNearestNames(ctx, c, out, which, &found.Data)
	}
}

// printNearestNames helps with a display name for which the preview p has found nothing. It prints that the name does have leases, or else
// the similar names that the server has suggested.
func printNearestNames(ctx context.Context, c *client.Client, out *kit.Output, which client.Search, p *client.RevocationPreview) {
	if p.OrphanLeases > 0 {
		return
	}

	// The name may be right, and another criterion wrong. A search for the name alone shows that.
	if byName := (client.Search{DisplayName: which.DisplayName}); which.DisplayName != "" && which != byName && p.Leases == 0 {
		if found, err := c.WithWrapTTL(0).PreviewRevocation(ctx, byName); err == nil && found.Data.Leases > 0 {
			fmt.Fprintln(out.Stderr, "This display name does have leases, but they do not match the other criteria.")
			return
		}
	}

	if len(p.NearestNames) == 0 {
		return
	}
	fmt.Fprintln(out.Stderr, "The nearest display names that have leases:")
	for _, name := range p.NearestNames {
		fmt.Fprintln(out.Stderr, "  "+charset.Escape(name))
	}
}

// PreviewFlag adds the flag that only shows what a command would revoke.
func PreviewFlag(cmd *cobra.Command, preview *bool) {
	cmd.Flags().BoolVar(preview, "preview", false, "show what would be revoked, and revoke nothing")
}

// describePreview says in one sentence, without its full stop, what a revocation would end and what may hold it up.
func describePreview(p *client.RevocationPreview) string {
	text := fmt.Sprintf("This would end %s leases", kit.Thousands(p.Leases))
	if p.Leases == 1 {
		text = "This would end one lease"
	}

	if p.Seconds > 0 {
		text += fmt.Sprintf("; destroying their credentials would take about %s", kit.RoundDuration(time.Duration(p.Seconds)*time.Second))
	}
	for _, m := range p.Waiting {
		state := "does not respond"
		if m.Frozen != nil {
			state = "is frozen"
		}
		text += fmt.Sprintf("; %s %s, so its credentials would stay for now", m.Namespace+m.Path, state)
	}
	return text
}

// AboutSearch returns the text for a confirmation: what revoking the results of a search would end.
func AboutSearch(ctx context.Context, c *client.Client, which client.Search) string {
	found, err := c.WithWrapTTL(0).PreviewRevocation(ctx, which)
	if err != nil {
		return "Could not count the matching leases"
	}
	return describePreview(&found.Data)
}

// DescribeSearch lists the criteria of a search, in the form in which the selector of its job shows them.
func DescribeSearch(s client.Search) string {
	var given []string
	for _, k := range [][2]string{{"prefix", s.Prefix}, {"mount", s.Mount}, {"role", s.Role}, {"accessor", s.Accessor},
		{"display_name", s.DisplayName}, {"auth", s.Auth}, {"address", s.Address}, {"label", s.Label}} {
		if k[1] != "" {
			given = append(given, k[0]+"="+k[1])
		}
	}
	if s.IncludeOrphans {
		given = append(given, "include_orphans=true")
	}
	return strings.Join(given, " ")
}

// LeasesBelow returns the text for a confirmation: how many leases are below a prefix, by status. The prefix "" is the whole namespace.
// where names the place in the text, as in "in the cluster now".
func LeasesBelow(ctx context.Context, c *client.Client, prefix, where string) string {
	// Only the totals are needed, so the page is as small as possible.
	found, err := c.WithWrapTTL(0).Stats(ctx, prefix, client.Page{Limit: 1})
	if err != nil {
		return "Could not count the leases " + where
	}

	stats := &found.Data
	total := "are " + kit.Thousands(stats.Total) + " leases"
	if stats.Total == 1 {
		total = "is 1 lease"
	}
	return fmt.Sprintf("There %s %s: %s active, %s being revoked, %s irrevocable", total,
		where, kit.Thousands(stats.Active), kit.Thousands(stats.Revoking), kit.Thousands(stats.Irrevocable))
}
