package diagnose

import (
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/client"
)

// judgeLinks adds a failure for each voter without which the others could not work together, because too few of them reach each other.
// working are the healthy voters, and need is the majority of all voters.
func (r *report) judgeLinks(working []client.HANode, need int) {
	for i, lost := range working {
		rest := slices.Delete(slices.Clone(working), i, i+1)
		couldLead := func(m client.HANode) bool { return linkedWith(m, rest) >= need }

		if !slices.ContainsFunc(rest, couldLead) {
			r.nodeLoss.add(failure, "", fmt.Sprintf("without %s, too few of the other voters reach each other for a majority", lost.NodeID),
				"do not stop it; let every node connect to the cluster_addr of every other")
		}
	}
}

// linkedWith returns with how many of the voters m can work, itself included. A leader connects to its followers for raft, and they to it
// for requests, so both directions are needed.
func linkedWith(m client.HANode, voters []client.HANode) (count int) {
	for _, other := range voters {
		if !slices.Contains(m.Health.Unreachable, other.NodeID) && !slices.Contains(other.Health.Unreachable, m.NodeID) {
			count++
		}
	}
	return count
}
