package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

func operatorMembersCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "members",
		Short: "Show the state of each member",
		Long: `Asks each member for its state. Lag is the number of log entries that it has not applied yet. Last
Contact is the time since it heard from the leader or, if it does not answer, since it last did.
What a member said last follows if it does not answer. Without a leader, the node at -address
answers from what it knows. A warning follows if log time, by which leases end, is far from the
clocks of all members, or if the state of a member differs from that of the others.

A second table shows whether each member is healthy, which means that it stores and applies log
entries, and whether it votes, along with its disk, memory, certificates and last backup. The
members' current problems follow.`,
		Example: `  leasehold operator members`,
	}
	cmd.RunE = conn.withoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		found, err := c.HAStatus(cmd.Context())
		if err != nil {
			return failed(err, "asking the members")
		}
		if out.format() != formatTable {
			return out.marshalled(found.Data)
		}
		rows := [][]string{{"Node", "Address", "API Address", "Role", "Term", "Applied", "Lag", "Last Contact", "Version"}}
		for _, n := range found.Data.Nodes {
			term, applied, lag := fmt.Sprint(n.Term), fmt.Sprint(n.AppliedIndex), fmt.Sprint(n.Lag)
			if !n.Answered {
				term, applied, lag = "no answer", "n/a", "n/a"
			}
			rows = append(rows, []string{n.NodeID, n.ClusterAddress, n.APIAddress, n.Role, term, applied, lag, n.LastContact, n.Version})
		}
		out.table(rows)
		printHealth(out, found.Data.Nodes)
		printLevelHold(out, found.Data.Nodes)
		printLevelWait(out, found.Data.Nodes)
		explainMissing(out, found.Data)
		for _, n := range found.Data.Nodes {
			if n.StateDiffers {
				fmt.Fprintf(out.stderr, "\nWarning: the state of %s differed from that of the others when they were last compared: see docs/recovery.md.\n", n.NodeID)
			}
		}
		if off := logTimeOffset(found.Data.Nodes); off.Abs() > time.Minute {
			fmt.Fprintf(out.stderr, "\nWarning: log time, by which leases end, is %s from the clocks of the members. It follows them slowly; "+
				"the logs of the nodes say how it came to that.\n", off.Round(time.Second))
			if off < 0 {
				fmt.Fprint(out.stderr, "If the clocks are right, it waits for you to confirm the time that passed: see leasehold operator clock.\n")
			}
		}
		return nil
	})
	return cmd
}

// explainMissing prints what the members said last that do not answer, and what it means if there is no leader.
func explainMissing(out *output, found client.HAStatus) {
	voters, answer := 0, 0
	for _, n := range found.Nodes {
		if n.Role != "non-voter" {
			voters++
			if n.Answered {
				answer++
			}
		}
		if !n.Answered && n.AppliedIndex != 0 {
			fmt.Fprintf(out.stderr, "\n%s does not answer. %s ago it was in term %d and had applied entry %d; its log went to entry %d.\n",
				n.NodeID, n.LastContact, n.Term, n.AppliedIndex, n.LastIndex)
		}
	}
	if !found.NoLeader {
		return
	}
	fmt.Fprint(out.stderr, "\nWarning: the cluster has no leader, so nothing is issued, renewed or revoked. This is what the node that you asked knows by itself.\n")
	if need := voters/2 + 1; answer < need {
		fmt.Fprintf(out.stderr, "%d of %d voters answer, and %d are needed: start the missing ones with their data. If they are lost for good, see docs/recovery.md.\n",
			answer, voters, need)
	} else {
		fmt.Fprintf(out.stderr, "%d of %d voters answer, which is enough: they elect a leader once they reach each other on their cluster_addr. Their logs say more.\n",
			answer, voters)
	}
}

// logTimeOffset returns log time minus the closest clock of a member, because a single wrong clock says nothing about
// log time.
func logTimeOffset(nodes []client.HANode) time.Duration {
	var nearest time.Duration
	first := true
	for _, n := range nodes {
		off := time.Duration(n.LogTimeOffsetMillis) * time.Millisecond
		if n.Answered && (first || off.Abs() < nearest.Abs()) {
			nearest, first = off, false
		}
	}
	return nearest
}

