package operatorcmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// healthRows calls add with the rows that show what a node says about its own condition. h is nil for Vault and OpenBao, which say nothing.
func healthRows(h *client.NodeHealth, add func(string, any)) {
	if h == nil {
		return
	}

	add("Healthy", h.Healthy)
	add("Votes", h.Votes)
	if h.FeatureLevel != 0 {
		level := fmt.Sprint(h.FeatureLevel)
		if len(h.FeatureLevelHeldBy) > 0 {
			level += ", held by " + strings.Join(h.FeatureLevelHeldBy, ", ")
		}
		if len(h.FeatureLevelWaitsFor) > 0 {
			level += ", waits for " + strings.Join(h.FeatureLevelWaitsFor, ", ")
		}
		add("Feature Level", level)
	}

	for _, p := range h.Problems {
		add("Problem", p.Summary)
	}
}

// printHealth prints a table of the members' conditions, and then their problems. It prints nothing if no member has reported its
// condition. The values in the table contain no spaces, so that awk can split the rows.
func printHealth(out *kit.Output, nodes []client.HANode) {
	if !slices.ContainsFunc(nodes, func(n client.HANode) bool { return n.Health != nil }) {
		return
	}

	rows := [][]string{{"Node", "Healthy", "Votes", "Disk Free", "Memory Used", "Certificate Ends", "Last Backup"}}
	for _, n := range nodes {
		h := n.Health
		// A member that has not reported its condition is shown as unhealthy.
		if h == nil {
			rows = append(rows, []string{n.NodeID, "false", "n/a", "n/a", "n/a", "n/a", "n/a"})
			continue
		}
		rows = append(rows, []string{n.NodeID, fmt.Sprint(h.Healthy), fmt.Sprint(h.Votes), sizeOutOf(h.DiskFreeBytes, h.DiskSizeBytes),
			sizeOutOf(h.MemoryUsedBytes, h.MemoryLimitBytes), timeIfKnown(h.CertificateEnds), timeIfKnown(h.LastBackup)})
	}

	fmt.Fprintln(out.Stdout)
	out.Table(rows)

	for _, n := range nodes {
		if n.Health == nil {
			continue
		}
		for _, p := range n.Health.Problems {
			fmt.Fprintf(out.Stderr, "\nProblem on %s: %s.\n  %s\n", n.NodeID, p.Summary, p.Detail)
		}
	}
}

// printLevelHold says which members keep the feature level from rising with hold_feature_level. A member's report counts only for itself,
// since its view of the others is a few seconds old. For a member that does not respond, the reports of the others are used.
func printLevelHold(out *kit.Output, nodes []client.HANode) {
	var holders []string
	var level uint32
	for _, n := range nodes {
		for _, witness := range nodes {
			h := witness.Health
			if h != nil && (n.Health == nil || witness.NodeID == n.NodeID) && slices.Contains(h.FeatureLevelHeldBy, n.NodeID) {
				holders, level = append(holders, n.NodeID), h.FeatureLevel
				break
			}
		}
	}

	if len(holders) > 0 {
		fmt.Fprintf(out.Stderr,
			"\nFeature level %d is held by %s. To let it rise, restart without hold_feature_level: see docs/operate/upgrade.md.\n",
			level, strings.Join(holders, ", "))
	}
}

// printLevelWait says for which members the feature level waits, according to the first member that knows of any.
func printLevelWait(out *kit.Output, nodes []client.HANode) {
	for _, n := range nodes {
		if h := n.Health; h != nil && len(h.FeatureLevelWaitsFor) > 0 {
			fmt.Fprintf(out.Stderr, "\nFeature level %d waits for %s. It rises when every member runs the new release and responds: "+
				"upgrade, start or remove the others.\n", h.FeatureLevel, strings.Join(h.FeatureLevelWaitsFor, ", "))
			return
		}
	}
}

// sizeOutOf formats two sizes in bytes without spaces: "1.5GiB/4.0GiB". It returns "n/a" if whole is 0, which means unknown.
func sizeOutOf(part, whole uint64) string {
	if whole == 0 {
		return "n/a"
	}
	return strings.ReplaceAll(kit.FormatSize(int64(part))+"/"+kit.FormatSize(int64(whole)), " ", "")
}

// timeIfKnown formats a time in UTC, and the zero time as "n/a".
func timeIfKnown(t time.Time) string {
	if t.IsZero() {
		return "n/a"
	}
	return t.UTC().Format(time.RFC3339)
}
