package operatorcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// release is the command that ends a hold.
type release struct {
	conn    *kit.Connection
	out     *kit.Output
	confirm kit.ConfirmFunc
	// force, extend and yes are the values of the flags with these names.
	force, extend, yes bool
	drill              bool // the preview has said that the cluster is a drill
}

func snapshotReleaseCommand(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc) *cobra.Command {
	r := &release{conn: conn, out: out, confirm: confirm}
	cmd := &cobra.Command{
		Use:   "release",
		Short: "Release the hold that follows a restore",
		Long: `Releases the hold that follows a restore: from now on, the credentials of ended leases are
destroyed. The command first shows how many leases are affected.

If the restore has rewound the leases, they first get back the time since the snapshot, so that
holders can still renew. After "operator raft recover", each gets as much time as a renewal would
give. -extend=false skips that. Leases that a restore has kept are never extended.

After a restore from another cluster, the release is refused while a member of that cluster still
responds, or accepts connections and hangs. "leasehold status" shows whether there is a hold.`,
		Example: `  leasehold operator raft snapshot release
  leasehold operator raft snapshot release -extend=false`,
	}

	cmd.Flags().BoolVar(&r.extend, "extend", true, "first give leases the time that they have lost, within their maximum TTLs")
	cmd.Flags().BoolVar(&r.force, "force", false, "release even if the cluster that the snapshot came from still responds")
	kit.YesFlag(cmd, &r.yes)

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		// A dry run shows only the first request. That is the release, unless the user has asked for the extension.
		if conn.IsDryRun() && !cmd.Flags().Changed("extend") {
			r.extend = false
		}
		return r.run(cmd.Context(), c.WithWrapTTL(0))
	})
	return cmd
}

// run shows what the release will do, extends the leases if they have lost time, and releases the hold.
func (r *release) run(ctx context.Context, c *client.Client) error {
	// The extension and the release name the restore of the preview, if there was one, so that they cannot affect a later restore.
	options := client.ReleaseOptions{Force: r.force}
	if !r.conn.IsDryRun() {
		var err error
		if options.Restore, err = r.announce(ctx, c); err != nil {
			return err
		}
	}

	if r.extend {
		if err := r.extendLeases(ctx, c, options.Restore); err != nil {
			return err
		}
	}

	c, result := r.out.WatchOutcome(c)
	if err := c.Release(ctx, options); err != nil {
		return kit.Failed(err, "releasing the hold")
	}

	done := "Success! Released the hold: from now on, expired credentials are destroyed."
	if r.drill {
		done = "Success! Released the hold. This is a drill, so nothing is destroyed at any target."
	}
	result.Report(done, "Nothing was released: there is no hold.")
	return nil
}

// extendLeases extends the leases, and says how many. restore is "" if no preview was available.
func (r *release) extendLeases(ctx context.Context, c *client.Client, restore string) error {
	extended, err := c.ExtendLeases(ctx, restore)
	switch code := client.CodeOf(err); {
	case err == nil:
		fmt.Fprintf(r.out.Stderr, "Leases extended: %s.\n", kit.Thousands(extended.Data.Leases))
		return nil

	// There is no hold, which the release is about to report.
	case code == client.Conflict && restore == "":
		return nil
	}

	return &kit.Failure{Doing: "extending the leases", Err: err, Outcome: "The hold was not released. -extend=false leaves this step out."}
}

// announce says what the release will do, and asks at a terminal. It returns the ID of the restore that it has described, or "" if that
// is unknown.
func (r *release) announce(ctx context.Context, c *client.Client) (restore string, err error) {
	about := "Cannot show what will be destroyed: that needs read and sudo on sys/storage/raft/hold/preview"
	found, err := c.PreviewRelease(ctx)
	switch {
	// The token may not read the preview. The release may work all the same.
	case client.CodeOf(err) == client.Denied:
		// Anybody may see the hold. If it needs no extension, the token needs no right to one.
		if leader, err := c.Leader(ctx); err == nil && leader.Hold != nil && leader.Hold.LeasesKept {
			restore, r.extend = leader.Hold.Restore, false
		}

	case err != nil:
		return "", kit.Failed(err, "releasing the hold")

	case found.Data.Hold == nil:
		fmt.Fprintln(r.out.Stderr, "There is no hold, so nothing was released.")
		return "", kit.ExitCode(kit.ExitOK)

	// The release would be refused, so the command ends before it asks, or extends any lease.
	case found.Data.Refusal != "" && !r.force:
		fmt.Fprintf(r.out.Stderr, "%s releasing the hold: %s.\n", r.out.Paint(r.out.Stderr, kit.Red, "Error"), found.Data.Refusal)
		return "", kit.ExitCode(kit.ExitServer)

	default:
		restore, about, r.drill = found.Data.Hold.Restore, r.describe(&found.Data), found.Data.Drill
		r.extend = r.extend && !found.Data.Hold.LeasesKept
	}

	// confirm shows the description only if it asks. If it does not, as in a script, the description is printed here.
	asked := false
	describe := func() string {
		asked = true
		return about
	}
	err = r.confirm(ctx, r.yes, describe, "Release the hold?", "The hold was not released.")
	if err == nil && !asked {
		fmt.Fprintln(r.out.Stderr, about+".")
	}
	return restore, err
}

// describe returns a text about the leases that the release ends, by mount and in total, without a full stop at the end.
func (r *release) describe(p *client.ReleasePreview) string {
	var lines []string
	// ending counts the leases that end, destroyed those of them whose credentials are destroyed at a target, and spared those that an
	// extension would save. If there is one, spared is 0.
	var ending, destroyed, spared int
	for _, m := range p.Mounts {
		n := m.Leases
		if r.extend {
			n = m.LeasesIfExtended
		}
		ending, spared = ending+n, spared+n-m.LeasesIfExtended

		line := fmt.Sprintf("  %s%s: %s", m.Namespace, m.Path, kit.Thousands(n))
		if m.Destroys && n > 0 {
			destroyed += n
			line += ", destroyed at the target"
		}
		if m.DestroysOrphans {
			line += "; the next comparison destroys all credentials whose leases were lost"
		}
		if n > 0 || m.DestroysOrphans {
			lines = append(lines, line)
		}
	}

	if len(lines) > 0 {
		lines = append([]string{"Leases that have expired or were revoked:"}, lines...)
	}
	for _, m := range p.RunningMembers {
		lines = append(lines, fmt.Sprintf("%s at %s %s.", m.NodeID, m.Address, m.Answer))
	}

	sum := fmt.Sprintf("Leases that end at the release: %s. Credentials that will be destroyed: %s", kit.Thousands(ending),
		kit.Thousands(destroyed))
	if p.Drill {
		sum += ", since this is a drill"
	}
	if spared > 0 {
		sum += fmt.Sprintf(". Without -extend=false, %s of the leases would stay", kit.Thousands(spared))
	}
	return strings.Join(append(lines, sum), "\n")
}
