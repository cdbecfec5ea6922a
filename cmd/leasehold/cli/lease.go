package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

func leaseCommand(conn *connection, out *output, in *input, confirm confirmFunc) *cobra.Command {
	return newGroup("lease", "List, find, count, look up, renew, revoke, retry, reconcile and tidy leases",
		`Manages leases by ID or by prefix. A lease's ID is in the response that issued it, and starts with
the path that was requested.`,
		`  leasehold lease lookup hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold lease renew -increment=1h hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold lease revoke -prefix hooks/creds/ci
  leasehold lease list -detailed hooks/creds/ci
  leasehold lease search -auth=kubernetes/builds
  leasehold lease stats`,
		leaseListCommand(conn, out), leaseSearchCommand(conn, out), leaseStatsCommand(conn, out),
		leaseLookupCommand(conn, out), leaseRenewCommand(conn, out), leaseRevokeCommand(conn, out, confirm),
		leaseBatchCommand(conn, out, in),
		leaseRetryCommand(conn, out), leaseReconcileCommand(conn, out), leaseTidyCommand(conn, out),
		leaseJobsCommand(conn, out), leaseWatchCommand(conn, out), leaseHistoryCommand(conn, out))
}

var idArg = Args{Min: 1, Max: 1, Missing: "Missing ID! Which lease? Give its ID as the argument."}

func leaseLookupCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "lookup ID",
		Short: "Show the state of a lease",
		Long: `Shows when a lease was issued, when it ends and whether it can be renewed. For a lease that is
being revoked it also shows the last error, the time of the next attempt, and whether the engine is
frozen or its target is down.`,
		Example: `  leasehold lease lookup hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold lease lookup -field=ttl hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2`,
	}
	cmd.RunE = conn.withArg(idArg, func(cmd *cobra.Command, c *client.Client, id string) error {
		found, err := c.LookupLease(cmd.Context(), id)
		if err != nil {
			return failed(err, "looking up lease id %s", id)
		}
		if found.WrapInfo != nil || out.field != "" || out.format() != formatTable {
			return out.secret(found.Raw())
		}
		return printLookup(out, found)
	})
	return out.fieldFlag(cmd)
}

// printLookup prints a lease as a table with all fields that the server sends. A freeze and an outage are described in words.
func printLookup(out *output, found *client.Envelope[client.LeaseLookup]) error {
	var secret client.Secret
	if err := decode(found.Raw(), &secret); err != nil {
		return localf(err, "reading the response", "")
	}
	for field, words := range map[string]string{
		"frozen": formatFrozen(found.Data.Frozen), "target_down": formatTargetDown(found.Data.TargetDown, nil),
	} {
		if words != "" {
			secret.Data[field] = words
		}
	}
	if _, ok := secret.Data["last_renewal"]; ok {
		delete(secret.Data, "last_renewal_time") // the same time, under the name that some clients expect
	}
	out.detailsTable(&secret)
	return nil
}

func leaseRenewCommand(conn *connection, out *output) *cobra.Command {
	var increment seconds
	cmd := &cobra.Command{
		Use:   "renew ID",
		Short: "Renew a lease",
		Long: `Renews a lease so that it expires -increment from now, or without -increment, after its original
TTL. The response shows the TTL that was granted, which may be shorter if a maximum applies.`,
		Example: `  leasehold lease renew hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold lease renew -increment=1h hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2`,
	}
	incrementFlag(cmd, &increment)
	cmd.RunE = conn.withArg(idArg, func(cmd *cobra.Command, c *client.Client, id string) error {
		return renewLease(cmd, c, out, id, increment.duration())
	})
	return out.fieldFlag(cmd)
}

// incrementFlag adds the flag for the requested TTL to cmd.
func incrementFlag(cmd *cobra.Command, increment *seconds) {
	cmd.Flags().VarP(increment, "increment", "i", "how long the lease or token should live from now: 3600, 30m, 1h")
}

func renewLease(cmd *cobra.Command, c *client.Client, out *output, id string, increment time.Duration) error {
	renewed, err := c.RenewLease(cmd.Context(), id, increment)
	if err != nil {
		return failed(err, "renewing lease %s", id)
	}
	if len(renewed.Raw()) == 0 {
		out.success("Success! Renewed lease: %s", id)
		return nil
	}
	return out.secret(renewed.Raw())
}

// revokeFlags are the flags of both spellings of revoke.
type revokeFlags struct {
	prefix, force, sync, yes bool

	// The others are only in "lease revoke".
	search, preview bool
	atMost          int
	criteria        client.Search
}

func (f *revokeFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.prefix, "prefix", false, "treat the argument as a prefix, and revoke every lease below it")
	flags.BoolVarP(&f.force, "force", "f", false, "with -prefix: remove the leases even if their credentials cannot be destroyed")
	flags.BoolVar(&f.sync, "sync", false, "wait until the credentials are destroyed, and report failures")
	flags.BoolVarP(&f.yes, "yes", "y", false, "with -prefix: do not ask for confirmation on a terminal")
}

