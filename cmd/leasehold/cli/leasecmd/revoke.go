package leasecmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/revocation"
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
leases of any tokens among them. -preview shows what would be revoked, and -at-most revokes nothing
if more leases match than expected.

-force removes the leases even if their credentials cannot be destroyed. You must then clean up what
is left at the target.`,
		Example: `  leasehold lease revoke hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold lease revoke -sync hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold lease revoke -prefix hooks/creds/ci
  leasehold lease revoke -search -auth=kubernetes/builds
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

// revokeLease revokes one lease, and reports the result. It is no error if there is no such lease.
func revokeLease(cmd *cobra.Command, c *client.Client, out *kit.Output, id string, how client.Revocation) error {
	done, err := c.Revoke(cmd.Context(), id, client.RevokeOptions{How: how})
	if err != nil {
		return kit.Failed(err, "revoking lease %s", id)
	}

	// A server that does not report a count gives -1, and so gets the usual message.
	if done.Leases == 0 {
		explainNoLease(out, id)
		return nil
	}
	printRevoked(out, done, how, "Success! Revoked lease: %s (if it existed)", id)
	return nil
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
	if which == (client.Search{}) {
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
		return nil
	}

	printRevoked(out, done, how, "Success! Revoked the matching leases.")
	if how == client.Queued {
		revocation.PrintJobHint(out, done.Job)
	}
	return nil
}

// explainNoLease says that a revocation found no lease with this ID, and guesses why. An ID without a slash is probably only the last
// segment of one, as "list sys/leases/lookup/PREFIX" shows it, or the name of a database user. Any other may be a prefix.
func explainNoLease(out *kit.Output, id string) {
	fmt.Fprintf(out.Stderr, "Nothing was revoked: there is no lease with the ID %s.\n", id)
	if !strings.Contains(id, "/") {
		fmt.Fprintf(out.Stderr,
			"An ID begins with the path that issued the lease. If \"lease list PREFIX\" showed this name, it is PREFIX/%s.\n", id)
		fmt.Fprintf(out.Stderr, "If it is the name of a database user, find its lease with: leasehold lease search -username=%s\n", id)
	} else {
		fmt.Fprintln(out.Stderr, "To revoke all leases below a path, add -prefix.")
	}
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
