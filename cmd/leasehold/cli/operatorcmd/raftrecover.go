package operatorcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// requestingRecovery is what the command was doing, as error messages say it.
const requestingRecovery = "requesting the recovery"

// raftRecovery is the command that makes the remaining nodes continue after the majority is lost.
type raftRecovery struct {
	conn     *kit.Connection
	out      *kit.Output
	confirm  kit.ConfirmFunc
	settings *nodeFlags
	yes      bool
}

func raftRecoverCommand(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc, machine Machine) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover [NODE...]",
		Short: "Continue with the remaining nodes after the majority is lost",
		Long: `Makes this node continue alone at its next start, or with the named nodes. Run the same command on
each remaining node, as root or as the node's user, and restart them within an hour. It needs no
token, and works whether or not the node runs.

Writes that only the lost nodes had are gone. The cluster therefore comes up in the hold, and
destroys nothing until you release it. The node refuses the recovery if it finds a leader or a
majority. If all nodes are lost, use "operator raft snapshot recover".`,
		Example: `  leasehold operator raft recover
  leasehold operator raft recover n1 n4`,
		Args: kit.Args{Max: kit.Unlimited}.Validate,
	}

	r := &raftRecovery{conn: conn, out: out, confirm: confirm, settings: newNodeFlags(cmd, machine)}
	cmd.Flags().Lookup("config").Usage = "configuration file of this node, for its storage.path"
	kit.YesFlag(cmd, &r.yes)
	cmd.RunE = func(cmd *cobra.Command, members []string) error { return r.run(cmd.Context(), members) }
	return cmd
}

// run requests a recovery in the node's data directory. members are the nodes that remain; none means this node alone.
func (r *raftRecovery) run(ctx context.Context, members []string) error {
	if r.conn.IsDryRun() {
		return kit.Local(errors.New("it changes this node's files, so there is no request to show"), requestingRecovery, "")
	}

	node, err := r.settings.node()
	if err != nil {
		return err
	}
	if node.DataDir == "" {
		return kit.Local(errors.New("storage.path is not set"), requestingRecovery, "-config or LEASEHOLD_STORAGE__PATH, on a node.")
	}

	if leader := r.findLeader(ctx, members); leader != "" {
		return kit.Local(fmt.Errorf("the cluster has a leader, at %s, and needs no recovery", leader), requestingRecovery, "")
	}

	about := func() string {
		return "Writes that only the lost nodes had will be gone, and they must never run with their data again"
	}
	if err := r.confirm(ctx, r.yes, about, "Continue without them?", "No recovery was requested."); err != nil {
		return err
	}

	members, err = r.settings.RequestRecovery(ctx, node.DataDir, members, time.Now())
	if errors.Is(err, fs.ErrPermission) {
		return kit.Local(err, requestingRecovery, "the command as root or as the user leasehold.")
	}
	if err != nil {
		return kit.Local(err, requestingRecovery, "")
	}

	r.out.Success("Success! Requested a recovery with these members: %s", strings.Join(members, ", "))
	next := "Restart this node"
	if len(members) > 1 {
		next = "Run the same command on each of them, and restart them"
	}
	fmt.Fprintf(r.out.Stderr, "\n%s within an hour.\nIf \"leasehold status\" does not show the hold then, the node's log says why. "+
		"To end the hold:\n  leasehold operator raft snapshot release\n", next)
	return nil
}

// findLeader returns the address of the leader that the node at -address knows, or "". The command checks this itself, because a stopped
// node can refuse the recovery only when it starts. Errors are ignored, since they are expected in an outage.
func (r *raftRecovery) findLeader(ctx context.Context, members []string) string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()

	c, err := r.conn.Connect()
	if err != nil {
		return ""
	}

	// A leader during a hold does not count if three or more nodes remain: the others may have recovered already, and elected it.
	found, err := c.Leader(ctx)
	if err != nil || (found.Hold != nil && len(members) > 2) {
		return ""
	}
	return found.LeaderAddress
}
