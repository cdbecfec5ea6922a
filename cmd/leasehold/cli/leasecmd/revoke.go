package leasecmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/revocation"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/lease"
)

// revokeFlags are the flags of both spellings of revoke.
type revokeFlags struct {
	prefix, force, sync, yes bool

	// Only "lease revoke" has the flags below.
	search, preview bool
	all             allNamespaces // always refused
	atMost          int           // the number of matching leases above which nothing is revoked; 0 for no limit
	criteria        client.Search // the search flags, and the prefix once the arguments are read
}

// register adds the flags that both spellings of revoke have.
func (f *revokeFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.prefix, "prefix", false, "treat the argument as a prefix, and revoke every lease below it")
	flags.BoolVarP(&f.force, "force", "f", false, "with -prefix: remove the leases even if their credentials cannot be destroyed")
	flags.BoolVar(&f.sync, "sync", false, "wait until the credentials are destroyed, and report failures")
	flags.BoolVarP(&f.yes, "yes", "y", false, "with -prefix: do not ask for confirmation on a terminal")
}

func leaseRevokeCommand(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc) *cobra.Command {
	var flags revokeFlags
	cmd := &cobra.Command{
		Use:   "revoke ID | revoke -prefix PREFIX | revoke -search [PREFIX]",
		Short: "Revoke leases and destroy their credentials",
		Long: `Revokes a lease, or with -prefix every lease below a prefix. The leases can no longer be used or
renewed from this moment; their credentials are destroyed in the background, with retries until it
succeeds. With -sync the command waits for that. A prefix matches whole path segments: a/b matches
a/b/c but not a/bc. On a terminal, -prefix shows the number of leases and asks first, unless -yes is
given.

-search revokes, in one step, every lease that "lease search" finds with the same flags, and the
leases of any tokens among them. Only a holder's orphan tokens stay, unless -include-orphans is
given, since services may live on them. -preview shows what would be revoked, and -at-most revokes
nothing if more leases match than expected.

-force removes the leases even if their credentials cannot be destroyed. You must then clean up what
is left at the target.

A lease's ID leads to its namespace, if that is below yours; a prefix or a search covers one
namespace. The exit code is 2 for an argument that is no ID, a prefix of no mount, and a search that
matches nothing, now or in the history. It is 0 for a lease that is gone and for an empty prefix.`,
		Example: `  leasehold lease revoke hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold lease revoke -sync hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold lease revoke -prefix hooks/creds/ci
  leasehold lease revoke -search -auth=kubernetes/builds
  leasehold lease revoke -search -auth=oidc -display-name=oidc-carol -include-orphans
  leasehold lease revoke -search -label=team:core hooks
  leasehold lease revoke -preview -prefix hooks
  leasehold lease revoke -at-most=20 -prefix hooks/creds/ci
  leasehold lease revoke -force -prefix hooks`,
	}

	flags.register(cmd)
	cmd.Flags().BoolVar(&flags.search, "search", false, "revoke every lease that matches the search flags")
	revocation.PreviewFlag(cmd, &flags.preview)
	cmd.Flags().IntVar(&flags.atMost, "at-most", 0, "with -prefix or -search: revoke nothing if more than this many leases match")
	criteriaFlags(cmd, &flags.criteria)
	cmd.Flags().BoolVar(&flags.criteria.IncludeOrphans, "include-orphans", false,
		"with -display-name or -auth: also revoke the orphan tokens that the holder has created")

	// The flag of a search is known only so that its refusal can say what to do.
	flags.all.register(cmd)
	cmd.Flags().Lookup(allNamespacesFlag).Hidden = true

	cmd.RunE = revokeRunE(conn, out, confirm, &flags)
	return cmd
}