func raftJoinTokenCommand(conn *connection, out *output) *cobra.Command {
	var ttl seconds
	cmd := &cobra.Command{
		Use:   "join-token [-ttl=DURATION] NODE",
		Short: "Create a one-time token that lets a new node join",
		Long: `Creates a token that lets the node with this node_id join the cluster, once, within ten minutes. It
is shown only now, and replaces any earlier token for the same node. Give it to the node as
join_token or in join_token_file.`,
		Example: `  leasehold operator raft join-token n4
  leasehold operator raft join-token -field=token n4 > join-token`,
	}
	cmd.Flags().Var(&ttl, "ttl", "how long the token is valid")
	out.fieldFlag(cmd)
	want := OneArg("give the new node's ID.")
	cmd.RunE = conn.withArg(want, func(cmd *cobra.Command, c *client.Client, node string) error {
		made, err := c.CreateJoinToken(cmd.Context(), node, time.Duration(ttl))
		if err != nil {
			return failed(err, "creating a join token for %s", node)
		}
		return out.details(made.Raw())
	})
	return cmd
}

func raftJoinCommand(conn *connection, out *output) *cobra.Command {
	var ca string
	cmd := &cobra.Command{
		Use:   "join [-leader-ca-cert=@FILE] LEADER_API_ADDR",
		Short: "Tell a new node which cluster to join",
		Long: `Tells the new node at -address to join the cluster that has a node at this API address. It keeps
trying for ten minutes and presents the join token of its own configuration, if any. Without
cluster_tls it can only join nodes on its own machine.`,
		Example: `  leasehold operator raft join -address=http://127.0.0.1:8240 http://127.0.0.1:8210`,
	}
	cmd.Flags().StringVar(&ca, "leader-ca-cert", "", "CA certificate of the leader's API in PEM, or @file")
	want := OneArg("give the API address of a cluster member.")
	cmd.RunE = conn.withArg(want, func(cmd *cobra.Command, c *client.Client, leader string) error {
		if name, isFile := strings.CutPrefix(ca, "@"); isFile {
			var err error
			if ca, err = readFile(name); err != nil {
				return err
			}
		}
		found, err := c.RaftJoin(cmd.Context(), leader, ca)
		if err != nil {
			return failed(err, "joining the cluster of %s", leader)
		}
		if out.format() != formatTable {
			return out.marshalled(found)
		}
		out.table([][]string{{"Key", "Value"}, {"Joined", fmt.Sprint(found.Joined)}})
		return nil
	})
	return cmd
}

func raftAutopilotCommand(conn *connection, out *output) *cobra.Command {
	return newGroup("autopilot", "Show and change how autopilot manages the members",
		`Autopilot gives new members a vote once they are healthy, and can remove dead ones.`,
		`  leasehold operator raft autopilot state
  leasehold operator raft autopilot set-config -cleanup-dead-servers=true -min-quorum=3`,
		autopilotGetCommand(conn, out), autopilotSetCommand(conn, out), autopilotStateCommand(conn, out))
}

func autopilotGetCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "get-config",
		Short:   "Show the autopilot settings",
		Long:    `Shows the settings of autopilot, which looks after the members.`,
		Example: `  leasehold operator raft autopilot get-config`,
	}
	cmd.RunE = conn.withoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		found, err := c.AutopilotConfig(cmd.Context())
		if err != nil {
			return failed(err, "reading autopilot's configuration")
		}
		return out.secret(found.Raw())
	})
	return cmd
}

