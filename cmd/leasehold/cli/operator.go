package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

func operatorCommand(conn *connection, out *output, in *input, confirm confirmFunc, rep *reporter, rootRequests RootRequests, clockRequests ClockRequests) *cobra.Command {
	raft := newGroup("raft", "Manage members and snapshots",
		`Manages the members of the cluster and snapshots of its state.`,
		`  leasehold operator raft list-peers
  leasehold operator raft snapshot save backup.snap`,
		raftListPeersCommand(conn, out), raftRemovePeerCommand(conn, out, confirm), raftJoinTokenCommand(conn, out),
		raftJoinCommand(conn, out), raftAutopilotCommand(conn, out),
		snapshotCommand(conn, out, in, confirm))
	return newGroup("operator", "Initialize and run a cluster",
		`Commands for operators of the cluster.`,
		`  leasehold operator init
  leasehold operator raft list-peers
  leasehold operator step-down`,
		operatorInitCommand(conn, out, rep), generateRootCommand(conn, out, rootRequests),
		operatorMembersCommand(conn, out), clockCommand(conn, out, confirm, clockRequests), stepDownCommand(conn, out),
		sealCommand(conn, out), unsealCommand(conn, out, in), keyStatusCommand(conn, out),
		gossipCommand(conn, out, in), sealKeyCommand(conn, out), raft)
}

// keyFlags are Vault's flags for unseal and recovery keys, which Leasehold does not have.
var keyFlags = [...]string{"key-shares", "key-threshold", "recovery-shares", "recovery-threshold"}

func operatorInitCommand(conn *connection, out *output, rep *reporter) *cobra.Command {
	var status bool
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Initialize the cluster and print its root token",
		Long: `Initializes a new cluster and prints its root token, which is shown only once. If the nodes were
just started, it waits up to 15 seconds for a leader. There are no unseal keys: each node reads the
key that seals secrets from a file. With -status the command only checks whether the cluster is
initialized: exit code 0 if it is, 2 if not.`,
		Example: `  leasehold operator init
  leasehold operator init -format=json > init.json
  leasehold operator init -status`,
	}
	cmd.Flags().BoolVar(&status, "status", false, "only check whether the cluster is initialized")
	for _, name := range keyFlags {
		cmd.Flags().Int(name, 0, "accepted for compatibility with Vault scripts; has no effect")
		_ = cmd.Flags().MarkHidden(name) // cannot fail: the flag was added above
	}
	cmd.RunE = conn.withoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		if status {
			return initStatus(cmd.Context(), c, out, rep)
		}
		for _, name := range keyFlags {
			if cmd.Flags().Changed(name) {
				fmt.Fprintf(out.stderr, "Note: -%s has no effect; there are no unseal keys to share.\n", name)
			}
		}
		made, err := initialize(cmd.Context(), c)
		if err != nil {
			return failed(err, "initializing")
		}
		if out.format() != formatTable {
			return out.marshalled(made)
		}
		fmt.Fprintf(out.stdout, "Initial Root Token: %s\n", made.RootToken)
		fmt.Fprint(out.stderr, "\nThe cluster is initialized. Keep the token: it is not shown again.\n")
		return nil
	})
	return cmd
}

// initLimit is how long "operator init" waits for the first leader of a cluster whose nodes were just started, and initPause the time
// between two attempts.
const (
	initLimit = 15 * time.Second
	initPause = 250 * time.Millisecond
)

func initialize(ctx context.Context, c *client.Client) (made *client.InitResponse, err error) {
	for begin := time.Now(); ; {
		made, err = c.Init(ctx)
		var refused *client.Error
		if !errors.As(err, &refused) || refused.Code != client.Unavailable || time.Since(begin) > initLimit {
			return made, err
		}
		select {
		case <-ctx.Done():
			return made, err
		case <-time.After(initPause):
		}
	}
}

// initStatus exits with 1 on any error, so that 2 always means "not initialized".
func initStatus(ctx context.Context, c *client.Client, out *output, rep *reporter) error {
	found, err := c.InitStatus(ctx)
	if err != nil {
		return rep.withCode(exitLocal, failed(err, "checking init status"))
	}
	if out.format() != formatTable {
		err = out.marshalled(found)
	} else if found.Initialized {
		fmt.Fprintln(out.stdout, "Leasehold is initialized")
	} else {
		fmt.Fprintln(out.stdout, "Leasehold is not initialized")
	}
	if err == nil && !found.Initialized {
		return exitCode(exitServer)
	}
	return err
}

func stepDownCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "step-down",
		Short:   "Make the leader hand over to another node",
		Long:    `Transfers leadership to another node. Clients are served throughout.`,
		Example: `  leasehold operator step-down`,
	}
	cmd.RunE = conn.withoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		if err := c.StepDown(cmd.Context()); err != nil {
			return failed(err, "stepping down")
		}
		out.success("Success! Stepped down: %s", c.Address())
		return nil
	})
	return cmd
}

func raftListPeersCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list-peers",
		Short: "List the members of the cluster",
		Long: `Lists the members of the cluster, and shows which one leads and which ones vote. A new member votes
once it has caught up.`,
		Example: `  leasehold operator raft list-peers`,
	}
	cmd.RunE = conn.withoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		found, err := c.RaftConfiguration(cmd.Context())
		if err != nil {
			return failed(err, "reading the raft cluster configuration")
		}
		if out.format() != formatTable {
			return out.value(found.Raw())
		}
		rows := [][]string{{"Node", "Address", "State", "Voter"}}
		for _, server := range found.Data.Config.Servers {
			state := "follower"
			if server.Leader {
				state = "leader"
			}
			rows = append(rows, []string{server.NodeID, server.Address, state, fmt.Sprint(server.Voter)})
		}
		out.table(rows)
		return nil
	})
	return cmd
}

func raftRemovePeerCommand(conn *connection, out *output, confirm confirmFunc) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "remove-peer NODE",
		Short: "Remove a node from the cluster",
		Long: `Removes a node from the cluster permanently. NODE is its name in list-peers. The node stops and
keeps its data. To let it join again, start it with an empty storage.path.`,
		Example: `  leasehold operator raft remove-peer n3`,
	}
	yesFlag(cmd, &yes)
	cmd.RunE = conn.withArg(OneArg("which node?"), func(cmd *cobra.Command, c *client.Client, node string) error {
		about := func() string { return membersWithout(cmd.Context(), c, node) }
		if err := confirm(cmd.Context(), yes, about, "Permanently remove the node?", "Nothing was removed."); err != nil {
			return err
		}
		if err := c.RemovePeer(cmd.Context(), node); err != nil {
			return failed(err, "removing the peer %s from the raft cluster", node)
		}
		out.success("Peer removed successfully!")
		return nil
	})
	return cmd
}