// revokeRunE returns the function of both spellings of revoke. It checks the flags, and revokes a search, a prefix or one lease.
func revokeRunE(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc, flags *revokeFlags) kit.RunE {
	return conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		how := client.Queued
		if flags.sync {
			how = client.Waiting
		}

		if flags.all {
			return kit.Usagef(`A revocation stays in one namespace, so nothing was revoked. "leasehold lease search -all-namespaces" ` +
				"names the namespace of each lease: repeat this command for each, with -namespace=NAME in place of -all-namespaces.")
		}
		if flags.force && !flags.prefix {
			return kit.Usagef("Specifying -force requires also specifying -prefix.")
		}
		if cmd.Flags().Changed("at-most") && flags.atMost < 1 {
			return kit.Usagef("-at-most must be at least 1. Leave it out to revoke without a limit.")
		}
		if err := refuseEmptyCriteria(cmd); err != nil {
			return err
		}

		if flags.search {
			var err error
			if flags.criteria.Prefix, err = onePrefix(args); err != nil {
				return err
			}

			// An empty argument, as from a shell variable that is not set, would widen the search to all paths.
			if len(args) == 1 && flags.criteria.Prefix == "" {
				return kit.Usagef("The prefix is empty, so nothing was revoked: give one, or leave the argument out.")
			}
			if flags.prefix {
				return kit.Usagef("Use -search or -prefix, not both: the argument of -search is a prefix already.")
			}
			return revokeSearch(cmd, c, out, confirm, flags, how)
		}

		if flags.criteria != (client.Search{}) {
			return kit.Usagef("Add -search to revoke everything that these flags find.")
		}

		id, err := idArg.First(args)
		if err != nil {
			return err
		}
		id = kit.CleanPath(id)
		if id == "" {
			return kit.Usagef("An empty prefix would cover every lease: name at least a mount.")
		}

		switch {
		case flags.preview && !flags.prefix:
			return previewLease(cmd.Context(), c, out, id)
		case flags.preview:
			return revocation.Preview(cmd.Context(), c, out, client.Search{Prefix: id})
		case flags.atMost > 0 && (flags.force || !flags.prefix):
			return kit.Usagef("-at-most needs -prefix or -search, and cannot be used with -force.")
		case flags.atMost > 0:
			// Only the revocation of a search takes a limit, so -at-most turns the prefix into a search.
			flags.criteria.Prefix = id
			return revokeSearch(cmd, c, out, confirm, flags, how)
		}

		if flags.prefix {
			about := func() string { return revocation.LeasesBelow(cmd.Context(), c, id, "below "+id) }
			if err := confirm(cmd.Context(), flags.yes, about, "Revoke all current leases?", "Nothing was revoked."); err != nil {
				return err
			}
			return revokePrefix(cmd, c, out, id, how, flags.force)
		}
		return revokeLease(cmd, c, out, id, how)
	})
}

// revokeLease revokes one lease, and reports the result. It is no error if the lease is gone.
func revokeLease(cmd *cobra.Command, c *client.Client, out *kit.Output, id string, how client.Revocation) error {
	done, err := c.Revoke(cmd.Context(), id, client.RevokeOptions{How: how})

	// The server refuses what is no ID, but its advice is for programs.
	missed := client.CodeOf(err) == client.Invalid || (err == nil && done.Leases == 0)
	if missed && lease.CheckID(id) != nil {
		return notAnID(id)
	}
	if err != nil {
		return kit.Failed(err, "revoking lease %s", id)
	}

	// A server that does not report a count gives -1, and so gets the usual message.
	if done.Leases == 0 {
		fmt.Fprintf(out.Stderr, "Nothing was revoked: there is no lease with the ID %s.\n", id)
		return nil
	}
	printRevoked(out, done, how, "Success! Revoked lease: %s (if it existed)", id)
	return nil
}

// previewLease shows what revoking one lease would end. A preview is a search, which covers one namespace, so it is made in that of the
// lease. If the lookup fails, the preview says why, or finds nothing.
func previewLease(ctx context.Context, c *client.Client, out *kit.Output, id string) error {
	if lease.CheckID(id) != nil {
		return notAnID(id)
	}
	if found, err := c.WithWrapTTL(0).LookupLease(ctx, id); err == nil {
		c = c.WithNamespace(found.Data.NamespacePath)
	}
	return revocation.Preview(ctx, c, out, client.Search{Prefix: id})
}

// revokePrefix revokes all leases below a prefix, shows the progress of the job while it waits, and reports the result.
func revokePrefix(cmd *cobra.Command, c *client.Client, out *kit.Output, prefix string, how client.Revocation, force bool) error {
	options, doing := client.RevokeOptions{Prefix: true, How: how}, "revoking"
	if force {
		fmt.Fprintln(out.Stderr, "Warning! Credentials that cannot be destroyed are forgotten, and you must clean them up yourself.")
		options, doing = client.RevokeOptions{Prefix: true, Force: true}, "force revoking"
	}

	var done client.Revoked
	err := revocation.Follow(cmd.Context(), c, out, "prefix:"+prefix, func() (err error) {
		done, err = c.Revoke(cmd.Context(), prefix, options)
		return err
	})
	switch {
	case err != nil:
		return kit.Failed(err, "%s leases with prefix %s", doing, prefix)
	case done.Leases == 0:
		explainNoPrefix(out, prefix)
	case force:
		out.Success("Success! Force revoked any leases with prefix: %s", prefix)
		out.Suggestf("To see whether credentials were left behind: leasehold lease history -prefix=%s", prefix)
	default:
		printRevoked(out, done, how, "Success! Revoked any leases with prefix: %s (if there were any)", prefix)
		if how == client.Queued {
			revocation.PrintJobHint(out, done.Job)
		}
	}
	return nil
}

