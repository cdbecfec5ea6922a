// Package operatorcmd has "status", "debug" and the commands below "operator", which initialize and diagnose a cluster, and manage its
// members, snapshots, keys and log time.
package operatorcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/sleep"
)

// Command returns "operator" with its subcommands.
func Command(
	conn *kit.Connection, out *kit.Output, in *kit.Input, confirm kit.ConfirmFunc, rep *kit.Reporter, machine Machine,
) *cobra.Command {
	raft := kit.NewGroup("raft", "Manage members and snapshots",
		`Manages the members of the cluster and snapshots of its state.`,
		`  leasehold operator raft list-peers
  leasehold operator raft snapshot save backup.snap`,
		raftListPeersCommand(conn, out), raftRemovePeerCommand(conn, out, confirm), raftJoinTokenCommand(conn, out),
		raftJoinCommand(conn, out), raftAutopilotCommand(conn, out), raftRecoverCommand(conn, out, confirm, machine),
		snapshotCommand(conn, out, in, confirm, machine))

	return kit.NewGroup("operator", "Initialize and run a cluster",
		`Commands for operators of the cluster.`,
		`  leasehold operator init
  leasehold operator raft list-peers
  leasehold operator step-down`,
		operatorInitCommand(conn, out, rep), generateRootCommand(conn, out, machine),
		operatorMembersCommand(conn, out), clockCommand(conn, out, confirm, machine), stepDownCommand(conn, out),
		diagnoseCommand(conn, out, rep), gossipCommand(conn, out, in), sealKeyCommand(conn, out, machine), raft)
}

// keyFlags are Vault's flags for unseal and recovery keys, which Leasehold does not have.
var keyFlags = [...]string{"key-shares", "key-threshold", "recovery-shares", "recovery-threshold"}

func operatorInitCommand(conn *kit.Connection, out *kit.Output, rep *kit.Reporter) *cobra.Command {
	var status bool
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Initialize the cluster and print its root token",
		Long: `Initializes a new cluster and prints its root token, which is shown only once, and the hash of the
seal key, which a recovery needs. If the nodes were just started, it waits up to 15 seconds for a
leader. There are no unseal keys: each node gets the key that seals secrets by itself. With -status
the command only checks whether the cluster is initialized: exit code 0 if it is, 2 if not.`,
		Example: `  leasehold operator init
  leasehold operator init -format=json > init.json
  leasehold operator init -status`,
	}

	cmd.Flags().BoolVar(&status, "status", false, "only check whether the cluster is initialized")
	for _, name := range keyFlags {
		cmd.Flags().Int(name, 0, "accepted for compatibility with Vault scripts; has no effect")
		_ = cmd.Flags().MarkHidden(name) // cannot fail: the flag was added above
	}

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		if status {
			return initStatus(cmd.Context(), c, out, rep)
		}

		for _, name := range keyFlags {
			if cmd.Flags().Changed(name) {
				fmt.Fprintf(out.Stderr, "Note: -%s has no effect; there are no unseal keys to share.\n", name)
			}
		}

		made, err := initialize(cmd.Context(), c)
		if err != nil {
			return kit.Failed(err, "initializing")
		}

		if out.Format() != kit.FormatTable {
			return out.Value(made)
		}

		fmt.Fprintf(out.Stdout, "Initial Root Token: %s\n", made.RootToken)
		advice := "The cluster is initialized. Keep the token: it is not shown again."
		// Vault and OpenBao send no hash.
		if made.SealKeyHash != "" {
			fmt.Fprintf(out.Stdout, "Seal Key Hash:      %s\n", made.SealKeyHash)
			advice += "\n" + keepHash
		}
		fmt.Fprintln(out.Stderr, "\n"+advice)
		return nil
	})
	return cmd
}

// initLimit is how long "operator init" and "snapshot recover" keep trying at a cluster whose nodes were just started, and initPause is the
// time between two attempts.
const (
	initLimit = 15 * time.Second
	initPause = 250 * time.Millisecond
)

// initialize initializes the cluster. It retries for up to initLimit while the cluster is unavailable, as it is before its first election.
func initialize(ctx context.Context, c *client.Client) (made *client.InitResponse, err error) {
	for begin := time.Now(); ; {
		made, err = c.Init(ctx)
		var refused *client.Error
		if !errors.As(err, &refused) || refused.Code != client.Unavailable || time.Since(begin) > initLimit {
			return made, err
		}

		if sleep.For(ctx, initPause) != nil {
			return made, err
		}
	}
}

// initStatus prints whether the cluster is initialized. It exits with 1 on any error, so that 2 always means "not initialized".
func initStatus(ctx context.Context, c *client.Client, out *kit.Output, rep *kit.Reporter) error {
	found, err := c.InitStatus(ctx)
	if err != nil {
		return rep.WithCode(kit.ExitLocal, kit.Failed(err, "checking init status"))
	}

	if out.Format() != kit.FormatTable {
		err = out.Value(found)
	} else if found.Initialized {
		fmt.Fprintln(out.Stdout, "Leasehold is initialized")
	} else {
		fmt.Fprintln(out.Stdout, "Leasehold is not initialized")
	}

	if err == nil && !found.Initialized {
		return kit.ExitCode(kit.ExitServer)
	}
	return err
}

func stepDownCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "step-down",
		Short:   "Make the leader hand over to another node",
		Long:    `Transfers leadership to another node. Clients are served throughout.`,
		Example: `  leasehold operator step-down`,
	}

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		if err := c.StepDown(cmd.Context()); err != nil {
			return kit.Failed(err, "stepping down")
		}

		out.Success("Success! Stepped down: %s", c.Address())
		return nil
	})
	return cmd
}
