package admincmd

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/charset"
)

var engineArg = kit.OneArg("give the engine's path.")

func secretsFreezeCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var reason string
	var duration kit.Seconds
	cmd := &cobra.Command{
		Use:   "freeze -reason=TEXT [-for=DURATION] PATH",
		Short: "Pause the destruction of an engine's credentials",
		Long: `Pauses the destruction of an engine's credentials, for a fixed time or until "secrets thaw". Leases
still expire and can be revoked; their holders can no longer renew them, and their credentials are
destroyed after the thaw. Use it during maintenance of a target, or to stop a mistaken revocation.
The reason is shown in lookups of the waiting leases.`,
		Example: `  leasehold secrets freeze -reason="the directory is being moved" -for=1h hooks
  leasehold secrets freeze -reason="a wrong prefix was revoked" db`,
	}

	cmd.Flags().StringVar(&reason, "reason", "", "reason for the freeze, shown with the mount")
	cmd.Flags().Var(&duration, "for", "how long to freeze; default: until it is thawed")

	cmd.RunE = conn.AtPath(engineArg, func(cmd *cobra.Command, c *client.Client, path string) error {
		if strings.TrimSpace(reason) == "" {
			return kit.Usagef("Missing -reason! Say why the engine is frozen: others will see it.")
		}

		if err := c.FreezeMount(cmd.Context(), path, reason, time.Duration(duration)); err != nil {
			return kit.Failed(err, "freezing secrets engine at %s/", path)
		}

		if duration == 0 {
			out.Success("Success! Froze the secrets engine, until it is thawed, at: %s/", path)
			return nil
		}
		out.Success("Success! Froze the secrets engine, for %s, at: %s/", kit.FormatDuration(time.Duration(duration)), path)
		return nil
	})
	return cmd
}

func secretsThawCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "thaw PATH",
		Short: "Resume the destruction of an engine's credentials",
		Long: `Ends a freeze. The credentials of leases that ended in the meantime are destroyed now, as fast as
the engine's settings allow. If many leases are waiting, set -revoke-rate with "secrets tune" first.`,
		Example: `  leasehold secrets thaw hooks`,
	}

	cmd.RunE = conn.AtPath(engineArg, func(cmd *cobra.Command, c *client.Client, path string) error {
		c, result := out.WatchOutcome(c)
		if err := c.ThawMount(cmd.Context(), path); err != nil {
			return kit.Failed(err, "thawing secrets engine at %s/", path)
		}

		result.Report("Success! Thawed the secrets engine (if it was frozen) at: %s/",
			"Nothing was thawed: the secrets engine at %s/ is not frozen.", path)
		return nil
	})
	return cmd
}

// formatLastCall describes the last call to a target for a table cell; "" if there is no target.
func formatLastCall(t *client.TargetStatus) string {
	switch {
	case t == nil:
		return ""
	case t.LastCall == nil:
		return "none"
	}

	text := t.LastCall.Kind + " " + t.LastCall.Result + " at " + kit.FormatTime(t.LastCall.Time)
	if t.LastCall.Connection != "" {
		text += " (" + t.LastCall.Connection + ")"
	}
	return text
}

// formatDownSince says for a table cell since when a target is down; "" if it is not.
func formatDownSince(d *client.TargetDown) string {
	if d == nil {
		return ""
	}
	return "since " + kit.FormatTime(d.Since)
}

// failuresOfTargets returns a line for each target that is down, and for each whose last call has failed. These errors are too long for the
// columns of a table.
func failuresOfTargets(mounts map[string]client.Mount) (lines []string) {
	for _, path := range slices.Sorted(maps.Keys(mounts)) {
		// The errors may contain text from the target, so unprintable characters are escaped.
		m := mounts[path]
		if m.TargetDown != nil {
			lines = append(lines, charset.Escape(path+" target down: "+kit.FormatTargetDown(m.TargetDown, m.Target)))
		}
		if m.Target != nil && m.Target.LastCall != nil && m.Target.LastCall.Error != "" {
			lines = append(lines, charset.Escape(path+" last call: "+m.Target.LastCall.Error))
		}
	}
	return lines
}