// revokeSearch revokes the leases that match flags.criteria, after a confirmation. With -preview it only shows them.
func revokeSearch(
	cmd *cobra.Command, c *client.Client, out *kit.Output, confirm kit.ConfirmFunc, flags *revokeFlags, how client.Revocation,
) error {
	which := flags.criteria
	if which == (client.Search{IncludeOrphans: which.IncludeOrphans}) {
		return kit.Usagef("A search without criteria finds every lease: give a prefix, or flags such as -auth.")
	}
	if flags.preview {
		return revocation.Preview(cmd.Context(), c, out, which)
	}

	about := func() string { return revocation.AboutSearch(cmd.Context(), c, which) }
	const question = "Revoke all of them, and the leases of any tokens among them?"
	if err := confirm(cmd.Context(), flags.yes, about, question, "Nothing was revoked."); err != nil {
		return err
	}

	// Follow finds the job by its selector. The server gives a search that has only a prefix the selector of that prefix.
	selector := "search:" + revocation.DescribeSearch(which)
	if which == (client.Search{Prefix: which.Prefix}) {
		selector = "prefix:" + kit.CleanPath(which.Prefix)
	}

	var done client.Revoked
	err := revocation.Follow(cmd.Context(), c, out, selector, func() (err error) {
		done, err = c.RevokeFound(cmd.Context(), which, flags.atMost, how)
		return err
	})
	if err != nil {
		return kit.Failed(err, "revoking the matching leases")
	}

	if done.Leases == 0 && done.Warning == "" {
		fmt.Fprintf(out.Stderr, "Nothing was revoked: there are no leases with %s.\n", revocation.DescribeSearch(which))
		revocation.SuggestNames(cmd.Context(), c, out, which)
		if !onceMatched(cmd.Context(), c, which) {
			return kit.ExitCode(kit.ExitServer)
		}
		return nil
	}

	printRevoked(out, done, how, "Success! Revoked the matching leases.")
	if how == client.Queued {
		revocation.PrintJobHint(out, done.Job)
	}
	return nil
}

// onceMatched reports whether a search that finds nothing names leases that are merely gone. Otherwise one of its names may be misspelt.
func onceMatched(ctx context.Context, c *client.Client, which client.Search) bool {
	// The server has checked these criteria.
	if which == (client.Search{Prefix: which.Prefix, Mount: which.Mount, Accessor: which.Accessor}) {
		return true
	}

	// The history does not know labels.
	if which.Label != "" {
		return false
	}

	filter := client.LeaseFilter{Prefix: which.Prefix, Mount: which.Mount, Role: which.Role, Accessor: which.Accessor,
		DisplayName: which.DisplayName, Auth: which.Auth, Address: which.Address}
	for page := (client.Page{Limit: 1}); ; {
		past, err := c.WithWrapTTL(0).History(ctx, filter, page)
		switch {
		case err != nil:
			return false
		case len(past.Data.Leases) > 0:
			return true
		case past.Data.Next == "":
			return false
		}
		page.After = past.Data.Next
	}
}

// notAnID returns the error for an argument that cannot be a lease ID, and guesses what it is. One without a slash is probably only the
// last segment of an ID, as "lease list" shows it, or the name of a database user. Any other may be a prefix.
func notAnID(text string) error {
	text = charset.Escape(text)

	try := "the whole ID, without quotes. To revoke all leases below a path, add -prefix"
	if !strings.Contains(text, "/") {
		try = fmt.Sprintf(`PREFIX/%s, if "lease list PREFIX" showed this name. If it is the name of a database user, `+
			`find its lease with "leasehold lease search -username=%[1]s"`, text)
	}
	return kit.Failed(kit.Missed("this is no lease ID, so nothing was revoked", try), "revoking lease %s", text)
}

func explainNoPrefix(out *kit.Output, prefix string) {
	fmt.Fprintf(out.Stderr, "Nothing was revoked: there are no leases below %s. A prefix matches whole path segments: "+
		"a/b matches a/b/c but not a/bc.\n", prefix)
}

// printRevoked prints the server's warning, if any, and a success message. done and args are the format and the arguments of that message;
// a revocation that was only queued gets a fixed one instead.
func printRevoked(out *kit.Output, revoked client.Revoked, how client.Revocation, done string, args ...any) {
	if revoked.Warning != "" {
		out.Warn([]string{revoked.Warning})
	}
	if how == client.Queued {
		out.Success("All revocation operations queued successfully!")
		return
	}
	out.Success(done, args...)
}
