package operatorcmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func operatorMembersCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "members",
		Short: "Show the state of each member",
		Long: `Asks each member for its state. Lag is the number of log entries that it has not applied yet. Last
Contact is the time since it heard from the leader or, if it does not respond, since its last
response; its last known state then follows. Without a leader, the node at -address reports what it
knows. A warning follows if log time, the clock that expires leases, is far from the clocks of all
members, or if the state of a member differs from that of the others.

A second table shows whether each member is healthy, which means that it stores and applies log
entries, and whether it votes, along with its disk, memory, certificates and last backup. The
members' current problems follow.`,
		Example: `  leasehold operator members`,
	}

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		found, err := c.HAStatus(cmd.Context())
		if err != nil {
			return kit.Failed(err, "asking the members")
		}

		if out.Format() != kit.FormatTable {
			return out.Value(found.Data)
		}

		rows := [][]string{{"Node", "Address", "API Address", "Role", "Term", "Applied", "Lag", "Last Contact", "Version"}}
		for _, n := range found.Data.Nodes {
			term, applied, lag := fmt.Sprint(n.Term), fmt.Sprint(n.AppliedIndex), fmt.Sprint(n.Lag)
			if !n.Answered {
				term, applied, lag = "no answer", "n/a", "n/a"
			}
			rows = append(rows, []string{n.NodeID, n.ClusterAddress, n.APIAddress, n.Role, term, applied, lag, n.LastContact, n.Version})
		}
		out.Table(rows)

		printHealth(out, found.Data.Nodes)
		printDifferences(out, found.Data.Nodes)
		printLevelHold(out, found.Data.Nodes)
		printLevelWait(out, found.Data.Nodes)
		explainMissing(out, found.Data)

		for _, n := range found.Data.Nodes {
			if n.StateDiffers {
				fmt.Fprintf(out.Stderr,
					"\nWarning: the state of %s differed from that of the others when they were last compared: see docs/operate/lost-majority.md.\n",
					n.NodeID)
			}
		}

		// The offset is negative if log time is behind the clocks.
		if off := logTimeOffset(found.Data.Nodes); off.Abs() > time.Minute {
			fmt.Fprintf(out.Stderr,
				"\nWarning: log time, by which leases end, is %s from the clocks of the members. It follows them slowly; "+
					"the logs of the nodes say why.\n", off.Round(time.Second))
			if off < 0 {
				fmt.Fprint(out.Stderr,
					"If the clocks are right, it waits for you to confirm the time that passed: see leasehold operator clock.\n")
			}
		}
		return nil
	})
	return cmd
}

// explainMissing prints the last known state of members that do not respond, and what it means if there is no leader.
func explainMissing(out *kit.Output, found client.HAStatus) {
	for _, n := range found.Nodes {
		// The index is 0 if no earlier response of the member is known.
		if !n.Answered && n.AppliedIndex != 0 {
			fmt.Fprintf(out.Stderr, "\n%s does not respond. %s ago it was in term %d and had applied entry %d; its log went to entry %d.\n",
				n.NodeID, n.LastContact, n.Term, n.AppliedIndex, n.LastIndex)
		}
	}

	if !found.NoLeader {
		return
	}
	fmt.Fprint(out.Stderr, "\nWarning: the cluster has no leader, so nothing is issued, renewed or revoked. "+
		"This is what the node that you asked knows by itself.\n")
	fmt.Fprintln(out.Stderr, electionOutlook(found.Nodes))
}

// electionOutlook returns a message that says whether enough voters respond to elect a leader, and what to do if not.
func electionOutlook(nodes []client.HANode) string {
	var voters, responding int
	var unable []string // the voters that respond, but cannot vote
	for _, n := range nodes {
		if n.Role == "non-voter" {
			continue
		}
		voters++
		if n.Answered {
			responding++
			if !helpsElect(n.Health) {
				unable = append(unable, n.NodeID)
			}
		}
	}

	const remedy = `use "leasehold operator raft recover": see docs/operate/lost-majority.md.`
	count := fmt.Sprintf("%d of %d voters respond", responding, voters)
	switch need := voters/2 + 1; {
	case responding-len(unable) >= need:
		return count + ", which is enough if they reach each other on their cluster_addr. Their logs say more."
	case responding < need:
		return fmt.Sprintf("%s, and %d are needed: start the missing ones with their data. If they are lost for good, %s",
			count, need, remedy)
	default:
		return fmt.Sprintf("%s, but %s cannot vote, and %d votes are needed. A node that has lost data gets its vote back only from a "+
			"leader. If no more voters can be started with their data and a working disk, %s",
			count, strings.Join(unable, ", "), need, remedy)
	}
}

// helpsElect reports whether a voter may vote and can store its vote. One that reports no health is assumed to be able to.
func helpsElect(h *client.NodeHealth) bool {
	cannotStore := func(p client.Problem) bool { return p.Kind == "disk_full" || p.Kind == "not_storing" }
	return h == nil || (h.Votes && !slices.ContainsFunc(h.Problems, cannotStore))
}

// logTimeOffset returns log time minus the wall clock, for the responding member at which the two are closest. One member's wrong clock
// therefore does not make log time look wrong. It returns 0 if no member responds.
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