func autopilotSetCommand(conn *connection, out *output) *cobra.Command {
	var (
		cleanup               bool
		trailing              uint64
		quorum                uint
		dead, contact, stable seconds
	)
	cmd := &cobra.Command{
		Use:   "set-config [OPTIONS]",
		Short: "Change the autopilot settings",
		Long: `Changes the settings that are given and keeps the others. With -cleanup-dead-servers the leader
removes a voter that has been silent for -dead-server-last-contact-threshold, as long as at least
-min-quorum other voters are healthy. Set -min-quorum to the size of the cluster, and a dead voter
is removed only after it has been replaced.`,
		Example: `  leasehold operator raft autopilot set-config -cleanup-dead-servers=true -min-quorum=3 -dead-server-last-contact-threshold=1h`,
	}
	f := cmd.Flags()
	f.BoolVar(&cleanup, "cleanup-dead-servers", false, "remove dead members")
	f.Uint64Var(&trailing, "max-trailing-logs", 0, "how many log entries a healthy member may lag behind")
	f.UintVar(&quorum, "min-quorum", 0, "how many healthy voters must remain")
	f.Var(&dead, "dead-server-last-contact-threshold", "time without contact after which a member counts as dead")
	f.Var(&contact, "last-contact-threshold", "time without contact after which a member counts as unhealthy")
	f.Var(&stable, "server-stabilization-time", "how long a new member must be healthy before it votes")
	cmd.RunE = conn.withoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		var in client.AutopilotInput
		if f.Changed("cleanup-dead-servers") {
			in.CleanupDeadServers = &cleanup
		}
		if f.Changed("max-trailing-logs") {
			in.MaxTrailingLogs = &trailing
		}
		if f.Changed("min-quorum") {
			in.MinQuorum = &quorum
		}
		for _, d := range []struct {
			flag  string
			value seconds
			into  *string
		}{
			{"dead-server-last-contact-threshold", dead, &in.DeadServerLastContactThreshold},
			{"last-contact-threshold", contact, &in.LastContactThreshold},
			{"server-stabilization-time", stable, &in.ServerStabilizationTime},
		} {
			if f.Changed(d.flag) {
				*d.into = time.Duration(d.value).String()
			}
		}
		if err := c.SetAutopilotConfig(cmd.Context(), in); err != nil {
			return failed(err, "writing autopilot's configuration")
		}
		out.success("Success! Changed autopilot's configuration.")
		return nil
	})
	return cmd
}

func autopilotStateCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "state",
		Short:   "Show which members are healthy and how many may fail",
		Long:    `Shows what the leader found when it last checked the members, at most a few seconds ago.`,
		Example: `  leasehold operator raft autopilot state`,
	}
	cmd.RunE = conn.withoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		found, err := c.AutopilotState(cmd.Context())
		if err != nil {
			return failed(err, "reading autopilot's state")
		}
		if out.format() != formatTable {
			return out.value(found.Raw())
		}
		printAutopilot(out, found.Data)
		return nil
	})
	return cmd
}

// printAutopilot prints a state as Vault's CLI does: first the cluster, then each server.
func printAutopilot(out *output, s client.AutopilotState) {
	fmt.Fprintf(out.stdout, "Healthy:                      %t\nFailure Tolerance:            %d\nLeader:                       %s\nVoters:\n", s.Healthy, s.FailureTolerance, s.Leader)
	for _, id := range s.Voters {
		fmt.Fprintf(out.stdout, "   %s\n", id)
	}
	if len(s.NonVoters) > 0 {
		fmt.Fprintf(out.stdout, "Non-Voters:\n   %s\n", strings.Join(s.NonVoters, "\n   "))
	}
	fmt.Fprintln(out.stdout, "Servers:")
	for _, id := range slices.Sorted(maps.Keys(s.Servers)) {
		n := s.Servers[id]
		fmt.Fprintf(out.stdout, "   %s\n", id)
		for _, row := range [][2]string{
			{"Name", n.Name}, {"Address", n.Address}, {"Status", n.Status}, {"Node Status", n.NodeStatus}, {"Healthy", fmt.Sprint(n.Healthy)},
			{"Last Contact", n.LastContact}, {"Last Term", fmt.Sprint(n.LastTerm)}, {"Last Index", fmt.Sprint(n.LastIndex)}, {"Version", n.Version},
		} {
			fmt.Fprintf(out.stdout, "      %-16s %s\n", row[0]+":", row[1])
		}
	}
}
