package operatorcmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/sleep"
)

// sealKeyPause is the polling interval while a key change is being finished.
const sealKeyPause = time.Second

func sealKeyCommand(conn *kit.Connection, out *kit.Output, machine Machine) *cobra.Command {
	return kit.NewGroup("seal-key", "Wrap or replace the seal key without downtime",
		`With sources such as a KMS, "wrap" and "replace" do everything. With key files, replace the seal
key in steps: generate a key, add it on each node and reload the node, use it, finish, and remove
the old key on each node. Every step can be repeated. Keys are named by their fingerprints.`,
		`  leasehold operator seal-key wrap
  leasehold operator seal-key replace
  leasehold operator seal-key generate new.key
  leasehold operator seal-key add new.key
  leasehold operator seal-key use 4e5f6071
  leasehold operator seal-key finish
  leasehold operator seal-key remove 0a1b2c3d`,
		sealKeyStatusCommand(conn, out), sealKeyGenerateCommand(out), sealKeyAddCommand(out, machine),
		sealKeyUseCommand(conn, out), sealKeyFinishCommand(conn, out), sealKeyRemoveCommand(conn, out),
		sealKeyWrapCommand(conn, out), sealKeyReplaceCommand(conn, out))
}

func sealKeyStatusCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the seal key in use and the progress of its rotation",
		Long: `Shows the seal key in use with its hash, the keys and the sources of each member, and the progress
of a change: "sealing" while values are resealed, "clearing" while members remove data sealed with
the old key from their disks, "ready" when it can be finished.`,
		Example: `  leasehold operator seal-key status`,
	}

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		found, err := c.SealKeyStatus(cmd.Context())
		if err != nil {
			return kit.Failed(err, "reading the state of the seal key")
		}
		return printSealKey(out, found)
	})
	return cmd
}

func sealKeyUseCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "use FINGERPRINT",
		Short: "Make the cluster use a seal key that all members have",
		Long: `Switches the cluster to another seal key, given by its fingerprint as shown by "status". The request
is refused unless every member has the key. New data is sealed with the new key only, and existing
data is resealed in the background.`,
		Example: `  leasehold operator seal-key use 4e5f6071`,
	}

	cmd.RunE = conn.WithArg(kit.OneArg("which key?"), func(cmd *cobra.Command, c *client.Client, key string) error {
		// A fingerprint has 8 digits. Anything else may be the key itself, which must not be sent.
		if len(key) != 8 {
			return kit.Usagef("Give the fingerprint of the key, 8 hex digits as \"leasehold operator seal-key status\" shows them.")
		}

		found, err := c.UseSealKey(cmd.Context(), key)
		if err != nil {
			return kit.Failed(err, "changing the seal key")
		}

		// The advice is deferred so that it follows the tables.
		if found.Data.Hash != "" && out.Format() == kit.FormatTable {
			defer fmt.Fprintln(out.Stderr, "\n"+keepHash+" Earlier backups need the earlier hash.")
		}
		return printSealKey(out, found)
	})
	return cmd
}

func sealKeyFinishCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	wait := true
	cmd := &cobra.Command{
		Use:   "finish",
		Short: "Finish the change of the seal key once no member needs the old one",
		Long: `Waits until everything is resealed and no member has data sealed with the old key on its disk, then
finishes the change. After that, the old key can be deleted on all nodes. While it waits, it shows
what is left.`,
		Example: `  leasehold operator seal-key finish`,
	}

	cmd.Flags().BoolVar(&wait, "wait", true, "wait until the change can be finished; false: fail if it cannot")

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		return finishSealKey(cmd.Context(), c, out, wait)
	})
	return cmd
}

// finishSealKey finishes a key change, and prints the status. With wait, it first waits until the change can be finished.
func finishSealKey(ctx context.Context, c *client.Client, out *kit.Output, wait bool) error {
	if wait {
		if err := awaitSealKey(ctx, c, out); err != nil {
			return err
		}
	}

	found, err := c.FinishSealKey(ctx)
	if err != nil {
		return kit.Failed(err, "finishing the change of the seal key")
	}
	return printSealKey(out, found)
}

// awaitSealKey waits until a key change can be finished, and prints what is left whenever that changes. It returns at once if there is no
// change.
func awaitSealKey(ctx context.Context, c *client.Client, out *kit.Output) error {
	for last := ""; ; {
		found, err := c.SealKeyStatus(ctx)
		if err != nil {
			return kit.Failed(err, "reading the state of the seal key")
		}

		waits := waitsFor(found.Data)
		if waits == "" {
			return nil
		}
		if waits != last {
			fmt.Fprintln(out.Stderr, "Waiting: "+waits)
			last = waits
		}

		if err := sleep.For(ctx, sealKeyPause); err != nil {
			return err
		}
	}
}

// waitsFor describes what a key change is waiting for; "" if nothing.
func waitsFor(s client.SealKeyStatus) string {
	switch s.State {
	case "sealing":
		return fmt.Sprintf("%d of %d values are still to be resealed.", s.Left, s.Total)
	case "clearing":
		var members []string
		for _, m := range s.Members {
			if !m.Answered {
				members = append(members, m.NodeID+" (does not respond)")
			} else if !m.Cleared {
				members = append(members, m.NodeID)
			}
		}
		return "members that still have data sealed with the old key on disk: " + strings.Join(members, ", ")
	}
	return ""
}

// printSealKey prints the key in use, the progress of its change, and the keys and sources of each member.
func printSealKey(out *kit.Output, found *client.Envelope[client.SealKeyStatus]) error {
	out.Warn(found.Warnings)
	if out.Format() != kit.FormatTable {
		return out.Value(found.Data)
	}

	s := found.Data
	rows := [][]string{{"Key", "Value"}, {"key in use", s.Key}, {"state", s.State}}
	// A node that lacks the key sends no hash.
	if s.Hash != "" {
		rows = append(rows, []string{"hash", s.Hash})
	}
	if s.Changed != nil {
		rows = append(rows, []string{"changed", s.Changed.Format(time.RFC3339)},
			[]string{"resealed", fmt.Sprintf("%d of %d", s.Total-s.Left, s.Total)})
	}
	if s.Finished != nil {
		rows = append(rows, []string{"finished", s.Finished.Format(time.RFC3339)})
	}
	out.Table(rows)
	fmt.Fprintln(out.Stdout)

	// several is set if a member's key file has more than one key, so that there is an old one to remove.
	rows, several := [][]string{{"Member", "Keys", "Needs The Old Key"}}, false
	for _, m := range s.Members {
		several = several || (len(m.Keys) > 1 && !m.Wrapped)
		needs := "no"
		switch {
		case !m.Answered:
			needs = "does not respond"
		// After the change is finished, Cleared does not count: a member that has joined since then never had the old key.
		case !m.Cleared && s.State != "finished":
			needs = "yes"
		}
		rows = append(rows, []string{m.NodeID, strings.Join(m.Keys, ", "), needs})
	}
	out.Table(rows)
	printSources(out, s.Members)

	switch {
	case s.State == "ready":
		fmt.Fprintln(out.Stderr, "\nTo finish the change: leasehold operator seal-key finish")
	case s.State == "finished" && several:
		fmt.Fprintln(out.Stderr, "\nThe old key is now needed only for old backups. On each node: leasehold operator seal-key remove")
	}
	return nil
}
