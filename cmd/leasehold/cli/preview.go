package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

// previewRevocation shows what a revocation would end.
func previewRevocation(ctx context.Context, c *client.Client, out *output, which client.Search) error {
	found, err := c.PreviewRevocation(ctx, which)
	if err != nil {
		return failed(err, "previewing the revocation")
	}
	if out.format() != formatTable {
		return out.value(found.Raw())
	}
	p := &found.Data
	fmt.Fprintln(out.stdout, describePreview(p)+". Nothing was revoked.")
	if p.Undestroyed > 0 {
		fmt.Fprintf(out.stdout, "Already ended, with credentials still to be destroyed: %s. "+
			"A forced revocation forgets those that cannot be destroyed.\n", thousands(p.Undestroyed))
	}
	if p.Leases == 0 {
		return nil
	}
	if p.Oldest != nil && p.Newest != nil {
		fmt.Fprintf(out.stdout, "Issued between %s and %s.\n", p.Oldest.Format(time.RFC3339), p.Newest.Format(time.RFC3339))
	}
	rows := [][]string{{"Leases", "By", "Name"}}
	requesters := p.Owners // older nodes send no logins
	if p.Logins != nil {
		requesters = p.Logins
		for i := range requesters {
			requesters[i].Key = loginName(requesters[i].Key)
		}
	}
	for i, groups := range [][]client.GroupStats{p.Mounts, p.Roles, requesters} {
		for _, g := range groups {
			rows = append(rows, []string{thousands(g.Total), [...]string{"mount", "role", "requester"}[i], strings.TrimSpace(g.Mount + " " + g.Key)})
		}
	}
	out.table(rows)
	fmt.Fprintf(out.stdout, "\nFor example:\n  %s\n", strings.Join(p.Examples, "\n  "))
	if p.LookedAt < p.Leases {
		fmt.Fprintf(out.stderr, "The groups and times are estimated from %s of these leases.\n", thousands(p.LookedAt))
	}
	return nil
}

// previewFlag adds the flag that only shows what a command would revoke.
func previewFlag(cmd *cobra.Command, preview *bool) {
	cmd.Flags().BoolVar(preview, "preview", false, "show what would be revoked, and revoke nothing")
}

// previewToken shows what revoking a token would end. The flags are those of "token revoke".
func previewToken(ctx context.Context, c *client.Client, out *output, args []string, self, accessor bool, mode string) error {
	switch {
	case mode == "orphan":
		return usagef("There is no preview for -mode=orphan.")
	case mode == "path":
		return previewRevocation(ctx, c, out, client.Search{Prefix: cleanPath(args[0])})
	case accessor:
		return previewRevocation(ctx, c, out, client.Search{Accessor: args[0]})
	}
	look := c.LookupSelf
	if !self {
		look = func(ctx context.Context) (*client.Envelope[client.TokenLookup], error) {
			return c.LookupToken(ctx, args[0])
		}
	}
	found, err := look(ctx)
	if err != nil {
		return failed(err, "looking up the token")
	}
	return previewRevocation(ctx, c, out, client.Search{Accessor: found.Data.Accessor})
}

// describePreview says in one sentence, without its full stop, what a revocation would end and what may hold it up.
func describePreview(p *client.RevocationPreview) string {
	text := fmt.Sprintf("This would end %s leases", thousands(p.Leases))
	if p.Leases == 1 {
		text = "This would end one lease"
	}
	if p.Seconds > 0 {
		text += fmt.Sprintf("; destroying their credentials would take about %s", roundDuration(time.Duration(p.Seconds)*time.Second))
	}
	for _, m := range p.Waiting {
		state := "does not answer"
		if m.Frozen != nil {
			state = "is frozen"
		}
		text += fmt.Sprintf("; %s %s, so its credentials would stay for now", m.Path, state)
	}
	return text
}

// aboutSearch describes for a confirmation what revoking the results of a search would end.
func aboutSearch(ctx context.Context, c *client.Client, which client.Search) string {
	found, err := c.WithWrapTTL(0).PreviewRevocation(ctx, which)
	if err != nil {
		return "Could not count the matching leases"
	}
	return describePreview(&found.Data)
}

// describeSearch lists the criteria of a search as the selector of its job does.
func describeSearch(s client.Search) string {
	var given []string
	for _, k := range [][2]string{{"prefix", s.Prefix}, {"mount", s.Mount}, {"role", s.Role}, {"accessor", s.Accessor},
		{"display_name", s.DisplayName}, {"auth", s.Auth}, {"address", s.Address}, {"label", s.Label}} {
		if k[1] != "" {
			given = append(given, k[0]+"="+k[1])
		}
	}
	return strings.Join(given, " ")
}