func leaseRevokeCommand(conn *connection, out *output, confirm confirmFunc) *cobra.Command {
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
	previewFlag(cmd, &flags.preview)
	cmd.Flags().IntVar(&flags.atMost, "at-most", 0, "with -prefix or -search: revoke nothing if more than this many leases match")
	criteriaFlags(cmd.Flags(), &flags.criteria)
	cmd.RunE = revokeRunE(conn, out, confirm, &flags)
	return cmd
}

func revokeRunE(conn *connection, out *output, confirm confirmFunc, flags *revokeFlags) RunE {
	return conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		how := client.Queued
		if flags.sync {
			how = client.Waiting
		}
		if flags.force && !flags.prefix {
			return usagef("Specifying -force requires also specifying -prefix.")
		}
		if cmd.Flags().Changed("at-most") && flags.atMost < 1 {
			return usagef("-at-most must be at least 1. Leave it out to revoke without a limit.")
		}
		if err := refuseEmptyCriteria(cmd); err != nil {
			return err
		}
		if flags.search {
			var err error
			if flags.criteria.Prefix, err = onePrefix(args); err != nil {
				return err
			}
			if len(args) == 1 && flags.criteria.Prefix == "" {
				return usagef("The prefix is empty, so nothing was revoked: give one, or leave the argument out.")
			}
			if flags.prefix {
				return usagef("Use -search or -prefix, not both: the argument of -search is a prefix already.")
			}
			return revokeSearch(cmd, c, out, confirm, flags, how)
		}
		if flags.criteria != (client.Search{}) {
			return usagef("Add -search to revoke everything that these flags find.")
		}
		id, err := idArg.First(args)
		if err != nil {
			return err
		}
		if id = cleanPath(id); id == "" {
			return usagef("An empty prefix would cover every lease: name at least a mount.")
		}
		switch {
		case flags.preview:
			return previewRevocation(cmd.Context(), c, out, client.Search{Prefix: id})
		case flags.atMost > 0 && (flags.force || !flags.prefix):
			return usagef("-at-most needs -prefix or -search, and cannot be used with -force.")
		case flags.atMost > 0:
			flags.criteria.Prefix = id
			return revokeSearch(cmd, c, out, confirm, flags, how)
		}
		if flags.prefix {
			about := func() string { return leasesBelow(cmd.Context(), c, id, "below "+id) }
			if err := confirm(cmd.Context(), flags.yes, about, "Revoke all current leases?", "Nothing was revoked."); err != nil {
				return err
			}
			return revokePrefix(cmd, c, out, id, how, flags.force)
		}
		return revokeLease(cmd, c, out, id, how)
	})
}

func revokeLease(cmd *cobra.Command, c *client.Client, out *output, id string, how client.Revocation) error {
	done, err := c.Revoke(cmd.Context(), id, client.RevokeOptions{How: how})
	if err != nil {
		return failed(err, "revoking lease %s", id)
	}
	if done.Leases == 0 {
		explainNoLease(out, id)
		return nil
	}
	printRevoked(out, done, how, "Success! Revoked lease: %s (if it existed)", id)
	return nil
}

func revokePrefix(cmd *cobra.Command, c *client.Client, out *output, prefix string, how client.Revocation, force bool) error {
	options, doing := client.RevokeOptions{Prefix: true, How: how}, "revoking"
	if force {
		fmt.Fprintln(out.stderr, "Warning! Credentials that cannot be destroyed are forgotten, and you must clean them up yourself.")
		options, doing = client.RevokeOptions{Prefix: true, Force: true}, "force revoking"
	}
	var done client.Revoked
	err := following(cmd.Context(), c, out, "prefix:"+prefix, func() (err error) {
		done, err = c.Revoke(cmd.Context(), prefix, options)
		return err
	})
	switch {
	case err != nil:
		return failed(err, "%s leases with prefix %s", doing, prefix)
	case done.Leases == 0:
		explainNoPrefix(out, prefix)
	case force:
		out.success("Success! Force revoked any leases with prefix: %s", prefix)
	default:
		printRevoked(out, done, how, "Success! Revoked any leases with prefix: %s (if there were any)", prefix)
		if how == client.Queued {
			printJobHint(out, done.Job)
		}
	}
	return nil
}

// explainNoLease says that a revocation found no lease with this ID. "lease list" shows IDs without the prefix that was listed.
func explainNoLease(out *output, id string) {
	fmt.Fprintf(out.stderr, "Nothing was revoked: there is no lease with the ID %s.\n", id)
	if !strings.Contains(id, "/") {
		fmt.Fprintf(out.stderr, "An ID begins with the path that issued the lease. If \"lease list PREFIX\" showed this name, it is PREFIX/%s.\n", id)
	}
}

func explainNoPrefix(out *output, prefix string) {
	fmt.Fprintf(out.stderr, "Nothing was revoked: there are no leases below %s. A prefix matches whole path segments: "+
		"a/b matches a/b/c but not a/bc.\n", prefix)
}

func printRevoked(out *output, revoked client.Revoked, how client.Revocation, done string, args ...any) {
	if revoked.Warning != "" {
		out.warn([]string{revoked.Warning})
	}
	if how == client.Queued {
		out.success("All revocation operations queued successfully!")
		return
	}
	out.success(done, args...)
}
